# The operator creates Ceph clusters from CephCluster objects. Requires Kubernetes 1.30 or newer, and deploy/common.yaml.
# It also runs the CSI services. Every workload that it creates uses the operator's own image.
# No expression or rule in this file names the namespace, because Kustomize would not change it there.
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
    resources: [nodes] # to taint dead nodes, and to annotate those with data for autoscalers; the policy holdfast-taints denies other changes
    verbs: [patch]
  - apiGroups: [""]
    resources: [nodes/status] # to release the fenced volumes of a dead node; the same policy denies other changes
    verbs: [get, patch]
  - apiGroups: [coordination.k8s.io]
    resources: [leases] # to notice a dead node
    verbs: [list]
  - apiGroups: [""]
    # list: to find the pods of a node. delete: to move them off a dead one; the policy holdfast-pods limits that
    resources: [pods]
    verbs: [list, delete]
  - apiGroups: [""]
    resources: [pods/status] # to mark a Job's pod on a dead node as failed; the same policy limits that
    verbs: [patch]
  - apiGroups: [""]
    resources: [pods/eviction] # to restart a pod whose mount is broken
    verbs: [create]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments] # to find the volumes attached to a dead node
    verbs: [list]
  - apiGroups: [events.k8s.io]
    resources: [events] # Nodes have no namespace, so their events go to the namespace default
    verbs: [create]
  - apiGroups: [objectbucket.io]
    resources: [objectbucketclaims] # in all namespaces; create: for a VolumeRestore
    verbs: [get, list, watch, patch, create]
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
  - apiGroups: [holdfast.io]
    resources: [shares]
    verbs: [get, list, watch]
  - apiGroups: [holdfast.io]
    resources: [shares/status]
    verbs: [patch]
  - apiGroups: [""]
    resources: [secrets] # the passwords of the Shares' users
    resourceNames: [holdfast-share-users]
    verbs: [get]
  - apiGroups: [""]
    resources: [persistentvolumeclaims] # to bind and keep a shared claim; the policy holdfast-shared-claims denies other changes
    verbs: [patch]
  # The remaining rules are for snapshots, backups and restores of claims. The policies holdfast-backup-* limit the changes.
  - apiGroups: [holdfast.io]
    resources: [volumeprotections, volumerestores]
    verbs: [get, list, watch]
  - apiGroups: [holdfast.io]
    resources: [volumeprotections/status, volumerestores/status]
    verbs: [patch]
  - apiGroups: [""]
    resources: [namespaces] # to read a namespace's UID and its Pod Security level
    verbs: [get]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, create, delete]
  - apiGroups: [""]
    resources: [persistentvolumes] # to bind a restored volume to its claim, to have temporary volumes deleted, and to retain OSDs
    verbs: [patch]
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get, create, delete]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshots]
    verbs: [get, list, create, delete]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotclasses] # create: for a driver that has no class
    verbs: [list, create]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses] # a class whose volumes are CephFS snapshots, so that a backup needs no copy
    verbs: [create]
  - apiGroups: [""]
    resources: [persistentvolumes] # for a promoted standby copy; the policy holdfast-mirror-volumes denies all others
    verbs: [create]
---
# Users with the roles admin or edit in a namespace may protect and restore its claims. They can already run pods that read those claims.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-backups-edit
  labels: {rbac.authorization.k8s.io/aggregate-to-admin: "true", rbac.authorization.k8s.io/aggregate-to-edit: "true"}
rules:
  - apiGroups: [holdfast.io]
    resources: [volumeprotections, volumerestores]
    verbs: [create, update, patch, delete, deletecollection]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-backups-view
  labels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}
rules:
  - apiGroups: [holdfast.io]
    resources: [volumeprotections, volumerestores]
    verbs: [get, list, watch]
---
# A Share gets a privileged pod and a load balancer outside of its namespace's quotas, so the roles admin and edit do not include this role.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: holdfast-shares-edit}
rules:
  - apiGroups: [holdfast.io]
    resources: [shares]
    verbs: [get, list, watch, create, update, patch, delete, deletecollection]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-shares-view
  labels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}
