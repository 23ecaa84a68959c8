# The operator creates Ceph clusters from CephCluster objects. Requires Kubernetes 1.30 or newer, and deploy/common.yaml.
# It also runs the CSI services. Every workload that it creates uses the operator's own image.
apiVersion: v1
kind: ServiceAccount
metadata: {name: holdfast-operator, namespace: holdfast-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: holdfast-operator}
rules:
  - apiGroups: [""]
    resources: [nodes, persistentvolumes] # to place monitors, and to find the volumes that deleting a cluster would destroy
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [nodes] # to set one taint on dead nodes; the policy holdfast-taints denies other changes
    verbs: [patch]
  - apiGroups: [""]
    resources: [pods] # to check that a node has room before it adds resource requests to a running daemon
    verbs: [list]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments] # to find the volumes attached to a dead node
    verbs: [list]
  - apiGroups: [""]
    resources: [namespaces] # to annotate its own namespace as containing the cluster's keys
    resourceNames: [holdfast-system]
    verbs: [get, patch]
  - apiGroups: [objectbucket.io]
    resources: [objectbucketclaims] # in all namespaces
    verbs: [get, list, watch, patch]
  - apiGroups: [objectbucket.io]
    resources: [objectbucketclaims/status]
    verbs: [patch]
  - apiGroups: [objectbucket.io]
    resources: [objectbucketclaims/finalizers] # to set owner references on the objects created for a claim
    verbs: [update]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses] # to find a claim's object store; list: for the web page
    verbs: [get, list]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents] # to show snapshots on the web page
    verbs: [list]
  - apiGroups: [""]
    # Connection details of claimed buckets. The policy holdfast-claims denies all others. This rule gives no read access.
    resources: [secrets, configmaps]
    verbs: [create, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: holdfast-operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-operator}
subjects: [{kind: ServiceAccount, name: holdfast-operator, namespace: holdfast-system}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: holdfast-operator, namespace: holdfast-system}
rules:
  - apiGroups: [holdfast.io]
    resources: [cephclusters, cephblockpools, cephfilesystems, cephfilesystemsubvolumegroups, cephclients, cephobjectstores, cephobjectstoreusers]
    verbs: [get, list, watch]
  - apiGroups: [holdfast.io]
    # to record in an annotation which data depends on them
    resources: [cephclusters, cephfilesystems, cephobjectstores, cephobjectstoreusers]
    verbs: [patch]
  - apiGroups: [holdfast.io]
    resources: [cephclusters/status, cephblockpools/status, cephfilesystems/status, cephfilesystemsubvolumegroups/status, cephclients/status, cephobjectstores/status, cephobjectstoreusers/status]
    verbs: [patch]
  - apiGroups: [holdfast.io]
    # To set owner references on the objects created for these resources.
    resources: [cephclusters/finalizers, cephfilesystems/finalizers, cephclients/finalizers, cephobjectstores/finalizers, cephobjectstoreusers/finalizers]
    verbs: [update]
  - apiGroups: [apps]
    resources: [deployments, daemonsets]
    verbs: [get, list, watch, create, patch]
  - apiGroups: [apps]
    resources: [deployments, daemonsets] # to remove daemons that are no longer needed, and the agents of deleted nodes
    verbs: [delete]
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch, create, patch, delete] # delete: the Services of replaced monitors
  - apiGroups: [""]
    resources: [secrets] # accessed by name only: no list or watch
    verbs: [get, create, patch]
  - apiGroups: [""]
    resources: [configmaps] # to find the leftovers of a deleted cluster
    verbs: [get, list, watch, create, patch]
  - apiGroups: [""]
    resources: [pods] # to read its own image, and to find pods that block a node drain
    verbs: [get, list]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets] # so that nodes are drained one at a time
    verbs: [list, create, patch, delete]
  - apiGroups: [""]
    resources: [events] # list: only Events report why some pods are not created or do not start
    verbs: [list, create, patch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: holdfast-operator, namespace: holdfast-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: holdfast-operator}
