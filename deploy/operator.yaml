# The operator, for Kubernetes 1.30 or newer: it makes Ceph clusters of CephCluster objects. Needs deploy/common.yaml.
# It runs the CSI services too, and gives its own image to all that it makes.
apiVersion: v1
kind: ServiceAccount
metadata: {name: holdfast-operator, namespace: holdfast-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: holdfast-operator}
rules:
  - apiGroups: [""]
    resources: [nodes, persistentvolumes] # where monitors may run; what would be lost with a cluster
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [nodes] # one taint of dead nodes: the policy holdfast-taints refuses all else
    verbs: [patch]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments] # which volumes a dead node has
    verbs: [list]
  - apiGroups: [""]
    resources: [namespaces] # its own, to note that it holds the cluster's keys
    resourceNames: [holdfast-system]
    verbs: [get, patch]
  - apiGroups: [objectbucket.io]
    resources: [objectbucketclaims] # of buckets, in all namespaces
    verbs: [get, list, watch, patch]
  - apiGroups: [objectbucket.io]
    resources: [objectbucketclaims/status]
    verbs: [patch]
  - apiGroups: [objectbucket.io]
    resources: [objectbucketclaims/finalizers] # to own what is made for them
    verbs: [update]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses] # which object store a claim is for
    verbs: [get]
  - apiGroups: [""]
    resources: [secrets, configmaps] # how to use a claimed bucket: the policy holdfast-claims refuses all others. It reads none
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
    resources: [cephclusters, cephfilesystems, cephobjectstores, cephobjectstoreusers] # to note what they hold
    verbs: [patch]
  - apiGroups: [holdfast.io]
    resources: [cephclusters/status, cephblockpools/status, cephfilesystems/status, cephfilesystemsubvolumegroups/status, cephclients/status, cephobjectstores/status, cephobjectstoreusers/status]
    verbs: [patch]
  - apiGroups: [holdfast.io]
    resources: [cephclusters/finalizers, cephfilesystems/finalizers, cephclients/finalizers, cephobjectstores/finalizers, cephobjectstoreusers/finalizers] # to own what is made for them
    verbs: [update]
  - apiGroups: [apps]
    resources: [deployments, daemonsets]
    verbs: [get, list, watch, create, patch]
  - apiGroups: [apps]
    resources: [deployments] # of daemons that are no longer wanted
    verbs: [delete]
  - apiGroups: [apps]
    resources: [daemonsets] # of deploy/node/agent.yaml, in whose place the cluster's agents come
    resourceNames: [holdfast-agent]
    verbs: [delete]
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch, create, patch, delete] # of monitors that were replaced
  - apiGroups: [""]
    resources: [secrets] # each by its name: it neither lists nor watches them
    verbs: [get, create, patch]
  - apiGroups: [""]
    resources: [configmaps] # by these it finds what a deleted cluster has left
    verbs: [get, list, watch, create, patch]
  - apiGroups: [""]
    resources: [pods] # its own, for the image; those that keep a node from being drained
    verbs: [get, list]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets] # by which nodes are drained one at a time
    verbs: [list, create, patch, delete]
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch]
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
# Events on nodes, which have no namespace, are in this one.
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
  replicas: 2 # one works, one waits to take over
  selector: {matchLabels: {app.kubernetes.io/name: holdfast-operator}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: holdfast-operator, app.kubernetes.io/part-of: holdfast}
    spec:
      serviceAccountName: holdfast-operator
      priorityClassName: system-cluster-critical
      securityContext: {runAsNonRoot: true, runAsUser: 65534, runAsGroup: 65534, seccompProfile: {type: RuntimeDefault}}
      tolerations: # after a drain both pods may be on one node: if that dies, they begin anew on another one soon, and not after five minutes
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
# What data depends on is not deleted by accident. The annotation holdfast.io/holds says what an object holds, and the operator keeps it up to date.
# To delete the object all the same:  kubectl annotate KIND NAME holdfast.io/delete=yes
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
    # What goes with its namespace, or with its owner, was decided on there.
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
# Rights to a node are rights to all of it. The operator uses them for the taint node.kubernetes.io/out-of-service
# alone, and only if spec.disruptionManagement.taintOutOfServiceAfter of a CephCluster asks for it.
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
# A claim of a bucket may be in any namespace, and so may the Secret and the ConfigMap that say how to use the bucket. Outside of its own namespace the
# operator makes and deletes these alone: they have their claim's name, and go with it.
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
# To change an object is not to approve its plans. A new token in the annotation holdfast.io/approve, and the field that approves removals beforehand,
# need the verb "approve" on the object. Administrators of Kubernetes have every verb; others get it by the Role holdfast-approver.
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
        request.userInfo.username + ' lacks the right to that: ask an administrator for the Role holdfast-approver'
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
    verbs: [approve] # beside a right to change the objects, which this Role does not give