rules:
  - apiGroups: [holdfast.io]
    resources: [shares]
    verbs: [get, list, watch]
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
  - apiGroups: [""]
    resources: [pods/log] # to show them on the web page
    verbs: [get]
  - apiGroups: [""]
    resources: [persistentvolumeclaims] # to annotate and expand the claims of OSDs and monitors
    verbs: [patch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets] # so that nodes are drained one at a time
    verbs: [list, create, patch, delete]
  - apiGroups: [""]
    resources: [namespaces] # to annotate its own namespace as containing the cluster's keys; a Role reaches no other
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [events] # list: only Events report why some pods are not created or do not start
    verbs: [list, create, patch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  - apiGroups: [holdfast.io]
    resources: [mirrorpeers]
    verbs: [get, list]
  - apiGroups: [holdfast.io]
    resources: [mirrorpeers/status]
    verbs: [patch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices] # to send a mirror's peer to the leading operator
    verbs: [create, patch]
  - apiGroups: [csi.ceph.io]
    resources: [cephconnections] # after a take-over from Rook, to give ceph-csi the addresses of new monitors
    verbs: [get, patch]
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
        - {key: holdfast.io/repair, operator: Exists, effect: NoSchedule} # only the operator removes this taint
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
metadata:
  name: holdfast-holds
  annotations: # Helm, Argo CD and Flux never delete this object
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [namespaces, secrets, configmaps, persistentvolumeclaims], operations: [DELETE]}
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
        '. To delete it anyway, first add the annotation holdfast.io/delete=yes'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: holdfast-holds
  annotations: # Helm, Argo CD and Flux never delete this object
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
    excludeResourceRules: # these belong in the namespace of their claims
      - {apiGroups: [holdfast.io], apiVersions: ["*"], resources: [volumeprotections, volumerestores, shares], operations: [CREATE]}
  validations:
    # The operator's namespace is the one in which its service account may watch CephClusters.
    - expression: >-
        authorizer.serviceAccount(request.namespace, 'holdfast-operator').group('holdfast.io').resource('cephclusters')
        .namespace(request.namespace).check('watch').allowed()
      messageExpression: >-
        'metadata.namespace: the operator watches only its own namespace and would ignore a ' + request.kind.kind + ' in ' +
        request.namespace + ': create it in the namespace that ' +
        '`kubectl get deployments --all-namespaces --selector app.kubernetes.io/name=holdfast-operator` shows'
    - expression: "request.kind.kind != 'CephCluster' || object.metadata.name.matches('^[a-z][^.]*$')"
      message: "metadata.name: must start with a letter and contain no dots, because this name is the prefix of the names of Services"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-objects}