subjects: [{kind: ServiceAccount, name: holdfast-operator, namespace: holdfast-system}]
---
# Nodes have no namespace, so their events go to the default namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: holdfast-operator, namespace: default}
rules:
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: holdfast-operator, namespace: default}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: holdfast-operator}
subjects: [{kind: ServiceAccount, name: holdfast-operator, namespace: holdfast-system}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: holdfast-operator
  namespace: holdfast-system
  labels: {app.kubernetes.io/name: holdfast-operator, app.kubernetes.io/part-of: holdfast}
spec:
  replicas: 2 # one leader, one standby
  selector: {matchLabels: {app.kubernetes.io/name: holdfast-operator}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: holdfast-operator, app.kubernetes.io/part-of: holdfast}
    spec:
      serviceAccountName: holdfast-operator
      nodeSelector: {kubernetes.io/os: linux}
      priorityClassName: system-cluster-critical
      securityContext: {runAsNonRoot: true, runAsUser: 65534, runAsGroup: 65534, seccompProfile: {type: RuntimeDefault}}
      # After a drain, both pods may be on one node. If that node fails, reschedule them after 20 seconds instead of five minutes.
      tolerations:
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 20}
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 20}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app.kubernetes.io/name: holdfast-operator}}}}
      containers:
        - name: operator
          image: holdfast:dev
          imagePullPolicy: IfNotPresent
          command: [holdfastd, operator]
          args: [--namespace=$(POD_NAMESPACE), --pod=$(POD_NAME), --log-format=json]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 20m, memory: 64Mi}}
---
# Protects objects that data depends on from accidental deletion. The operator maintains the annotation holdfast.io/holds,
# which describes that data. To delete such an object anyway:  kubectl annotate KIND NAME holdfast.io/delete=yes
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: holdfast-holds}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [namespaces, secrets, configmaps], operations: [DELETE]}
      - {apiGroups: [holdfast.io], apiVersions: ["*"], resources: ["*"], operations: [DELETE]}
      - {apiGroups: [objectbucket.io], apiVersions: ["*"], resources: [objectbucketclaims], operations: [DELETE]}
      - {apiGroups: [apiextensions.k8s.io], apiVersions: [v1], resources: [customresourcedefinitions], operations: [DELETE]}
  matchConditions:
    - {name: holds, expression: "has(oldObject.metadata.annotations) && 'holdfast.io/holds' in oldObject.metadata.annotations && oldObject.metadata.annotations[?'holdfast.io/delete'].orValue('') != 'yes'"}
    # Exempt cascading deletions: the policy already checked the deletion of the namespace or the owner.
    - {name: person, expression: "!request.userInfo.username.startsWith('system:serviceaccount:kube-system:')"}
  validations:
    - expression: "false"
      messageExpression: >-
        oldObject.metadata.name + ' holds ' + oldObject.metadata.annotations['holdfast.io/holds'] +
        '. To delete it all the same, give it the annotation holdfast.io/delete=yes first'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-holds}
spec: {policyName: holdfast-holds, validationActions: [Deny]}
---
# Refuses new objects that the operator would ignore or could not run. Existing objects can still be updated and deleted.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: holdfast-objects}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [holdfast.io], apiVersions: ["*"], resources: ["*"], operations: [CREATE]}
  validations:
    - expression: "request.namespace == 'holdfast-system'"
      messageExpression: >-
        'metadata.namespace: the operator watches only holdfast-system and would ignore a ' + request.kind.kind + ' in ' +
        request.namespace + ': create it in holdfast-system'
    - expression: "request.kind.kind != 'CephCluster' || object.metadata.name.matches('^[a-z][^.]*$')"
      message: "metadata.name: the names of Services start with it, so it must start with a letter and contain no dots"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-objects}
