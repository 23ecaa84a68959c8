# Refuses to delete the namespace while it has the passphrase of encrypted volumes. Retained volumes can never be read without it.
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
        params.metadata.name + ' elsewhere first: `kubectl delete -k` also removes this guard, so a second run deletes the passphrase. ' +
        'The annotation holdfast.io/delete=yes on the namespace allows the deletion too'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-keep-passphrase}
spec:
  policyName: holdfast-keep-passphrase
  validationActions: [Deny]
  paramRef: {name: holdfast-csi-rbd-provisioner, parameterNotFoundAction: Allow} # in the namespace that is being deleted