spec: {policyName: holdfast-objects, validationActions: [Deny]}
---
# RBAC cannot limit a patch to one field of a node, so this policy does. The operator changes only the annotations that keep autoscalers
# from deleting a node; its own taints, which evict nothing; the taint node.kubernetes.io/out-of-service if a CephCluster sets
# spec.disruptionManagement.taintOutOfServiceAfter; and Holdfast's entries in status.volumesInUse.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: holdfast-taints}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [nodes, nodes/status], operations: [UPDATE]}
  matchConditions:
    - {name: operator, expression: "request.userInfo.username.matches('^system:serviceaccount:[^:]+:holdfast-operator$')"}
  variables:
    - {name: own, expression: "['holdfast.io/failover:NoSchedule', 'holdfast.io/repair:NoSchedule', 'node.kubernetes.io/out-of-service:NoExecute']"}
    - {name: was, expression: "oldObject.spec.?taints.orValue([]).filter(t, !(t.key + ':' + t.effect in variables.own))"}
    - {name: is, expression: "object.spec.?taints.orValue([]).filter(t, !(t.key + ':' + t.effect in variables.own))"}
    - {name: used, expression: "oldObject.status.?volumesInUse.orValue([])"}
    - {name: uses, expression: "object.status.?volumesInUse.orValue([])"}
    - {name: before, expression: "oldObject.metadata.?annotations.orValue({})"}
    - {name: after, expression: "object.metadata.?annotations.orValue({})"}
    - name: pins
      expression: >-
        ['holdfast.io/pinned-by', 'holdfast.io/pinned-with', 'karpenter.sh/do-not-disrupt', 'karpenter.sh/do-not-repair',
        'cluster-autoscaler.kubernetes.io/scale-down-disabled']
  validations:
    - expression: >-
        variables.is == variables.was && object.spec.?unschedulable.orValue(false) == oldObject.spec.?unschedulable.orValue(false) &&
        object.metadata.?labels.orValue({}) == oldObject.metadata.?labels.orValue({}) &&
        variables.before.all(key, key in variables.pins || key in variables.after) &&
        variables.after.all(key, key in variables.pins || key in variables.before && variables.before[key] == variables.after[key]) &&
        object.metadata.?ownerReferences.orValue([]) == oldObject.metadata.?ownerReferences.orValue([]) &&
        object.metadata.?finalizers.orValue([]) == oldObject.metadata.?finalizers.orValue([])
      message: Holdfast's operator may change only its own taints of a node, and the node's annotations for autoscalers
    - expression: >-
        variables.uses.all(v, v in variables.used) &&
        variables.used.all(v, v in variables.uses || v.matches('^kubernetes.io/csi/(rbd|cephfs)[.]csi[.]holdfast[.]io\\^')) &&
        [object, oldObject].all(n, dyn(n.status).all(field, field == 'volumesInUse' ||
        field in dyn(object.status) && field in dyn(oldObject.status) && dyn(object.status)[field] == dyn(oldObject.status)[field]))
      message: Holdfast's operator may only remove Holdfast's volumes from a node's status.volumesInUse
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-taints}
spec: {policyName: holdfast-taints, validationActions: [Deny]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: holdfast-pods}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [DELETE]}
      - {apiGroups: [""], apiVersions: [v1], resources: [pods/status], operations: [UPDATE]}
  matchConditions:
    - {name: operator, expression: "request.userInfo.username.matches('^system:serviceaccount:[^:]+:holdfast-operator$')"}
  validations:
    - expression: >-
        oldObject.metadata.?ownerReferences.orValue([]).exists(o, o.?controller.orValue(false) && !(o.kind in ['DaemonSet', 'Node'])) &&
        oldObject.spec.?volumes.orValue([]).exists(v, has(v.persistentVolumeClaim) || has(v.ephemeral)) &&
        oldObject.metadata.?annotations[?'holdfast.io/stay'].orValue('') != 'true'
      message: Holdfast's operator may delete only pods that have a PVC, and that a controller replaces on another node
    - expression: >-
        request.operation == 'DELETE' ||
        object.status.phase == 'Failed' && object.metadata.?labels.orValue({}) == oldObject.metadata.?labels.orValue({})
      message: Holdfast's operator may only mark a pod as failed
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-pods}
spec: {policyName: holdfast-pods, validationActions: [Deny]}
---
# The operator restores its CephCluster's passphrase in its own Secrets. A volume that was created with another one in the meantime would
# then stay closed.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: holdfast-passphrase}
spec:
  failurePolicy: Fail
  matchConstraints:
    objectSelector: {matchExpressions: [{key: holdfast.io/cluster, operator: Exists}]}
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [secrets], resourceNames: [holdfast-csi-rbd-provisioner, holdfast-csi-rbd-node, holdfast-csi-rbd-node-encrypted], operations: [UPDATE]}
  matchConditions:
    - {name: user, expression: "!request.userInfo.username.matches('^system:serviceaccount:[^:]+:holdfast-operator$')"}
    - {name: managed, expression: "'holdfast.io/cluster' in object.metadata.?labels.orValue({})"}
  validations:
    - expression: "object.?data[?'encryptionPassphrase'] == oldObject.?data[?'encryptionPassphrase']"
      message: >-
        encryptionPassphrase belongs to the CephCluster and cannot change. For another passphrase, name your own Secrets in a StorageClass
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-passphrase}
spec: {policyName: holdfast-passphrase, validationActions: [Deny]}
---
# An ObjectBucketClaim can be in any namespace, along with the Secret and ConfigMap that contain the bucket's connection details.
# Outside its own namespace, the operator may create and delete only those two. They have the claim's name, with a suffix during
# a restore, and are deleted with it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: holdfast-claims}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [secrets, configmaps], operations: [CREATE, DELETE]}
  matchConditions:
    - {name: operator, expression: "request.userInfo.username.matches('^system:serviceaccount:[^:]+:holdfast-operator$')"}
    - {name: elsewhere, expression: "request.operation == 'DELETE' || request.userInfo.username != 'system:serviceaccount:' + request.namespace + ':holdfast-operator'"}
  variables:
    - {name: it, expression: "request.operation == 'DELETE' ? oldObject : object"}
  validations:
    - expression: >-
        variables.it.metadata.?ownerReferences.orValue([]).exists(o, o.apiVersion == 'objectbucket.io/v1alpha1' && o.kind == 'ObjectBucketClaim' &&
        variables.it.metadata.name in [string(o.name), string(o.name) + '-holdfast-restoring'] && o.?controller.orValue(false)) &&
        variables.it.?type.orValue('Opaque') == 'Opaque'
      message: Holdfast's operator may create and delete only those Secrets and ConfigMaps that belong to an ObjectBucketClaim
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-claims}
spec: {policyName: holdfast-claims, validationActions: [Deny]}
---
# For backups, the operator may create and delete its temporary objects and its scheduled snapshots. It may also create, but not delete,
# restored claims, its drivers' snapshot classes, and the StorageClasses that read CephFS snapshots. In its own namespace, it manages the
# claims of OSDs and monitors.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: holdfast-backup-objects}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [persistentvolumeclaims], operations: [CREATE, DELETE]}
      - {apiGroups: [batch], apiVersions: [v1], resources: [jobs], operations: [CREATE, DELETE]}
      - {apiGroups: [snapshot.storage.k8s.io], apiVersions: [v1], resources: [volumesnapshots], operations: [CREATE, DELETE]}
      - {apiGroups: [storage.k8s.io], apiVersions: [v1], resources: [storageclasses], operations: [CREATE]}
      - {apiGroups: [snapshot.storage.k8s.io], apiVersions: [v1], resources: [volumesnapshotclasses], operations: [CREATE]}
  matchConditions:
    - {name: operator, expression: "request.userInfo.username.matches('^system:serviceaccount:[^:]+:holdfast-operator$')"}
  variables:
    - {name: it, expression: "dyn(request.operation == 'DELETE' ? oldObject : object)"}
    - {name: kind, expression: "request.kind.kind"}
  validations:
    - expression: >-
        variables.kind == 'VolumeSnapshotClass' ?
        variables.it.metadata.name in ['holdfast-rbd', 'holdfast-cephfs'] && variables.it.driver.endsWith('.csi.holdfast.io') :
        variables.kind == 'StorageClass' ?
        variables.it.metadata.name.startsWith('holdfast-backup-') && !has(variables.it.metadata.annotations) &&
        variables.it.provisioner == 'cephfs.csi.holdfast.io' && variables.it.?parameters[?'backingSnapshot'].orValue('') == 'true' :
        variables.it.metadata.name.startsWith('holdfast-run-') && variables.it.metadata.?ownerReferences.orValue([]).exists(o,
        o.apiVersion == 'holdfast.io/v1alpha1' && o.kind in ['VolumeProtection', 'VolumeRestore']) ||
        variables.kind == 'VolumeSnapshot' && 'holdfast.io/protection' in variables.it.metadata.?labels.orValue({}) ||
        variables.kind == 'PersistentVolumeClaim' && 'holdfast.io/cluster' in variables.it.metadata.?labels.orValue({}) &&
        request.userInfo.username == 'system:serviceaccount:' + request.namespace + ':holdfast-operator' ||
        variables.kind == 'PersistentVolumeClaim' && request.operation == 'CREATE' &&
        'holdfast.io/restored-by' in variables.it.metadata.?annotations.orValue({})
      message: Holdfast's operator may create and delete only the objects of VolumeProtections and VolumeRestores, and its daemons' claims
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-backup-objects}
spec: {policyName: holdfast-backup-objects, validationActions: [Deny]}
---
# The operator's Jobs get no service account token and no access to their node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: holdfast-backup-jobs}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [batch], apiVersions: [v1], resources: [jobs], operations: [CREATE]}
  matchConditions:
    - {name: operator, expression: "request.userInfo.username.matches('^system:serviceaccount:[^:]+:holdfast-operator$')"}
  variables:
    - {name: pod, expression: "object.spec.template.spec"}
  validations:
    - expression: >-
        !variables.pod.?automountServiceAccountToken.orValue(true) && !has(variables.pod.initContainers) &&
        !variables.pod.?hostNetwork.orValue(false) && !variables.pod.?hostPID.orValue(false) && !variables.pod.?hostIPC.orValue(false) &&
        variables.pod.?volumes.orValue([]).all(v, has(v.persistentVolumeClaim) || has(v.secret) || has(v.configMap) || has(v.emptyDir)) &&
        variables.pod.containers.all(c, c.?command.orValue([]) == ['holdfast-operator', 'backup-job'] &&
        !c.?securityContext.?privileged.orValue(false) && c.?securityContext.?capabilities.?add.orValue([]).all(name,
        name in ['CHOWN', 'DAC_OVERRIDE', 'FOWNER', 'FSETID', 'MKNOD', 'SETFCAP']))
      message: Holdfast's operator may create only unprivileged Jobs for backups
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-backup-jobs}
spec: {policyName: holdfast-backup-jobs, validationActions: [Deny]}
---
# The operator changes only the volumes of its temporary claims, and the reclaim policy of those in its own namespace. It cannot
# move a volume to another namespace.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: holdfast-backup-volumes}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [persistentvolumes], operations: [UPDATE]}
  matchConditions:
    - {name: operator, expression: "request.userInfo.username.matches('^system:serviceaccount:[^:]+:holdfast-operator$')"}
  validations:
    - expression: >-
        oldObject.spec.?claimRef.?name.orValue('').startsWith('holdfast-run-') &&
        object.spec.?claimRef.?namespace.orValue('') == oldObject.spec.claimRef.namespace ||
        request.userInfo.username == 'system:serviceaccount:' + oldObject.spec.?claimRef.?namespace.orValue('') + ':holdfast-operator' &&
        object.spec.?claimRef == oldObject.spec.?claimRef &&
        [oldObject, object].map(v, v.spec.persistentVolumeReclaimPolicy +
        ('holdfast.io/retained-for' in v.metadata.?labels.orValue({}) ? '+label' : '')) in
        [['Delete', 'Retain+label'], ['Delete+label', 'Retain+label'], ['Retain+label', 'Delete'], ['Delete+label', 'Delete']]
      message: Holdfast's operator may change only the volumes of its temporary claims, within their namespace, and retain those of its OSDs
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-backup-volumes}
spec: {policyName: holdfast-backup-volumes, validationActions: [Deny]}
---
# The operator creates only volumes of Holdfast's drivers, so it cannot give a pod a directory of its node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: holdfast-mirror-volumes}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [persistentvolumes], operations: [CREATE]}
  matchConditions:
    - {name: operator, expression: "request.userInfo.username.matches('^system:serviceaccount:[^:]+:holdfast-operator$')"}
  validations:
    - expression: >-
        object.metadata.name.startsWith('holdfast-mirror-') &&
        object.spec.?csi.?driver.orValue('') in ['rbd.csi.holdfast.io', 'cephfs.csi.holdfast.io']
      message: Holdfast's operator may create only the volumes of standby copies
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-mirror-volumes}
spec: {policyName: holdfast-mirror-volumes, validationActions: [Deny]}
---
# Outside its own namespace, the operator changes only one finalizer of claims, and the annotation that makes a pending claim bind.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: holdfast-shared-claims}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [persistentvolumeclaims], operations: [UPDATE]}
  matchConditions:
    - {name: operator, expression: "request.userInfo.username.matches('^system:serviceaccount:[^:]+:holdfast-operator$')"}
    - {name: elsewhere, expression: "request.userInfo.username != 'system:serviceaccount:' + request.namespace + ':holdfast-operator'"}
  variables:
    - {name: was, expression: "oldObject.metadata.?annotations.orValue({})"}
    - {name: is, expression: "object.metadata.?annotations.orValue({})"}
  validations:
    - expression: >-
        object.spec == oldObject.spec && object.metadata.?labels.orValue({}) == oldObject.metadata.?labels.orValue({}) &&
        variables.was.all(key, key in variables.is && variables.is[key] == variables.was[key]) &&
        variables.is.all(key, key in variables.was || key == 'volume.kubernetes.io/selected-node') &&
        object.metadata.?ownerReferences.orValue([]) == oldObject.metadata.?ownerReferences.orValue([]) &&
        object.metadata.?finalizers.orValue([]).filter(f, f != 'holdfast.io/share') ==
        oldObject.metadata.?finalizers.orValue([]).filter(f, f != 'holdfast.io/share')
      message: Holdfast's operator may change the finalizer holdfast.io/share of a claim and select its node, and nothing else
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: holdfast-shared-claims}
spec: {policyName: holdfast-shared-claims, validationActions: [Deny]}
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
        request.userInfo.username + ' lacks the permission to approve them: ask an administrator for the Role holdfast-approver'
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