spec: {policyName: holdfast-objects, validationActions: [Deny]}
---
# RBAC cannot limit a patch to one field of a node, so this policy does. The operator changes only the taint
# node.kubernetes.io/out-of-service, and only if a CephCluster sets spec.disruptionManagement.taintOutOfServiceAfter.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: holdfast-taints}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [nodes], operations: [UPDATE]}
  matchConditions:
    - {name: operator, expression: "request.userInfo.username == 'system:serviceaccount:holdfast-system:holdfast-operator'"}
  variables:
    - {name: was, expression: "oldObject.spec.?taints.orValue([]).filter(t, t.key != 'node.kubernetes.io/out-of-service')"}
    - {name: is, expression: "object.spec.?taints.orValue([]).filter(t, t.key != 'node.kubernetes.io/out-of-service')"}
  validations:
    - expression: >-
        variables.is == variables.was && object.spec.?unschedulable.orValue(false) == oldObject.spec.?unschedulable.orValue(false) &&
        object.metadata.?labels.orValue({}) == oldObject.metadata.?labels.orValue({}) &&
        object.metadata.?annotations.orValue({}) == oldObject.metadata.?annotations.orValue({}) &&
        object.metadata.?ownerReferences.orValue([]) == oldObject.metadata.?ownerReferences.orValue([]) &&
        object.metadata.?finalizers.orValue([]) == oldObject.metadata.?finalizers.orValue([])
      message: Holdfast's operator may change the taint node.kubernetes.io/out-of-service of a node, and nothing else
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-taints}
spec: {policyName: holdfast-taints, validationActions: [Deny]}
---
# An ObjectBucketClaim can be in any namespace, along with the Secret and ConfigMap that contain the bucket's connection details.
# Outside its own namespace, the operator may create and delete only those two. They have the claim's name and are deleted with it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: holdfast-claims}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [secrets, configmaps], operations: [CREATE, DELETE]}
  matchConditions:
    - {name: operator, expression: "request.userInfo.username == 'system:serviceaccount:holdfast-system:holdfast-operator'"}
    - {name: elsewhere, expression: "request.operation == 'DELETE' || request.namespace != 'holdfast-system'"}
  variables:
    - {name: it, expression: "request.operation == 'DELETE' ? oldObject : object"}
  validations:
    - expression: >-
        variables.it.metadata.?ownerReferences.orValue([]).exists(o, o.apiVersion == 'objectbucket.io/v1alpha1' && o.kind == 'ObjectBucketClaim' &&
        o.name == variables.it.metadata.name && o.?controller.orValue(false)) &&
        variables.it.?type.orValue('Opaque') == 'Opaque'
      message: Holdfast's operator may make and delete the Secrets and ConfigMaps of ObjectBucketClaims, and no others
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-claims}
spec: {policyName: holdfast-claims, validationActions: [Deny]}
---
# Permission to edit an object does not include approving its plans. Adding a token to the annotation holdfast.io/approve, or enabling
# spec.removeOSDsIfOutAndSafeToRemove (which approves removals in advance), requires the verb "approve" on the object.
# Cluster administrators have every verb. Other users need the Role holdfast-approver.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: holdfast-approvals}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [holdfast.io], apiVersions: ["*"], resources: ["*"], operations: [CREATE, UPDATE]}
  variables:
    - {name: had, expression: "oldObject == null ? [] : oldObject.metadata.?annotations[?'holdfast.io/approve'].orValue('').findAll('[^, ]+')"}
    - {name: approves, expression: "object.metadata.?annotations[?'holdfast.io/approve'].orValue('').findAll('[^, ]+').exists(token, !(token in variables.had))"}
    - {name: removed, expression: "oldObject != null && oldObject.?spec.?removeOSDsIfOutAndSafeToRemove.orValue(false)"}
    - {name: removes, expression: "object.?spec.?removeOSDsIfOutAndSafeToRemove.orValue(false) && !variables.removed"}
  validations:
    - expression: "!variables.approves && !variables.removes || authorizer.requestResource.check('approve').allowed()"
      reason: Forbidden
      messageExpression: >-
        (variables.approves ? 'the annotation holdfast.io/approve' : 'spec.removeOSDsIfOutAndSafeToRemove') + ' approves plans, and ' +
        request.userInfo.username + ' lacks the permission for it: ask an administrator for the Role holdfast-approver'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-approvals}
spec: {policyName: holdfast-approvals, validationActions: [Deny]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: holdfast-approver, namespace: holdfast-system}
rules:
  - apiGroups: [holdfast.io]
    resources: [cephclusters, cephblockpools, cephfilesystems, cephobjectstores]
    verbs: [approve] # the user also needs permission to edit the objects, which this Role does not grant
