# Refuses to delete the namespace while it has the passphrase of encrypted volumes. Retained volumes can never be read without it.
# It is installed twice: with the driver, and under another name with the Secrets, where `kubectl delete -k` does not remove it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: holdfast-keep-passphrase}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: v1, kind: Secret}
  matchConstraints:
    objectSelector: {matchLabels: {pod-security.kubernetes.io/enforce: privileged}}
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [namespaces], operations: [DELETE]}
  validations:
    - expression: >-
        oldObject.metadata.?annotations[?'holdfast.io/delete'].orValue('') == 'yes' ||
        !params.?data.orValue({}).exists(key, key.contains('encryptionPassphrase'))
      messageExpression: >-
        'the namespace ' + oldObject.metadata.name + ' was kept, because it has the passphrase of encrypted volumes. Save the Secret ' +
        params.metadata.name + ' elsewhere first, also before you repeat `kubectl delete -k`, which may have removed this policy. ' +
        'Then annotate the namespace with holdfast.io/delete=yes, and delete it'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-keep-passphrase}
spec:
  policyName: holdfast-keep-passphrase
  validationActions: [Deny]
  paramRef: {name: holdfast-csi-rbd-provisioner, parameterNotFoundAction: Allow} # in the namespace that is being deleted
