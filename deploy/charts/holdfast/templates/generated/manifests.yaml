{{- /* `make generate` writes this file from the manifests in deploy/. */}}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: holdfast-csi-rbd
  namespace: {{ .Release.Namespace | quote }}
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: holdfast-csi-cephfs
  namespace: {{ .Release.Namespace | quote }}
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: holdfast-csi-node
  namespace: {{ .Release.Namespace | quote }}
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-csi-controller
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
rules:
- apiGroups: [""]
  resources: [persistentvolumes]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  verbs: [get, list, watch, update]
- apiGroups: [""]
  resources: [persistentvolumeclaims/status]
  verbs: [patch]
- apiGroups: [""]
  resources: [pods, nodes] # the resizer finds the pods that use a volume; the provisioner reads node topology
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [events]
  verbs: [list, watch, create, update, patch]
- apiGroups: [storage.k8s.io]
  resources: [storageclasses, csinodes, volumeattributesclasses]
  verbs: [get, list, watch]
- apiGroups: [storage.k8s.io]
  resources: [volumeattachments]
  verbs: [get, list, watch, patch]
- apiGroups: [storage.k8s.io]
  resources: [volumeattachments/status]
  verbs: [patch]
- apiGroups: [snapshot.storage.k8s.io]
  resources: [volumesnapshots] # the provisioner protects a snapshot with a finalizer during a restore
  verbs: [get, list, watch, update]
- apiGroups: [snapshot.storage.k8s.io]
  resources: [volumesnapshotclasses]
  verbs: [get, list, watch]
- apiGroups: [snapshot.storage.k8s.io]
  resources: [volumesnapshotcontents]
  verbs: [get, list, watch, update, patch]
- apiGroups: [snapshot.storage.k8s.io]
  resources: [volumesnapshotcontents/status]
  verbs: [update, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: holdfast-csi-controller
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-csi-controller}
subjects:
- {kind: ServiceAccount, name: holdfast-csi-rbd, namespace: {{ .Release.Namespace | quote }}}
- {kind: ServiceAccount, name: holdfast-csi-cephfs, namespace: {{ .Release.Namespace | quote }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: holdfast-csi-controller
  namespace: {{ .Release.Namespace | quote }}
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [get, list, watch, create, update, patch]
- apiGroups: [storage.k8s.io]
  resources: [csistoragecapacities]
  verbs: [get, list, watch, create, update, patch, delete]
- apiGroups: [""]
  resources: [pods]
  verbs: [get]
- apiGroups: [apps]
  resources: [replicasets, deployments]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: holdfast-csi-controller
  namespace: {{ .Release.Namespace | quote }}
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: holdfast-csi-controller}
subjects:
- {kind: ServiceAccount, name: holdfast-csi-rbd, namespace: {{ .Release.Namespace | quote }}}
- {kind: ServiceAccount, name: holdfast-csi-cephfs, namespace: {{ .Release.Namespace | quote }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: holdfast-csi-rbd-secrets
  namespace: {{ .Release.Namespace | quote }}
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
rules:
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [holdfast-csi-rbd-provisioner, holdfast-csi-rbd-node, holdfast-csi-rbd-node-encrypted]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: holdfast-csi-rbd-secrets
  namespace: {{ .Release.Namespace | quote }}
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: holdfast-csi-rbd-secrets}
subjects:
- {kind: ServiceAccount, name: holdfast-csi-rbd, namespace: {{ .Release.Namespace | quote }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: holdfast-csi-cephfs-secrets
  namespace: {{ .Release.Namespace | quote }}
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
rules:
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [holdfast-csi-cephfs-provisioner, holdfast-csi-cephfs-node]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: holdfast-csi-cephfs-secrets
  namespace: {{ .Release.Namespace | quote }}
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: holdfast-csi-cephfs-secrets}
subjects:
- {kind: ServiceAccount, name: holdfast-csi-cephfs, namespace: {{ .Release.Namespace | quote }}}
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: rbd.csi.holdfast.io
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  attachRequired: true
  podInfoOnMount: false
  storageCapacity: true
  fsGroupPolicy: File
  seLinuxMount: false
  volumeLifecycleModes: [Persistent]
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: cephfs.csi.holdfast.io
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  attachRequired: true
  podInfoOnMount: false
  storageCapacity: true
  fsGroupPolicy: File
  seLinuxMount: false
  volumeLifecycleModes: [Persistent]
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephblockpools.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: CephBlockPool
    listKind: CephBlockPoolList
    plural: cephblockpools
    singular: cephblockpool
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.pool.size
      name: Size
      type: integer
    - jsonPath: .status.pool.failureDomain
      name: Domain
      type: string
    - jsonPath: .status.pool.pgs
      name: PGs
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Waits for
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].lastTransitionTime
      name: Since
      type: date
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: CephBlockPool is a pool for RBD volumes in the CephCluster of its namespace. Deleting it does not delete the pool or its data.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            default: {}
            description: PoolSpec is the desired state of a pool. If it sets no redundancy, the number of copies follows the available disks and hosts.
            properties:
              compressionMode:
                maxLength: 100
                type: string
                x-kubernetes-validations:
                - message: 'compressionMode: set parameters.compression_mode'
                  rule: self == ''
              crushRoot:
                maxLength: 100
                type: string
                x-kubernetes-validations:
                - message: 'crushRoot: pools always use the CRUSH root named default: leave it out, and choose disks by deviceClass'
                  rule: self in ['', 'default']
              deviceClass:
                maxLength: 60
                type: string
                x-kubernetes-validations:
                - message: 'deviceClass: want hdd, ssd, nvme or another class of the CRUSH map'
                  rule: self.matches('^[A-Za-z0-9_.-]+$')
              enableCrushUpdates:
                type: boolean
                x-kubernetes-validations:
                - message: 'enableCrushUpdates: changes of failureDomain and deviceClass are always applied: leave it out'
                  rule: '!self'
              enableRBDStats:
                type: boolean
                x-kubernetes-validations:
                - message: 'enableRBDStats: per-image metrics are not supported: leave it out'
                  rule: '!self'
              erasureCoded:
                description: ErasureCodedSpec configures an erasure code. The data stays readable as long as any DataChunks chunks are available.
                properties:
                  algorithm:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'erasureCoded.algorithm: Holdfast always uses Ceph''s default algorithm: leave it out'
                      rule: self == ''
                  codingChunks:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'erasureCoded.codingChunks: want 1 to 4, the number of disks or hosts that may fail'
                      rule: self >= 1 && self <= 4
                  dataChunks:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'erasureCoded.dataChunks: want 2 to 16'
                      rule: self >= 2 && self <= 16
                required:
                - codingChunks
                - dataChunks
                type: object
              failureDomain:
                description: |-
                  FailureDomain is the CRUSH bucket type across which copies are spread: host, osd, or another type. If there are too few buckets of
                  that type, a new pool is not created until there are enough. If the field is omitted, the failure_domain of a policy applies in the
                  same way. If no policy sets one either, a new pool uses host if there are enough hosts, and otherwise osd.
                maxLength: 60
                type: string
                x-kubernetes-validations:
                - message: 'failureDomain: want osd, host, rack or another type of the CRUSH map'
                  rule: self.matches('^[A-Za-z0-9_.-]+$')
              mirroring:
                description: Off is a Rook field for a feature that Holdfast does not have. It is accepted if it turns the feature off.
                properties:
                  enabled:
                    type: boolean
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'mirroring.enabled: mirroring pools to another Ceph cluster is not supported: leave it out, and mirror claims with a MirrorPeer and spec.mirror of a VolumeProtection'
                  rule: '!has(self.enabled) || !self.enabled'
              parameters:
                additionalProperties:
                  description: Parameter is the value of a pool option.
                  maxLength: 30
                  type: string
                description: |-
                  Parameters sets Ceph's compression options for the pool, and the flags nodelete and nosizechange. A flag that is not listed stays as
                  it is. pg_num_min, pg_num_max and target_size_ratio are inputs for planning the number of PGs.
                maxProperties: 20
                type: object
                x-kubernetes-validations:
                - message: 'parameters.pg_num, pg_autoscale_mode and other PG settings: Holdfast computes the number of PGs from policy.bytes and the existing OSDs: leave them out, or set pg_num_min and pg_num_max'
                  rule: '!(''pg_num'' in self) && !(''pgp_num'' in self) && !(''pg_autoscale_mode'' in self) && !(''bulk'' in self) && !(''target_size_bytes'' in self)'
                - message: 'parameters.pg_num_min, pg_num_max: want a number of PGs'
                  rule: '[''pg_num_min'', ''pg_num_max''].all(k, !(k in self) || self[k].matches(''^[0-9]{1,5}$''))'
                - message: 'parameters.target_size_ratio: want a share of the capacity from 0 to 1, such as 0.25'
                  rule: '!(''target_size_ratio'' in self) || self[''target_size_ratio''].matches(''^(0|0?[.][0-9]+|1([.]0+)?)$'')'
                - message: 'parameters.size, min_size: set replicated.size'
                  rule: '!(''size'' in self) && !(''min_size'' in self)'
                - message: 'parameters.crush_rule: set failureDomain and deviceClass'
                  rule: '!(''crush_rule'' in self)'
                - message: 'parameters: can set compression_mode, compression_algorithm, compression_required_ratio, compression_min_blob_size, compression_max_blob_size, nodelete, nosizechange, pg_num_min, pg_num_max and target_size_ratio, and nothing else: remove any other key'
                  rule: self.all(k, k in ['compression_mode', 'compression_algorithm', 'compression_required_ratio', 'compression_min_blob_size', 'compression_max_blob_size', 'nodelete', 'nosizechange', 'pg_num', 'pgp_num', 'pg_num_min', 'pg_num_max', 'pg_autoscale_mode', 'bulk', 'target_size_ratio', 'target_size_bytes', 'size', 'min_size', 'crush_rule'])
                - message: 'parameters.nodelete, nosizechange: want true or false'
                  rule: '[''nodelete'', ''nosizechange''].all(k, !(k in self) || self[k] in [''true'', ''false'', ''1'', ''0''])'
                - message: 'parameters.compression_mode: want none, passive, aggressive or force'
                  rule: '!(''compression_mode'' in self) || self[''compression_mode''] in [''none'', ''passive'', ''aggressive'', ''force'']'
                - message: 'parameters.compression_min_blob_size, compression_max_blob_size: want a number of bytes'
                  rule: '[''compression_min_blob_size'', ''compression_max_blob_size''].all(k, !(k in self) || self[k].matches(''^[1-9][0-9]*$''))'
                - message: 'parameters.compression_required_ratio: want a ratio from 0 to 1, such as 0.875'
                  rule: '!(''compression_required_ratio'' in self) || self[''compression_required_ratio''].matches(''^(0[.][0-9]+|1([.]0+)?)$'')'
                - message: 'parameters.compression_algorithm: want lz4, snappy, zlib or zstd'
                  rule: '!(''compression_algorithm'' in self) || self[''compression_algorithm''] in [''lz4'', ''snappy'', ''zlib'', ''zstd'']'
              policy:
                description: PolicySpec is a policy as in `holdfast policy`. It describes the purpose of a pool, from which the operator derives its settings.
                properties:
                  bytes:
                    description: Bytes is the expected amount of data, before replication.
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.bytes: want a size such as 30TB'
                      rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                  device_class:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.device_class: want hdd, ssd, nvme or another class of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  failure_domain:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.failure_domain: want osd, host, rack or another type of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  failures:
                    description: Failures is the number of simultaneous failures that the pool must survive.
                    type: integer
                    x-kubernetes-validations:
                    - message: 'policy.failures: a pool can survive 1 to 4 failures'
                      rule: self >= 1 && self <= 4
                  objects:
                    format: int64
                    type: integer
                    x-kubernetes-validations:
                    - message: 'policy.objects: want a number of objects'
                      rule: self >= 0
                  osd_memory:
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.osd_memory: want a size such as 4GiB'
                      rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                  pg_bytes:
                    description: PGBytes is the maximum size of a PG.
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.pg_bytes: want a size such as 50GB'
                      rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                  pgs_per_osd:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'policy.pgs_per_osd: want 1 to 1000'
                      rule: self >= 1 && self <= 1000
                  profile:
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.profile: want rbd, cephfs, search or backup'
                      rule: self in ['rbd', 'cephfs', 'search', 'backup']
                type: object
              quotas:
                description: QuotaSpec limits the size of a pool.
                properties:
                  maxBytes:
                    format: int64
                    type: integer
                    x-kubernetes-validations:
                    - message: 'quotas.maxBytes: set quotas.maxSize'
                      rule: self == 0
                  maxObjects:
                    format: int64
                    type: integer
                    x-kubernetes-validations:
                    - message: 'quotas.maxObjects: want 0 (no limit) or more'
                      rule: self >= 0
                  maxSize:
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'quotas.maxSize: want a size such as 10Gi or 500GB'
                      rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                type: object
              replicated:
                description: ReplicatedSpec sets the number of copies.
                properties:
                  hybridStorage:
                    description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  replicasPerFailureDomain:
                    description: ReplicasPerFailureDomain is the number of copies in each failure domain. It cannot change once the pool exists.
                    type: integer
                  requireSafeReplicaSize:
                    type: boolean
                  size:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'replicated.size: want 1 to 10 copies'
                      rule: self >= 1 && self <= 10
                  subFailureDomain:
                    description: SubFailureDomain is the CRUSH type that separates the copies within a failure domain. The default is host.
                    maxLength: 100
                    type: string
                  targetSizeRatio:
                    type: number
                    x-kubernetes-validations:
                    - message: 'replicated.targetSizeRatio: give the expected amount of data in policy.bytes, or set parameters.target_size_ratio'
                      rule: self == 0.0
                required:
                - size
                type: object
                x-kubernetes-validations:
                - message: 'replicated.size: with 1 copy a disk failure loses data: want 2 or more, or also set requireSafeReplicaSize: false'
                  rule: self.size != 1 || has(self.requireSafeReplicaSize) && !self.requireSafeReplicaSize
                - message: 'replicated.replicasPerFailureDomain: size must be a larger multiple of this number'
                  rule: '!has(self.replicasPerFailureDomain) || self.replicasPerFailureDomain <= 1 || self.size > self.replicasPerFailureDomain && self.size % self.replicasPerFailureDomain == 0'
                - message: 'replicated.subFailureDomain: needs a replicasPerFailureDomain of at least 2'
                  rule: '!has(self.subFailureDomain) || self.subFailureDomain.size() == 0 || has(self.replicasPerFailureDomain) && self.replicasPerFailureDomain > 1'
                - message: 'replicated.hybridStorage: all copies are on disks of one class: leave it out, and set deviceClass'
                  rule: '!has(self.hybridStorage)'
            type: object
            x-kubernetes-validations:
            - message: 'spec.erasureCoded: a pool cannot change between replication and erasure coding: create another pool, and move the data'
              rule: has(self.erasureCoded) == has(oldSelf.erasureCoded)
            - message: 'spec.erasureCoded: cannot be changed: create another pool, and move the data'
              rule: '!has(self.erasureCoded) || !has(oldSelf.erasureCoded) || self.erasureCoded == oldSelf.erasureCoded'
            - message: 'spec.policy.profile: cephfs is for the pools of a CephFilesystem'
              rule: '!has(self.policy) || !has(self.policy.profile) || self.policy.profile != ''cephfs'''
            - message: 'erasureCoded: cannot be combined with replicated: set only one of them'
              rule: '!has(self.replicated) || !has(self.erasureCoded)'
            - message: 'policy.failures: replicated.size or erasureCoded already determines how many failures the pool survives: remove one of the fields'
              rule: '!has(self.policy) || !has(self.policy.failures) || !has(self.replicated) && !has(self.erasureCoded)'
            - message: 'policy.failure_domain: cannot be combined with failureDomain: set only one of them'
              rule: '!has(self.policy) || !has(self.policy.failure_domain) || !has(self.failureDomain)'
            - message: 'policy.device_class: cannot be combined with deviceClass: set only one of them'
              rule: '!has(self.policy) || !has(self.policy.device_class) || !has(self.deviceClass)'
            - message: 'replicated.replicasPerFailureDomain: needs a failureDomain that is wider than subFailureDomain, whose default is host'
              rule: '!has(self.replicated) || !has(self.replicated.replicasPerFailureDomain) || self.replicated.replicasPerFailureDomain <= 1 || has(self.failureDomain) && self.failureDomain != ''osd'' && self.failureDomain != (has(self.replicated.subFailureDomain) && self.replicated.subFailureDomain.size() > 0 ? self.replicated.subFailureDomain : ''host'')'
          status:
            default: {}
            description: CephBlockPoolStatus is the observed state of a pool.
            properties:
              conditions:
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              pool:
                description: PoolStatus is the observed state of a pool, and the plan that would bring it to the desired state.
                properties:
                  automaticCopies:
                    description: AutomaticCopies is true if new disks give the pool more copies without an approval, because its spec leaves them to the operator.
                    type: boolean
                  deviceClass:
                    type: string
                  failureDomain:
                    type: string
                  minSize:
                    type: integer
                  name:
                    type: string
                  observedGeneration:
                    description: ObservedGeneration is the object's generation when the pool last matched it or a plan was created for it.
                    format: int64
                    type: integer
                  pgs:
                    type: integer
                  plan:
                    description: PlanStatus is a change that waits for approval.
                    properties:
                      copies:
                        description: Copies is the amount of data that Ceph must copy to make the change.
                        type: string
                      reasons:
                        items:
                          type: string
                        type: array
                      size:
                        description: Size is the pool's number of copies or shards after the change.
                        type: integer
                      token:
                        description: Token is the value of the annotation holdfast.io/approve that approves the change.
                        type: string
                      what:
                        type: string
                    required:
                    - copies
                    - token
                    - what
                    type: object
                  reasons:
                    description: Reasons explain the pool's settings.
                    items:
                      type: string
                    type: array
                  size:
                    type: integer
                  type:
                    type: string
                required:
                - name
                type: object
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephclients.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: CephClient
    listKind: CephClientList
    plural: cephclients
    singular: cephclient
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.secretName
      name: Secret
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Waits for
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].lastTransitionTime
      name: Since
      type: date
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: CephClient is a Ceph user, whose key is in a Secret.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: CephClientSpec is the desired state of a Ceph user.
            properties:
              caps:
                additionalProperties:
                  type: string
                description: 'Caps are the user''s capabilities, by the kind of daemon: "mon: profile rbd".'
                maxProperties: 20
                type: object
                x-kubernetes-validations:
                - message: 'spec.caps: want capabilities for mon, osd, mgr or mds'
                  rule: self.all(k, k in ['mon', 'osd', 'mgr', 'mds'])
                - message: 'spec.caps.mon: is missing, so the user could not connect: set it to ''allow r'' or ''profile rbd'''
                  rule: '''mon'' in self'
                - message: 'spec.caps: a capability is empty: leave it out'
                  rule: self.all(k, self[k] != '')
              secretName:
                description: SecretName is the Secret that receives the key. The default is ceph-client-NAME.
                maxLength: 253
                type: string
                x-kubernetes-validations:
                - message: 'spec.secretName: want the name of a Secret: lowercase letters, digits, ''-'' or ''.'''
                  rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
            required:
            - caps
            type: object
          status:
            default: {}
            description: CephClientStatus is the observed state of a Ceph user.
            properties:
              conditions:
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              secretName:
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: admin, hf-, bootstrap- and crash are reserved for Ceph''s and Holdfast''s own users: choose another name'
          rule: self.metadata.name != 'admin' && !self.metadata.name.startsWith('hf-') && !self.metadata.name.startsWith('bootstrap-') && !self.metadata.name.startsWith('crash')
    served: true
    storage: true
    subresources:
      status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephclusters.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: CephCluster
    listKind: CephClusterList
    plural: cephclusters
    singular: cephcluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.health
      name: Health
      type: string
    - jsonPath: .status.mons
      name: Mons
      type: string
    - jsonPath: .status.osds
      name: OSDs
      type: string
    - jsonPath: .status.usable
      name: Usable
      type: string
    - jsonPath: .status.used
      name: Used
      type: string
    - jsonPath: .status.ceph
      name: Ceph
      priority: 1
      type: string
    - jsonPath: .status.task
      name: Task
      priority: 1
      type: string
    - jsonPath: .status.warnings
      name: Warnings
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Healthy")].message
      name: Problems
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Waits for
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].lastTransitionTime
      name: Since
      type: date
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: CephCluster is a Ceph cluster whose daemons run in pods.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            default: {}
            description: CephClusterSpec is the desired state of a cluster.
            properties:
              adopt:
                description: |-
                  Adopt is the FSID of a Ceph cluster whose data is still on the nodes, but whose Kubernetes objects were lost. The operator restores that
                  cluster with its data.
                maxLength: 36
                pattern: ^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$
                type: string
              annotations:
                additionalProperties:
                  additionalProperties:
                    type: string
                  description: PodAnnotations are additional annotations of pods.
                  maxProperties: 100
                  type: object
                  x-kubernetes-validations:
                  - message: 'annotations: the prefix holdfast.io/ is reserved for the operator: use other keys'
                    rule: self.all(key, !key.startsWith('holdfast.io/'))
                description: 'Annotations adds annotations to pods, by kind: all, mon, mgr, osd, mds, rgw, agent.'
                maxProperties: 20
                type: object
                x-kubernetes-validations:
                - message: 'spec.annotations: Holdfast runs no other kinds of pods: want all, mon, mgr, osd, mds, rgw or agent'
                  rule: self.all(kind, kind in ['all', 'mon', 'mgr', 'osd', 'mds', 'rgw', 'agent'])
              cephConfig:
                additionalProperties:
                  additionalProperties:
                    type: string
                  type: object
                description: 'CephConfig sets Ceph options, by section: global, osd, mds.files-a.'
                maxProperties: 100
                type: object
              cephConfigFromSecret:
                description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.cephConfigFromSecret: options are not read from Secrets: use spec.cephConfig'
                  rule: "false"
              cephVersion:
                description: CephVersion selects the version of Ceph.
                properties:
                  allowUnsupported:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'spec.cephVersion.allowUnsupported: only the supported releases of Ceph are started (docs/reference/compatibility.md): leave it out'
                      rule: '!self'
                  image:
                    description: Image is a container image with Ceph and Holdfast. The default is the operator's own image.
                    type: string
                  imagePullPolicy:
                    maxLength: 1000
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.cephVersion.imagePullPolicy: only IfNotPresent is supported: leave it out, and use a new tag for each new image'
                      rule: self in ['', 'IfNotPresent']
                type: object
              cleanupPolicy:
                description: CleanupPolicy is Rook's field for erasing disks.
                properties:
                  confirmation:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.cleanupPolicy.confirmation: disks are not erased when the cluster is deleted: leave it out, and erase the disks afterwards with `holdfast disks wipe`'
                      rule: self == ''
                type: object
                x-kubernetes-preserve-unknown-fields: true
              continueUpgradeAfterChecksEvenIfNotHealthy:
                type: boolean
                x-kubernetes-validations:
                - message: 'spec.continueUpgradeAfterChecksEvenIfNotHealthy: the checks cannot be skipped, because Holdfast stops a daemon only if the data stays available: leave it out'
                  rule: '!self'
              crashCollector:
                description: 'CrashCollector is ignored: crashes are in the pods'' logs.'
                type: object
                x-kubernetes-preserve-unknown-fields: true
              csi:
                description: RookCSI has Rook's fields of spec.csi.
                properties:
                  cephfs:
                    description: RookCephFS has Rook's unsupported fields of spec.csi.cephfs.
                    properties:
                      fuseMountOptions:
                        maxLength: 1000
                        type: string
                        x-kubernetes-validations:
                        - message: 'spec.csi.cephfs.fuseMountOptions: set the parameter fuseMountOptions of the StorageClass'
                          rule: self == ''
                      kernelMountOptions:
                        maxLength: 1000
                        type: string
                        x-kubernetes-validations:
                        - message: 'spec.csi.cephfs.kernelMountOptions: set the parameter kernelMountOptions of the StorageClass'
                          rule: self == ''
                    type: object
                  readAffinity:
                    description: ReadAffinity lets kernel mounts read from the nearest copy, based on the host and the topology labels of their node.
                    properties:
                      enabled:
                        type: boolean
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  skipUserCreation:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'spec.csi.skipUserCreation: the operator creates the users of its CSI services: leave it out'
                      rule: '!self'
                type: object
              dashboard:
                description: |-
                  Dashboard runs Holdfast's web page if it is enabled; see also spec.ui. Rook's port and urlPrefix apply. The page always uses TLS, so
                  status.warnings reports ssl: false as ignored.
                properties:
                  enabled:
                    type: boolean
                type: object
                x-kubernetes-preserve-unknown-fields: true
              dataDirHostPath:
                default: /var/lib/holdfast
                description: DataDirHostPath is the directory on the nodes for the monitors' stores, which are in a subdirectory with the cluster's ID.
                maxLength: 200
                type: string
                x-kubernetes-validations:
                - message: 'spec.dataDirHostPath: want an absolute path'
                  rule: self.startsWith('/')
                - message: 'spec.dataDirHostPath: cannot be changed, because the monitors store their data in this directory'
                  rule: self == oldSelf
              disruptionManagement:
                description: DisruptionManagement configures what happens while nodes are drained or down.
                properties:
                  failover:
                    description: |-
                      Failover says whether the operator fences a dead node, and moves its pods with Holdfast's PVCs to other nodes. The default is
                      Automatic for a cluster that this version has created, unless TaintOutOfServiceAfter is set. See status.failover.
                    enum:
                    - Automatic
                    - Never
                    type: string
                  managePodBudgets:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'spec.disruptionManagement.managePodBudgets: cannot be false, because the operator always blocks node drains that would make data unavailable: leave it out'
                      rule: self
                  osdMaintenanceTimeout:
                    description: |-
                      OSDMaintenanceTimeout is how many minutes the OSDs of a drained node may be down before Ceph marks them out and copies their data
                      elsewhere. The default is 30.
                    maximum: 10080
                    minimum: 0
                    type: integer
                  osdOutAfter:
                    description: OSDOutAfter is how long an OSD may be down before Ceph copies its data elsewhere. The default is 10 minutes.
                    maxLength: 20
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.disruptionManagement.osdOutAfter: want at least 1m, such as 30m, so that a node reboot does not make Ceph move data'
                      rule: self.matches('^([0-9]+(s|m|h))+$') && duration(self) >= duration('1m')
                  taintOutOfServiceAfter:
                    description: |-
                      TaintOutOfServiceAfter is how long a node must be not ready before the operator adds the taint node.kubernetes.io/out-of-service,
                      which moves its pods and volumes to other nodes. The operator only does so if all volumes on the node are Holdfast's and can be
                      fenced. The default is never.
                    maxLength: 20
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.disruptionManagement.taintOutOfServiceAfter: want at least 1m, such as 5m, so that a node reboot does not evict the node''s pods'
                      rule: self.matches('^([0-9]+(s|m|h))+$') && duration(self) >= duration('1m')
                type: object
                x-kubernetes-preserve-unknown-fields: true
              external:
                description: External is Rook's field for connecting to an existing Ceph cluster.
                properties:
                  enable:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'spec.external.enable: an external Ceph cluster needs no CephCluster: docs/guides/kubernetes.md explains how to connect to one'
                      rule: '!self'
                type: object
                x-kubernetes-preserve-unknown-fields: true
              healthCheck:
                description: HealthCheck accepts the same fields as in Rook. Probes and intervals have no effect.
                properties:
                  daemonHealth:
                    description: DaemonHealth configures when failed daemons are replaced.
                    properties:
                      mon:
                        description: MonHealth configures when failed monitors are replaced.
                        properties:
                          timeout:
                            description: Timeout is how long a monitor may be out of quorum before it is replaced. The default is 10m.
                            maxLength: 20
                            pattern: ^([0-9]+(s|m|h))+$
                            type: string
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              labels:
                additionalProperties:
                  additionalProperties:
                    type: string
                  description: PodLabels are additional labels of pods.
                  maxProperties: 100
                  type: object
                  x-kubernetes-validations:
                  - message: 'labels: the operator finds its pods by holdfast.io/*, app.kubernetes.io/name and app.kubernetes.io/part-of: use other keys'
                    rule: self.all(key, !key.startsWith('holdfast.io/') && key != 'app.kubernetes.io/name' && key != 'app.kubernetes.io/part-of')
                description: 'Labels adds labels to pods, by kind: all, mon, mgr, osd, mds, rgw, agent.'
                maxProperties: 20
                type: object
                x-kubernetes-validations:
                - message: 'spec.labels: Holdfast runs no other kinds of pods: want all, mon, mgr, osd, mds, rgw or agent'
                  rule: self.all(kind, kind in ['all', 'mon', 'mgr', 'osd', 'mds', 'rgw', 'agent'])
              logCollector:
                description: Off is a Rook field for a feature that Holdfast does not have. It is accepted if it turns the feature off.
                properties:
                  enabled:
                    type: boolean
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.logCollector.enabled: there are no log files to collect, because daemons log to stdout: leave it out'
                  rule: '!has(self.enabled) || !self.enabled'
              mgr:
                default: {}
                description: MgrSpec is the desired state of the managers.
                properties:
                  allowMultiplePerNode:
                    description: 'AllowMultiplePerNode is ignored: managers share a node only if the scheduler finds no other.'
                    type: boolean
                  count:
                    default: 2
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.mgr.count: want 1 or 2: one manager is active, and the second is a standby'
                      rule: self in [1, 2]
                  hostNetwork:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'spec.mgr.hostNetwork: managers use the network of spec.network.provider: leave it out'
                      rule: "false"
                  modules:
                    description: Modules enables or disables modules of the manager. A module that is not listed keeps its state.
                    items:
                      description: MgrModule is the desired state of a manager module.
                      properties:
                        enabled:
                          type: boolean
                        name:
                          maxLength: 100
                          pattern: ^[a-z][a-z0-9_]*$
                          type: string
                        settings:
                          description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          x-kubernetes-validations:
                          - message: 'spec.mgr.modules.settings: Ceph''s balancer stays off, because Holdfast balances the data itself: leave it out'
                            rule: "false"
                      required:
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: 'spec.mgr.modules: the module rook only works with Rook''s operator: leave it out'
                        rule: self.name != 'rook' || !has(self.enabled) || !self.enabled
                      - message: 'spec.mgr.modules: Ceph''s dashboard is not supported, because changes made in it would bypass Holdfast''s plans and approvals: leave it out'
                        rule: self.name != 'dashboard' || !has(self.enabled) || !self.enabled
                    maxItems: 100
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                type: object
              mon:
                default: {}
                description: MonSpec is the desired state of the monitors.
                properties:
                  allowMultiplePerNode:
                    description: 'AllowMultiplePerNode lets several monitors run on one node. Use it only for tests: if a node fails, all its monitors fail with it.'
                    type: boolean
                  count:
                    default: 3
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.mon.count: want 1, 3 or 5, because a quorum needs a majority of the monitors'
                      rule: self in [1, 3, 5]
                  externalMonIDs:
                    items:
                      type: string
                    type: array
                    x-kubernetes-validations:
                    - message: 'spec.mon.externalMonIDs: all monitors run in pods: leave it out'
                      rule: self.size() == 0
                  failureDomainLabel:
                    maxLength: 1000
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.mon.failureDomainLabel: monitors are spread by topology.kubernetes.io/zone: leave it out'
                      rule: self in ['', 'topology.kubernetes.io/zone']
                  stretchCluster:
                    description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'spec.mon.stretchCluster: stretch mode is not supported: leave it out'
                      rule: "false"
                  volumeClaimTemplate:
                    description: ClaimTemplate puts each monitor's store on a PersistentVolumeClaim, of 10 GiB by default. Adding or removing it replaces the monitors.
                    properties:
                      metadata:
                        description: ClaimTemplateMetadata is the metadata of new claims.
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            description: Annotations may have crushDeviceClass, which is the device class of new OSDs.
                            maxProperties: 100
                            type: object
                            x-kubernetes-validations:
                            - message: 'annotations: plans set the weights of OSDs: leave out crushInitialWeight and crushPrimaryAffinity'
                              rule: '!has(self.crushInitialWeight) && !has(self.crushPrimaryAffinity)'
                          labels:
                            additionalProperties:
                              type: string
                            type: object
                          name:
                            description: 'Name is the purpose of an OSD''s claim: data or metadata.'
                            maxLength: 253
                            type: string
                        type: object
                      spec:
                        description: ClaimTemplateSpec has the fields of a PersistentVolumeClaim's spec that several daemons can have in common.
                        properties:
                          accessModes:
                            description: AccessModes is ReadWriteOnce by default.
                            items:
                              maxLength: 20
                              type: string
                            maxItems: 4
                            type: array
                            x-kubernetes-list-type: atomic
                            x-kubernetes-validations:
                            - message: 'accessModes: want ReadWriteOnce or ReadWriteOncePod, because daemons on two nodes would destroy the volume''s data'
                              rule: self.size() <= 1 && self.all(mode, mode in ['ReadWriteOnce', 'ReadWriteOncePod'])
                          dataSource:
                            description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                            x-kubernetes-validations:
                            - message: 'dataSource: a new daemon needs an empty volume: leave it out'
                              rule: "false"
                          dataSourceRef:
                            description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                            x-kubernetes-validations:
                            - message: 'dataSourceRef: a new daemon needs an empty volume: leave it out'
                              rule: "false"
                          resources:
                            description: ClaimResources is the size of a claim.
                            properties:
                              requests:
                                description: ClaimRequests is the size of a claim.
                                properties:
                                  storage:
                                    anyOf:
                                    - type: integer
                                    - type: string
                                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                    x-kubernetes-int-or-string: true
                                type: object
                            type: object
                          selector:
                            description: |-
                              A label selector is a label query over a set of resources. The result of matchLabels and
                              matchExpressions are ANDed. An empty label selector matches all objects. A null
                              label selector matches no objects.
                            properties:
                              matchExpressions:
                                description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                items:
                                  description: |-
                                    A label selector requirement is a selector that contains values, a key, and an operator that
                                    relates the key and values.
                                  properties:
                                    key:
                                      description: key is the label key that the selector applies to.
                                      type: string
                                    operator:
                                      description: |-
                                        operator represents a key's relationship to a set of values.
                                        Valid operators are In, NotIn, Exists and DoesNotExist.
                                      type: string
                                    values:
                                      description: |-
                                        values is an array of string values. If the operator is In or NotIn,
                                        the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                        the values array must be empty. This array is replaced during a strategic
                                        merge patch.
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  required:
                                  - key
                                  - operator
                                  type: object
                                type: array
                                x-kubernetes-list-type: atomic
                              matchLabels:
                                additionalProperties:
                                  type: string
                                description: |-
                                  matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                  map is equivalent to an element of matchExpressions, whose key field is "key", the
                                  operator is "In", and the values array contains only "value". The requirements are ANDed.
                                type: object
                            type: object
                            x-kubernetes-map-type: atomic
                          storageClassName:
                            maxLength: 253
                            type: string
                          volumeAttributesClassName:
                            maxLength: 253
                            type: string
                          volumeMode:
                            enum:
                            - Block
                            - Filesystem
                            type: string
                          volumeName:
                            maxLength: 253
                            type: string
                            x-kubernetes-validations:
                            - message: 'volumeName: the template is for several claims: label the volumes, and use selector'
                              rule: self.size() == 0
                        type: object
                    required:
                    - spec
                    type: object
                    x-kubernetes-validations:
                    - message: 'spec.mon.volumeClaimTemplate: a monitor needs a file system: leave out spec.volumeMode'
                      rule: '!has(self.spec.volumeMode) || self.spec.volumeMode == ''Filesystem'''
                  zones:
                    items:
                      description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    type: array
                    x-kubernetes-validations:
                    - message: 'spec.mon.zones: monitors are spread over all zones: leave it out, and restrict them by spec.placement.mon'
                      rule: self.size() == 0
                type: object
              monitoring:
                description: Off is a Rook field for a feature that Holdfast does not have. It is accepted if it turns the feature off.
                properties:
                  enabled:
                    type: boolean
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.monitoring.enabled: the operator creates no ServiceMonitors: leave it out, and apply deploy/monitoring (docs/guides/monitoring.md)'
                  rule: '!has(self.enabled) || !self.enabled'
              network:
                default: {}
                description: Network configures how daemons and clients reach each other.
                properties:
                  addressRanges:
                    description: AddressRanges select the networks of daemons on nodes with several addresses.
                    properties:
                      cluster:
                        description: Cluster has the CIDRs in which OSDs replicate and recover data. The default is the public address.
                        items:
                          maxLength: 43
                          type: string
                        maxItems: 32
                        type: array
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                        - message: 'spec.network.addressRanges.cluster: want CIDRs, such as 10.2.0.0/24 or fd00:2::/64'
                          rule: self.all(r, r.matches('^([0-9]{1,3}([.][0-9]{1,3}){3}|[0-9a-fA-F]*:[0-9a-fA-F:]*)/[0-9]{1,3}$'))
                      public:
                        description: Public has the CIDRs in which clients reach the daemons. The default is each node's primary address.
                        items:
                          maxLength: 43
                          type: string
                        maxItems: 32
                        type: array
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                        - message: 'spec.network.addressRanges.public: want CIDRs, such as 10.1.0.0/24 or fd00:1::/64'
                          rule: self.all(r, r.matches('^([0-9]{1,3}([.][0-9]{1,3}){3}|[0-9a-fA-F]*:[0-9a-fA-F:]*)/[0-9]{1,3}$'))
                    type: object
                  connections:
                    default: {}
                    description: Connections configures how data is sent over the network.
                    properties:
                      compression:
                        description: Off is a Rook field for a feature that Holdfast does not have. It is accepted if it turns the feature off.
                        properties:
                          enabled:
                            type: boolean
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-validations:
                        - message: 'spec.network.connections.compression.enabled: compression of network traffic is not supported: leave it out'
                          rule: '!has(self.enabled) || !self.enabled'
                      encryption:
                        default: {}
                        description: Encryption encrypts all connections between daemons and with clients. Kernel mounts then need Linux 5.11.
                        properties:
                          enabled:
                            description: Enabled is true by default for a new cluster. An existing cluster keeps its setting.
                            type: boolean
                            x-kubernetes-validations:
                            - message: 'spec.network.connections.encryption.enabled: cannot be changed after the cluster was created'
                              rule: self == oldSelf
                        type: object
                      requireMsgr2:
                        default: false
                        description: RequireMsgr2 turns off the v1 protocol and its port 6789. Kernel mounts then need Linux 5.11. Encryption implies it.
                        type: boolean
                        x-kubernetes-validations:
                        - message: 'spec.network.connections.requireMsgr2: cannot be changed after the cluster was created, because mounted volumes may use the v1 protocol'
                          rule: self == oldSelf
                    type: object
                  dualStack:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'spec.network.dualStack: daemons use either IPv4 or IPv6, not both: leave it out'
                      rule: '!self'
                  hostNetwork:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'spec.network.hostNetwork: set spec.network.provider to host'
                      rule: '!self'
                  ipFamily:
                    description: |-
                      IPFamily is IPv4 or IPv6. The operator only validates this field. Daemons use the IP family of the public address range, or else
                      Kubernetes' primary IP family.
                    maxLength: 1000
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.network.ipFamily: want IPv4 or IPv6'
                      rule: self in ['', 'IPv4', 'IPv6']
                  multiClusterService:
                    description: Off is a Rook field for a feature that Holdfast does not have. It is accepted if it turns the feature off.
                    properties:
                      enabled:
                        type: boolean
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'spec.network.multiClusterService.enabled: daemons are not exported to other Kubernetes clusters: leave it out'
                      rule: '!has(self.enabled) || !self.enabled'
                  provider:
                    default: ""
                    description: |-
                      Provider is empty for the pod network, or host for the nodes' network. The nodes' network is faster, and works when the pod network
                      does not.
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.network.provider: want host, or leave it out to use the pod network'
                      rule: self in ['', 'host']
                    - message: 'spec.network.provider: cannot be changed after the cluster was created, because the monitors'' addresses belong to that network'
                      rule: self == oldSelf
                  selectors:
                    description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'spec.network.selectors: Multus is not supported: leave it out'
                      rule: "false"
                type: object
                x-kubernetes-validations:
                - message: 'spec.network.addressRanges: pods have only one address: set spec.network.provider to host, or leave it out'
                  rule: '!has(self.addressRanges) || self.provider == ''host'''
              notifications:
                description: |-
                  Notifications lists the targets that get a message when a health code appears or clears, and when a plan needs approval,
                  finishes or fails.
                items:
                  description: NotificationTarget is a recipient of messages.
                  properties:
                    delaySeconds:
                      description: DelaySeconds is how long a problem must last, or a plan must wait, before the target gets a message. The default is 60.
                      maximum: 3600
                      minimum: 1
                      type: integer
                    mail:
                      description: MailTarget sends mail through an SMTP server, always with TLS.
                      properties:
                        from:
                          maxLength: 320
                          type: string
                        server:
                          description: Server is HOST:PORT.
                          maxLength: 260
                          pattern: ^[^\s/@]+:[0-9]{1,5}$
                          type: string
                        tls:
                          description: TLS is starttls or implicit. The default is implicit on port 465, and starttls on other ports.
                          enum:
                          - starttls
                          - implicit
                          type: string
                        to:
                          items:
                            maxLength: 320
                            type: string
                          maxItems: 20
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        username:
                          description: Username is the login at the server. Its password is in the Secret.
                          maxLength: 320
                          type: string
                      required:
                      - from
                      - server
                      - to
                      type: object
                    name:
                      maxLength: 40
                      pattern: ^[a-z0-9]([a-z0-9-]*[a-z0-9])?$
                      type: string
                    secretName:
                      description: |-
                        SecretName names a Secret in the cluster's namespace. Its keys are password for mail, url and optionally token for a webhook, and
                        optionally ca.crt for a server with a private CA.
                      maxLength: 253
                      pattern: ^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$
                      type: string
                    webhook:
                      description: WebhookTarget posts messages to the URL in the Secret.
                      properties:
                        allowHTTP:
                          description: AllowHTTP permits a URL without TLS.
                          type: boolean
                        format:
                          description: |-
                            Format is json, ntfy, slack, gotify or heartbeat. A heartbeat gets no messages: its URL is requested once per delaySeconds, so that
                            an outside monitor notices when the operator stops.
                          enum:
                          - json
                          - ntfy
                          - slack
                          - gotify
                          - heartbeat
                          type: string
                      required:
                      - format
                      type: object
                  required:
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: 'spec.notifications: a target needs either mail or webhook'
                    rule: has(self.mail) != has(self.webhook)
                  - message: 'spec.notifications.secretName: a webhook needs a Secret with the key url'
                    rule: '!has(self.webhook) || has(self.secretName)'
                  - message: 'spec.notifications.secretName: a username needs a Secret with the key password'
                    rule: '!has(self.mail) || !has(self.mail.username) || has(self.secretName)'
                maxItems: 10
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              placement:
                additionalProperties:
                  description: |-
                    Placement selects the nodes of one kind of daemon. Monitors and OSDs stay on the node that has their store, so only NodeAffinity and
                    Tolerations apply to them.
                  properties:
                    nodeAffinity:
                      description: Node affinity is a group of node affinity scheduling rules.
                      properties:
                        preferredDuringSchedulingIgnoredDuringExecution:
                          description: |-
                            The scheduler will prefer to schedule pods to nodes that satisfy
                            the affinity expressions specified by this field, but it may choose
                            a node that violates one or more of the expressions. The node that is
                            most preferred is the one with the greatest sum of weights, i.e.
                            for each node that meets all of the scheduling requirements (resource
                            request, requiredDuringScheduling affinity expressions, etc.),
                            compute a sum by iterating through the elements of this field and adding
                            "weight" to the sum if the node matches the corresponding matchExpressions; the
                            node(s) with the highest sum are the most preferred.
                          items:
                            description: |-
                              An empty preferred scheduling term matches all objects with implicit weight 0
                              (i.e. it's a no-op). A null preferred scheduling term matches no objects (i.e. is also a no-op).
                            properties:
                              preference:
                                description: A node selector term, associated with the corresponding weight.
                                properties:
                                  matchExpressions:
                                    description: A list of node selector requirements by node's labels.
                                    items:
                                      description: |-
                                        A node selector requirement is a selector that contains values, a key, and an operator
                                        that relates the key and values.
                                      properties:
                                        key:
                                          description: The label key that the selector applies to.
                                          type: string
                                        operator:
                                          description: |-
                                            Represents a key's relationship to a set of values.
                                            Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                          type: string
                                        values:
                                          description: |-
                                            An array of string values. If the operator is In or NotIn,
                                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                            the values array must be empty. If the operator is Gt or Lt, the values
                                            array must have a single element, which will be interpreted as an integer.
                                            This array is replaced during a strategic merge patch.
                                          items:
                                            type: string
                                          type: array
                                          x-kubernetes-list-type: atomic
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  matchFields:
                                    description: A list of node selector requirements by node's fields.
                                    items:
                                      description: |-
                                        A node selector requirement is a selector that contains values, a key, and an operator
                                        that relates the key and values.
                                      properties:
                                        key:
                                          description: The label key that the selector applies to.
                                          type: string
                                        operator:
                                          description: |-
                                            Represents a key's relationship to a set of values.
                                            Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                          type: string
                                        values:
                                          description: |-
                                            An array of string values. If the operator is In or NotIn,
                                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                            the values array must be empty. If the operator is Gt or Lt, the values
                                            array must have a single element, which will be interpreted as an integer.
                                            This array is replaced during a strategic merge patch.
                                          items:
                                            type: string
                                          type: array
                                          x-kubernetes-list-type: atomic
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                    x-kubernetes-list-type: atomic
                                type: object
                                x-kubernetes-map-type: atomic
                              weight:
                                description: Weight associated with matching the corresponding nodeSelectorTerm, in the range 1-100.
                                format: int32
                                type: integer
                            required:
                            - preference
                            - weight
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        requiredDuringSchedulingIgnoredDuringExecution:
                          description: |-
                            If the affinity requirements specified by this field are not met at
                            scheduling time, the pod will not be scheduled onto the node.
                            If the affinity requirements specified by this field cease to be met
                            at some point during pod execution (e.g. due to an update), the system
                            may or may not try to eventually evict the pod from its node.
                          properties:
                            nodeSelectorTerms:
                              description: Required. A list of node selector terms. The terms are ORed.
                              items:
                                description: |-
                                  A null or empty node selector term matches no objects. The requirements of
                                  them are ANDed.
                                  The TopologySelectorTerm type implements a subset of the NodeSelectorTerm.
                                properties:
                                  matchExpressions:
                                    description: A list of node selector requirements by node's labels.
                                    items:
                                      description: |-
                                        A node selector requirement is a selector that contains values, a key, and an operator
                                        that relates the key and values.
                                      properties:
                                        key:
                                          description: The label key that the selector applies to.
                                          type: string
                                        operator:
                                          description: |-
                                            Represents a key's relationship to a set of values.
                                            Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                          type: string
                                        values:
                                          description: |-
                                            An array of string values. If the operator is In or NotIn,
                                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                            the values array must be empty. If the operator is Gt or Lt, the values
                                            array must have a single element, which will be interpreted as an integer.
                                            This array is replaced during a strategic merge patch.
                                          items:
                                            type: string
                                          type: array
                                          x-kubernetes-list-type: atomic
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  matchFields:
                                    description: A list of node selector requirements by node's fields.
                                    items:
                                      description: |-
                                        A node selector requirement is a selector that contains values, a key, and an operator
                                        that relates the key and values.
                                      properties:
                                        key:
                                          description: The label key that the selector applies to.
                                          type: string
                                        operator:
                                          description: |-
                                            Represents a key's relationship to a set of values.
                                            Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                          type: string
                                        values:
                                          description: |-
                                            An array of string values. If the operator is In or NotIn,
                                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                            the values array must be empty. If the operator is Gt or Lt, the values
                                            array must have a single element, which will be interpreted as an integer.
                                            This array is replaced during a strategic merge patch.
                                          items:
                                            type: string
                                          type: array
                                          x-kubernetes-list-type: atomic
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                    x-kubernetes-list-type: atomic
                                type: object
                                x-kubernetes-map-type: atomic
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - nodeSelectorTerms
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    podAffinity:
                      description: Pod affinity is a group of inter pod affinity scheduling rules.
                      properties:
                        preferredDuringSchedulingIgnoredDuringExecution:
                          description: |-
                            The scheduler will prefer to schedule pods to nodes that satisfy
                            the affinity expressions specified by this field, but it may choose
                            a node that violates one or more of the expressions. The node that is
                            most preferred is the one with the greatest sum of weights, i.e.
                            for each node that meets all of the scheduling requirements (resource
                            request, requiredDuringScheduling affinity expressions, etc.),
                            compute a sum by iterating through the elements of this field and adding
                            "weight" to the sum if the node has pods which matches the corresponding podAffinityTerm; the
                            node(s) with the highest sum are the most preferred.
                          items:
                            description: The weights of all of the matched WeightedPodAffinityTerm fields are added per-node to find the most preferred node(s)
                            properties:
                              podAffinityTerm:
                                description: Required. A pod affinity term, associated with the corresponding weight.
                                properties:
                                  labelSelector:
                                    description: |-
                                      A label query over a set of resources, in this case pods.
                                      If it's null, this PodAffinityTerm matches with no Pods.
                                    properties:
                                      matchExpressions:
                                        description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                        items:
                                          description: |-
                                            A label selector requirement is a selector that contains values, a key, and an operator that
                                            relates the key and values.
                                          properties:
                                            key:
                                              description: key is the label key that the selector applies to.
                                              type: string
                                            operator:
                                              description: |-
                                                operator represents a key's relationship to a set of values.
                                                Valid operators are In, NotIn, Exists and DoesNotExist.
                                              type: string
                                            values:
                                              description: |-
                                                values is an array of string values. If the operator is In or NotIn,
                                                the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                the values array must be empty. This array is replaced during a strategic
                                                merge patch.
                                              items:
                                                type: string
                                              type: array
                                              x-kubernetes-list-type: atomic
                                          required:
                                          - key
                                          - operator
                                          type: object
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      matchLabels:
                                        additionalProperties:
                                          type: string
                                        description: |-
                                          matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                          map is equivalent to an element of matchExpressions, whose key field is "key", the
                                          operator is "In", and the values array contains only "value". The requirements are ANDed.
                                        type: object
                                    type: object
                                    x-kubernetes-map-type: atomic
                                  matchLabelKeys:
                                    description: |-
                                      MatchLabelKeys is a set of pod label keys to select which pods will
                                      be taken into consideration. The keys are used to lookup values from the
                                      incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                      to select the group of existing pods which pods will be taken into consideration
                                      for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                      pod labels will be ignored. The default value is empty.
                                      The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                      Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  mismatchLabelKeys:
                                    description: |-
                                      MismatchLabelKeys is a set of pod label keys to select which pods will
                                      be taken into consideration. The keys are used to lookup values from the
                                      incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                      to select the group of existing pods which pods will be taken into consideration
                                      for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                      pod labels will be ignored. The default value is empty.
                                      The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                      Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  namespaceSelector:
                                    description: |-
                                      A label query over the set of namespaces that the term applies to.
                                      The term is applied to the union of the namespaces selected by this field
                                      and the ones listed in the namespaces field.
                                      null selector and null or empty namespaces list means "this pod's namespace".
                                      An empty selector ({}) matches all namespaces.
                                    properties:
                                      matchExpressions:
                                        description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                        items:
                                          description: |-
                                            A label selector requirement is a selector that contains values, a key, and an operator that
                                            relates the key and values.
                                          properties:
                                            key:
                                              description: key is the label key that the selector applies to.
                                              type: string
                                            operator:
                                              description: |-
                                                operator represents a key's relationship to a set of values.
                                                Valid operators are In, NotIn, Exists and DoesNotExist.
                                              type: string
                                            values:
                                              description: |-
                                                values is an array of string values. If the operator is In or NotIn,
                                                the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                the values array must be empty. This array is replaced during a strategic
                                                merge patch.
                                              items:
                                                type: string
                                              type: array
                                              x-kubernetes-list-type: atomic
                                          required:
                                          - key
                                          - operator
                                          type: object
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      matchLabels:
                                        additionalProperties:
                                          type: string
                                        description: |-
                                          matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                          map is equivalent to an element of matchExpressions, whose key field is "key", the
                                          operator is "In", and the values array contains only "value". The requirements are ANDed.
                                        type: object
                                    type: object
                                    x-kubernetes-map-type: atomic
                                  namespaces:
                                    description: |-
                                      namespaces specifies a static list of namespace names that the term applies to.
                                      The term is applied to the union of the namespaces listed in this field
                                      and the ones selected by namespaceSelector.
                                      null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  topologyKey:
                                    description: |-
                                      This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                      the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                      whose value of the label with key topologyKey matches that of any node on which any of the
                                      selected pods is running.
                                      Empty topologyKey is not allowed.
                                    type: string
                                required:
                                - topologyKey
                                type: object
                              weight:
                                description: |-
                                  weight associated with matching the corresponding podAffinityTerm,
                                  in the range 1-100.
                                format: int32
                                type: integer
                            required:
                            - podAffinityTerm
                            - weight
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        requiredDuringSchedulingIgnoredDuringExecution:
                          description: |-
                            If the affinity requirements specified by this field are not met at
                            scheduling time, the pod will not be scheduled onto the node.
                            If the affinity requirements specified by this field cease to be met
                            at some point during pod execution (e.g. due to a pod label update), the
                            system may or may not try to eventually evict the pod from its node.
                            When there are multiple elements, the lists of nodes corresponding to each
                            podAffinityTerm are intersected, i.e. all terms must be satisfied.
                          items:
                            description: |-
                              Defines a set of pods (namely those matching the labelSelector
                              relative to the given namespace(s)) that this pod should be
                              co-located (affinity) or not co-located (anti-affinity) with,
                              where co-located is defined as running on a node whose value of
                              the label with key <topologyKey> matches that of any node on which
                              a pod of the set of pods is running
                            properties:
                              labelSelector:
                                description: |-
                                  A label query over a set of resources, in this case pods.
                                  If it's null, this PodAffinityTerm matches with no Pods.
                                properties:
                                  matchExpressions:
                                    description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                    items:
                                      description: |-
                                        A label selector requirement is a selector that contains values, a key, and an operator that
                                        relates the key and values.
                                      properties:
                                        key:
                                          description: key is the label key that the selector applies to.
                                          type: string
                                        operator:
                                          description: |-
                                            operator represents a key's relationship to a set of values.
                                            Valid operators are In, NotIn, Exists and DoesNotExist.
                                          type: string
                                        values:
                                          description: |-
                                            values is an array of string values. If the operator is In or NotIn,
                                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                            the values array must be empty. This array is replaced during a strategic
                                            merge patch.
                                          items:
                                            type: string
                                          type: array
                                          x-kubernetes-list-type: atomic
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    description: |-
                                      matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                      map is equivalent to an element of matchExpressions, whose key field is "key", the
                                      operator is "In", and the values array contains only "value". The requirements are ANDed.
                                    type: object
                                type: object
                                x-kubernetes-map-type: atomic
                              matchLabelKeys:
                                description: |-
                                  MatchLabelKeys is a set of pod label keys to select which pods will
                                  be taken into consideration. The keys are used to lookup values from the
                                  incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                  to select the group of existing pods which pods will be taken into consideration
                                  for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                  pod labels will be ignored. The default value is empty.
                                  The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                  Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                              mismatchLabelKeys:
                                description: |-
                                  MismatchLabelKeys is a set of pod label keys to select which pods will
                                  be taken into consideration. The keys are used to lookup values from the
                                  incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                  to select the group of existing pods which pods will be taken into consideration
                                  for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                  pod labels will be ignored. The default value is empty.
                                  The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                  Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                              namespaceSelector:
                                description: |-
                                  A label query over the set of namespaces that the term applies to.
                                  The term is applied to the union of the namespaces selected by this field
                                  and the ones listed in the namespaces field.
                                  null selector and null or empty namespaces list means "this pod's namespace".
                                  An empty selector ({}) matches all namespaces.
                                properties:
                                  matchExpressions:
                                    description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                    items:
                                      description: |-
                                        A label selector requirement is a selector that contains values, a key, and an operator that
                                        relates the key and values.
                                      properties:
                                        key:
                                          description: key is the label key that the selector applies to.
                                          type: string
                                        operator:
                                          description: |-
                                            operator represents a key's relationship to a set of values.
                                            Valid operators are In, NotIn, Exists and DoesNotExist.
                                          type: string
                                        values:
                                          description: |-
                                            values is an array of string values. If the operator is In or NotIn,
                                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                            the values array must be empty. This array is replaced during a strategic
                                            merge patch.
                                          items:
                                            type: string
                                          type: array
                                          x-kubernetes-list-type: atomic
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    description: |-
                                      matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                      map is equivalent to an element of matchExpressions, whose key field is "key", the
                                      operator is "In", and the values array contains only "value". The requirements are ANDed.
                                    type: object
                                type: object
                                x-kubernetes-map-type: atomic
                              namespaces:
                                description: |-
                                  namespaces specifies a static list of namespace names that the term applies to.
                                  The term is applied to the union of the namespaces listed in this field
                                  and the ones selected by namespaceSelector.
                                  null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                              topologyKey:
                                description: |-
                                  This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                  the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                  whose value of the label with key topologyKey matches that of any node on which any of the
                                  selected pods is running.
                                  Empty topologyKey is not allowed.
                                type: string
                            required:
                            - topologyKey
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                    podAntiAffinity:
                      description: Pod anti affinity is a group of inter pod anti affinity scheduling rules.
                      properties:
                        preferredDuringSchedulingIgnoredDuringExecution:
                          description: |-
                            The scheduler will prefer to schedule pods to nodes that satisfy
                            the anti-affinity expressions specified by this field, but it may choose
                            a node that violates one or more of the expressions. The node that is
                            most preferred is the one with the greatest sum of weights, i.e.
                            for each node that meets all of the scheduling requirements (resource
                            request, requiredDuringScheduling anti-affinity expressions, etc.),
                            compute a sum by iterating through the elements of this field and subtracting
                            "weight" from the sum if the node has pods which matches the corresponding podAffinityTerm; the
                            node(s) with the highest sum are the most preferred.
                          items:
                            description: The weights of all of the matched WeightedPodAffinityTerm fields are added per-node to find the most preferred node(s)
                            properties:
                              podAffinityTerm:
                                description: Required. A pod affinity term, associated with the corresponding weight.
                                properties:
                                  labelSelector:
                                    description: |-
                                      A label query over a set of resources, in this case pods.
                                      If it's null, this PodAffinityTerm matches with no Pods.
                                    properties:
                                      matchExpressions:
                                        description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                        items:
                                          description: |-
                                            A label selector requirement is a selector that contains values, a key, and an operator that
                                            relates the key and values.
                                          properties:
                                            key:
                                              description: key is the label key that the selector applies to.
                                              type: string
                                            operator:
                                              description: |-
                                                operator represents a key's relationship to a set of values.
                                                Valid operators are In, NotIn, Exists and DoesNotExist.
                                              type: string
                                            values:
                                              description: |-
                                                values is an array of string values. If the operator is In or NotIn,
                                                the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                the values array must be empty. This array is replaced during a strategic
                                                merge patch.
                                              items:
                                                type: string
                                              type: array
                                              x-kubernetes-list-type: atomic
                                          required:
                                          - key
                                          - operator
                                          type: object
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      matchLabels:
                                        additionalProperties:
                                          type: string
                                        description: |-
                                          matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                          map is equivalent to an element of matchExpressions, whose key field is "key", the
                                          operator is "In", and the values array contains only "value". The requirements are ANDed.
                                        type: object
                                    type: object
                                    x-kubernetes-map-type: atomic
                                  matchLabelKeys:
                                    description: |-
                                      MatchLabelKeys is a set of pod label keys to select which pods will
                                      be taken into consideration. The keys are used to lookup values from the
                                      incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                      to select the group of existing pods which pods will be taken into consideration
                                      for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                      pod labels will be ignored. The default value is empty.
                                      The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                      Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  mismatchLabelKeys:
                                    description: |-
                                      MismatchLabelKeys is a set of pod label keys to select which pods will
                                      be taken into consideration. The keys are used to lookup values from the
                                      incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                      to select the group of existing pods which pods will be taken into consideration
                                      for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                      pod labels will be ignored. The default value is empty.
                                      The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                      Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  namespaceSelector:
                                    description: |-
                                      A label query over the set of namespaces that the term applies to.
                                      The term is applied to the union of the namespaces selected by this field
                                      and the ones listed in the namespaces field.
                                      null selector and null or empty namespaces list means "this pod's namespace".
                                      An empty selector ({}) matches all namespaces.
                                    properties:
                                      matchExpressions:
                                        description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                        items:
                                          description: |-
                                            A label selector requirement is a selector that contains values, a key, and an operator that
                                            relates the key and values.
                                          properties:
                                            key:
                                              description: key is the label key that the selector applies to.
                                              type: string
                                            operator:
                                              description: |-
                                                operator represents a key's relationship to a set of values.
                                                Valid operators are In, NotIn, Exists and DoesNotExist.
                                              type: string
                                            values:
                                              description: |-
                                                values is an array of string values. If the operator is In or NotIn,
                                                the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                the values array must be empty. This array is replaced during a strategic
                                                merge patch.
                                              items:
                                                type: string
                                              type: array
                                              x-kubernetes-list-type: atomic
                                          required:
                                          - key
                                          - operator
                                          type: object
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      matchLabels:
                                        additionalProperties:
                                          type: string
                                        description: |-
                                          matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                          map is equivalent to an element of matchExpressions, whose key field is "key", the
                                          operator is "In", and the values array contains only "value". The requirements are ANDed.
                                        type: object
                                    type: object
                                    x-kubernetes-map-type: atomic
                                  namespaces:
                                    description: |-
                                      namespaces specifies a static list of namespace names that the term applies to.
                                      The term is applied to the union of the namespaces listed in this field
                                      and the ones selected by namespaceSelector.
                                      null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  topologyKey:
                                    description: |-
                                      This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                      the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                      whose value of the label with key topologyKey matches that of any node on which any of the
                                      selected pods is running.
                                      Empty topologyKey is not allowed.
                                    type: string
                                required:
                                - topologyKey
                                type: object
                              weight:
                                description: |-
                                  weight associated with matching the corresponding podAffinityTerm,
                                  in the range 1-100.
                                format: int32
                                type: integer
                            required:
                            - podAffinityTerm
                            - weight
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        requiredDuringSchedulingIgnoredDuringExecution:
                          description: |-
                            If the anti-affinity requirements specified by this field are not met at
                            scheduling time, the pod will not be scheduled onto the node.
                            If the anti-affinity requirements specified by this field cease to be met
                            at some point during pod execution (e.g. due to a pod label update), the
                            system may or may not try to eventually evict the pod from its node.
                            When there are multiple elements, the lists of nodes corresponding to each
                            podAffinityTerm are intersected, i.e. all terms must be satisfied.
                          items:
                            description: |-
                              Defines a set of pods (namely those matching the labelSelector
                              relative to the given namespace(s)) that this pod should be
                              co-located (affinity) or not co-located (anti-affinity) with,
                              where co-located is defined as running on a node whose value of
                              the label with key <topologyKey> matches that of any node on which
                              a pod of the set of pods is running
                            properties:
                              labelSelector:
                                description: |-
                                  A label query over a set of resources, in this case pods.
                                  If it's null, this PodAffinityTerm matches with no Pods.
                                properties:
                                  matchExpressions:
                                    description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                    items:
                                      description: |-
                                        A label selector requirement is a selector that contains values, a key, and an operator that
                                        relates the key and values.
                                      properties:
                                        key:
                                          description: key is the label key that the selector applies to.
                                          type: string
                                        operator:
                                          description: |-
                                            operator represents a key's relationship to a set of values.
                                            Valid operators are In, NotIn, Exists and DoesNotExist.
                                          type: string
                                        values:
                                          description: |-
                                            values is an array of string values. If the operator is In or NotIn,
                                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                            the values array must be empty. This array is replaced during a strategic
                                            merge patch.
                                          items:
                                            type: string
                                          type: array
                                          x-kubernetes-list-type: atomic
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    description: |-
                                      matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                      map is equivalent to an element of matchExpressions, whose key field is "key", the
                                      operator is "In", and the values array contains only "value". The requirements are ANDed.
                                    type: object
                                type: object
                                x-kubernetes-map-type: atomic
                              matchLabelKeys:
                                description: |-
                                  MatchLabelKeys is a set of pod label keys to select which pods will
                                  be taken into consideration. The keys are used to lookup values from the
                                  incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                  to select the group of existing pods which pods will be taken into consideration
                                  for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                  pod labels will be ignored. The default value is empty.
                                  The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                  Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                              mismatchLabelKeys:
                                description: |-
                                  MismatchLabelKeys is a set of pod label keys to select which pods will
                                  be taken into consideration. The keys are used to lookup values from the
                                  incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                  to select the group of existing pods which pods will be taken into consideration
                                  for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                  pod labels will be ignored. The default value is empty.
                                  The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                  Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                              namespaceSelector:
                                description: |-
                                  A label query over the set of namespaces that the term applies to.
                                  The term is applied to the union of the namespaces selected by this field
                                  and the ones listed in the namespaces field.
                                  null selector and null or empty namespaces list means "this pod's namespace".
                                  An empty selector ({}) matches all namespaces.
                                properties:
                                  matchExpressions:
                                    description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                    items:
                                      description: |-
                                        A label selector requirement is a selector that contains values, a key, and an operator that
                                        relates the key and values.
                                      properties:
                                        key:
                                          description: key is the label key that the selector applies to.
                                          type: string
                                        operator:
                                          description: |-
                                            operator represents a key's relationship to a set of values.
                                            Valid operators are In, NotIn, Exists and DoesNotExist.
                                          type: string
                                        values:
                                          description: |-
                                            values is an array of string values. If the operator is In or NotIn,
                                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                            the values array must be empty. This array is replaced during a strategic
                                            merge patch.
                                          items:
                                            type: string
                                          type: array
                                          x-kubernetes-list-type: atomic
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    description: |-
                                      matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                      map is equivalent to an element of matchExpressions, whose key field is "key", the
                                      operator is "In", and the values array contains only "value". The requirements are ANDed.
                                    type: object
                                type: object
                                x-kubernetes-map-type: atomic
                              namespaces:
                                description: |-
                                  namespaces specifies a static list of namespace names that the term applies to.
                                  The term is applied to the union of the namespaces listed in this field
                                  and the ones selected by namespaceSelector.
                                  null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                              topologyKey:
                                description: |-
                                  This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                  the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                  whose value of the label with key topologyKey matches that of any node on which any of the
                                  selected pods is running.
                                  Empty topologyKey is not allowed.
                                type: string
                            required:
                            - topologyKey
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                    tolerations:
                      items:
                        description: |-
                          The pod this Toleration is attached to tolerates any taint that matches
                          the triple <key,value,effect> using the matching operator <operator>.
                        properties:
                          effect:
                            description: |-
                              Effect indicates the taint effect to match. Empty means match all taint effects.
                              When specified, allowed values are NoSchedule, PreferNoSchedule and NoExecute.
                            type: string
                          key:
                            description: |-
                              Key is the taint key that the toleration applies to. Empty means match all taint keys.
                              If the key is empty, operator must be Exists; this combination means to match all values and all keys.
                            type: string
                          operator:
                            description: |-
                              Operator represents a key's relationship to the value.
                              Valid operators are Exists, Equal, Lt, and Gt. Defaults to Equal.
                              Exists is equivalent to wildcard for value, so that a pod can
                              tolerate all taints of a particular category.
                              Lt and Gt perform numeric comparisons (requires feature gate TaintTolerationComparisonOperators).
                            type: string
                          tolerationSeconds:
                            description: |-
                              TolerationSeconds represents the period of time the toleration (which must be
                              of effect NoExecute, otherwise this field is ignored) tolerates the taint. By default,
                              it is not set, which means tolerate the taint forever (do not evict). Zero and
                              negative values will be treated as 0 (evict immediately) by the system.
                            format: int64
                            type: integer
                          value:
                            description: |-
                              Value is the taint value the toleration matches to.
                              If the operator is Exists, the value should be empty, otherwise just a regular string.
                            type: string
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    topologySpreadConstraints:
                      items:
                        description: TopologySpreadConstraint specifies how to spread matching pods among the given topology.
                        properties:
                          labelSelector:
                            description: |-
                              LabelSelector is used to find matching pods.
                              Pods that match this label selector are counted to determine the number of pods
                              in their corresponding topology domain.
                            properties:
                              matchExpressions:
                                description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                items:
                                  description: |-
                                    A label selector requirement is a selector that contains values, a key, and an operator that
                                    relates the key and values.
                                  properties:
                                    key:
                                      description: key is the label key that the selector applies to.
                                      type: string
                                    operator:
                                      description: |-
                                        operator represents a key's relationship to a set of values.
                                        Valid operators are In, NotIn, Exists and DoesNotExist.
                                      type: string
                                    values:
                                      description: |-
                                        values is an array of string values. If the operator is In or NotIn,
                                        the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                        the values array must be empty. This array is replaced during a strategic
                                        merge patch.
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  required:
                                  - key
                                  - operator
                                  type: object
                                type: array
                                x-kubernetes-list-type: atomic
                              matchLabels:
                                additionalProperties:
                                  type: string
                                description: |-
                                  matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                  map is equivalent to an element of matchExpressions, whose key field is "key", the
                                  operator is "In", and the values array contains only "value". The requirements are ANDed.
                                type: object
                            type: object
                            x-kubernetes-map-type: atomic
                          matchLabelKeys:
                            description: |-
                              MatchLabelKeys is a set of pod label keys to select the pods over which
                              spreading will be calculated. The keys are used to lookup values from the
                              incoming pod labels, those key-value labels are ANDed with labelSelector
                              to select the group of existing pods over which spreading will be calculated
                              for the incoming pod. The same key is forbidden to exist in both MatchLabelKeys and LabelSelector.
                              MatchLabelKeys cannot be set when LabelSelector isn't set.
                              Keys that don't exist in the incoming pod labels will
                              be ignored. A null or empty list means only match against labelSelector.

                              This is a beta field and requires the MatchLabelKeysInPodTopologySpread feature gate to be enabled (enabled by default).
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                          maxSkew:
                            description: |-
                              MaxSkew describes the degree to which pods may be unevenly distributed.
                              When `whenUnsatisfiable=DoNotSchedule`, it is the maximum permitted difference
                              between the number of matching pods in the target topology and the global minimum.
                              The global minimum is the minimum number of matching pods in an eligible domain
                              or zero if the number of eligible domains is less than MinDomains.
                              For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                              labelSelector spread as 2/2/1:
                              In this case, the global minimum is 1.
                              | zone1 | zone2 | zone3 |
                              |  P P  |  P P  |   P   |
                              - if MaxSkew is 1, incoming pod can only be scheduled to zone3 to become 2/2/2;
                              scheduling it onto zone1(zone2) would make the ActualSkew(3-1) on zone1(zone2)
                              violate MaxSkew(1).
                              - if MaxSkew is 2, incoming pod can be scheduled onto any zone.
                              When `whenUnsatisfiable=ScheduleAnyway`, it is used to give higher precedence
                              to topologies that satisfy it.
                              It's a required field. Default value is 1 and 0 is not allowed.
                            format: int32
                            type: integer
                          minDomains:
                            description: |-
                              MinDomains indicates a minimum number of eligible domains.
                              When the number of eligible domains with matching topology keys is less than minDomains,
                              Pod Topology Spread treats "global minimum" as 0, and then the calculation of Skew is performed.
                              And when the number of eligible domains with matching topology keys equals or greater than minDomains,
                              this value has no effect on scheduling.
                              As a result, when the number of eligible domains is less than minDomains,
                              scheduler won't schedule more than maxSkew Pods to those domains.
                              If value is nil, the constraint behaves as if MinDomains is equal to 1.
                              Valid values are integers greater than 0.
                              When value is not nil, WhenUnsatisfiable must be DoNotSchedule.

                              For example, in a 3-zone cluster, MaxSkew is set to 2, MinDomains is set to 5 and pods with the same
                              labelSelector spread as 2/2/2:
                              | zone1 | zone2 | zone3 |
                              |  P P  |  P P  |  P P  |
                              The number of domains is less than 5(MinDomains), so "global minimum" is treated as 0.
                              In this situation, new pod with the same labelSelector cannot be scheduled,
                              because computed skew will be 3(3 - 0) if new Pod is scheduled to any of the three zones,
                              it will violate MaxSkew.
                            format: int32
                            type: integer
                          nodeAffinityPolicy:
                            description: |-
                              NodeAffinityPolicy indicates how we will treat Pod's nodeAffinity/nodeSelector
                              when calculating pod topology spread skew. Options are:
                              - Honor: only nodes matching nodeAffinity/nodeSelector are included in the calculations.
                              - Ignore: nodeAffinity/nodeSelector are ignored. All nodes are included in the calculations.

                              If this value is nil, the behavior is equivalent to the Honor policy.
                            type: string
                          nodeTaintsPolicy:
                            description: |-
                              NodeTaintsPolicy indicates how we will treat node taints when calculating
                              pod topology spread skew. Options are:
                              - Honor: nodes without taints, along with tainted nodes for which the incoming pod
                              has a toleration, are included.
                              - Ignore: node taints are ignored. All nodes are included.

                              If this value is nil, the behavior is equivalent to the Ignore policy.
                            type: string
                          topologyKey:
                            description: |-
                              TopologyKey is the key of node labels. Nodes that have a label with this key
                              and identical values are considered to be in the same topology.
                              We consider each <key, value> as a "bucket", and try to put balanced number
                              of pods into each bucket.
                              We define a domain as a particular instance of a topology.
                              Also, we define an eligible domain as a domain whose nodes meet the requirements of
                              nodeAffinityPolicy and nodeTaintsPolicy.
                              e.g. If TopologyKey is "kubernetes.io/hostname", each Node is a domain of that topology.
                              And, if TopologyKey is "topology.kubernetes.io/zone", each zone is a domain of that topology.
                              It's a required field.
                            type: string
                          whenUnsatisfiable:
                            description: |-
                              WhenUnsatisfiable indicates how to deal with a pod if it doesn't satisfy
                              the spread constraint.
                              - DoNotSchedule (default) tells the scheduler not to schedule it.
                              - ScheduleAnyway tells the scheduler to schedule the pod in any location,
                                but giving higher precedence to topologies that would help reduce the
                                skew.
                              A constraint is considered "Unsatisfiable" for an incoming pod
                              if and only if every possible node assignment for that pod would violate
                              "MaxSkew" on some topology.
                              For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                              labelSelector spread as 3/1/1:
                              | zone1 | zone2 | zone3 |
                              | P P P |   P   |   P   |
                              If WhenUnsatisfiable is set to DoNotSchedule, incoming pod can only be scheduled
                              to zone2(zone3) to become 3/2/1(3/1/2) as ActualSkew(2-1) on zone2(zone3) satisfies
                              MaxSkew(1). In other words, the cluster can still be imbalanced, but scheduler
                              won't make it *more* imbalanced.
                              It's a required field.
                            type: string
                        required:
                        - maxSkew
                        - topologyKey
                        - whenUnsatisfiable
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                  type: object
                description: |-
                  Placement selects the nodes of daemons, by kind: all, mon, mgr, osd, mds, rgw. The fields for a specific kind override those under
                  "all", except that tolerations are merged.
                maxProperties: 20
                type: object
                x-kubernetes-validations:
                - message: 'spec.placement: Holdfast runs no other kinds of pods: want all, mon, mgr, osd, mds or rgw'
                  rule: self.all(kind, kind in ['all', 'mon', 'mgr', 'osd', 'mds', 'rgw'])
              policy:
                description: Policy is the default for pools that have no policy of their own.
                properties:
                  bytes:
                    description: Bytes is the expected amount of data, before replication.
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.bytes: want a size such as 30TB'
                      rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                  device_class:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.device_class: want hdd, ssd, nvme or another class of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  failure_domain:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.failure_domain: want osd, host, rack or another type of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  failures:
                    description: Failures is the number of simultaneous failures that the pool must survive.
                    type: integer
                    x-kubernetes-validations:
                    - message: 'policy.failures: a pool can survive 1 to 4 failures'
                      rule: self >= 1 && self <= 4
                  objects:
                    format: int64
                    type: integer
                    x-kubernetes-validations:
                    - message: 'policy.objects: want a number of objects'
                      rule: self >= 0
                  osd_memory:
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.osd_memory: want a size such as 4GiB'
                      rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                  pg_bytes:
                    description: PGBytes is the maximum size of a PG.
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.pg_bytes: want a size such as 50GB'
                      rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                  pgs_per_osd:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'policy.pgs_per_osd: want 1 to 1000'
                      rule: self >= 1 && self <= 1000
                  profile:
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.profile: want rbd, cephfs, search or backup'
                      rule: self in ['rbd', 'cephfs', 'search', 'backup']
                type: object
              priorityClassNames:
                additionalProperties:
                  type: string
                description: |-
                  PriorityClassNames sets the priority classes of pods, by kind: all, mon, mgr, osd, mds, rgw, agent. The default is system-node-critical
                  for monitors, OSDs and agents, and system-cluster-critical for the others.
                maxProperties: 20
                type: object
                x-kubernetes-validations:
                - message: 'spec.priorityClassNames: Holdfast runs no other kinds of pods: want all, mon, mgr, osd, mds, rgw or agent'
                  rule: self.all(kind, kind in ['all', 'mon', 'mgr', 'osd', 'mds', 'rgw', 'agent'])
              removeOSDsIfOutAndSafeToRemove:
                description: |-
                  RemoveOSDsIfOutAndSafeToRemove removes the OSD of a failing or missing disk without an approval, once the OSD is out and all its data
                  has been recovered elsewhere.
                type: boolean
              resources:
                additionalProperties:
                  description: ResourceRequirements describes the compute resource requirements.
                  properties:
                    claims:
                      description: |-
                        Claims lists the names of resources, defined in spec.resourceClaims,
                        that are used by this container.

                        This field depends on the
                        DynamicResourceAllocation feature gate.

                        This field is immutable. It can only be set for containers.
                      items:
                        description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                        properties:
                          name:
                            description: |-
                              Name must match the name of one entry in pod.spec.resourceClaims of
                              the Pod where this field is used. It makes that resource available
                              inside a container.
                            type: string
                          request:
                            description: |-
                              Request is the name chosen for a request in the referenced claim.
                              If empty, everything from the claim is made available, otherwise
                              only the result of this request.
                            type: string
                        required:
                        - name
                        type: object
                      type: array
                      x-kubernetes-list-map-keys:
                      - name
                      x-kubernetes-list-type: map
                    limits:
                      additionalProperties:
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                      description: |-
                        Limits describes the maximum amount of compute resources allowed.
                        More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                      type: object
                    requests:
                      additionalProperties:
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                      description: |-
                        Requests describes the minimum amount of compute resources required.
                        If Requests is omitted for a container, it defaults to Limits if that is explicitly specified,
                        otherwise to an implementation-defined value. Requests cannot exceed Limits.
                        More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                      type: object
                  type: object
                description: 'Resources sets the requests and limits of daemons, by kind: mon, mgr, mds, osd, rgw.'
                maxProperties: 10
                type: object
                x-kubernetes-validations:
                - message: 'spec.resources: want mon, mgr, mds, osd or rgw'
                  rule: self.all(kind, kind in ['mon', 'mgr', 'mds', 'osd', 'rgw'])
              security:
                description: SecuritySpec has Rook's fields for renewing keys.
                properties:
                  cephx:
                    description: CephXSpec requests new cephx keys.
                    properties:
                      allowedCiphers:
                        items:
                          type: string
                        type: array
                        x-kubernetes-validations:
                        - message: 'spec.security.cephx.allowedCiphers: the monitors allow all key types, because the keys of monitors, agents and the administrator are not renewed: leave it out'
                          rule: self.size() == 0
                      csi:
                        description: CSI renews the keys of the CSI services. A mounted volume keeps its key until it is mounted again.
                        properties:
                          keepPriorKeyCountMax:
                            description: |-
                              KeepPriorKeyCountMax is how many earlier generations stay valid. An older one is removed once no client has been connected with it
                              for two minutes.
                            maximum: 10
                            minimum: 0
                            type: integer
                          keyGeneration:
                            description: KeyGeneration renews the keys once if it is higher than the generation in status.cephx, which starts at 0.
                            format: int64
                            maximum: 4294967295
                            minimum: 0
                            type: integer
                          keyRotationPolicy:
                            description: KeyRotationPolicy must be KeyGeneration for keys to be renewed. The default is Disabled.
                            enum:
                            - ""
                            - Disabled
                            - KeyGeneration
                            type: string
                          keyType:
                            description: KeyType is the type of the next generation's keys. Kernels before Linux 7.0 support only aes. By default the type stays the same.
                            enum:
                            - ""
                            - aes
                            - aes256k
                            type: string
                        type: object
                      daemon:
                        description: Daemon renews the keys of managers, OSDs, metadata servers and S3 gateways, which restart one after another.
                        properties:
                          keyGeneration:
                            description: KeyGeneration renews the keys once if it is higher than the generation in status.cephx, which starts at 0.
                            format: int64
                            maximum: 4294967295
                            minimum: 0
                            type: integer
                          keyRotationPolicy:
                            description: KeyRotationPolicy must be KeyGeneration for keys to be renewed. The default is Disabled.
                            enum:
                            - ""
                            - Disabled
                            - KeyGeneration
                            type: string
                          keyType:
                            maxLength: 20
                            type: string
                            x-kubernetes-validations:
                            - message: 'spec.security.cephx.daemon.keyType: daemons get the newest type that all of them support: leave it out'
                              rule: self == ''
                        type: object
                      rbdMirrorPeer:
                        description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-validations:
                        - message: 'spec.security.cephx.rbdMirrorPeer: mirroring is not supported: leave it out'
                          rule: "false"
                    type: object
                  keyRotation:
                    description: Off is a Rook field for a feature that Holdfast does not have. It is accepted if it turns the feature off.
                    properties:
                      enabled:
                        type: boolean
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'spec.security.keyRotation.enabled: the keys of encrypted OSDs are not rotated: leave it out'
                      rule: '!has(self.enabled) || !self.enabled'
                  kms:
                    description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'spec.security.kms: the monitors store the keys of encrypted OSDs: leave it out'
                      rule: "false"
                type: object
              skipUpgradeChecks:
                type: boolean
                x-kubernetes-validations:
                - message: 'spec.skipUpgradeChecks: the checks cannot be skipped, because Holdfast stops a daemon only if the data stays available: leave it out'
                  rule: '!self'
              storage:
                description: StorageSpec selects the disks that become OSDs.
                properties:
                  allowDeviceClassUpdate:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'spec.storage.allowDeviceClassUpdate: the operator does not change the device class of an existing OSD: leave it out'
                      rule: '!self'
                  allowOsdCrushWeightUpdate:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'spec.storage.allowOsdCrushWeightUpdate: when a disk has grown, the operator proposes a plan in status.plans that updates the CRUSH weight: leave it out'
                      rule: '!self'
                  backfillFullRatio:
                    description: BackfillFullRatio is the used fraction at which an OSD gets no more data from other OSDs. The default is 0.9.
                    type: number
                    x-kubernetes-validations:
                    - message: 'spec.storage.backfillFullRatio: want a ratio of at most 0.96, because an OSD drops all writes at 0.97, even those that free space'
                      rule: self >= 0.0 && self <= 0.96
                  config:
                    description: StorageConfig contains Rook's fields for laying out OSDs.
                    properties:
                      databaseSizeMB:
                        description: DatabaseSizeMB is the size of each DB on the metadataDevice, in MiB. The default is 2% of the OSD's disk.
                        maxLength: 100
                        type: string
                      deviceClass:
                        description: DeviceClass is the CRUSH device class of new OSDs. The default is hdd for rotational disks, and otherwise ssd.
                        maxLength: 100
                        type: string
                      encryptedDevice:
                        description: EncryptedDevice encrypts new OSDs if it is set to "true".
                        maxLength: 100
                        type: string
                      metadataDevice:
                        description: |-
                          MetadataDevice is a fast disk for the DBs of a node's new OSDs: its serial number, or a name below /dev/disk. A kernel name
                          such as nvme0n1 needs an approval.
                        maxLength: 1000
                        type: string
                      osdsPerDevice:
                        maxLength: 100
                        type: string
                      walSizeMB:
                        maxLength: 100
                        type: string
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'spec.storage.config.osdsPerDevice: Holdfast creates exactly one OSD on each disk: leave it out'
                      rule: '!has(self.osdsPerDevice) || self.osdsPerDevice == ''1'''
                    - message: 'spec.storage.config.walSizeMB: the WAL is part of the DB: leave it out, and set databaseSizeMB'
                      rule: '!has(self.walSizeMB)'
                    - message: 'spec.storage.config.encryptedDevice: want ''true'' or ''false'''
                      rule: '!has(self.encryptedDevice) || self.encryptedDevice in [''true'', ''false'']'
                  defaultMatch:
                    description: |-
                      DefaultMatch is set by the Helm chart for values that select no disks. It has an effect only in a cluster that has always taken its
                      disks by this selector.
                    maxLength: 1000
                    type: string
                  deviceFilter:
                    description: DeviceFilter is a regular expression for kernel device names, such as ^sd[b-d]$. Matching disks become OSDs only after an approval.
                    maxLength: 1000
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.storage.deviceFilter: want a regular expression'
                      rule: '''''.matches(self) == ''''.matches(self)'
                  devicePathFilter:
                    description: |-
                      DevicePathFilter is a regular expression for the paths of disks. A disk that matches by a link in /dev/disk/by-id or /dev/disk/by-path
                      becomes an OSD at once. A disk that matches only as /dev/NAME needs an approval first.
                    maxLength: 1000
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.storage.devicePathFilter: want a regular expression'
                      rule: '''''.matches(self) == ''''.matches(self)'
                  devices:
                    description: |-
                      Devices selects disks by their names in /dev/disk/by-id or /dev/disk/by-path. A disk that is listed by its kernel name, such as sdb, is
                      used only after an approval.
                    items:
                      description: StorageDevice selects a disk, a partition or a logical volume by its name.
                      properties:
                        config:
                          additionalProperties:
                            type: string
                          description: Config may have deviceClass, the CRUSH device class of the disk's new OSD.
                          maxProperties: 10
                          type: object
                          x-kubernetes-validations:
                          - message: 'devices.config: only deviceClass can differ between disks: remove the other keys; metadataDevice and databaseSizeMB belong in the config of the node, and encryptedDevice in spec.storage.config'
                            rule: 'self.size() == (''deviceClass'' in self ? 1 : 0)'
                        fullpath:
                          maxLength: 1000
                          type: string
                          x-kubernetes-validations:
                          - message: 'devices.fullpath: put the path in the field name instead'
                            rule: self == ''
                        name:
                          maxLength: 300
                          type: string
                          x-kubernetes-validations:
                          - message: 'devices.name: want a path below /dev/disk/by-id, by-path, by-partlabel or by-partuuid, a logical volume as /dev/VG/LV, or a kernel name such as sdb'
                            rule: self.startsWith('/dev/disk/by-id/') || self.startsWith('/dev/disk/by-path/') || self.startsWith('/dev/disk/by-part') || self.startsWith('/dev/') && !self.startsWith('/dev/disk/') || !self.contains('/')
                      required:
                      - name
                      type: object
                    maxItems: 500
                    type: array
                    x-kubernetes-list-type: atomic
                  flappingRestartIntervalHours:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.storage.flappingRestartIntervalHours: an OSD that exits is restarted without this delay: leave it out'
                      rule: self == 0
                  fullRatio:
                    description: FullRatio is the used fraction of an OSD at which Ceph stops all writes. The default is 0.95, or less in a small cluster.
                    type: number
                    x-kubernetes-validations:
                    - message: 'spec.storage.fullRatio: want a ratio of at most 0.96, because an OSD drops all writes at 0.97, even those that free space'
                      rule: self >= 0.0 && self <= 0.96
                  match:
                    description: |-
                      Match selects disks by their properties: size=100GB.., rotational=false, model=WDC*. Blank disks that match become OSDs at once. A
                      disk that once had an OSD is skipped.
                    maxLength: 1000
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.storage.match: names of devices such as sdb change between boots: want size=, model=, serial=, by-id=, bus= or rotational='
                      rule: '!self.matches(''(^|,) *(name|dev|device|path) *='')'
                    - message: 'spec.storage.match: count= is only for plans on the command line: remove it, because the operator uses every matching disk'
                      rule: '!self.matches(''(^|,) *count *='')'
                  migration:
                    description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'spec.storage.migration: existing OSDs are not rebuilt: leave it out'
                      rule: "false"
                  nearFullRatio:
                    description: NearFullRatio is the used fraction of an OSD at which Ceph warns. The default is 0.85.
                    type: number
                    x-kubernetes-validations:
                    - message: 'spec.storage.nearFullRatio: want a ratio of at most 0.96, because an OSD drops all writes at 0.97, even those that free space'
                      rule: self >= 0.0 && self <= 0.96
                  nodes:
                    description: Nodes restricts OSDs to the listed nodes. A node inherits the settings that it omits.
                    items:
                      description: StorageNode selects the disks of one node that become OSDs.
                      properties:
                        config:
                          additionalProperties:
                            type: string
                          description: Config may have deviceClass, metadataDevice and databaseSizeMB. They override those of spec.storage.config for the node's new OSDs.
                          maxProperties: 10
                          type: object
                          x-kubernetes-validations:
                          - message: 'spec.storage.nodes.config: only deviceClass, metadataDevice and databaseSizeMB can differ between nodes: remove the other keys; encryptedDevice belongs in spec.storage.config'
                            rule: self.size() == ['deviceClass', 'metadataDevice', 'databaseSizeMB'].filter(key, key in self).size()
                        deviceFilter:
                          description: DeviceFilter is a regular expression for kernel device names, such as ^sd[b-d]$. Matching disks become OSDs only after an approval.
                          maxLength: 1000
                          type: string
                          x-kubernetes-validations:
                          - message: 'spec.storage.nodes.deviceFilter: want a regular expression'
                            rule: '''''.matches(self) == ''''.matches(self)'
                        devicePathFilter:
                          description: |-
                            DevicePathFilter is a regular expression for the paths of disks. A disk that matches by a link in /dev/disk/by-id or /dev/disk/by-path
                            becomes an OSD at once. A disk that matches only as /dev/NAME needs an approval first.
                          maxLength: 1000
                          type: string
                          x-kubernetes-validations:
                          - message: 'spec.storage.nodes.devicePathFilter: want a regular expression'
                            rule: '''''.matches(self) == ''''.matches(self)'
                        devices:
                          items:
                            description: StorageDevice selects a disk, a partition or a logical volume by its name.
                            properties:
                              config:
                                additionalProperties:
                                  type: string
                                description: Config may have deviceClass, the CRUSH device class of the disk's new OSD.
                                maxProperties: 10
                                type: object
                                x-kubernetes-validations:
                                - message: 'devices.config: only deviceClass can differ between disks: remove the other keys; metadataDevice and databaseSizeMB belong in the config of the node, and encryptedDevice in spec.storage.config'
                                  rule: 'self.size() == (''deviceClass'' in self ? 1 : 0)'
                              fullpath:
                                maxLength: 1000
                                type: string
                                x-kubernetes-validations:
                                - message: 'devices.fullpath: put the path in the field name instead'
                                  rule: self == ''
                              name:
                                maxLength: 300
                                type: string
                                x-kubernetes-validations:
                                - message: 'devices.name: want a path below /dev/disk/by-id, by-path, by-partlabel or by-partuuid, a logical volume as /dev/VG/LV, or a kernel name such as sdb'
                                  rule: self.startsWith('/dev/disk/by-id/') || self.startsWith('/dev/disk/by-path/') || self.startsWith('/dev/disk/by-part') || self.startsWith('/dev/') && !self.startsWith('/dev/disk/') || !self.contains('/')
                            required:
                            - name
                            type: object
                          maxItems: 100
                          type: array
                          x-kubernetes-list-type: atomic
                        match:
                          maxLength: 1000
                          type: string
                          x-kubernetes-validations:
                          - message: 'spec.storage.nodes.match: want size=, model=, serial=, by-id=, bus= or rotational='
                            rule: '!self.matches(''(^|,) *(name|dev|device|path|count) *='')'
                        name:
                          maxLength: 253
                          minLength: 1
                          type: string
                        resources:
                          description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          x-kubernetes-validations:
                          - message: 'spec.storage.nodes.resources: all OSDs have the same resources: set spec.resources.osd'
                            rule: "false"
                        useAllDevices:
                          type: boolean
                        volumeClaimTemplates:
                          items:
                            description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          type: array
                          x-kubernetes-validations:
                          - message: 'spec.storage.nodes.volumeClaimTemplates: only device sets have OSDs on claims: use spec.storage.storageClassDeviceSets'
                            rule: self.size() == 0
                      required:
                      - name
                      type: object
                    maxItems: 500
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  onlyApplyOSDPlacement:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'spec.storage.onlyApplyOSDPlacement: the fields of spec.placement.osd already override those of spec.placement.all: leave it out'
                      rule: '!self'
                  osdMaxUpdatesInParallel:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.storage.osdMaxUpdatesInParallel: the OSDs of one node restart together, if Ceph allows it: leave it out'
                      rule: self == 0
                  scheduleAlways:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'spec.storage.scheduleAlways: cordoned nodes get no new OSDs: leave it out'
                      rule: '!self'
                  storageClassDeviceSets:
                    description: DeviceSets creates OSDs on PersistentVolumeClaims. The other fields of spec.storage that select or configure disks do not apply to them.
                    items:
                      description: DeviceSet is a number of OSDs, each on a PersistentVolumeClaim of its own.
                      properties:
                        config:
                          description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          x-kubernetes-validations:
                          - message: 'config: a device set has no such settings: leave it out, and use encrypted, the annotation crushDeviceClass, or spec.cephConfig'
                            rule: "false"
                        count:
                          description: Count is the number of OSDs. A lower number proposes a plan in status.plans.
                          maximum: 1000
                          minimum: 0
                          type: integer
                        encrypted:
                          description: Encrypted encrypts new OSDs with LUKS.
                          type: boolean
                        name:
                          maxLength: 40
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        placement:
                          description: Placement applies in addition to spec.placement.all.
                          properties:
                            nodeAffinity:
                              description: Node affinity is a group of node affinity scheduling rules.
                              properties:
                                preferredDuringSchedulingIgnoredDuringExecution:
                                  description: |-
                                    The scheduler will prefer to schedule pods to nodes that satisfy
                                    the affinity expressions specified by this field, but it may choose
                                    a node that violates one or more of the expressions. The node that is
                                    most preferred is the one with the greatest sum of weights, i.e.
                                    for each node that meets all of the scheduling requirements (resource
                                    request, requiredDuringScheduling affinity expressions, etc.),
                                    compute a sum by iterating through the elements of this field and adding
                                    "weight" to the sum if the node matches the corresponding matchExpressions; the
                                    node(s) with the highest sum are the most preferred.
                                  items:
                                    description: |-
                                      An empty preferred scheduling term matches all objects with implicit weight 0
                                      (i.e. it's a no-op). A null preferred scheduling term matches no objects (i.e. is also a no-op).
                                    properties:
                                      preference:
                                        description: A node selector term, associated with the corresponding weight.
                                        properties:
                                          matchExpressions:
                                            description: A list of node selector requirements by node's labels.
                                            items:
                                              description: |-
                                                A node selector requirement is a selector that contains values, a key, and an operator
                                                that relates the key and values.
                                              properties:
                                                key:
                                                  description: The label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    Represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                                  type: string
                                                values:
                                                  description: |-
                                                    An array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. If the operator is Gt or Lt, the values
                                                    array must have a single element, which will be interpreted as an integer.
                                                    This array is replaced during a strategic merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          matchFields:
                                            description: A list of node selector requirements by node's fields.
                                            items:
                                              description: |-
                                                A node selector requirement is a selector that contains values, a key, and an operator
                                                that relates the key and values.
                                              properties:
                                                key:
                                                  description: The label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    Represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                                  type: string
                                                values:
                                                  description: |-
                                                    An array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. If the operator is Gt or Lt, the values
                                                    array must have a single element, which will be interpreted as an integer.
                                                    This array is replaced during a strategic merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      weight:
                                        description: Weight associated with matching the corresponding nodeSelectorTerm, in the range 1-100.
                                        format: int32
                                        type: integer
                                    required:
                                    - preference
                                    - weight
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                requiredDuringSchedulingIgnoredDuringExecution:
                                  description: |-
                                    If the affinity requirements specified by this field are not met at
                                    scheduling time, the pod will not be scheduled onto the node.
                                    If the affinity requirements specified by this field cease to be met
                                    at some point during pod execution (e.g. due to an update), the system
                                    may or may not try to eventually evict the pod from its node.
                                  properties:
                                    nodeSelectorTerms:
                                      description: Required. A list of node selector terms. The terms are ORed.
                                      items:
                                        description: |-
                                          A null or empty node selector term matches no objects. The requirements of
                                          them are ANDed.
                                          The TopologySelectorTerm type implements a subset of the NodeSelectorTerm.
                                        properties:
                                          matchExpressions:
                                            description: A list of node selector requirements by node's labels.
                                            items:
                                              description: |-
                                                A node selector requirement is a selector that contains values, a key, and an operator
                                                that relates the key and values.
                                              properties:
                                                key:
                                                  description: The label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    Represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                                  type: string
                                                values:
                                                  description: |-
                                                    An array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. If the operator is Gt or Lt, the values
                                                    array must have a single element, which will be interpreted as an integer.
                                                    This array is replaced during a strategic merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          matchFields:
                                            description: A list of node selector requirements by node's fields.
                                            items:
                                              description: |-
                                                A node selector requirement is a selector that contains values, a key, and an operator
                                                that relates the key and values.
                                              properties:
                                                key:
                                                  description: The label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    Represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                                  type: string
                                                values:
                                                  description: |-
                                                    An array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. If the operator is Gt or Lt, the values
                                                    array must have a single element, which will be interpreted as an integer.
                                                    This array is replaced during a strategic merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  required:
                                  - nodeSelectorTerms
                                  type: object
                                  x-kubernetes-map-type: atomic
                              type: object
                            podAffinity:
                              description: Pod affinity is a group of inter pod affinity scheduling rules.
                              properties:
                                preferredDuringSchedulingIgnoredDuringExecution:
                                  description: |-
                                    The scheduler will prefer to schedule pods to nodes that satisfy
                                    the affinity expressions specified by this field, but it may choose
                                    a node that violates one or more of the expressions. The node that is
                                    most preferred is the one with the greatest sum of weights, i.e.
                                    for each node that meets all of the scheduling requirements (resource
                                    request, requiredDuringScheduling affinity expressions, etc.),
                                    compute a sum by iterating through the elements of this field and adding
                                    "weight" to the sum if the node has pods which matches the corresponding podAffinityTerm; the
                                    node(s) with the highest sum are the most preferred.
                                  items:
                                    description: The weights of all of the matched WeightedPodAffinityTerm fields are added per-node to find the most preferred node(s)
                                    properties:
                                      podAffinityTerm:
                                        description: Required. A pod affinity term, associated with the corresponding weight.
                                        properties:
                                          labelSelector:
                                            description: |-
                                              A label query over a set of resources, in this case pods.
                                              If it's null, this PodAffinityTerm matches with no Pods.
                                            properties:
                                              matchExpressions:
                                                description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                                items:
                                                  description: |-
                                                    A label selector requirement is a selector that contains values, a key, and an operator that
                                                    relates the key and values.
                                                  properties:
                                                    key:
                                                      description: key is the label key that the selector applies to.
                                                      type: string
                                                    operator:
                                                      description: |-
                                                        operator represents a key's relationship to a set of values.
                                                        Valid operators are In, NotIn, Exists and DoesNotExist.
                                                      type: string
                                                    values:
                                                      description: |-
                                                        values is an array of string values. If the operator is In or NotIn,
                                                        the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                        the values array must be empty. This array is replaced during a strategic
                                                        merge patch.
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              matchLabels:
                                                additionalProperties:
                                                  type: string
                                                description: |-
                                                  matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                                  map is equivalent to an element of matchExpressions, whose key field is "key", the
                                                  operator is "In", and the values array contains only "value". The requirements are ANDed.
                                                type: object
                                            type: object
                                            x-kubernetes-map-type: atomic
                                          matchLabelKeys:
                                            description: |-
                                              MatchLabelKeys is a set of pod label keys to select which pods will
                                              be taken into consideration. The keys are used to lookup values from the
                                              incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                              to select the group of existing pods which pods will be taken into consideration
                                              for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                              pod labels will be ignored. The default value is empty.
                                              The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                              Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          mismatchLabelKeys:
                                            description: |-
                                              MismatchLabelKeys is a set of pod label keys to select which pods will
                                              be taken into consideration. The keys are used to lookup values from the
                                              incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                              to select the group of existing pods which pods will be taken into consideration
                                              for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                              pod labels will be ignored. The default value is empty.
                                              The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                              Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          namespaceSelector:
                                            description: |-
                                              A label query over the set of namespaces that the term applies to.
                                              The term is applied to the union of the namespaces selected by this field
                                              and the ones listed in the namespaces field.
                                              null selector and null or empty namespaces list means "this pod's namespace".
                                              An empty selector ({}) matches all namespaces.
                                            properties:
                                              matchExpressions:
                                                description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                                items:
                                                  description: |-
                                                    A label selector requirement is a selector that contains values, a key, and an operator that
                                                    relates the key and values.
                                                  properties:
                                                    key:
                                                      description: key is the label key that the selector applies to.
                                                      type: string
                                                    operator:
                                                      description: |-
                                                        operator represents a key's relationship to a set of values.
                                                        Valid operators are In, NotIn, Exists and DoesNotExist.
                                                      type: string
                                                    values:
                                                      description: |-
                                                        values is an array of string values. If the operator is In or NotIn,
                                                        the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                        the values array must be empty. This array is replaced during a strategic
                                                        merge patch.
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              matchLabels:
                                                additionalProperties:
                                                  type: string
                                                description: |-
                                                  matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                                  map is equivalent to an element of matchExpressions, whose key field is "key", the
                                                  operator is "In", and the values array contains only "value". The requirements are ANDed.
                                                type: object
                                            type: object
                                            x-kubernetes-map-type: atomic
                                          namespaces:
                                            description: |-
                                              namespaces specifies a static list of namespace names that the term applies to.
                                              The term is applied to the union of the namespaces listed in this field
                                              and the ones selected by namespaceSelector.
                                              null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          topologyKey:
                                            description: |-
                                              This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                              the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                              whose value of the label with key topologyKey matches that of any node on which any of the
                                              selected pods is running.
                                              Empty topologyKey is not allowed.
                                            type: string
                                        required:
                                        - topologyKey
                                        type: object
                                      weight:
                                        description: |-
                                          weight associated with matching the corresponding podAffinityTerm,
                                          in the range 1-100.
                                        format: int32
                                        type: integer
                                    required:
                                    - podAffinityTerm
                                    - weight
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                requiredDuringSchedulingIgnoredDuringExecution:
                                  description: |-
                                    If the affinity requirements specified by this field are not met at
                                    scheduling time, the pod will not be scheduled onto the node.
                                    If the affinity requirements specified by this field cease to be met
                                    at some point during pod execution (e.g. due to a pod label update), the
                                    system may or may not try to eventually evict the pod from its node.
                                    When there are multiple elements, the lists of nodes corresponding to each
                                    podAffinityTerm are intersected, i.e. all terms must be satisfied.
                                  items:
                                    description: |-
                                      Defines a set of pods (namely those matching the labelSelector
                                      relative to the given namespace(s)) that this pod should be
                                      co-located (affinity) or not co-located (anti-affinity) with,
                                      where co-located is defined as running on a node whose value of
                                      the label with key <topologyKey> matches that of any node on which
                                      a pod of the set of pods is running
                                    properties:
                                      labelSelector:
                                        description: |-
                                          A label query over a set of resources, in this case pods.
                                          If it's null, this PodAffinityTerm matches with no Pods.
                                        properties:
                                          matchExpressions:
                                            description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                            items:
                                              description: |-
                                                A label selector requirement is a selector that contains values, a key, and an operator that
                                                relates the key and values.
                                              properties:
                                                key:
                                                  description: key is the label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    operator represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists and DoesNotExist.
                                                  type: string
                                                values:
                                                  description: |-
                                                    values is an array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. This array is replaced during a strategic
                                                    merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          matchLabels:
                                            additionalProperties:
                                              type: string
                                            description: |-
                                              matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                              map is equivalent to an element of matchExpressions, whose key field is "key", the
                                              operator is "In", and the values array contains only "value". The requirements are ANDed.
                                            type: object
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      matchLabelKeys:
                                        description: |-
                                          MatchLabelKeys is a set of pod label keys to select which pods will
                                          be taken into consideration. The keys are used to lookup values from the
                                          incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                          to select the group of existing pods which pods will be taken into consideration
                                          for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                          pod labels will be ignored. The default value is empty.
                                          The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                          Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      mismatchLabelKeys:
                                        description: |-
                                          MismatchLabelKeys is a set of pod label keys to select which pods will
                                          be taken into consideration. The keys are used to lookup values from the
                                          incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                          to select the group of existing pods which pods will be taken into consideration
                                          for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                          pod labels will be ignored. The default value is empty.
                                          The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                          Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      namespaceSelector:
                                        description: |-
                                          A label query over the set of namespaces that the term applies to.
                                          The term is applied to the union of the namespaces selected by this field
                                          and the ones listed in the namespaces field.
                                          null selector and null or empty namespaces list means "this pod's namespace".
                                          An empty selector ({}) matches all namespaces.
                                        properties:
                                          matchExpressions:
                                            description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                            items:
                                              description: |-
                                                A label selector requirement is a selector that contains values, a key, and an operator that
                                                relates the key and values.
                                              properties:
                                                key:
                                                  description: key is the label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    operator represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists and DoesNotExist.
                                                  type: string
                                                values:
                                                  description: |-
                                                    values is an array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. This array is replaced during a strategic
                                                    merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          matchLabels:
                                            additionalProperties:
                                              type: string
                                            description: |-
                                              matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                              map is equivalent to an element of matchExpressions, whose key field is "key", the
                                              operator is "In", and the values array contains only "value". The requirements are ANDed.
                                            type: object
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      namespaces:
                                        description: |-
                                          namespaces specifies a static list of namespace names that the term applies to.
                                          The term is applied to the union of the namespaces listed in this field
                                          and the ones selected by namespaceSelector.
                                          null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      topologyKey:
                                        description: |-
                                          This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                          the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                          whose value of the label with key topologyKey matches that of any node on which any of the
                                          selected pods is running.
                                          Empty topologyKey is not allowed.
                                        type: string
                                    required:
                                    - topologyKey
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                              type: object
                            podAntiAffinity:
                              description: Pod anti affinity is a group of inter pod anti affinity scheduling rules.
                              properties:
                                preferredDuringSchedulingIgnoredDuringExecution:
                                  description: |-
                                    The scheduler will prefer to schedule pods to nodes that satisfy
                                    the anti-affinity expressions specified by this field, but it may choose
                                    a node that violates one or more of the expressions. The node that is
                                    most preferred is the one with the greatest sum of weights, i.e.
                                    for each node that meets all of the scheduling requirements (resource
                                    request, requiredDuringScheduling anti-affinity expressions, etc.),
                                    compute a sum by iterating through the elements of this field and subtracting
                                    "weight" from the sum if the node has pods which matches the corresponding podAffinityTerm; the
                                    node(s) with the highest sum are the most preferred.
                                  items:
                                    description: The weights of all of the matched WeightedPodAffinityTerm fields are added per-node to find the most preferred node(s)
                                    properties:
                                      podAffinityTerm:
                                        description: Required. A pod affinity term, associated with the corresponding weight.
                                        properties:
                                          labelSelector:
                                            description: |-
                                              A label query over a set of resources, in this case pods.
                                              If it's null, this PodAffinityTerm matches with no Pods.
                                            properties:
                                              matchExpressions:
                                                description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                                items:
                                                  description: |-
                                                    A label selector requirement is a selector that contains values, a key, and an operator that
                                                    relates the key and values.
                                                  properties:
                                                    key:
                                                      description: key is the label key that the selector applies to.
                                                      type: string
                                                    operator:
                                                      description: |-
                                                        operator represents a key's relationship to a set of values.
                                                        Valid operators are In, NotIn, Exists and DoesNotExist.
                                                      type: string
                                                    values:
                                                      description: |-
                                                        values is an array of string values. If the operator is In or NotIn,
                                                        the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                        the values array must be empty. This array is replaced during a strategic
                                                        merge patch.
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              matchLabels:
                                                additionalProperties:
                                                  type: string
                                                description: |-
                                                  matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                                  map is equivalent to an element of matchExpressions, whose key field is "key", the
                                                  operator is "In", and the values array contains only "value". The requirements are ANDed.
                                                type: object
                                            type: object
                                            x-kubernetes-map-type: atomic
                                          matchLabelKeys:
                                            description: |-
                                              MatchLabelKeys is a set of pod label keys to select which pods will
                                              be taken into consideration. The keys are used to lookup values from the
                                              incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                              to select the group of existing pods which pods will be taken into consideration
                                              for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                              pod labels will be ignored. The default value is empty.
                                              The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                              Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          mismatchLabelKeys:
                                            description: |-
                                              MismatchLabelKeys is a set of pod label keys to select which pods will
                                              be taken into consideration. The keys are used to lookup values from the
                                              incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                              to select the group of existing pods which pods will be taken into consideration
                                              for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                              pod labels will be ignored. The default value is empty.
                                              The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                              Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          namespaceSelector:
                                            description: |-
                                              A label query over the set of namespaces that the term applies to.
                                              The term is applied to the union of the namespaces selected by this field
                                              and the ones listed in the namespaces field.
                                              null selector and null or empty namespaces list means "this pod's namespace".
                                              An empty selector ({}) matches all namespaces.
                                            properties:
                                              matchExpressions:
                                                description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                                items:
                                                  description: |-
                                                    A label selector requirement is a selector that contains values, a key, and an operator that
                                                    relates the key and values.
                                                  properties:
                                                    key:
                                                      description: key is the label key that the selector applies to.
                                                      type: string
                                                    operator:
                                                      description: |-
                                                        operator represents a key's relationship to a set of values.
                                                        Valid operators are In, NotIn, Exists and DoesNotExist.
                                                      type: string
                                                    values:
                                                      description: |-
                                                        values is an array of string values. If the operator is In or NotIn,
                                                        the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                        the values array must be empty. This array is replaced during a strategic
                                                        merge patch.
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              matchLabels:
                                                additionalProperties:
                                                  type: string
                                                description: |-
                                                  matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                                  map is equivalent to an element of matchExpressions, whose key field is "key", the
                                                  operator is "In", and the values array contains only "value". The requirements are ANDed.
                                                type: object
                                            type: object
                                            x-kubernetes-map-type: atomic
                                          namespaces:
                                            description: |-
                                              namespaces specifies a static list of namespace names that the term applies to.
                                              The term is applied to the union of the namespaces listed in this field
                                              and the ones selected by namespaceSelector.
                                              null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          topologyKey:
                                            description: |-
                                              This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                              the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                              whose value of the label with key topologyKey matches that of any node on which any of the
                                              selected pods is running.
                                              Empty topologyKey is not allowed.
                                            type: string
                                        required:
                                        - topologyKey
                                        type: object
                                      weight:
                                        description: |-
                                          weight associated with matching the corresponding podAffinityTerm,
                                          in the range 1-100.
                                        format: int32
                                        type: integer
                                    required:
                                    - podAffinityTerm
                                    - weight
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                requiredDuringSchedulingIgnoredDuringExecution:
                                  description: |-
                                    If the anti-affinity requirements specified by this field are not met at
                                    scheduling time, the pod will not be scheduled onto the node.
                                    If the anti-affinity requirements specified by this field cease to be met
                                    at some point during pod execution (e.g. due to a pod label update), the
                                    system may or may not try to eventually evict the pod from its node.
                                    When there are multiple elements, the lists of nodes corresponding to each
                                    podAffinityTerm are intersected, i.e. all terms must be satisfied.
                                  items:
                                    description: |-
                                      Defines a set of pods (namely those matching the labelSelector
                                      relative to the given namespace(s)) that this pod should be
                                      co-located (affinity) or not co-located (anti-affinity) with,
                                      where co-located is defined as running on a node whose value of
                                      the label with key <topologyKey> matches that of any node on which
                                      a pod of the set of pods is running
                                    properties:
                                      labelSelector:
                                        description: |-
                                          A label query over a set of resources, in this case pods.
                                          If it's null, this PodAffinityTerm matches with no Pods.
                                        properties:
                                          matchExpressions:
                                            description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                            items:
                                              description: |-
                                                A label selector requirement is a selector that contains values, a key, and an operator that
                                                relates the key and values.
                                              properties:
                                                key:
                                                  description: key is the label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    operator represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists and DoesNotExist.
                                                  type: string
                                                values:
                                                  description: |-
                                                    values is an array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. This array is replaced during a strategic
                                                    merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          matchLabels:
                                            additionalProperties:
                                              type: string
                                            description: |-
                                              matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                              map is equivalent to an element of matchExpressions, whose key field is "key", the
                                              operator is "In", and the values array contains only "value". The requirements are ANDed.
                                            type: object
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      matchLabelKeys:
                                        description: |-
                                          MatchLabelKeys is a set of pod label keys to select which pods will
                                          be taken into consideration. The keys are used to lookup values from the
                                          incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                          to select the group of existing pods which pods will be taken into consideration
                                          for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                          pod labels will be ignored. The default value is empty.
                                          The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                          Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      mismatchLabelKeys:
                                        description: |-
                                          MismatchLabelKeys is a set of pod label keys to select which pods will
                                          be taken into consideration. The keys are used to lookup values from the
                                          incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                          to select the group of existing pods which pods will be taken into consideration
                                          for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                          pod labels will be ignored. The default value is empty.
                                          The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                          Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      namespaceSelector:
                                        description: |-
                                          A label query over the set of namespaces that the term applies to.
                                          The term is applied to the union of the namespaces selected by this field
                                          and the ones listed in the namespaces field.
                                          null selector and null or empty namespaces list means "this pod's namespace".
                                          An empty selector ({}) matches all namespaces.
                                        properties:
                                          matchExpressions:
                                            description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                            items:
                                              description: |-
                                                A label selector requirement is a selector that contains values, a key, and an operator that
                                                relates the key and values.
                                              properties:
                                                key:
                                                  description: key is the label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    operator represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists and DoesNotExist.
                                                  type: string
                                                values:
                                                  description: |-
                                                    values is an array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. This array is replaced during a strategic
                                                    merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          matchLabels:
                                            additionalProperties:
                                              type: string
                                            description: |-
                                              matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                              map is equivalent to an element of matchExpressions, whose key field is "key", the
                                              operator is "In", and the values array contains only "value". The requirements are ANDed.
                                            type: object
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      namespaces:
                                        description: |-
                                          namespaces specifies a static list of namespace names that the term applies to.
                                          The term is applied to the union of the namespaces listed in this field
                                          and the ones selected by namespaceSelector.
                                          null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      topologyKey:
                                        description: |-
                                          This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                          the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                          whose value of the label with key topologyKey matches that of any node on which any of the
                                          selected pods is running.
                                          Empty topologyKey is not allowed.
                                        type: string
                                    required:
                                    - topologyKey
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                              type: object
                            tolerations:
                              items:
                                description: |-
                                  The pod this Toleration is attached to tolerates any taint that matches
                                  the triple <key,value,effect> using the matching operator <operator>.
                                properties:
                                  effect:
                                    description: |-
                                      Effect indicates the taint effect to match. Empty means match all taint effects.
                                      When specified, allowed values are NoSchedule, PreferNoSchedule and NoExecute.
                                    type: string
                                  key:
                                    description: |-
                                      Key is the taint key that the toleration applies to. Empty means match all taint keys.
                                      If the key is empty, operator must be Exists; this combination means to match all values and all keys.
                                    type: string
                                  operator:
                                    description: |-
                                      Operator represents a key's relationship to the value.
                                      Valid operators are Exists, Equal, Lt, and Gt. Defaults to Equal.
                                      Exists is equivalent to wildcard for value, so that a pod can
                                      tolerate all taints of a particular category.
                                      Lt and Gt perform numeric comparisons (requires feature gate TaintTolerationComparisonOperators).
                                    type: string
                                  tolerationSeconds:
                                    description: |-
                                      TolerationSeconds represents the period of time the toleration (which must be
                                      of effect NoExecute, otherwise this field is ignored) tolerates the taint. By default,
                                      it is not set, which means tolerate the taint forever (do not evict). Zero and
                                      negative values will be treated as 0 (evict immediately) by the system.
                                    format: int64
                                    type: integer
                                  value:
                                    description: |-
                                      Value is the taint value the toleration matches to.
                                      If the operator is Exists, the value should be empty, otherwise just a regular string.
                                    type: string
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            topologySpreadConstraints:
                              items:
                                description: TopologySpreadConstraint specifies how to spread matching pods among the given topology.
                                properties:
                                  labelSelector:
                                    description: |-
                                      LabelSelector is used to find matching pods.
                                      Pods that match this label selector are counted to determine the number of pods
                                      in their corresponding topology domain.
                                    properties:
                                      matchExpressions:
                                        description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                        items:
                                          description: |-
                                            A label selector requirement is a selector that contains values, a key, and an operator that
                                            relates the key and values.
                                          properties:
                                            key:
                                              description: key is the label key that the selector applies to.
                                              type: string
                                            operator:
                                              description: |-
                                                operator represents a key's relationship to a set of values.
                                                Valid operators are In, NotIn, Exists and DoesNotExist.
                                              type: string
                                            values:
                                              description: |-
                                                values is an array of string values. If the operator is In or NotIn,
                                                the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                the values array must be empty. This array is replaced during a strategic
                                                merge patch.
                                              items:
                                                type: string
                                              type: array
                                              x-kubernetes-list-type: atomic
                                          required:
                                          - key
                                          - operator
                                          type: object
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      matchLabels:
                                        additionalProperties:
                                          type: string
                                        description: |-
                                          matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                          map is equivalent to an element of matchExpressions, whose key field is "key", the
                                          operator is "In", and the values array contains only "value". The requirements are ANDed.
                                        type: object
                                    type: object
                                    x-kubernetes-map-type: atomic
                                  matchLabelKeys:
                                    description: |-
                                      MatchLabelKeys is a set of pod label keys to select the pods over which
                                      spreading will be calculated. The keys are used to lookup values from the
                                      incoming pod labels, those key-value labels are ANDed with labelSelector
                                      to select the group of existing pods over which spreading will be calculated
                                      for the incoming pod. The same key is forbidden to exist in both MatchLabelKeys and LabelSelector.
                                      MatchLabelKeys cannot be set when LabelSelector isn't set.
                                      Keys that don't exist in the incoming pod labels will
                                      be ignored. A null or empty list means only match against labelSelector.

                                      This is a beta field and requires the MatchLabelKeysInPodTopologySpread feature gate to be enabled (enabled by default).
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  maxSkew:
                                    description: |-
                                      MaxSkew describes the degree to which pods may be unevenly distributed.
                                      When `whenUnsatisfiable=DoNotSchedule`, it is the maximum permitted difference
                                      between the number of matching pods in the target topology and the global minimum.
                                      The global minimum is the minimum number of matching pods in an eligible domain
                                      or zero if the number of eligible domains is less than MinDomains.
                                      For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                                      labelSelector spread as 2/2/1:
                                      In this case, the global minimum is 1.
                                      | zone1 | zone2 | zone3 |
                                      |  P P  |  P P  |   P   |
                                      - if MaxSkew is 1, incoming pod can only be scheduled to zone3 to become 2/2/2;
                                      scheduling it onto zone1(zone2) would make the ActualSkew(3-1) on zone1(zone2)
                                      violate MaxSkew(1).
                                      - if MaxSkew is 2, incoming pod can be scheduled onto any zone.
                                      When `whenUnsatisfiable=ScheduleAnyway`, it is used to give higher precedence
                                      to topologies that satisfy it.
                                      It's a required field. Default value is 1 and 0 is not allowed.
                                    format: int32
                                    type: integer
                                  minDomains:
                                    description: |-
                                      MinDomains indicates a minimum number of eligible domains.
                                      When the number of eligible domains with matching topology keys is less than minDomains,
                                      Pod Topology Spread treats "global minimum" as 0, and then the calculation of Skew is performed.
                                      And when the number of eligible domains with matching topology keys equals or greater than minDomains,
                                      this value has no effect on scheduling.
                                      As a result, when the number of eligible domains is less than minDomains,
                                      scheduler won't schedule more than maxSkew Pods to those domains.
                                      If value is nil, the constraint behaves as if MinDomains is equal to 1.
                                      Valid values are integers greater than 0.
                                      When value is not nil, WhenUnsatisfiable must be DoNotSchedule.

                                      For example, in a 3-zone cluster, MaxSkew is set to 2, MinDomains is set to 5 and pods with the same
                                      labelSelector spread as 2/2/2:
                                      | zone1 | zone2 | zone3 |
                                      |  P P  |  P P  |  P P  |
                                      The number of domains is less than 5(MinDomains), so "global minimum" is treated as 0.
                                      In this situation, new pod with the same labelSelector cannot be scheduled,
                                      because computed skew will be 3(3 - 0) if new Pod is scheduled to any of the three zones,
                                      it will violate MaxSkew.
                                    format: int32
                                    type: integer
                                  nodeAffinityPolicy:
                                    description: |-
                                      NodeAffinityPolicy indicates how we will treat Pod's nodeAffinity/nodeSelector
                                      when calculating pod topology spread skew. Options are:
                                      - Honor: only nodes matching nodeAffinity/nodeSelector are included in the calculations.
                                      - Ignore: nodeAffinity/nodeSelector are ignored. All nodes are included in the calculations.

                                      If this value is nil, the behavior is equivalent to the Honor policy.
                                    type: string
                                  nodeTaintsPolicy:
                                    description: |-
                                      NodeTaintsPolicy indicates how we will treat node taints when calculating
                                      pod topology spread skew. Options are:
                                      - Honor: nodes without taints, along with tainted nodes for which the incoming pod
                                      has a toleration, are included.
                                      - Ignore: node taints are ignored. All nodes are included.

                                      If this value is nil, the behavior is equivalent to the Ignore policy.
                                    type: string
                                  topologyKey:
                                    description: |-
                                      TopologyKey is the key of node labels. Nodes that have a label with this key
                                      and identical values are considered to be in the same topology.
                                      We consider each <key, value> as a "bucket", and try to put balanced number
                                      of pods into each bucket.
                                      We define a domain as a particular instance of a topology.
                                      Also, we define an eligible domain as a domain whose nodes meet the requirements of
                                      nodeAffinityPolicy and nodeTaintsPolicy.
                                      e.g. If TopologyKey is "kubernetes.io/hostname", each Node is a domain of that topology.
                                      And, if TopologyKey is "topology.kubernetes.io/zone", each zone is a domain of that topology.
                                      It's a required field.
                                    type: string
                                  whenUnsatisfiable:
                                    description: |-
                                      WhenUnsatisfiable indicates how to deal with a pod if it doesn't satisfy
                                      the spread constraint.
                                      - DoNotSchedule (default) tells the scheduler not to schedule it.
                                      - ScheduleAnyway tells the scheduler to schedule the pod in any location,
                                        but giving higher precedence to topologies that would help reduce the
                                        skew.
                                      A constraint is considered "Unsatisfiable" for an incoming pod
                                      if and only if every possible node assignment for that pod would violate
                                      "MaxSkew" on some topology.
                                      For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                                      labelSelector spread as 3/1/1:
                                      | zone1 | zone2 | zone3 |
                                      | P P P |   P   |   P   |
                                      If WhenUnsatisfiable is set to DoNotSchedule, incoming pod can only be scheduled
                                      to zone2(zone3) to become 3/2/1(3/1/2) as ActualSkew(2-1) on zone2(zone3) satisfies
                                      MaxSkew(1). In other words, the cluster can still be imbalanced, but scheduler
                                      won't make it *more* imbalanced.
                                      It's a required field.
                                    type: string
                                required:
                                - maxSkew
                                - topologyKey
                                - whenUnsatisfiable
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                          type: object
                        portable:
                          description: Portable lets new OSDs follow their volumes to other nodes of the same zone.
                          type: boolean
                        preparePlacement:
                          description: PreparePlacement also applies to the pod that formats a new claim, whose node determines the OSD's node or zone.
                          properties:
                            nodeAffinity:
                              description: Node affinity is a group of node affinity scheduling rules.
                              properties:
                                preferredDuringSchedulingIgnoredDuringExecution:
                                  description: |-
                                    The scheduler will prefer to schedule pods to nodes that satisfy
                                    the affinity expressions specified by this field, but it may choose
                                    a node that violates one or more of the expressions. The node that is
                                    most preferred is the one with the greatest sum of weights, i.e.
                                    for each node that meets all of the scheduling requirements (resource
                                    request, requiredDuringScheduling affinity expressions, etc.),
                                    compute a sum by iterating through the elements of this field and adding
                                    "weight" to the sum if the node matches the corresponding matchExpressions; the
                                    node(s) with the highest sum are the most preferred.
                                  items:
                                    description: |-
                                      An empty preferred scheduling term matches all objects with implicit weight 0
                                      (i.e. it's a no-op). A null preferred scheduling term matches no objects (i.e. is also a no-op).
                                    properties:
                                      preference:
                                        description: A node selector term, associated with the corresponding weight.
                                        properties:
                                          matchExpressions:
                                            description: A list of node selector requirements by node's labels.
                                            items:
                                              description: |-
                                                A node selector requirement is a selector that contains values, a key, and an operator
                                                that relates the key and values.
                                              properties:
                                                key:
                                                  description: The label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    Represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                                  type: string
                                                values:
                                                  description: |-
                                                    An array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. If the operator is Gt or Lt, the values
                                                    array must have a single element, which will be interpreted as an integer.
                                                    This array is replaced during a strategic merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          matchFields:
                                            description: A list of node selector requirements by node's fields.
                                            items:
                                              description: |-
                                                A node selector requirement is a selector that contains values, a key, and an operator
                                                that relates the key and values.
                                              properties:
                                                key:
                                                  description: The label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    Represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                                  type: string
                                                values:
                                                  description: |-
                                                    An array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. If the operator is Gt or Lt, the values
                                                    array must have a single element, which will be interpreted as an integer.
                                                    This array is replaced during a strategic merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      weight:
                                        description: Weight associated with matching the corresponding nodeSelectorTerm, in the range 1-100.
                                        format: int32
                                        type: integer
                                    required:
                                    - preference
                                    - weight
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                requiredDuringSchedulingIgnoredDuringExecution:
                                  description: |-
                                    If the affinity requirements specified by this field are not met at
                                    scheduling time, the pod will not be scheduled onto the node.
                                    If the affinity requirements specified by this field cease to be met
                                    at some point during pod execution (e.g. due to an update), the system
                                    may or may not try to eventually evict the pod from its node.
                                  properties:
                                    nodeSelectorTerms:
                                      description: Required. A list of node selector terms. The terms are ORed.
                                      items:
                                        description: |-
                                          A null or empty node selector term matches no objects. The requirements of
                                          them are ANDed.
                                          The TopologySelectorTerm type implements a subset of the NodeSelectorTerm.
                                        properties:
                                          matchExpressions:
                                            description: A list of node selector requirements by node's labels.
                                            items:
                                              description: |-
                                                A node selector requirement is a selector that contains values, a key, and an operator
                                                that relates the key and values.
                                              properties:
                                                key:
                                                  description: The label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    Represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                                  type: string
                                                values:
                                                  description: |-
                                                    An array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. If the operator is Gt or Lt, the values
                                                    array must have a single element, which will be interpreted as an integer.
                                                    This array is replaced during a strategic merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          matchFields:
                                            description: A list of node selector requirements by node's fields.
                                            items:
                                              description: |-
                                                A node selector requirement is a selector that contains values, a key, and an operator
                                                that relates the key and values.
                                              properties:
                                                key:
                                                  description: The label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    Represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                                  type: string
                                                values:
                                                  description: |-
                                                    An array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. If the operator is Gt or Lt, the values
                                                    array must have a single element, which will be interpreted as an integer.
                                                    This array is replaced during a strategic merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  required:
                                  - nodeSelectorTerms
                                  type: object
                                  x-kubernetes-map-type: atomic
                              type: object
                            podAffinity:
                              description: Pod affinity is a group of inter pod affinity scheduling rules.
                              properties:
                                preferredDuringSchedulingIgnoredDuringExecution:
                                  description: |-
                                    The scheduler will prefer to schedule pods to nodes that satisfy
                                    the affinity expressions specified by this field, but it may choose
                                    a node that violates one or more of the expressions. The node that is
                                    most preferred is the one with the greatest sum of weights, i.e.
                                    for each node that meets all of the scheduling requirements (resource
                                    request, requiredDuringScheduling affinity expressions, etc.),
                                    compute a sum by iterating through the elements of this field and adding
                                    "weight" to the sum if the node has pods which matches the corresponding podAffinityTerm; the
                                    node(s) with the highest sum are the most preferred.
                                  items:
                                    description: The weights of all of the matched WeightedPodAffinityTerm fields are added per-node to find the most preferred node(s)
                                    properties:
                                      podAffinityTerm:
                                        description: Required. A pod affinity term, associated with the corresponding weight.
                                        properties:
                                          labelSelector:
                                            description: |-
                                              A label query over a set of resources, in this case pods.
                                              If it's null, this PodAffinityTerm matches with no Pods.
                                            properties:
                                              matchExpressions:
                                                description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                                items:
                                                  description: |-
                                                    A label selector requirement is a selector that contains values, a key, and an operator that
                                                    relates the key and values.
                                                  properties:
                                                    key:
                                                      description: key is the label key that the selector applies to.
                                                      type: string
                                                    operator:
                                                      description: |-
                                                        operator represents a key's relationship to a set of values.
                                                        Valid operators are In, NotIn, Exists and DoesNotExist.
                                                      type: string
                                                    values:
                                                      description: |-
                                                        values is an array of string values. If the operator is In or NotIn,
                                                        the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                        the values array must be empty. This array is replaced during a strategic
                                                        merge patch.
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              matchLabels:
                                                additionalProperties:
                                                  type: string
                                                description: |-
                                                  matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                                  map is equivalent to an element of matchExpressions, whose key field is "key", the
                                                  operator is "In", and the values array contains only "value". The requirements are ANDed.
                                                type: object
                                            type: object
                                            x-kubernetes-map-type: atomic
                                          matchLabelKeys:
                                            description: |-
                                              MatchLabelKeys is a set of pod label keys to select which pods will
                                              be taken into consideration. The keys are used to lookup values from the
                                              incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                              to select the group of existing pods which pods will be taken into consideration
                                              for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                              pod labels will be ignored. The default value is empty.
                                              The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                              Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          mismatchLabelKeys:
                                            description: |-
                                              MismatchLabelKeys is a set of pod label keys to select which pods will
                                              be taken into consideration. The keys are used to lookup values from the
                                              incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                              to select the group of existing pods which pods will be taken into consideration
                                              for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                              pod labels will be ignored. The default value is empty.
                                              The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                              Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          namespaceSelector:
                                            description: |-
                                              A label query over the set of namespaces that the term applies to.
                                              The term is applied to the union of the namespaces selected by this field
                                              and the ones listed in the namespaces field.
                                              null selector and null or empty namespaces list means "this pod's namespace".
                                              An empty selector ({}) matches all namespaces.
                                            properties:
                                              matchExpressions:
                                                description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                                items:
                                                  description: |-
                                                    A label selector requirement is a selector that contains values, a key, and an operator that
                                                    relates the key and values.
                                                  properties:
                                                    key:
                                                      description: key is the label key that the selector applies to.
                                                      type: string
                                                    operator:
                                                      description: |-
                                                        operator represents a key's relationship to a set of values.
                                                        Valid operators are In, NotIn, Exists and DoesNotExist.
                                                      type: string
                                                    values:
                                                      description: |-
                                                        values is an array of string values. If the operator is In or NotIn,
                                                        the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                        the values array must be empty. This array is replaced during a strategic
                                                        merge patch.
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              matchLabels:
                                                additionalProperties:
                                                  type: string
                                                description: |-
                                                  matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                                  map is equivalent to an element of matchExpressions, whose key field is "key", the
                                                  operator is "In", and the values array contains only "value". The requirements are ANDed.
                                                type: object
                                            type: object
                                            x-kubernetes-map-type: atomic
                                          namespaces:
                                            description: |-
                                              namespaces specifies a static list of namespace names that the term applies to.
                                              The term is applied to the union of the namespaces listed in this field
                                              and the ones selected by namespaceSelector.
                                              null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          topologyKey:
                                            description: |-
                                              This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                              the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                              whose value of the label with key topologyKey matches that of any node on which any of the
                                              selected pods is running.
                                              Empty topologyKey is not allowed.
                                            type: string
                                        required:
                                        - topologyKey
                                        type: object
                                      weight:
                                        description: |-
                                          weight associated with matching the corresponding podAffinityTerm,
                                          in the range 1-100.
                                        format: int32
                                        type: integer
                                    required:
                                    - podAffinityTerm
                                    - weight
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                requiredDuringSchedulingIgnoredDuringExecution:
                                  description: |-
                                    If the affinity requirements specified by this field are not met at
                                    scheduling time, the pod will not be scheduled onto the node.
                                    If the affinity requirements specified by this field cease to be met
                                    at some point during pod execution (e.g. due to a pod label update), the
                                    system may or may not try to eventually evict the pod from its node.
                                    When there are multiple elements, the lists of nodes corresponding to each
                                    podAffinityTerm are intersected, i.e. all terms must be satisfied.
                                  items:
                                    description: |-
                                      Defines a set of pods (namely those matching the labelSelector
                                      relative to the given namespace(s)) that this pod should be
                                      co-located (affinity) or not co-located (anti-affinity) with,
                                      where co-located is defined as running on a node whose value of
                                      the label with key <topologyKey> matches that of any node on which
                                      a pod of the set of pods is running
                                    properties:
                                      labelSelector:
                                        description: |-
                                          A label query over a set of resources, in this case pods.
                                          If it's null, this PodAffinityTerm matches with no Pods.
                                        properties:
                                          matchExpressions:
                                            description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                            items:
                                              description: |-
                                                A label selector requirement is a selector that contains values, a key, and an operator that
                                                relates the key and values.
                                              properties:
                                                key:
                                                  description: key is the label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    operator represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists and DoesNotExist.
                                                  type: string
                                                values:
                                                  description: |-
                                                    values is an array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. This array is replaced during a strategic
                                                    merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          matchLabels:
                                            additionalProperties:
                                              type: string
                                            description: |-
                                              matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                              map is equivalent to an element of matchExpressions, whose key field is "key", the
                                              operator is "In", and the values array contains only "value". The requirements are ANDed.
                                            type: object
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      matchLabelKeys:
                                        description: |-
                                          MatchLabelKeys is a set of pod label keys to select which pods will
                                          be taken into consideration. The keys are used to lookup values from the
                                          incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                          to select the group of existing pods which pods will be taken into consideration
                                          for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                          pod labels will be ignored. The default value is empty.
                                          The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                          Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      mismatchLabelKeys:
                                        description: |-
                                          MismatchLabelKeys is a set of pod label keys to select which pods will
                                          be taken into consideration. The keys are used to lookup values from the
                                          incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                          to select the group of existing pods which pods will be taken into consideration
                                          for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                          pod labels will be ignored. The default value is empty.
                                          The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                          Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      namespaceSelector:
                                        description: |-
                                          A label query over the set of namespaces that the term applies to.
                                          The term is applied to the union of the namespaces selected by this field
                                          and the ones listed in the namespaces field.
                                          null selector and null or empty namespaces list means "this pod's namespace".
                                          An empty selector ({}) matches all namespaces.
                                        properties:
                                          matchExpressions:
                                            description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                            items:
                                              description: |-
                                                A label selector requirement is a selector that contains values, a key, and an operator that
                                                relates the key and values.
                                              properties:
                                                key:
                                                  description: key is the label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    operator represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists and DoesNotExist.
                                                  type: string
                                                values:
                                                  description: |-
                                                    values is an array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. This array is replaced during a strategic
                                                    merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          matchLabels:
                                            additionalProperties:
                                              type: string
                                            description: |-
                                              matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                              map is equivalent to an element of matchExpressions, whose key field is "key", the
                                              operator is "In", and the values array contains only "value". The requirements are ANDed.
                                            type: object
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      namespaces:
                                        description: |-
                                          namespaces specifies a static list of namespace names that the term applies to.
                                          The term is applied to the union of the namespaces listed in this field
                                          and the ones selected by namespaceSelector.
                                          null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      topologyKey:
                                        description: |-
                                          This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                          the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                          whose value of the label with key topologyKey matches that of any node on which any of the
                                          selected pods is running.
                                          Empty topologyKey is not allowed.
                                        type: string
                                    required:
                                    - topologyKey
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                              type: object
                            podAntiAffinity:
                              description: Pod anti affinity is a group of inter pod anti affinity scheduling rules.
                              properties:
                                preferredDuringSchedulingIgnoredDuringExecution:
                                  description: |-
                                    The scheduler will prefer to schedule pods to nodes that satisfy
                                    the anti-affinity expressions specified by this field, but it may choose
                                    a node that violates one or more of the expressions. The node that is
                                    most preferred is the one with the greatest sum of weights, i.e.
                                    for each node that meets all of the scheduling requirements (resource
                                    request, requiredDuringScheduling anti-affinity expressions, etc.),
                                    compute a sum by iterating through the elements of this field and subtracting
                                    "weight" from the sum if the node has pods which matches the corresponding podAffinityTerm; the
                                    node(s) with the highest sum are the most preferred.
                                  items:
                                    description: The weights of all of the matched WeightedPodAffinityTerm fields are added per-node to find the most preferred node(s)
                                    properties:
                                      podAffinityTerm:
                                        description: Required. A pod affinity term, associated with the corresponding weight.
                                        properties:
                                          labelSelector:
                                            description: |-
                                              A label query over a set of resources, in this case pods.
                                              If it's null, this PodAffinityTerm matches with no Pods.
                                            properties:
                                              matchExpressions:
                                                description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                                items:
                                                  description: |-
                                                    A label selector requirement is a selector that contains values, a key, and an operator that
                                                    relates the key and values.
                                                  properties:
                                                    key:
                                                      description: key is the label key that the selector applies to.
                                                      type: string
                                                    operator:
                                                      description: |-
                                                        operator represents a key's relationship to a set of values.
                                                        Valid operators are In, NotIn, Exists and DoesNotExist.
                                                      type: string
                                                    values:
                                                      description: |-
                                                        values is an array of string values. If the operator is In or NotIn,
                                                        the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                        the values array must be empty. This array is replaced during a strategic
                                                        merge patch.
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              matchLabels:
                                                additionalProperties:
                                                  type: string
                                                description: |-
                                                  matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                                  map is equivalent to an element of matchExpressions, whose key field is "key", the
                                                  operator is "In", and the values array contains only "value". The requirements are ANDed.
                                                type: object
                                            type: object
                                            x-kubernetes-map-type: atomic
                                          matchLabelKeys:
                                            description: |-
                                              MatchLabelKeys is a set of pod label keys to select which pods will
                                              be taken into consideration. The keys are used to lookup values from the
                                              incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                              to select the group of existing pods which pods will be taken into consideration
                                              for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                              pod labels will be ignored. The default value is empty.
                                              The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                              Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          mismatchLabelKeys:
                                            description: |-
                                              MismatchLabelKeys is a set of pod label keys to select which pods will
                                              be taken into consideration. The keys are used to lookup values from the
                                              incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                              to select the group of existing pods which pods will be taken into consideration
                                              for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                              pod labels will be ignored. The default value is empty.
                                              The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                              Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          namespaceSelector:
                                            description: |-
                                              A label query over the set of namespaces that the term applies to.
                                              The term is applied to the union of the namespaces selected by this field
                                              and the ones listed in the namespaces field.
                                              null selector and null or empty namespaces list means "this pod's namespace".
                                              An empty selector ({}) matches all namespaces.
                                            properties:
                                              matchExpressions:
                                                description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                                items:
                                                  description: |-
                                                    A label selector requirement is a selector that contains values, a key, and an operator that
                                                    relates the key and values.
                                                  properties:
                                                    key:
                                                      description: key is the label key that the selector applies to.
                                                      type: string
                                                    operator:
                                                      description: |-
                                                        operator represents a key's relationship to a set of values.
                                                        Valid operators are In, NotIn, Exists and DoesNotExist.
                                                      type: string
                                                    values:
                                                      description: |-
                                                        values is an array of string values. If the operator is In or NotIn,
                                                        the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                        the values array must be empty. This array is replaced during a strategic
                                                        merge patch.
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              matchLabels:
                                                additionalProperties:
                                                  type: string
                                                description: |-
                                                  matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                                  map is equivalent to an element of matchExpressions, whose key field is "key", the
                                                  operator is "In", and the values array contains only "value". The requirements are ANDed.
                                                type: object
                                            type: object
                                            x-kubernetes-map-type: atomic
                                          namespaces:
                                            description: |-
                                              namespaces specifies a static list of namespace names that the term applies to.
                                              The term is applied to the union of the namespaces listed in this field
                                              and the ones selected by namespaceSelector.
                                              null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          topologyKey:
                                            description: |-
                                              This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                              the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                              whose value of the label with key topologyKey matches that of any node on which any of the
                                              selected pods is running.
                                              Empty topologyKey is not allowed.
                                            type: string
                                        required:
                                        - topologyKey
                                        type: object
                                      weight:
                                        description: |-
                                          weight associated with matching the corresponding podAffinityTerm,
                                          in the range 1-100.
                                        format: int32
                                        type: integer
                                    required:
                                    - podAffinityTerm
                                    - weight
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                requiredDuringSchedulingIgnoredDuringExecution:
                                  description: |-
                                    If the anti-affinity requirements specified by this field are not met at
                                    scheduling time, the pod will not be scheduled onto the node.
                                    If the anti-affinity requirements specified by this field cease to be met
                                    at some point during pod execution (e.g. due to a pod label update), the
                                    system may or may not try to eventually evict the pod from its node.
                                    When there are multiple elements, the lists of nodes corresponding to each
                                    podAffinityTerm are intersected, i.e. all terms must be satisfied.
                                  items:
                                    description: |-
                                      Defines a set of pods (namely those matching the labelSelector
                                      relative to the given namespace(s)) that this pod should be
                                      co-located (affinity) or not co-located (anti-affinity) with,
                                      where co-located is defined as running on a node whose value of
                                      the label with key <topologyKey> matches that of any node on which
                                      a pod of the set of pods is running
                                    properties:
                                      labelSelector:
                                        description: |-
                                          A label query over a set of resources, in this case pods.
                                          If it's null, this PodAffinityTerm matches with no Pods.
                                        properties:
                                          matchExpressions:
                                            description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                            items:
                                              description: |-
                                                A label selector requirement is a selector that contains values, a key, and an operator that
                                                relates the key and values.
                                              properties:
                                                key:
                                                  description: key is the label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    operator represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists and DoesNotExist.
                                                  type: string
                                                values:
                                                  description: |-
                                                    values is an array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. This array is replaced during a strategic
                                                    merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          matchLabels:
                                            additionalProperties:
                                              type: string
                                            description: |-
                                              matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                              map is equivalent to an element of matchExpressions, whose key field is "key", the
                                              operator is "In", and the values array contains only "value". The requirements are ANDed.
                                            type: object
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      matchLabelKeys:
                                        description: |-
                                          MatchLabelKeys is a set of pod label keys to select which pods will
                                          be taken into consideration. The keys are used to lookup values from the
                                          incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                          to select the group of existing pods which pods will be taken into consideration
                                          for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                          pod labels will be ignored. The default value is empty.
                                          The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                          Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      mismatchLabelKeys:
                                        description: |-
                                          MismatchLabelKeys is a set of pod label keys to select which pods will
                                          be taken into consideration. The keys are used to lookup values from the
                                          incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                          to select the group of existing pods which pods will be taken into consideration
                                          for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                          pod labels will be ignored. The default value is empty.
                                          The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                          Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      namespaceSelector:
                                        description: |-
                                          A label query over the set of namespaces that the term applies to.
                                          The term is applied to the union of the namespaces selected by this field
                                          and the ones listed in the namespaces field.
                                          null selector and null or empty namespaces list means "this pod's namespace".
                                          An empty selector ({}) matches all namespaces.
                                        properties:
                                          matchExpressions:
                                            description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                            items:
                                              description: |-
                                                A label selector requirement is a selector that contains values, a key, and an operator that
                                                relates the key and values.
                                              properties:
                                                key:
                                                  description: key is the label key that the selector applies to.
                                                  type: string
                                                operator:
                                                  description: |-
                                                    operator represents a key's relationship to a set of values.
                                                    Valid operators are In, NotIn, Exists and DoesNotExist.
                                                  type: string
                                                values:
                                                  description: |-
                                                    values is an array of string values. If the operator is In or NotIn,
                                                    the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                    the values array must be empty. This array is replaced during a strategic
                                                    merge patch.
                                                  items:
                                                    type: string
                                                  type: array
                                                  x-kubernetes-list-type: atomic
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          matchLabels:
                                            additionalProperties:
                                              type: string
                                            description: |-
                                              matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                              map is equivalent to an element of matchExpressions, whose key field is "key", the
                                              operator is "In", and the values array contains only "value". The requirements are ANDed.
                                            type: object
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      namespaces:
                                        description: |-
                                          namespaces specifies a static list of namespace names that the term applies to.
                                          The term is applied to the union of the namespaces listed in this field
                                          and the ones selected by namespaceSelector.
                                          null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      topologyKey:
                                        description: |-
                                          This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                          the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                          whose value of the label with key topologyKey matches that of any node on which any of the
                                          selected pods is running.
                                          Empty topologyKey is not allowed.
                                        type: string
                                    required:
                                    - topologyKey
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                              type: object
                            tolerations:
                              items:
                                description: |-
                                  The pod this Toleration is attached to tolerates any taint that matches
                                  the triple <key,value,effect> using the matching operator <operator>.
                                properties:
                                  effect:
                                    description: |-
                                      Effect indicates the taint effect to match. Empty means match all taint effects.
                                      When specified, allowed values are NoSchedule, PreferNoSchedule and NoExecute.
                                    type: string
                                  key:
                                    description: |-
                                      Key is the taint key that the toleration applies to. Empty means match all taint keys.
                                      If the key is empty, operator must be Exists; this combination means to match all values and all keys.
                                    type: string
                                  operator:
                                    description: |-
                                      Operator represents a key's relationship to the value.
                                      Valid operators are Exists, Equal, Lt, and Gt. Defaults to Equal.
                                      Exists is equivalent to wildcard for value, so that a pod can
                                      tolerate all taints of a particular category.
                                      Lt and Gt perform numeric comparisons (requires feature gate TaintTolerationComparisonOperators).
                                    type: string
                                  tolerationSeconds:
                                    description: |-
                                      TolerationSeconds represents the period of time the toleration (which must be
                                      of effect NoExecute, otherwise this field is ignored) tolerates the taint. By default,
                                      it is not set, which means tolerate the taint forever (do not evict). Zero and
                                      negative values will be treated as 0 (evict immediately) by the system.
                                    format: int64
                                    type: integer
                                  value:
                                    description: |-
                                      Value is the taint value the toleration matches to.
                                      If the operator is Exists, the value should be empty, otherwise just a regular string.
                                    type: string
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            topologySpreadConstraints:
                              items:
                                description: TopologySpreadConstraint specifies how to spread matching pods among the given topology.
                                properties:
                                  labelSelector:
                                    description: |-
                                      LabelSelector is used to find matching pods.
                                      Pods that match this label selector are counted to determine the number of pods
                                      in their corresponding topology domain.
                                    properties:
                                      matchExpressions:
                                        description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                        items:
                                          description: |-
                                            A label selector requirement is a selector that contains values, a key, and an operator that
                                            relates the key and values.
                                          properties:
                                            key:
                                              description: key is the label key that the selector applies to.
                                              type: string
                                            operator:
                                              description: |-
                                                operator represents a key's relationship to a set of values.
                                                Valid operators are In, NotIn, Exists and DoesNotExist.
                                              type: string
                                            values:
                                              description: |-
                                                values is an array of string values. If the operator is In or NotIn,
                                                the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                the values array must be empty. This array is replaced during a strategic
                                                merge patch.
                                              items:
                                                type: string
                                              type: array
                                              x-kubernetes-list-type: atomic
                                          required:
                                          - key
                                          - operator
                                          type: object
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      matchLabels:
                                        additionalProperties:
                                          type: string
                                        description: |-
                                          matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                          map is equivalent to an element of matchExpressions, whose key field is "key", the
                                          operator is "In", and the values array contains only "value". The requirements are ANDed.
                                        type: object
                                    type: object
                                    x-kubernetes-map-type: atomic
                                  matchLabelKeys:
                                    description: |-
                                      MatchLabelKeys is a set of pod label keys to select the pods over which
                                      spreading will be calculated. The keys are used to lookup values from the
                                      incoming pod labels, those key-value labels are ANDed with labelSelector
                                      to select the group of existing pods over which spreading will be calculated
                                      for the incoming pod. The same key is forbidden to exist in both MatchLabelKeys and LabelSelector.
                                      MatchLabelKeys cannot be set when LabelSelector isn't set.
                                      Keys that don't exist in the incoming pod labels will
                                      be ignored. A null or empty list means only match against labelSelector.

                                      This is a beta field and requires the MatchLabelKeysInPodTopologySpread feature gate to be enabled (enabled by default).
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  maxSkew:
                                    description: |-
                                      MaxSkew describes the degree to which pods may be unevenly distributed.
                                      When `whenUnsatisfiable=DoNotSchedule`, it is the maximum permitted difference
                                      between the number of matching pods in the target topology and the global minimum.
                                      The global minimum is the minimum number of matching pods in an eligible domain
                                      or zero if the number of eligible domains is less than MinDomains.
                                      For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                                      labelSelector spread as 2/2/1:
                                      In this case, the global minimum is 1.
                                      | zone1 | zone2 | zone3 |
                                      |  P P  |  P P  |   P   |
                                      - if MaxSkew is 1, incoming pod can only be scheduled to zone3 to become 2/2/2;
                                      scheduling it onto zone1(zone2) would make the ActualSkew(3-1) on zone1(zone2)
                                      violate MaxSkew(1).
                                      - if MaxSkew is 2, incoming pod can be scheduled onto any zone.
                                      When `whenUnsatisfiable=ScheduleAnyway`, it is used to give higher precedence
                                      to topologies that satisfy it.
                                      It's a required field. Default value is 1 and 0 is not allowed.
                                    format: int32
                                    type: integer
                                  minDomains:
                                    description: |-
                                      MinDomains indicates a minimum number of eligible domains.
                                      When the number of eligible domains with matching topology keys is less than minDomains,
                                      Pod Topology Spread treats "global minimum" as 0, and then the calculation of Skew is performed.
                                      And when the number of eligible domains with matching topology keys equals or greater than minDomains,
                                      this value has no effect on scheduling.
                                      As a result, when the number of eligible domains is less than minDomains,
                                      scheduler won't schedule more than maxSkew Pods to those domains.
                                      If value is nil, the constraint behaves as if MinDomains is equal to 1.
                                      Valid values are integers greater than 0.
                                      When value is not nil, WhenUnsatisfiable must be DoNotSchedule.

                                      For example, in a 3-zone cluster, MaxSkew is set to 2, MinDomains is set to 5 and pods with the same
                                      labelSelector spread as 2/2/2:
                                      | zone1 | zone2 | zone3 |
                                      |  P P  |  P P  |  P P  |
                                      The number of domains is less than 5(MinDomains), so "global minimum" is treated as 0.
                                      In this situation, new pod with the same labelSelector cannot be scheduled,
                                      because computed skew will be 3(3 - 0) if new Pod is scheduled to any of the three zones,
                                      it will violate MaxSkew.
                                    format: int32
                                    type: integer
                                  nodeAffinityPolicy:
                                    description: |-
                                      NodeAffinityPolicy indicates how we will treat Pod's nodeAffinity/nodeSelector
                                      when calculating pod topology spread skew. Options are:
                                      - Honor: only nodes matching nodeAffinity/nodeSelector are included in the calculations.
                                      - Ignore: nodeAffinity/nodeSelector are ignored. All nodes are included in the calculations.

                                      If this value is nil, the behavior is equivalent to the Honor policy.
                                    type: string
                                  nodeTaintsPolicy:
                                    description: |-
                                      NodeTaintsPolicy indicates how we will treat node taints when calculating
                                      pod topology spread skew. Options are:
                                      - Honor: nodes without taints, along with tainted nodes for which the incoming pod
                                      has a toleration, are included.
                                      - Ignore: node taints are ignored. All nodes are included.

                                      If this value is nil, the behavior is equivalent to the Ignore policy.
                                    type: string
                                  topologyKey:
                                    description: |-
                                      TopologyKey is the key of node labels. Nodes that have a label with this key
                                      and identical values are considered to be in the same topology.
                                      We consider each <key, value> as a "bucket", and try to put balanced number
                                      of pods into each bucket.
                                      We define a domain as a particular instance of a topology.
                                      Also, we define an eligible domain as a domain whose nodes meet the requirements of
                                      nodeAffinityPolicy and nodeTaintsPolicy.
                                      e.g. If TopologyKey is "kubernetes.io/hostname", each Node is a domain of that topology.
                                      And, if TopologyKey is "topology.kubernetes.io/zone", each zone is a domain of that topology.
                                      It's a required field.
                                    type: string
                                  whenUnsatisfiable:
                                    description: |-
                                      WhenUnsatisfiable indicates how to deal with a pod if it doesn't satisfy
                                      the spread constraint.
                                      - DoNotSchedule (default) tells the scheduler not to schedule it.
                                      - ScheduleAnyway tells the scheduler to schedule the pod in any location,
                                        but giving higher precedence to topologies that would help reduce the
                                        skew.
                                      A constraint is considered "Unsatisfiable" for an incoming pod
                                      if and only if every possible node assignment for that pod would violate
                                      "MaxSkew" on some topology.
                                      For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                                      labelSelector spread as 3/1/1:
                                      | zone1 | zone2 | zone3 |
                                      | P P P |   P   |   P   |
                                      If WhenUnsatisfiable is set to DoNotSchedule, incoming pod can only be scheduled
                                      to zone2(zone3) to become 3/2/1(3/1/2) as ActualSkew(2-1) on zone2(zone3) satisfies
                                      MaxSkew(1). In other words, the cluster can still be imbalanced, but scheduler
                                      won't make it *more* imbalanced.
                                      It's a required field.
                                    type: string
                                required:
                                - maxSkew
                                - topologyKey
                                - whenUnsatisfiable
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                          type: object
                        resources:
                          description: Resources replaces spec.resources.osd.
                          properties:
                            claims:
                              description: |-
                                Claims lists the names of resources, defined in spec.resourceClaims,
                                that are used by this container.

                                This field depends on the
                                DynamicResourceAllocation feature gate.

                                This field is immutable. It can only be set for containers.
                              items:
                                description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                                properties:
                                  name:
                                    description: |-
                                      Name must match the name of one entry in pod.spec.resourceClaims of
                                      the Pod where this field is used. It makes that resource available
                                      inside a container.
                                    type: string
                                  request:
                                    description: |-
                                      Request is the name chosen for a request in the referenced claim.
                                      If empty, everything from the claim is made available, otherwise
                                      only the result of this request.
                                    type: string
                                required:
                                - name
                                type: object
                              type: array
                              x-kubernetes-list-map-keys:
                              - name
                              x-kubernetes-list-type: map
                            limits:
                              additionalProperties:
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                x-kubernetes-int-or-string: true
                              description: |-
                                Limits describes the maximum amount of compute resources allowed.
                                More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                              type: object
                            requests:
                              additionalProperties:
                                anyOf:
                                - type: integer
                                - type: string
                                pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                x-kubernetes-int-or-string: true
                              description: |-
                                Requests describes the minimum amount of compute resources required.
                                If Requests is omitted for a container, it defaults to Limits if that is explicitly specified,
                                otherwise to an implementation-defined value. Requests cannot exceed Limits.
                                More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                              type: object
                          type: object
                        schedulerName:
                          maxLength: 253
                          type: string
                        tuneDeviceClass:
                          description: 'TuneDeviceClass is ignored: use spec.cephConfig.'
                          type: boolean
                        tuneFastDeviceClass:
                          description: 'TuneFastDeviceClass is ignored: use spec.cephConfig.'
                          type: boolean
                        volumeClaimTemplates:
                          description: VolumeClaimTemplates has the template "data", and optionally "metadata" for the BlueStore DB. A single template may have any name.
                          items:
                            description: ClaimTemplate describes the PersistentVolumeClaims that the operator creates for daemons.
                            properties:
                              metadata:
                                description: ClaimTemplateMetadata is the metadata of new claims.
                                properties:
                                  annotations:
                                    additionalProperties:
                                      type: string
                                    description: Annotations may have crushDeviceClass, which is the device class of new OSDs.
                                    maxProperties: 100
                                    type: object
                                    x-kubernetes-validations:
                                    - message: 'annotations: plans set the weights of OSDs: leave out crushInitialWeight and crushPrimaryAffinity'
                                      rule: '!has(self.crushInitialWeight) && !has(self.crushPrimaryAffinity)'
                                  labels:
                                    additionalProperties:
                                      type: string
                                    type: object
                                  name:
                                    description: 'Name is the purpose of an OSD''s claim: data or metadata.'
                                    maxLength: 253
                                    type: string
                                type: object
                              spec:
                                description: ClaimTemplateSpec has the fields of a PersistentVolumeClaim's spec that several daemons can have in common.
                                properties:
                                  accessModes:
                                    description: AccessModes is ReadWriteOnce by default.
                                    items:
                                      maxLength: 20
                                      type: string
                                    maxItems: 4
                                    type: array
                                    x-kubernetes-list-type: atomic
                                    x-kubernetes-validations:
                                    - message: 'accessModes: want ReadWriteOnce or ReadWriteOncePod, because daemons on two nodes would destroy the volume''s data'
                                      rule: self.size() <= 1 && self.all(mode, mode in ['ReadWriteOnce', 'ReadWriteOncePod'])
                                  dataSource:
                                    description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                    x-kubernetes-validations:
                                    - message: 'dataSource: a new daemon needs an empty volume: leave it out'
                                      rule: "false"
                                  dataSourceRef:
                                    description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                    x-kubernetes-validations:
                                    - message: 'dataSourceRef: a new daemon needs an empty volume: leave it out'
                                      rule: "false"
                                  resources:
                                    description: ClaimResources is the size of a claim.
                                    properties:
                                      requests:
                                        description: ClaimRequests is the size of a claim.
                                        properties:
                                          storage:
                                            anyOf:
                                            - type: integer
                                            - type: string
                                            pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                            x-kubernetes-int-or-string: true
                                        type: object
                                    type: object
                                  selector:
                                    description: |-
                                      A label selector is a label query over a set of resources. The result of matchLabels and
                                      matchExpressions are ANDed. An empty label selector matches all objects. A null
                                      label selector matches no objects.
                                    properties:
                                      matchExpressions:
                                        description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                        items:
                                          description: |-
                                            A label selector requirement is a selector that contains values, a key, and an operator that
                                            relates the key and values.
                                          properties:
                                            key:
                                              description: key is the label key that the selector applies to.
                                              type: string
                                            operator:
                                              description: |-
                                                operator represents a key's relationship to a set of values.
                                                Valid operators are In, NotIn, Exists and DoesNotExist.
                                              type: string
                                            values:
                                              description: |-
                                                values is an array of string values. If the operator is In or NotIn,
                                                the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                the values array must be empty. This array is replaced during a strategic
                                                merge patch.
                                              items:
                                                type: string
                                              type: array
                                              x-kubernetes-list-type: atomic
                                          required:
                                          - key
                                          - operator
                                          type: object
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      matchLabels:
                                        additionalProperties:
                                          type: string
                                        description: |-
                                          matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                          map is equivalent to an element of matchExpressions, whose key field is "key", the
                                          operator is "In", and the values array contains only "value". The requirements are ANDed.
                                        type: object
                                    type: object
                                    x-kubernetes-map-type: atomic
                                  storageClassName:
                                    maxLength: 253
                                    type: string
                                  volumeAttributesClassName:
                                    maxLength: 253
                                    type: string
                                  volumeMode:
                                    enum:
                                    - Block
                                    - Filesystem
                                    type: string
                                  volumeName:
                                    maxLength: 253
                                    type: string
                                    x-kubernetes-validations:
                                    - message: 'volumeName: the template is for several claims: label the volumes, and use selector'
                                      rule: self.size() == 0
                                type: object
                            required:
                            - spec
                            type: object
                          maxItems: 3
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                          x-kubernetes-validations:
                          - message: 'volumeClaimTemplates: want one template named data, and at most one named metadata, which also gets the WAL'
                            rule: self.size() == 1 || self.size() == 2 && self.exists_one(t, !has(t.metadata) || !has(t.metadata.name) || t.metadata.name == 'data') && self.exists_one(t, has(t.metadata) && has(t.metadata.name) && t.metadata.name == 'metadata')
                          - message: 'volumeClaimTemplates: an OSD needs a raw device: set spec.volumeMode to Block'
                            rule: self.all(t, has(t.spec.volumeMode) && t.spec.volumeMode == 'Block')
                          - message: 'volumeClaimTemplates: set the size in spec.resources.requests.storage'
                            rule: self.all(t, has(t.spec.resources) && has(t.spec.resources.requests) && has(t.spec.resources.requests.storage))
                      required:
                      - count
                      - name
                      - volumeClaimTemplates
                      type: object
                      x-kubernetes-validations:
                      - message: 'storageClassDeviceSets.encrypted: an encrypted OSD cannot have a metadata claim, because its DB would not be encrypted: remove one of the two'
                        rule: '!has(self.encrypted) || !self.encrypted || self.volumeClaimTemplates.size() == 1'
                    maxItems: 100
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  store:
                    description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'spec.storage.store: all OSDs use BlueStore: leave it out'
                      rule: "false"
                  useAllDevices:
                    description: |-
                      UseAllDevices also selects all other blank disks. These disks become OSDs only after a single approval for all of them, because they may
                      be volumes of another storage system.
                    type: boolean
                  useAllNodes:
                    description: UseAllNodes allows OSDs on all nodes. This is the default unless Nodes is set.
                    type: boolean
                  volumeClaimTemplates:
                    items:
                      description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    type: array
                    x-kubernetes-validations:
                    - message: 'spec.storage.volumeClaimTemplates: only device sets have OSDs on claims: use spec.storage.storageClassDeviceSets'
                      rule: self.size() == 0
                type: object
                x-kubernetes-validations:
                - message: 'spec.storage.useAllNodes: cannot be true if spec.storage.nodes lists nodes: remove one of the two fields'
                  rule: '!has(self.nodes) || self.nodes.size() == 0 || !has(self.useAllNodes) || !self.useAllNodes'
                - message: 'spec.storage.useAllNodes: false selects no node: list nodes in spec.storage.nodes, or leave it out'
                  rule: '!has(self.useAllNodes) || self.useAllNodes || has(self.nodes) && self.nodes.size() > 0'
                - message: 'spec.storage: want nearFullRatio <= backfillFullRatio <= fullRatio, which is 0.95 by default'
                  rule: '(!has(self.nearFullRatio) || !has(self.backfillFullRatio) || self.backfillFullRatio == 0.0 || self.nearFullRatio <= self.backfillFullRatio) && (!has(self.nearFullRatio) || self.nearFullRatio <= (has(self.fullRatio) && self.fullRatio > 0.0 ? self.fullRatio : 0.95)) && (!has(self.backfillFullRatio) || self.backfillFullRatio <= (has(self.fullRatio) && self.fullRatio > 0.0 ? self.fullRatio : 0.95))'
              toolbox:
                description: Toolbox is a Deployment with Ceph's command-line tools and the administrator's key.
                properties:
                  enabled:
                    type: boolean
                type: object
              ui:
                description: UISpec has the settings of the web page, which spec.dashboard.enabled starts.
                properties:
                  certificateSecretName:
                    description: |-
                      CertificateSecretName names a Secret of type kubernetes.io/tls in the cluster's namespace, such as one from cert-manager. A renewed
                      certificate is used without a restart. By default the cluster's own CA issues the certificate.
                    maxLength: 253
                    type: string
                  trustedProxies:
                    description: TrustedProxies are the addresses or ranges of the reverse proxies whose X-Forwarded-For header is trusted.
                    items:
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                  url:
                    description: URL is where browsers reach the page through an Ingress or a load balancer, such as https://example.org/storage/.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.ui.url: want https://HOST[:PORT]/[PATH/]'
                      rule: self == '' || self.startsWith('https://')
                type: object
              upgradeOSDRequiresHealthyPGs:
                description: 'UpgradeOSDRequiresHealthyPGs is ignored: OSDs are never restarted while data is degraded.'
                type: boolean
              waitTimeoutForHealthyOSDInMinutes:
                description: 'WaitTimeoutForHealthyOSDInMinutes is ignored: an upgrade waits without a time limit until a restart is safe for the data.'
                type: integer
            type: object
            x-kubernetes-validations:
            - message: 'spec.mon.allowMultiplePerNode: with spec.network.provider host, a node has only one address, so it can run only one monitor: leave it out'
              rule: '!has(self.mon) || !has(self.mon.allowMultiplePerNode) || !self.mon.allowMultiplePerNode || self.mon.count == 1 || !has(self.network) || self.network.provider != ''host'''
            - message: 'spec.mon.volumeClaimTemplate: with spec.network.provider host, a monitor has its node''s address and cannot follow a claim: remove one of the two'
              rule: '!has(self.mon) || !has(self.mon.volumeClaimTemplate) || !has(self.network) || self.network.provider != ''host'''
          status:
            default: {}
            description: CephClusterStatus is the observed state of a cluster.
            properties:
              ceph:
                description: Ceph is the version that the daemons run. During an upgrade it lists both versions, with the number of daemons.
                type: string
              cephx:
                description: CephX has the generations of the keys. It is set if the spec has the field security, or a key was renewed.
                properties:
                  csi:
                    description: CSIKeysStatus describes the keys of the CSI services.
                    properties:
                      keyGeneration:
                        description: KeyGeneration is the generation that new mounts use.
                        format: int64
                        type: integer
                      keyType:
                        description: KeyType is the type of the nodes' key.
                        type: string
                      priorKeyCount:
                        description: PriorKeyCount is the number of earlier generations that are still valid.
                        type: integer
                    required:
                    - keyGeneration
                    - priorKeyCount
                    type: object
                  daemon:
                    description: DaemonKeysStatus describes the daemons' keys.
                    properties:
                      keyGeneration:
                        description: KeyGeneration is the last renewal that has finished.
                        format: int64
                        type: integer
                    required:
                    - keyGeneration
                    type: object
                required:
                - csi
                - daemon
                type: object
              checks:
                description: Checks are the health checks that determine Health, the most severe first.
                items:
                  description: StatusCheck is one problem of a cluster, or an informational notice.
                  properties:
                    action:
                      description: Action is the next step.
                      type: string
                    ceph:
                      description: Ceph is the name of the underlying Ceph health check, if there is one.
                      type: string
                    code:
                      description: Code is a health code such as HF-OSD-DOWN. `holdfast explain CODE` describes it.
                      type: string
                    message:
                      description: Message describes the problem.
                      type: string
                    severity:
                      description: Severity is HEALTH_WARN, HEALTH_ERR or HEALTH_UNKNOWN, or info for a check that does not change the health.
                      type: string
                  required:
                  - code
                  - message
                  - severity
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              clusterVersion:
                description: |-
                  ClusterVersion rises when all coordinators and agents have been upgraded, and never falls. Images with an older Holdfast are then
                  refused.
                type: integer
              conditions:
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              disksApproved:
                description: |-
                  DisksApproved lists the unselected blank disks that an administrator has approved, each as NODE/DISK. An approval that
                  lasts only until the match changes is NODE/match:CHECKSUM/DISK.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              disksLeft:
                description: DisksLeft lists the disks that do not become OSDs, each with the reason.
                items:
                  description: DiskLeft is a disk that does not become an OSD.
                  properties:
                    disk:
                      type: string
                    node:
                      type: string
                    serial:
                      type: string
                    size:
                      type: string
                    why:
                      type: string
                  required:
                  - disk
                  - node
                  - why
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              failover:
                description: Failover says whether the pods of a dead node move to other nodes, and how to turn that on.
                type: string
              fsid:
                type: string
              health:
                description: |-
                  Health is the severity of the most severe check: HEALTH_OK, HEALTH_WARN or HEALTH_ERR, or HEALTH_UNKNOWN if the monitors do not
                  respond.
                type: string
              metadataDevicesApproved:
                description: MetadataDevicesApproved has the identity of each metadataDevice that the spec selects by its kernel name.
                items:
                  description: ApprovedDevice is the disk or partition that had a kernel name when an administrator approved it.
                  properties:
                    id:
                      type: string
                    name:
                      type: string
                    node:
                      type: string
                  required:
                  - id
                  - name
                  - node
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              mons:
                description: Mons shows the number of monitors in quorum and the total number. OSDs shows the same for OSDs that are up.
                type: string
              notifications:
                description: Notifications has the state of the deliveries to each target of spec.notifications.
                items:
                  description: NotificationStatus is the state of the deliveries to one target.
                  properties:
                    delaySeconds:
                      description: DelaySeconds is the delay in effect.
                      type: integer
                    delivered:
                      description: Delivered is when the target last accepted a message.
                      format: date-time
                      type: string
                    destination:
                      description: Destination shows the mail recipients, or the webhook's host.
                      type: string
                    error:
                      description: Error is why the last attempt failed.
                      type: string
                    failing:
                      description: Failing is true if the error delays or loses messages, or if the target's settings are unusable.
                      type: boolean
                    name:
                      type: string
                    queued:
                      description: Queued is the number of messages that wait for delivery.
                      type: integer
                    testError:
                      description: TestError is why that test failed. It is empty if the target accepted the test message.
                      type: string
                    testRequest:
                      description: TestRequest is the value of the annotation holdfast.io/notify-test that was last handled for this target.
                      type: string
                    type:
                      description: Type is mail, json, ntfy, slack, gotify or heartbeat.
                      type: string
                  required:
                  - name
                  - type
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              osds:
                type: string
              plans:
                description: Plans lists the plans that wait for approval, for example to use a grown disk or to replace a failing one.
                items:
                  description: ProposedPlan is a plan of the coordinators that waits for approval.
                  properties:
                    capacity:
                      description: Capacity is the capacity before and after the plan.
                      type: string
                    copies:
                      description: Copies is the amount of data that Ceph must copy to make the change.
                      type: string
                    disks:
                      items:
                        type: string
                      type: array
                    id:
                      type: string
                    lasts:
                      description: Lasts is the plan's estimated duration.
                      type: string
                    node:
                      type: string
                    reasons:
                      items:
                        type: string
                      type: array
                    size:
                      description: Size is the pool's number of copies or shards after the change.
                      type: integer
                    token:
                      description: Token is the value of the annotation holdfast.io/approve that approves the change.
                      type: string
                    what:
                      type: string
                  required:
                  - copies
                  - id
                  - token
                  - what
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              task:
                description: Task is the work in progress, such as moving data to new OSDs.
                type: string
              usable:
                description: Usable is the cluster's capacity after replication, and Used is the part of it that is in use.
                type: string
              used:
                type: string
              verdict:
                description: Verdict reports whether the data is safe and writes work.
                properties:
                  data:
                    description: Data reports whether the data is safe.
                    type: string
                  findings:
                    description: Findings are the same results with stable keys, for programs.
                    items:
                      description: Finding is one part of the verdict.
                      properties:
                        key:
                          description: Key never changes its meaning, such as data-safe, data-degraded, writes-work or writes-stalled.
                          type: string
                        text:
                          description: Text may be reworded in later versions.
                          type: string
                      required:
                      - key
                      - text
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  jobs:
                    description: Jobs are the unfinished plans that change disks or pools, with their progress.
                    items:
                      description: Job is an unfinished plan. Its fields are those of `holdfast status -o json`.
                      properties:
                        done_bytes:
                          format: int64
                          type: integer
                        left_seconds:
                          format: int64
                          type: integer
                        phase:
                          type: string
                        plan:
                          type: string
                        rate_bytes_per_second:
                          format: int64
                          type: integer
                        stage:
                          description: 'Stage is one of: adding copies, moving copies, changing PGs, balancing.'
                          type: string
                        text:
                          description: Text has all of that in one line.
                          type: string
                        total_bytes:
                          format: int64
                          type: integer
                        waits:
                          description: Waits is the reason why the job makes no progress.
                          type: string
                        what:
                          type: string
                      required:
                      - done_bytes
                      - phase
                      - plan
                      - text
                      - total_bytes
                      - what
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  next:
                    description: Next is the next step for the most severe problem. It is empty if there is nothing to do.
                    type: string
                  spare:
                    description: Spare reports how many more failures the cluster can survive.
                    type: string
                  writes:
                    description: Writes reports whether writes work.
                    type: string
                required:
                - data
                - spare
                - writes
                type: object
              warnings:
                description: |-
                  Warnings lists the parts of the spec, and the node labels, that are not in effect, each with the next step. The cluster works
                  without them.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
            type: object
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: at most 40 characters, because this name is the prefix of the names of the daemons'' Kubernetes objects'
          rule: self.metadata.name.size() <= 40
    served: true
    storage: true
    subresources:
      status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephfilesystems.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: CephFilesystem
    listKind: CephFilesystemList
    plural: cephfilesystems
    singular: cephfilesystem
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.active
      name: Active
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Waits for
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].lastTransitionTime
      name: Since
      type: date
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          CephFilesystem is a CephFS file system in the CephCluster of its namespace. Its pools are called NAME-metadata and NAME-data0, unless
          dataPools names them. Deleting it does not delete the pools.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            default: {}
            description: CephFilesystemSpec is the desired state of a file system.
            properties:
              dataPools:
                description: DataPools store the files. New files go to the first pool, unless a directory's layout names another.
                items:
                  description: DataPoolSpec is the desired state of a data pool.
                  properties:
                    compressionMode:
                      maxLength: 100
                      type: string
                      x-kubernetes-validations:
                      - message: 'compressionMode: set parameters.compression_mode'
                        rule: self == ''
                    crushRoot:
                      maxLength: 100
                      type: string
                      x-kubernetes-validations:
                      - message: 'crushRoot: pools always use the CRUSH root named default: leave it out, and choose disks by deviceClass'
                        rule: self in ['', 'default']
                    deviceClass:
                      maxLength: 60
                      type: string
                      x-kubernetes-validations:
                      - message: 'deviceClass: want hdd, ssd, nvme or another class of the CRUSH map'
                        rule: self.matches('^[A-Za-z0-9_.-]+$')
                    enableCrushUpdates:
                      type: boolean
                      x-kubernetes-validations:
                      - message: 'enableCrushUpdates: changes of failureDomain and deviceClass are always applied: leave it out'
                        rule: '!self'
                    enableRBDStats:
                      type: boolean
                      x-kubernetes-validations:
                      - message: 'enableRBDStats: per-image metrics are not supported: leave it out'
                        rule: '!self'
                    erasureCoded:
                      description: ErasureCodedSpec configures an erasure code. The data stays readable as long as any DataChunks chunks are available.
                      properties:
                        algorithm:
                          maxLength: 60
                          type: string
                          x-kubernetes-validations:
                          - message: 'erasureCoded.algorithm: Holdfast always uses Ceph''s default algorithm: leave it out'
                            rule: self == ''
                        codingChunks:
                          type: integer
                          x-kubernetes-validations:
                          - message: 'erasureCoded.codingChunks: want 1 to 4, the number of disks or hosts that may fail'
                            rule: self >= 1 && self <= 4
                        dataChunks:
                          type: integer
                          x-kubernetes-validations:
                          - message: 'erasureCoded.dataChunks: want 2 to 16'
                            rule: self >= 2 && self <= 16
                      required:
                      - codingChunks
                      - dataChunks
                      type: object
                    failureDomain:
                      description: |-
                        FailureDomain is the CRUSH bucket type across which copies are spread: host, osd, or another type. If there are too few buckets of
                        that type, a new pool is not created until there are enough. If the field is omitted, the failure_domain of a policy applies in the
                        same way. If no policy sets one either, a new pool uses host if there are enough hosts, and otherwise osd.
                      maxLength: 60
                      type: string
                      x-kubernetes-validations:
                      - message: 'failureDomain: want osd, host, rack or another type of the CRUSH map'
                        rule: self.matches('^[A-Za-z0-9_.-]+$')
                    mirroring:
                      description: Off is a Rook field for a feature that Holdfast does not have. It is accepted if it turns the feature off.
                      properties:
                        enabled:
                          type: boolean
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-validations:
                      - message: 'mirroring.enabled: mirroring pools to another Ceph cluster is not supported: leave it out, and mirror claims with a MirrorPeer and spec.mirror of a VolumeProtection'
                        rule: '!has(self.enabled) || !self.enabled'
                    name:
                      description: Name is appended to the file system's name to form the pool's name. The defaults are data0, data1 and so on.
                      maxLength: 60
                      type: string
                      x-kubernetes-validations:
                      - message: 'name: want letters, digits, ''-'', ''_'' or ''.'''
                        rule: self.matches('^[A-Za-z0-9_.-]+$')
                      - message: 'name: the name metadata is reserved for the metadata pool: choose another name'
                        rule: self != 'metadata'
                    parameters:
                      additionalProperties:
                        description: Parameter is the value of a pool option.
                        maxLength: 30
                        type: string
                      description: |-
                        Parameters sets Ceph's compression options for the pool, and the flags nodelete and nosizechange. A flag that is not listed stays as
                        it is. pg_num_min, pg_num_max and target_size_ratio are inputs for planning the number of PGs.
                      maxProperties: 20
                      type: object
                      x-kubernetes-validations:
                      - message: 'parameters.pg_num, pg_autoscale_mode and other PG settings: Holdfast computes the number of PGs from policy.bytes and the existing OSDs: leave them out, or set pg_num_min and pg_num_max'
                        rule: '!(''pg_num'' in self) && !(''pgp_num'' in self) && !(''pg_autoscale_mode'' in self) && !(''bulk'' in self) && !(''target_size_bytes'' in self)'
                      - message: 'parameters.pg_num_min, pg_num_max: want a number of PGs'
                        rule: '[''pg_num_min'', ''pg_num_max''].all(k, !(k in self) || self[k].matches(''^[0-9]{1,5}$''))'
                      - message: 'parameters.target_size_ratio: want a share of the capacity from 0 to 1, such as 0.25'
                        rule: '!(''target_size_ratio'' in self) || self[''target_size_ratio''].matches(''^(0|0?[.][0-9]+|1([.]0+)?)$'')'
                      - message: 'parameters.size, min_size: set replicated.size'
                        rule: '!(''size'' in self) && !(''min_size'' in self)'
                      - message: 'parameters.crush_rule: set failureDomain and deviceClass'
                        rule: '!(''crush_rule'' in self)'
                      - message: 'parameters: can set compression_mode, compression_algorithm, compression_required_ratio, compression_min_blob_size, compression_max_blob_size, nodelete, nosizechange, pg_num_min, pg_num_max and target_size_ratio, and nothing else: remove any other key'
                        rule: self.all(k, k in ['compression_mode', 'compression_algorithm', 'compression_required_ratio', 'compression_min_blob_size', 'compression_max_blob_size', 'nodelete', 'nosizechange', 'pg_num', 'pgp_num', 'pg_num_min', 'pg_num_max', 'pg_autoscale_mode', 'bulk', 'target_size_ratio', 'target_size_bytes', 'size', 'min_size', 'crush_rule'])
                      - message: 'parameters.nodelete, nosizechange: want true or false'
                        rule: '[''nodelete'', ''nosizechange''].all(k, !(k in self) || self[k] in [''true'', ''false'', ''1'', ''0''])'
                      - message: 'parameters.compression_mode: want none, passive, aggressive or force'
                        rule: '!(''compression_mode'' in self) || self[''compression_mode''] in [''none'', ''passive'', ''aggressive'', ''force'']'
                      - message: 'parameters.compression_min_blob_size, compression_max_blob_size: want a number of bytes'
                        rule: '[''compression_min_blob_size'', ''compression_max_blob_size''].all(k, !(k in self) || self[k].matches(''^[1-9][0-9]*$''))'
                      - message: 'parameters.compression_required_ratio: want a ratio from 0 to 1, such as 0.875'
                        rule: '!(''compression_required_ratio'' in self) || self[''compression_required_ratio''].matches(''^(0[.][0-9]+|1([.]0+)?)$'')'
                      - message: 'parameters.compression_algorithm: want lz4, snappy, zlib or zstd'
                        rule: '!(''compression_algorithm'' in self) || self[''compression_algorithm''] in [''lz4'', ''snappy'', ''zlib'', ''zstd'']'
                    policy:
                      description: PolicySpec is a policy as in `holdfast policy`. It describes the purpose of a pool, from which the operator derives its settings.
                      properties:
                        bytes:
                          description: Bytes is the expected amount of data, before replication.
                          maxLength: 30
                          type: string
                          x-kubernetes-validations:
                          - message: 'policy.bytes: want a size such as 30TB'
                            rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                        device_class:
                          maxLength: 60
                          type: string
                          x-kubernetes-validations:
                          - message: 'policy.device_class: want hdd, ssd, nvme or another class of the CRUSH map'
                            rule: self.matches('^[A-Za-z0-9_.-]+$')
                        failure_domain:
                          maxLength: 60
                          type: string
                          x-kubernetes-validations:
                          - message: 'policy.failure_domain: want osd, host, rack or another type of the CRUSH map'
                            rule: self.matches('^[A-Za-z0-9_.-]+$')
                        failures:
                          description: Failures is the number of simultaneous failures that the pool must survive.
                          type: integer
                          x-kubernetes-validations:
                          - message: 'policy.failures: a pool can survive 1 to 4 failures'
                            rule: self >= 1 && self <= 4
                        objects:
                          format: int64
                          type: integer
                          x-kubernetes-validations:
                          - message: 'policy.objects: want a number of objects'
                            rule: self >= 0
                        osd_memory:
                          maxLength: 30
                          type: string
                          x-kubernetes-validations:
                          - message: 'policy.osd_memory: want a size such as 4GiB'
                            rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                        pg_bytes:
                          description: PGBytes is the maximum size of a PG.
                          maxLength: 30
                          type: string
                          x-kubernetes-validations:
                          - message: 'policy.pg_bytes: want a size such as 50GB'
                            rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                        pgs_per_osd:
                          type: integer
                          x-kubernetes-validations:
                          - message: 'policy.pgs_per_osd: want 1 to 1000'
                            rule: self >= 1 && self <= 1000
                        profile:
                          maxLength: 30
                          type: string
                          x-kubernetes-validations:
                          - message: 'policy.profile: want rbd, cephfs, search or backup'
                            rule: self in ['rbd', 'cephfs', 'search', 'backup']
                      type: object
                    quotas:
                      description: QuotaSpec limits the size of a pool.
                      properties:
                        maxBytes:
                          format: int64
                          type: integer
                          x-kubernetes-validations:
                          - message: 'quotas.maxBytes: set quotas.maxSize'
                            rule: self == 0
                        maxObjects:
                          format: int64
                          type: integer
                          x-kubernetes-validations:
                          - message: 'quotas.maxObjects: want 0 (no limit) or more'
                            rule: self >= 0
                        maxSize:
                          maxLength: 30
                          type: string
                          x-kubernetes-validations:
                          - message: 'quotas.maxSize: want a size such as 10Gi or 500GB'
                            rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                      type: object
                    replicated:
                      description: ReplicatedSpec sets the number of copies.
                      properties:
                        hybridStorage:
                          description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        replicasPerFailureDomain:
                          description: ReplicasPerFailureDomain is the number of copies in each failure domain. It cannot change once the pool exists.
                          type: integer
                        requireSafeReplicaSize:
                          type: boolean
                        size:
                          type: integer
                          x-kubernetes-validations:
                          - message: 'replicated.size: want 1 to 10 copies'
                            rule: self >= 1 && self <= 10
                        subFailureDomain:
                          description: SubFailureDomain is the CRUSH type that separates the copies within a failure domain. The default is host.
                          maxLength: 100
                          type: string
                        targetSizeRatio:
                          type: number
                          x-kubernetes-validations:
                          - message: 'replicated.targetSizeRatio: give the expected amount of data in policy.bytes, or set parameters.target_size_ratio'
                            rule: self == 0.0
                      required:
                      - size
                      type: object
                      x-kubernetes-validations:
                      - message: 'replicated.size: with 1 copy a disk failure loses data: want 2 or more, or also set requireSafeReplicaSize: false'
                        rule: self.size != 1 || has(self.requireSafeReplicaSize) && !self.requireSafeReplicaSize
                      - message: 'replicated.replicasPerFailureDomain: size must be a larger multiple of this number'
                        rule: '!has(self.replicasPerFailureDomain) || self.replicasPerFailureDomain <= 1 || self.size > self.replicasPerFailureDomain && self.size % self.replicasPerFailureDomain == 0'
                      - message: 'replicated.subFailureDomain: needs a replicasPerFailureDomain of at least 2'
                        rule: '!has(self.subFailureDomain) || self.subFailureDomain.size() == 0 || has(self.replicasPerFailureDomain) && self.replicasPerFailureDomain > 1'
                      - message: 'replicated.hybridStorage: all copies are on disks of one class: leave it out, and set deviceClass'
                        rule: '!has(self.hybridStorage)'
                  type: object
                  x-kubernetes-validations:
                  - message: 'policy.profile: is always cephfs: leave it out, and set erasureCoded to use less space'
                    rule: '!has(self.policy) || !has(self.policy.profile) || self.policy.profile == ''cephfs'''
                  - message: 'erasureCoded: cannot be combined with replicated: set only one of them'
                    rule: '!has(self.replicated) || !has(self.erasureCoded)'
                  - message: 'policy.failures: replicated.size or erasureCoded already determines how many failures the pool survives: remove one of the fields'
                    rule: '!has(self.policy) || !has(self.policy.failures) || !has(self.replicated) && !has(self.erasureCoded)'
                  - message: 'policy.failure_domain: cannot be combined with failureDomain: set only one of them'
                    rule: '!has(self.policy) || !has(self.policy.failure_domain) || !has(self.failureDomain)'
                  - message: 'policy.device_class: cannot be combined with deviceClass: set only one of them'
                    rule: '!has(self.policy) || !has(self.policy.device_class) || !has(self.deviceClass)'
                  - message: 'replicated.replicasPerFailureDomain: needs a failureDomain that is wider than subFailureDomain, whose default is host'
                    rule: '!has(self.replicated) || !has(self.replicated.replicasPerFailureDomain) || self.replicated.replicasPerFailureDomain <= 1 || has(self.failureDomain) && self.failureDomain != ''osd'' && self.failureDomain != (has(self.replicated.subFailureDomain) && self.replicated.subFailureDomain.size() > 0 ? self.replicated.subFailureDomain : ''host'')'
                maxItems: 16
                type: array
                x-kubernetes-validations:
                - message: 'spec.dataPools[0].erasureCoded: the first data pool also stores a backtrace of each file, so it must be replicated: add the erasure-coded pool as a second data pool'
                  rule: self.size() == 0 || !has(self[0].erasureCoded)
                - message: 'spec.dataPools: two pools have the same name'
                  rule: self.all(p, !has(p.name) || self.exists_one(q, has(q.name) && q.name == p.name))
                - message: 'spec.dataPools: cannot be emptied, because data pools are never removed from a file system'
                  rule: self.size() > 0 || oldSelf.size() == 0
              metadataPool:
                description: PoolSpec is the desired state of a pool. If it sets no redundancy, the number of copies follows the available disks and hosts.
                properties:
                  compressionMode:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'compressionMode: set parameters.compression_mode'
                      rule: self == ''
                  crushRoot:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'crushRoot: pools always use the CRUSH root named default: leave it out, and choose disks by deviceClass'
                      rule: self in ['', 'default']
                  deviceClass:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'deviceClass: want hdd, ssd, nvme or another class of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  enableCrushUpdates:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'enableCrushUpdates: changes of failureDomain and deviceClass are always applied: leave it out'
                      rule: '!self'
                  enableRBDStats:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'enableRBDStats: per-image metrics are not supported: leave it out'
                      rule: '!self'
                  erasureCoded:
                    description: ErasureCodedSpec configures an erasure code. The data stays readable as long as any DataChunks chunks are available.
                    properties:
                      algorithm:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'erasureCoded.algorithm: Holdfast always uses Ceph''s default algorithm: leave it out'
                          rule: self == ''
                      codingChunks:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'erasureCoded.codingChunks: want 1 to 4, the number of disks or hosts that may fail'
                          rule: self >= 1 && self <= 4
                      dataChunks:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'erasureCoded.dataChunks: want 2 to 16'
                          rule: self >= 2 && self <= 16
                    required:
                    - codingChunks
                    - dataChunks
                    type: object
                  failureDomain:
                    description: |-
                      FailureDomain is the CRUSH bucket type across which copies are spread: host, osd, or another type. If there are too few buckets of
                      that type, a new pool is not created until there are enough. If the field is omitted, the failure_domain of a policy applies in the
                      same way. If no policy sets one either, a new pool uses host if there are enough hosts, and otherwise osd.
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'failureDomain: want osd, host, rack or another type of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  mirroring:
                    description: Off is a Rook field for a feature that Holdfast does not have. It is accepted if it turns the feature off.
                    properties:
                      enabled:
                        type: boolean
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'mirroring.enabled: mirroring pools to another Ceph cluster is not supported: leave it out, and mirror claims with a MirrorPeer and spec.mirror of a VolumeProtection'
                      rule: '!has(self.enabled) || !self.enabled'
                  parameters:
                    additionalProperties:
                      description: Parameter is the value of a pool option.
                      maxLength: 30
                      type: string
                    description: |-
                      Parameters sets Ceph's compression options for the pool, and the flags nodelete and nosizechange. A flag that is not listed stays as
                      it is. pg_num_min, pg_num_max and target_size_ratio are inputs for planning the number of PGs.
                    maxProperties: 20
                    type: object
                    x-kubernetes-validations:
                    - message: 'parameters.pg_num, pg_autoscale_mode and other PG settings: Holdfast computes the number of PGs from policy.bytes and the existing OSDs: leave them out, or set pg_num_min and pg_num_max'
                      rule: '!(''pg_num'' in self) && !(''pgp_num'' in self) && !(''pg_autoscale_mode'' in self) && !(''bulk'' in self) && !(''target_size_bytes'' in self)'
                    - message: 'parameters.pg_num_min, pg_num_max: want a number of PGs'
                      rule: '[''pg_num_min'', ''pg_num_max''].all(k, !(k in self) || self[k].matches(''^[0-9]{1,5}$''))'
                    - message: 'parameters.target_size_ratio: want a share of the capacity from 0 to 1, such as 0.25'
                      rule: '!(''target_size_ratio'' in self) || self[''target_size_ratio''].matches(''^(0|0?[.][0-9]+|1([.]0+)?)$'')'
                    - message: 'parameters.size, min_size: set replicated.size'
                      rule: '!(''size'' in self) && !(''min_size'' in self)'
                    - message: 'parameters.crush_rule: set failureDomain and deviceClass'
                      rule: '!(''crush_rule'' in self)'
                    - message: 'parameters: can set compression_mode, compression_algorithm, compression_required_ratio, compression_min_blob_size, compression_max_blob_size, nodelete, nosizechange, pg_num_min, pg_num_max and target_size_ratio, and nothing else: remove any other key'
                      rule: self.all(k, k in ['compression_mode', 'compression_algorithm', 'compression_required_ratio', 'compression_min_blob_size', 'compression_max_blob_size', 'nodelete', 'nosizechange', 'pg_num', 'pgp_num', 'pg_num_min', 'pg_num_max', 'pg_autoscale_mode', 'bulk', 'target_size_ratio', 'target_size_bytes', 'size', 'min_size', 'crush_rule'])
                    - message: 'parameters.nodelete, nosizechange: want true or false'
                      rule: '[''nodelete'', ''nosizechange''].all(k, !(k in self) || self[k] in [''true'', ''false'', ''1'', ''0''])'
                    - message: 'parameters.compression_mode: want none, passive, aggressive or force'
                      rule: '!(''compression_mode'' in self) || self[''compression_mode''] in [''none'', ''passive'', ''aggressive'', ''force'']'
                    - message: 'parameters.compression_min_blob_size, compression_max_blob_size: want a number of bytes'
                      rule: '[''compression_min_blob_size'', ''compression_max_blob_size''].all(k, !(k in self) || self[k].matches(''^[1-9][0-9]*$''))'
                    - message: 'parameters.compression_required_ratio: want a ratio from 0 to 1, such as 0.875'
                      rule: '!(''compression_required_ratio'' in self) || self[''compression_required_ratio''].matches(''^(0[.][0-9]+|1([.]0+)?)$'')'
                    - message: 'parameters.compression_algorithm: want lz4, snappy, zlib or zstd'
                      rule: '!(''compression_algorithm'' in self) || self[''compression_algorithm''] in [''lz4'', ''snappy'', ''zlib'', ''zstd'']'
                  policy:
                    description: PolicySpec is a policy as in `holdfast policy`. It describes the purpose of a pool, from which the operator derives its settings.
                    properties:
                      bytes:
                        description: Bytes is the expected amount of data, before replication.
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.bytes: want a size such as 30TB'
                          rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                      device_class:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.device_class: want hdd, ssd, nvme or another class of the CRUSH map'
                          rule: self.matches('^[A-Za-z0-9_.-]+$')
                      failure_domain:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.failure_domain: want osd, host, rack or another type of the CRUSH map'
                          rule: self.matches('^[A-Za-z0-9_.-]+$')
                      failures:
                        description: Failures is the number of simultaneous failures that the pool must survive.
                        type: integer
                        x-kubernetes-validations:
                        - message: 'policy.failures: a pool can survive 1 to 4 failures'
                          rule: self >= 1 && self <= 4
                      objects:
                        format: int64
                        type: integer
                        x-kubernetes-validations:
                        - message: 'policy.objects: want a number of objects'
                          rule: self >= 0
                      osd_memory:
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.osd_memory: want a size such as 4GiB'
                          rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                      pg_bytes:
                        description: PGBytes is the maximum size of a PG.
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.pg_bytes: want a size such as 50GB'
                          rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                      pgs_per_osd:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'policy.pgs_per_osd: want 1 to 1000'
                          rule: self >= 1 && self <= 1000
                      profile:
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.profile: want rbd, cephfs, search or backup'
                          rule: self in ['rbd', 'cephfs', 'search', 'backup']
                    type: object
                  quotas:
                    description: QuotaSpec limits the size of a pool.
                    properties:
                      maxBytes:
                        format: int64
                        type: integer
                        x-kubernetes-validations:
                        - message: 'quotas.maxBytes: set quotas.maxSize'
                          rule: self == 0
                      maxObjects:
                        format: int64
                        type: integer
                        x-kubernetes-validations:
                        - message: 'quotas.maxObjects: want 0 (no limit) or more'
                          rule: self >= 0
                      maxSize:
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'quotas.maxSize: want a size such as 10Gi or 500GB'
                          rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                    type: object
                  replicated:
                    description: ReplicatedSpec sets the number of copies.
                    properties:
                      hybridStorage:
                        description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      replicasPerFailureDomain:
                        description: ReplicasPerFailureDomain is the number of copies in each failure domain. It cannot change once the pool exists.
                        type: integer
                      requireSafeReplicaSize:
                        type: boolean
                      size:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'replicated.size: want 1 to 10 copies'
                          rule: self >= 1 && self <= 10
                      subFailureDomain:
                        description: SubFailureDomain is the CRUSH type that separates the copies within a failure domain. The default is host.
                        maxLength: 100
                        type: string
                      targetSizeRatio:
                        type: number
                        x-kubernetes-validations:
                        - message: 'replicated.targetSizeRatio: give the expected amount of data in policy.bytes, or set parameters.target_size_ratio'
                          rule: self == 0.0
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - message: 'replicated.size: with 1 copy a disk failure loses data: want 2 or more, or also set requireSafeReplicaSize: false'
                      rule: self.size != 1 || has(self.requireSafeReplicaSize) && !self.requireSafeReplicaSize
                    - message: 'replicated.replicasPerFailureDomain: size must be a larger multiple of this number'
                      rule: '!has(self.replicasPerFailureDomain) || self.replicasPerFailureDomain <= 1 || self.size > self.replicasPerFailureDomain && self.size % self.replicasPerFailureDomain == 0'
                    - message: 'replicated.subFailureDomain: needs a replicasPerFailureDomain of at least 2'
                      rule: '!has(self.subFailureDomain) || self.subFailureDomain.size() == 0 || has(self.replicasPerFailureDomain) && self.replicasPerFailureDomain > 1'
                    - message: 'replicated.hybridStorage: all copies are on disks of one class: leave it out, and set deviceClass'
                      rule: '!has(self.hybridStorage)'
                type: object
                x-kubernetes-validations:
                - message: 'spec.metadataPool.erasureCoded: a metadata pool must be replicated: set replicated.size'
                  rule: '!has(self.erasureCoded)'
                - message: 'spec.metadataPool.policy.profile: is always cephfs: leave it out'
                  rule: '!has(self.policy) || !has(self.policy.profile) || self.policy.profile == ''cephfs'''
                - message: 'erasureCoded: cannot be combined with replicated: set only one of them'
                  rule: '!has(self.replicated) || !has(self.erasureCoded)'
                - message: 'policy.failures: replicated.size or erasureCoded already determines how many failures the pool survives: remove one of the fields'
                  rule: '!has(self.policy) || !has(self.policy.failures) || !has(self.replicated) && !has(self.erasureCoded)'
                - message: 'policy.failure_domain: cannot be combined with failureDomain: set only one of them'
                  rule: '!has(self.policy) || !has(self.policy.failure_domain) || !has(self.failureDomain)'
                - message: 'policy.device_class: cannot be combined with deviceClass: set only one of them'
                  rule: '!has(self.policy) || !has(self.policy.device_class) || !has(self.deviceClass)'
                - message: 'replicated.replicasPerFailureDomain: needs a failureDomain that is wider than subFailureDomain, whose default is host'
                  rule: '!has(self.replicated) || !has(self.replicated.replicasPerFailureDomain) || self.replicated.replicasPerFailureDomain <= 1 || has(self.failureDomain) && self.failureDomain != ''osd'' && self.failureDomain != (has(self.replicated.subFailureDomain) && self.replicated.subFailureDomain.size() > 0 ? self.replicated.subFailureDomain : ''host'')'
              metadataServer:
                default: {}
                description: MetadataServerSpec is the desired state of the metadata servers. One more runs as a standby.
                properties:
                  activeCount:
                    default: 1
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.metadataServer.activeCount: want 1 to 16'
                      rule: self >= 1 && self <= 16
                  activeStandby:
                    description: ActiveStandby runs a standby for each active server, which follows its journal and so takes over faster.
                    type: boolean
                  annotations:
                    additionalProperties:
                      type: string
                    description: PodAnnotations are additional annotations of pods.
                    maxProperties: 100
                    type: object
                    x-kubernetes-validations:
                    - message: 'annotations: the prefix holdfast.io/ is reserved for the operator: use other keys'
                      rule: self.all(key, !key.startsWith('holdfast.io/'))
                  labels:
                    additionalProperties:
                      type: string
                    description: PodLabels are additional labels of pods.
                    maxProperties: 100
                    type: object
                    x-kubernetes-validations:
                    - message: 'labels: the operator finds its pods by holdfast.io/*, app.kubernetes.io/name and app.kubernetes.io/part-of: use other keys'
                      rule: self.all(key, !key.startsWith('holdfast.io/') && key != 'app.kubernetes.io/name' && key != 'app.kubernetes.io/part-of')
                  placement:
                    description: |-
                      Placement selects the nodes of one kind of daemon. Monitors and OSDs stay on the node that has their store, so only NodeAffinity and
                      Tolerations apply to them.
                    properties:
                      nodeAffinity:
                        description: Node affinity is a group of node affinity scheduling rules.
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              The scheduler will prefer to schedule pods to nodes that satisfy
                              the affinity expressions specified by this field, but it may choose
                              a node that violates one or more of the expressions. The node that is
                              most preferred is the one with the greatest sum of weights, i.e.
                              for each node that meets all of the scheduling requirements (resource
                              request, requiredDuringScheduling affinity expressions, etc.),
                              compute a sum by iterating through the elements of this field and adding
                              "weight" to the sum if the node matches the corresponding matchExpressions; the
                              node(s) with the highest sum are the most preferred.
                            items:
                              description: |-
                                An empty preferred scheduling term matches all objects with implicit weight 0
                                (i.e. it's a no-op). A null preferred scheduling term matches no objects (i.e. is also a no-op).
                              properties:
                                preference:
                                  description: A node selector term, associated with the corresponding weight.
                                  properties:
                                    matchExpressions:
                                      description: A list of node selector requirements by node's labels.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              Represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                            type: string
                                          values:
                                            description: |-
                                              An array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. If the operator is Gt or Lt, the values
                                              array must have a single element, which will be interpreted as an integer.
                                              This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      description: A list of node selector requirements by node's fields.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              Represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                            type: string
                                          values:
                                            description: |-
                                              An array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. If the operator is Gt or Lt, the values
                                              array must have a single element, which will be interpreted as an integer.
                                              This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  type: object
                                  x-kubernetes-map-type: atomic
                                weight:
                                  description: Weight associated with matching the corresponding nodeSelectorTerm, in the range 1-100.
                                  format: int32
                                  type: integer
                              required:
                              - preference
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              If the affinity requirements specified by this field are not met at
                              scheduling time, the pod will not be scheduled onto the node.
                              If the affinity requirements specified by this field cease to be met
                              at some point during pod execution (e.g. due to an update), the system
                              may or may not try to eventually evict the pod from its node.
                            properties:
                              nodeSelectorTerms:
                                description: Required. A list of node selector terms. The terms are ORed.
                                items:
                                  description: |-
                                    A null or empty node selector term matches no objects. The requirements of
                                    them are ANDed.
                                    The TopologySelectorTerm type implements a subset of the NodeSelectorTerm.
                                  properties:
                                    matchExpressions:
                                      description: A list of node selector requirements by node's labels.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              Represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                            type: string
                                          values:
                                            description: |-
                                              An array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. If the operator is Gt or Lt, the values
                                              array must have a single element, which will be interpreted as an integer.
                                              This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      description: A list of node selector requirements by node's fields.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              Represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                            type: string
                                          values:
                                            description: |-
                                              An array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. If the operator is Gt or Lt, the values
                                              array must have a single element, which will be interpreted as an integer.
                                              This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  type: object
                                  x-kubernetes-map-type: atomic
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - nodeSelectorTerms
                            type: object
                            x-kubernetes-map-type: atomic
                        type: object
                      podAffinity:
                        description: Pod affinity is a group of inter pod affinity scheduling rules.
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              The scheduler will prefer to schedule pods to nodes that satisfy
                              the affinity expressions specified by this field, but it may choose
                              a node that violates one or more of the expressions. The node that is
                              most preferred is the one with the greatest sum of weights, i.e.
                              for each node that meets all of the scheduling requirements (resource
                              request, requiredDuringScheduling affinity expressions, etc.),
                              compute a sum by iterating through the elements of this field and adding
                              "weight" to the sum if the node has pods which matches the corresponding podAffinityTerm; the
                              node(s) with the highest sum are the most preferred.
                            items:
                              description: The weights of all of the matched WeightedPodAffinityTerm fields are added per-node to find the most preferred node(s)
                              properties:
                                podAffinityTerm:
                                  description: Required. A pod affinity term, associated with the corresponding weight.
                                  properties:
                                    labelSelector:
                                      description: |-
                                        A label query over a set of resources, in this case pods.
                                        If it's null, this PodAffinityTerm matches with no Pods.
                                      properties:
                                        matchExpressions:
                                          description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key that the selector applies to.
                                                type: string
                                              operator:
                                                description: |-
                                                  operator represents a key's relationship to a set of values.
                                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                                type: string
                                              values:
                                                description: |-
                                                  values is an array of string values. If the operator is In or NotIn,
                                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                  the values array must be empty. This array is replaced during a strategic
                                                  merge patch.
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          description: |-
                                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    matchLabelKeys:
                                      description: |-
                                        MatchLabelKeys is a set of pod label keys to select which pods will
                                        be taken into consideration. The keys are used to lookup values from the
                                        incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                        to select the group of existing pods which pods will be taken into consideration
                                        for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                        pod labels will be ignored. The default value is empty.
                                        The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                        Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      description: |-
                                        MismatchLabelKeys is a set of pod label keys to select which pods will
                                        be taken into consideration. The keys are used to lookup values from the
                                        incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                        to select the group of existing pods which pods will be taken into consideration
                                        for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                        pod labels will be ignored. The default value is empty.
                                        The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                        Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      description: |-
                                        A label query over the set of namespaces that the term applies to.
                                        The term is applied to the union of the namespaces selected by this field
                                        and the ones listed in the namespaces field.
                                        null selector and null or empty namespaces list means "this pod's namespace".
                                        An empty selector ({}) matches all namespaces.
                                      properties:
                                        matchExpressions:
                                          description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key that the selector applies to.
                                                type: string
                                              operator:
                                                description: |-
                                                  operator represents a key's relationship to a set of values.
                                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                                type: string
                                              values:
                                                description: |-
                                                  values is an array of string values. If the operator is In or NotIn,
                                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                  the values array must be empty. This array is replaced during a strategic
                                                  merge patch.
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          description: |-
                                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    namespaces:
                                      description: |-
                                        namespaces specifies a static list of namespace names that the term applies to.
                                        The term is applied to the union of the namespaces listed in this field
                                        and the ones selected by namespaceSelector.
                                        null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    topologyKey:
                                      description: |-
                                        This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                        the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                        whose value of the label with key topologyKey matches that of any node on which any of the
                                        selected pods is running.
                                        Empty topologyKey is not allowed.
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  description: |-
                                    weight associated with matching the corresponding podAffinityTerm,
                                    in the range 1-100.
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              If the affinity requirements specified by this field are not met at
                              scheduling time, the pod will not be scheduled onto the node.
                              If the affinity requirements specified by this field cease to be met
                              at some point during pod execution (e.g. due to a pod label update), the
                              system may or may not try to eventually evict the pod from its node.
                              When there are multiple elements, the lists of nodes corresponding to each
                              podAffinityTerm are intersected, i.e. all terms must be satisfied.
                            items:
                              description: |-
                                Defines a set of pods (namely those matching the labelSelector
                                relative to the given namespace(s)) that this pod should be
                                co-located (affinity) or not co-located (anti-affinity) with,
                                where co-located is defined as running on a node whose value of
                                the label with key <topologyKey> matches that of any node on which
                                a pod of the set of pods is running
                              properties:
                                labelSelector:
                                  description: |-
                                    A label query over a set of resources, in this case pods.
                                    If it's null, this PodAffinityTerm matches with no Pods.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  description: |-
                                    MatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                    Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  description: |-
                                    MismatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                    Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  description: |-
                                    A label query over the set of namespaces that the term applies to.
                                    The term is applied to the union of the namespaces selected by this field
                                    and the ones listed in the namespaces field.
                                    null selector and null or empty namespaces list means "this pod's namespace".
                                    An empty selector ({}) matches all namespaces.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  description: |-
                                    namespaces specifies a static list of namespace names that the term applies to.
                                    The term is applied to the union of the namespaces listed in this field
                                    and the ones selected by namespaceSelector.
                                    null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  description: |-
                                    This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                    the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                    whose value of the label with key topologyKey matches that of any node on which any of the
                                    selected pods is running.
                                    Empty topologyKey is not allowed.
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                      podAntiAffinity:
                        description: Pod anti affinity is a group of inter pod anti affinity scheduling rules.
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              The scheduler will prefer to schedule pods to nodes that satisfy
                              the anti-affinity expressions specified by this field, but it may choose
                              a node that violates one or more of the expressions. The node that is
                              most preferred is the one with the greatest sum of weights, i.e.
                              for each node that meets all of the scheduling requirements (resource
                              request, requiredDuringScheduling anti-affinity expressions, etc.),
                              compute a sum by iterating through the elements of this field and subtracting
                              "weight" from the sum if the node has pods which matches the corresponding podAffinityTerm; the
                              node(s) with the highest sum are the most preferred.
                            items:
                              description: The weights of all of the matched WeightedPodAffinityTerm fields are added per-node to find the most preferred node(s)
                              properties:
                                podAffinityTerm:
                                  description: Required. A pod affinity term, associated with the corresponding weight.
                                  properties:
                                    labelSelector:
                                      description: |-
                                        A label query over a set of resources, in this case pods.
                                        If it's null, this PodAffinityTerm matches with no Pods.
                                      properties:
                                        matchExpressions:
                                          description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key that the selector applies to.
                                                type: string
                                              operator:
                                                description: |-
                                                  operator represents a key's relationship to a set of values.
                                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                                type: string
                                              values:
                                                description: |-
                                                  values is an array of string values. If the operator is In or NotIn,
                                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                  the values array must be empty. This array is replaced during a strategic
                                                  merge patch.
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          description: |-
                                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    matchLabelKeys:
                                      description: |-
                                        MatchLabelKeys is a set of pod label keys to select which pods will
                                        be taken into consideration. The keys are used to lookup values from the
                                        incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                        to select the group of existing pods which pods will be taken into consideration
                                        for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                        pod labels will be ignored. The default value is empty.
                                        The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                        Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      description: |-
                                        MismatchLabelKeys is a set of pod label keys to select which pods will
                                        be taken into consideration. The keys are used to lookup values from the
                                        incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                        to select the group of existing pods which pods will be taken into consideration
                                        for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                        pod labels will be ignored. The default value is empty.
                                        The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                        Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      description: |-
                                        A label query over the set of namespaces that the term applies to.
                                        The term is applied to the union of the namespaces selected by this field
                                        and the ones listed in the namespaces field.
                                        null selector and null or empty namespaces list means "this pod's namespace".
                                        An empty selector ({}) matches all namespaces.
                                      properties:
                                        matchExpressions:
                                          description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key that the selector applies to.
                                                type: string
                                              operator:
                                                description: |-
                                                  operator represents a key's relationship to a set of values.
                                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                                type: string
                                              values:
                                                description: |-
                                                  values is an array of string values. If the operator is In or NotIn,
                                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                  the values array must be empty. This array is replaced during a strategic
                                                  merge patch.
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          description: |-
                                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    namespaces:
                                      description: |-
                                        namespaces specifies a static list of namespace names that the term applies to.
                                        The term is applied to the union of the namespaces listed in this field
                                        and the ones selected by namespaceSelector.
                                        null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    topologyKey:
                                      description: |-
                                        This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                        the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                        whose value of the label with key topologyKey matches that of any node on which any of the
                                        selected pods is running.
                                        Empty topologyKey is not allowed.
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  description: |-
                                    weight associated with matching the corresponding podAffinityTerm,
                                    in the range 1-100.
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              If the anti-affinity requirements specified by this field are not met at
                              scheduling time, the pod will not be scheduled onto the node.
                              If the anti-affinity requirements specified by this field cease to be met
                              at some point during pod execution (e.g. due to a pod label update), the
                              system may or may not try to eventually evict the pod from its node.
                              When there are multiple elements, the lists of nodes corresponding to each
                              podAffinityTerm are intersected, i.e. all terms must be satisfied.
                            items:
                              description: |-
                                Defines a set of pods (namely those matching the labelSelector
                                relative to the given namespace(s)) that this pod should be
                                co-located (affinity) or not co-located (anti-affinity) with,
                                where co-located is defined as running on a node whose value of
                                the label with key <topologyKey> matches that of any node on which
                                a pod of the set of pods is running
                              properties:
                                labelSelector:
                                  description: |-
                                    A label query over a set of resources, in this case pods.
                                    If it's null, this PodAffinityTerm matches with no Pods.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  description: |-
                                    MatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                    Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  description: |-
                                    MismatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                    Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  description: |-
                                    A label query over the set of namespaces that the term applies to.
                                    The term is applied to the union of the namespaces selected by this field
                                    and the ones listed in the namespaces field.
                                    null selector and null or empty namespaces list means "this pod's namespace".
                                    An empty selector ({}) matches all namespaces.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  description: |-
                                    namespaces specifies a static list of namespace names that the term applies to.
                                    The term is applied to the union of the namespaces listed in this field
                                    and the ones selected by namespaceSelector.
                                    null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  description: |-
                                    This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                    the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                    whose value of the label with key topologyKey matches that of any node on which any of the
                                    selected pods is running.
                                    Empty topologyKey is not allowed.
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                      tolerations:
                        items:
                          description: |-
                            The pod this Toleration is attached to tolerates any taint that matches
                            the triple <key,value,effect> using the matching operator <operator>.
                          properties:
                            effect:
                              description: |-
                                Effect indicates the taint effect to match. Empty means match all taint effects.
                                When specified, allowed values are NoSchedule, PreferNoSchedule and NoExecute.
                              type: string
                            key:
                              description: |-
                                Key is the taint key that the toleration applies to. Empty means match all taint keys.
                                If the key is empty, operator must be Exists; this combination means to match all values and all keys.
                              type: string
                            operator:
                              description: |-
                                Operator represents a key's relationship to the value.
                                Valid operators are Exists, Equal, Lt, and Gt. Defaults to Equal.
                                Exists is equivalent to wildcard for value, so that a pod can
                                tolerate all taints of a particular category.
                                Lt and Gt perform numeric comparisons (requires feature gate TaintTolerationComparisonOperators).
                              type: string
                            tolerationSeconds:
                              description: |-
                                TolerationSeconds represents the period of time the toleration (which must be
                                of effect NoExecute, otherwise this field is ignored) tolerates the taint. By default,
                                it is not set, which means tolerate the taint forever (do not evict). Zero and
                                negative values will be treated as 0 (evict immediately) by the system.
                              format: int64
                              type: integer
                            value:
                              description: |-
                                Value is the taint value the toleration matches to.
                                If the operator is Exists, the value should be empty, otherwise just a regular string.
                              type: string
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      topologySpreadConstraints:
                        items:
                          description: TopologySpreadConstraint specifies how to spread matching pods among the given topology.
                          properties:
                            labelSelector:
                              description: |-
                                LabelSelector is used to find matching pods.
                                Pods that match this label selector are counted to determine the number of pods
                                in their corresponding topology domain.
                              properties:
                                matchExpressions:
                                  description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                  items:
                                    description: |-
                                      A label selector requirement is a selector that contains values, a key, and an operator that
                                      relates the key and values.
                                    properties:
                                      key:
                                        description: key is the label key that the selector applies to.
                                        type: string
                                      operator:
                                        description: |-
                                          operator represents a key's relationship to a set of values.
                                          Valid operators are In, NotIn, Exists and DoesNotExist.
                                        type: string
                                      values:
                                        description: |-
                                          values is an array of string values. If the operator is In or NotIn,
                                          the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                          the values array must be empty. This array is replaced during a strategic
                                          merge patch.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  description: |-
                                    matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                    map is equivalent to an element of matchExpressions, whose key field is "key", the
                                    operator is "In", and the values array contains only "value". The requirements are ANDed.
                                  type: object
                              type: object
                              x-kubernetes-map-type: atomic
                            matchLabelKeys:
                              description: |-
                                MatchLabelKeys is a set of pod label keys to select the pods over which
                                spreading will be calculated. The keys are used to lookup values from the
                                incoming pod labels, those key-value labels are ANDed with labelSelector
                                to select the group of existing pods over which spreading will be calculated
                                for the incoming pod. The same key is forbidden to exist in both MatchLabelKeys and LabelSelector.
                                MatchLabelKeys cannot be set when LabelSelector isn't set.
                                Keys that don't exist in the incoming pod labels will
                                be ignored. A null or empty list means only match against labelSelector.

                                This is a beta field and requires the MatchLabelKeysInPodTopologySpread feature gate to be enabled (enabled by default).
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            maxSkew:
                              description: |-
                                MaxSkew describes the degree to which pods may be unevenly distributed.
                                When `whenUnsatisfiable=DoNotSchedule`, it is the maximum permitted difference
                                between the number of matching pods in the target topology and the global minimum.
                                The global minimum is the minimum number of matching pods in an eligible domain
                                or zero if the number of eligible domains is less than MinDomains.
                                For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                                labelSelector spread as 2/2/1:
                                In this case, the global minimum is 1.
                                | zone1 | zone2 | zone3 |
                                |  P P  |  P P  |   P   |
                                - if MaxSkew is 1, incoming pod can only be scheduled to zone3 to become 2/2/2;
                                scheduling it onto zone1(zone2) would make the ActualSkew(3-1) on zone1(zone2)
                                violate MaxSkew(1).
                                - if MaxSkew is 2, incoming pod can be scheduled onto any zone.
                                When `whenUnsatisfiable=ScheduleAnyway`, it is used to give higher precedence
                                to topologies that satisfy it.
                                It's a required field. Default value is 1 and 0 is not allowed.
                              format: int32
                              type: integer
                            minDomains:
                              description: |-
                                MinDomains indicates a minimum number of eligible domains.
                                When the number of eligible domains with matching topology keys is less than minDomains,
                                Pod Topology Spread treats "global minimum" as 0, and then the calculation of Skew is performed.
                                And when the number of eligible domains with matching topology keys equals or greater than minDomains,
                                this value has no effect on scheduling.
                                As a result, when the number of eligible domains is less than minDomains,
                                scheduler won't schedule more than maxSkew Pods to those domains.
                                If value is nil, the constraint behaves as if MinDomains is equal to 1.
                                Valid values are integers greater than 0.
                                When value is not nil, WhenUnsatisfiable must be DoNotSchedule.

                                For example, in a 3-zone cluster, MaxSkew is set to 2, MinDomains is set to 5 and pods with the same
                                labelSelector spread as 2/2/2:
                                | zone1 | zone2 | zone3 |
                                |  P P  |  P P  |  P P  |
                                The number of domains is less than 5(MinDomains), so "global minimum" is treated as 0.
                                In this situation, new pod with the same labelSelector cannot be scheduled,
                                because computed skew will be 3(3 - 0) if new Pod is scheduled to any of the three zones,
                                it will violate MaxSkew.
                              format: int32
                              type: integer
                            nodeAffinityPolicy:
                              description: |-
                                NodeAffinityPolicy indicates how we will treat Pod's nodeAffinity/nodeSelector
                                when calculating pod topology spread skew. Options are:
                                - Honor: only nodes matching nodeAffinity/nodeSelector are included in the calculations.
                                - Ignore: nodeAffinity/nodeSelector are ignored. All nodes are included in the calculations.

                                If this value is nil, the behavior is equivalent to the Honor policy.
                              type: string
                            nodeTaintsPolicy:
                              description: |-
                                NodeTaintsPolicy indicates how we will treat node taints when calculating
                                pod topology spread skew. Options are:
                                - Honor: nodes without taints, along with tainted nodes for which the incoming pod
                                has a toleration, are included.
                                - Ignore: node taints are ignored. All nodes are included.

                                If this value is nil, the behavior is equivalent to the Ignore policy.
                              type: string
                            topologyKey:
                              description: |-
                                TopologyKey is the key of node labels. Nodes that have a label with this key
                                and identical values are considered to be in the same topology.
                                We consider each <key, value> as a "bucket", and try to put balanced number
                                of pods into each bucket.
                                We define a domain as a particular instance of a topology.
                                Also, we define an eligible domain as a domain whose nodes meet the requirements of
                                nodeAffinityPolicy and nodeTaintsPolicy.
                                e.g. If TopologyKey is "kubernetes.io/hostname", each Node is a domain of that topology.
                                And, if TopologyKey is "topology.kubernetes.io/zone", each zone is a domain of that topology.
                                It's a required field.
                              type: string
                            whenUnsatisfiable:
                              description: |-
                                WhenUnsatisfiable indicates how to deal with a pod if it doesn't satisfy
                                the spread constraint.
                                - DoNotSchedule (default) tells the scheduler not to schedule it.
                                - ScheduleAnyway tells the scheduler to schedule the pod in any location,
                                  but giving higher precedence to topologies that would help reduce the
                                  skew.
                                A constraint is considered "Unsatisfiable" for an incoming pod
                                if and only if every possible node assignment for that pod would violate
                                "MaxSkew" on some topology.
                                For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                                labelSelector spread as 3/1/1:
                                | zone1 | zone2 | zone3 |
                                | P P P |   P   |   P   |
                                If WhenUnsatisfiable is set to DoNotSchedule, incoming pod can only be scheduled
                                to zone2(zone3) to become 3/2/1(3/1/2) as ActualSkew(2-1) on zone2(zone3) satisfies
                                MaxSkew(1). In other words, the cluster can still be imbalanced, but scheduler
                                won't make it *more* imbalanced.
                                It's a required field.
                              type: string
                          required:
                          - maxSkew
                          - topologyKey
                          - whenUnsatisfiable
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                  priorityClassName:
                    maxLength: 253
                    type: string
                  resources:
                    description: ResourceRequirements describes the compute resource requirements.
                    properties:
                      claims:
                        description: |-
                          Claims lists the names of resources, defined in spec.resourceClaims,
                          that are used by this container.

                          This field depends on the
                          DynamicResourceAllocation feature gate.

                          This field is immutable. It can only be set for containers.
                        items:
                          description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                          properties:
                            name:
                              description: |-
                                Name must match the name of one entry in pod.spec.resourceClaims of
                                the Pod where this field is used. It makes that resource available
                                inside a container.
                              type: string
                            request:
                              description: |-
                                Request is the name chosen for a request in the referenced claim.
                                If empty, everything from the claim is made available, otherwise
                                only the result of this request.
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                      limits:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: |-
                          Limits describes the maximum amount of compute resources allowed.
                          More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: |-
                          Requests describes the minimum amount of compute resources required.
                          If Requests is omitted for a container, it defaults to Limits if that is explicitly specified,
                          otherwise to an implementation-defined value. Requests cannot exceed Limits.
                          More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                        type: object
                    type: object
                type: object
              mirroring:
                description: Off is a Rook field for a feature that Holdfast does not have. It is accepted if it turns the feature off.
                properties:
                  enabled:
                    type: boolean
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.mirroring.enabled: mirroring file systems to another Ceph cluster is not supported: leave it out, and mirror claims with a MirrorPeer and spec.mirror of a VolumeProtection'
                  rule: '!has(self.enabled) || !self.enabled'
              preserveFilesystemOnDelete:
                type: boolean
                x-kubernetes-validations:
                - message: 'spec.preserveFilesystemOnDelete: the file system is always preserved when its CephFilesystem is deleted: leave it out'
                  rule: self
              preservePoolsOnDelete:
                type: boolean
                x-kubernetes-validations:
                - message: 'spec.preservePoolsOnDelete: the pools are always preserved when this resource is deleted: leave it out'
                  rule: self
            type: object
          status:
            default: {}
            description: CephFilesystemStatus is the observed state of a file system.
            properties:
              active:
                description: Active shows the number of active metadata servers and the desired number.
                type: string
              conditions:
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              pools:
                items:
                  description: PoolStatus is the observed state of a pool, and the plan that would bring it to the desired state.
                  properties:
                    automaticCopies:
                      description: AutomaticCopies is true if new disks give the pool more copies without an approval, because its spec leaves them to the operator.
                      type: boolean
                    deviceClass:
                      type: string
                    failureDomain:
                      type: string
                    minSize:
                      type: integer
                    name:
                      type: string
                    observedGeneration:
                      description: ObservedGeneration is the object's generation when the pool last matched it or a plan was created for it.
                      format: int64
                      type: integer
                    pgs:
                      type: integer
                    plan:
                      description: PlanStatus is a change that waits for approval.
                      properties:
                        copies:
                          description: Copies is the amount of data that Ceph must copy to make the change.
                          type: string
                        reasons:
                          items:
                            type: string
                          type: array
                        size:
                          description: Size is the pool's number of copies or shards after the change.
                          type: integer
                        token:
                          description: Token is the value of the annotation holdfast.io/approve that approves the change.
                          type: string
                        what:
                          type: string
                      required:
                      - copies
                      - token
                      - what
                      type: object
                    reasons:
                      description: Reasons explain the pool's settings.
                      items:
                        type: string
                      type: array
                    size:
                      type: integer
                    type:
                      type: string
                  required:
                  - name
                  type: object
                type: array
            type: object
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: at most 40 characters, because this name is the prefix of the names of the daemons'' Kubernetes objects'
          rule: self.metadata.name.size() <= 40
        - message: 'metadata.name: must not contain dots, because this name is the prefix of the daemons'' names'
          rule: '!self.metadata.name.contains(''.'')'
    served: true
    storage: true
    subresources:
      status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephfilesystemsubvolumegroups.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: CephFilesystemSubVolumeGroup
    listKind: CephFilesystemSubVolumeGroupList
    plural: cephfilesystemsubvolumegroups
    singular: cephfilesystemsubvolumegroup
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.filesystemName
      name: Filesystem
      type: string
    - jsonPath: .status.clusterID
      name: Cluster ID
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Waits for
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].lastTransitionTime
      name: Since
      type: date
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          CephFilesystemSubVolumeGroup is a directory of a file system that contains a separate set of volumes. StorageClasses refer to it by its
          clusterID. Deleting it does not delete the directory or its volumes.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: SubVolumeGroupSpec is the desired state of a subvolume group.
            properties:
              clusterID:
                description: ClusterID is the name by which StorageClasses refer to the group. By default it is generated.
                maxLength: 100
                type: string
                x-kubernetes-validations:
                - message: 'spec.clusterID: want 1 to 40 letters, digits, ''-'' or ''_'''
                  rule: self.matches('^[A-Za-z0-9_-]{1,40}$')
                - message: 'spec.clusterID: cannot be changed, because the IDs of volumes contain it: create another CephFilesystemSubVolumeGroup'
                  rule: self == oldSelf
              dataPoolName:
                description: DataPoolName is the data pool for new files, by its name in the CephFilesystem. The default is the first one.
                maxLength: 100
                type: string
              filesystemName:
                description: FilesystemName is the name of a CephFilesystem.
                maxLength: 63
                type: string
                x-kubernetes-validations:
                - message: 'spec.filesystemName: want the name of a CephFilesystem'
                  rule: self.matches('^[A-Za-z0-9_-]+$')
                - message: 'spec.filesystemName: cannot be changed, because the group may contain volumes: create another CephFilesystemSubVolumeGroup'
                  rule: self == oldSelf
              name:
                description: Name is the group's name in Ceph. The default is the object's name.
                maxLength: 63
                type: string
                x-kubernetes-validations:
                - message: 'spec.name: want letters, digits, ''-'', ''_'' or ''.'''
                  rule: self.matches('^[A-Za-z0-9][A-Za-z0-9_.-]*$')
                - message: 'spec.name: cannot be changed, because the group may contain volumes: create another CephFilesystemSubVolumeGroup'
                  rule: self == oldSelf
              pinning:
                description: 'Pinning spreads the group over the active metadata servers. By default each volume is pinned to one of them (distributed: 1).'
                properties:
                  distributed:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.pinning.distributed: want 1 (each volume stays with one metadata server) or 0'
                      rule: self in [0, 1]
                  export:
                    description: Export pins the whole group to the metadata server with this rank. -1 removes the pin.
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.pinning.export: want the rank of a metadata server, or -1'
                      rule: self >= -1 && self <= 255
                  random:
                    description: Random is the probability that a new directory is pinned to a random metadata server.
                    type: number
                    x-kubernetes-validations:
                    - message: 'spec.pinning.random: want a probability from 0.0 to 1.0'
                      rule: self >= 0.0 && self <= 1.0
                type: object
                x-kubernetes-validations:
                - message: 'spec.pinning: want one of export, distributed and random'
                  rule: '(has(self.export) ? 1 : 0) + (has(self.distributed) ? 1 : 0) + (has(self.random) ? 1 : 0) <= 1'
              quota:
                description: Quota limits the total size of the group's volumes.
                maxLength: 30
                type: string
                x-kubernetes-validations:
                - message: 'spec.quota: want a size such as 10Gi or 500GB'
                  rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
            required:
            - filesystemName
            type: object
            x-kubernetes-validations:
            - message: 'spec.name: cannot be changed, because the group may contain volumes: create another CephFilesystemSubVolumeGroup'
              rule: has(self.name) == has(oldSelf.name)
            - message: 'spec.clusterID: cannot be changed, because the IDs of volumes contain it: create another CephFilesystemSubVolumeGroup'
              rule: has(self.clusterID) == has(oldSelf.clusterID)
          status:
            default: {}
            description: SubVolumeGroupStatus is the observed state of a subvolume group.
            properties:
              clusterID:
                description: ClusterID is the value of clusterID for StorageClasses of this group.
                type: string
              conditions:
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephobjectstores.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: CephObjectStore
    listKind: CephObjectStoreList
    plural: cephobjectstores
    singular: cephobjectstore
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.gateways
      name: Gateways
      type: string
    - jsonPath: .status.endpoint
      name: Endpoint
      type: string
    - jsonPath: .status.buckets
      name: Buckets
      type: integer
    - jsonPath: .status.used
      name: Used
      type: string
    - jsonPath: .status.garbage
      name: Garbage
      priority: 1
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Waits for
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: CephObjectStore is an object store that S3 clients use through its gateways. Deleting it does not delete its pools, NAME.rgw.*.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            default: {}
            description: CephObjectStoreSpec is the desired state of an object store.
            properties:
              allowUsersInNamespaces:
                items:
                  type: string
                maxItems: 1000
                type: array
                x-kubernetes-validations:
                - message: 'spec.allowUsersInNamespaces: users must be in the namespace of their store: leave it out. An ObjectBucketClaim may be in any namespace'
                  rule: self.size() == 0
              dataPool:
                description: PoolSpec is the desired state of a pool. If it sets no redundancy, the number of copies follows the available disks and hosts.
                properties:
                  compressionMode:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'compressionMode: set parameters.compression_mode'
                      rule: self == ''
                  crushRoot:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'crushRoot: pools always use the CRUSH root named default: leave it out, and choose disks by deviceClass'
                      rule: self in ['', 'default']
                  deviceClass:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'deviceClass: want hdd, ssd, nvme or another class of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  enableCrushUpdates:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'enableCrushUpdates: changes of failureDomain and deviceClass are always applied: leave it out'
                      rule: '!self'
                  enableRBDStats:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'enableRBDStats: per-image metrics are not supported: leave it out'
                      rule: '!self'
                  erasureCoded:
                    description: ErasureCodedSpec configures an erasure code. The data stays readable as long as any DataChunks chunks are available.
                    properties:
                      algorithm:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'erasureCoded.algorithm: Holdfast always uses Ceph''s default algorithm: leave it out'
                          rule: self == ''
                      codingChunks:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'erasureCoded.codingChunks: want 1 to 4, the number of disks or hosts that may fail'
                          rule: self >= 1 && self <= 4
                      dataChunks:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'erasureCoded.dataChunks: want 2 to 16'
                          rule: self >= 2 && self <= 16
                    required:
                    - codingChunks
                    - dataChunks
                    type: object
                  failureDomain:
                    description: |-
                      FailureDomain is the CRUSH bucket type across which copies are spread: host, osd, or another type. If there are too few buckets of
                      that type, a new pool is not created until there are enough. If the field is omitted, the failure_domain of a policy applies in the
                      same way. If no policy sets one either, a new pool uses host if there are enough hosts, and otherwise osd.
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'failureDomain: want osd, host, rack or another type of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  mirroring:
                    description: Off is a Rook field for a feature that Holdfast does not have. It is accepted if it turns the feature off.
                    properties:
                      enabled:
                        type: boolean
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'mirroring.enabled: mirroring pools to another Ceph cluster is not supported: leave it out, and mirror claims with a MirrorPeer and spec.mirror of a VolumeProtection'
                      rule: '!has(self.enabled) || !self.enabled'
                  parameters:
                    additionalProperties:
                      description: Parameter is the value of a pool option.
                      maxLength: 30
                      type: string
                    description: |-
                      Parameters sets Ceph's compression options for the pool, and the flags nodelete and nosizechange. A flag that is not listed stays as
                      it is. pg_num_min, pg_num_max and target_size_ratio are inputs for planning the number of PGs.
                    maxProperties: 20
                    type: object
                    x-kubernetes-validations:
                    - message: 'parameters.pg_num, pg_autoscale_mode and other PG settings: Holdfast computes the number of PGs from policy.bytes and the existing OSDs: leave them out, or set pg_num_min and pg_num_max'
                      rule: '!(''pg_num'' in self) && !(''pgp_num'' in self) && !(''pg_autoscale_mode'' in self) && !(''bulk'' in self) && !(''target_size_bytes'' in self)'
                    - message: 'parameters.pg_num_min, pg_num_max: want a number of PGs'
                      rule: '[''pg_num_min'', ''pg_num_max''].all(k, !(k in self) || self[k].matches(''^[0-9]{1,5}$''))'
                    - message: 'parameters.target_size_ratio: want a share of the capacity from 0 to 1, such as 0.25'
                      rule: '!(''target_size_ratio'' in self) || self[''target_size_ratio''].matches(''^(0|0?[.][0-9]+|1([.]0+)?)$'')'
                    - message: 'parameters.size, min_size: set replicated.size'
                      rule: '!(''size'' in self) && !(''min_size'' in self)'
                    - message: 'parameters.crush_rule: set failureDomain and deviceClass'
                      rule: '!(''crush_rule'' in self)'
                    - message: 'parameters: can set compression_mode, compression_algorithm, compression_required_ratio, compression_min_blob_size, compression_max_blob_size, nodelete, nosizechange, pg_num_min, pg_num_max and target_size_ratio, and nothing else: remove any other key'
                      rule: self.all(k, k in ['compression_mode', 'compression_algorithm', 'compression_required_ratio', 'compression_min_blob_size', 'compression_max_blob_size', 'nodelete', 'nosizechange', 'pg_num', 'pgp_num', 'pg_num_min', 'pg_num_max', 'pg_autoscale_mode', 'bulk', 'target_size_ratio', 'target_size_bytes', 'size', 'min_size', 'crush_rule'])
                    - message: 'parameters.nodelete, nosizechange: want true or false'
                      rule: '[''nodelete'', ''nosizechange''].all(k, !(k in self) || self[k] in [''true'', ''false'', ''1'', ''0''])'
                    - message: 'parameters.compression_mode: want none, passive, aggressive or force'
                      rule: '!(''compression_mode'' in self) || self[''compression_mode''] in [''none'', ''passive'', ''aggressive'', ''force'']'
                    - message: 'parameters.compression_min_blob_size, compression_max_blob_size: want a number of bytes'
                      rule: '[''compression_min_blob_size'', ''compression_max_blob_size''].all(k, !(k in self) || self[k].matches(''^[1-9][0-9]*$''))'
                    - message: 'parameters.compression_required_ratio: want a ratio from 0 to 1, such as 0.875'
                      rule: '!(''compression_required_ratio'' in self) || self[''compression_required_ratio''].matches(''^(0[.][0-9]+|1([.]0+)?)$'')'
                    - message: 'parameters.compression_algorithm: want lz4, snappy, zlib or zstd'
                      rule: '!(''compression_algorithm'' in self) || self[''compression_algorithm''] in [''lz4'', ''snappy'', ''zlib'', ''zstd'']'
                  policy:
                    description: PolicySpec is a policy as in `holdfast policy`. It describes the purpose of a pool, from which the operator derives its settings.
                    properties:
                      bytes:
                        description: Bytes is the expected amount of data, before replication.
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.bytes: want a size such as 30TB'
                          rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                      device_class:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.device_class: want hdd, ssd, nvme or another class of the CRUSH map'
                          rule: self.matches('^[A-Za-z0-9_.-]+$')
                      failure_domain:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.failure_domain: want osd, host, rack or another type of the CRUSH map'
                          rule: self.matches('^[A-Za-z0-9_.-]+$')
                      failures:
                        description: Failures is the number of simultaneous failures that the pool must survive.
                        type: integer
                        x-kubernetes-validations:
                        - message: 'policy.failures: a pool can survive 1 to 4 failures'
                          rule: self >= 1 && self <= 4
                      objects:
                        format: int64
                        type: integer
                        x-kubernetes-validations:
                        - message: 'policy.objects: want a number of objects'
                          rule: self >= 0
                      osd_memory:
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.osd_memory: want a size such as 4GiB'
                          rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                      pg_bytes:
                        description: PGBytes is the maximum size of a PG.
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.pg_bytes: want a size such as 50GB'
                          rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                      pgs_per_osd:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'policy.pgs_per_osd: want 1 to 1000'
                          rule: self >= 1 && self <= 1000
                      profile:
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.profile: want rbd, cephfs, search or backup'
                          rule: self in ['rbd', 'cephfs', 'search', 'backup']
                    type: object
                  quotas:
                    description: QuotaSpec limits the size of a pool.
                    properties:
                      maxBytes:
                        format: int64
                        type: integer
                        x-kubernetes-validations:
                        - message: 'quotas.maxBytes: set quotas.maxSize'
                          rule: self == 0
                      maxObjects:
                        format: int64
                        type: integer
                        x-kubernetes-validations:
                        - message: 'quotas.maxObjects: want 0 (no limit) or more'
                          rule: self >= 0
                      maxSize:
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'quotas.maxSize: want a size such as 10Gi or 500GB'
                          rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                    type: object
                  replicated:
                    description: ReplicatedSpec sets the number of copies.
                    properties:
                      hybridStorage:
                        description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      replicasPerFailureDomain:
                        description: ReplicasPerFailureDomain is the number of copies in each failure domain. It cannot change once the pool exists.
                        type: integer
                      requireSafeReplicaSize:
                        type: boolean
                      size:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'replicated.size: want 1 to 10 copies'
                          rule: self >= 1 && self <= 10
                      subFailureDomain:
                        description: SubFailureDomain is the CRUSH type that separates the copies within a failure domain. The default is host.
                        maxLength: 100
                        type: string
                      targetSizeRatio:
                        type: number
                        x-kubernetes-validations:
                        - message: 'replicated.targetSizeRatio: give the expected amount of data in policy.bytes, or set parameters.target_size_ratio'
                          rule: self == 0.0
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - message: 'replicated.size: with 1 copy a disk failure loses data: want 2 or more, or also set requireSafeReplicaSize: false'
                      rule: self.size != 1 || has(self.requireSafeReplicaSize) && !self.requireSafeReplicaSize
                    - message: 'replicated.replicasPerFailureDomain: size must be a larger multiple of this number'
                      rule: '!has(self.replicasPerFailureDomain) || self.replicasPerFailureDomain <= 1 || self.size > self.replicasPerFailureDomain && self.size % self.replicasPerFailureDomain == 0'
                    - message: 'replicated.subFailureDomain: needs a replicasPerFailureDomain of at least 2'
                      rule: '!has(self.subFailureDomain) || self.subFailureDomain.size() == 0 || has(self.replicasPerFailureDomain) && self.replicasPerFailureDomain > 1'
                    - message: 'replicated.hybridStorage: all copies are on disks of one class: leave it out, and set deviceClass'
                      rule: '!has(self.hybridStorage)'
                type: object
                x-kubernetes-validations:
                - message: 'erasureCoded: cannot be combined with replicated: set only one of them'
                  rule: '!has(self.replicated) || !has(self.erasureCoded)'
                - message: 'policy.failures: replicated.size or erasureCoded already determines how many failures the pool survives: remove one of the fields'
                  rule: '!has(self.policy) || !has(self.policy.failures) || !has(self.replicated) && !has(self.erasureCoded)'
                - message: 'policy.failure_domain: cannot be combined with failureDomain: set only one of them'
                  rule: '!has(self.policy) || !has(self.policy.failure_domain) || !has(self.failureDomain)'
                - message: 'policy.device_class: cannot be combined with deviceClass: set only one of them'
                  rule: '!has(self.policy) || !has(self.policy.device_class) || !has(self.deviceClass)'
                - message: 'replicated.replicasPerFailureDomain: needs a failureDomain that is wider than subFailureDomain, whose default is host'
                  rule: '!has(self.replicated) || !has(self.replicated.replicasPerFailureDomain) || self.replicated.replicasPerFailureDomain <= 1 || has(self.failureDomain) && self.failureDomain != ''osd'' && self.failureDomain != (has(self.replicated.subFailureDomain) && self.replicated.subFailureDomain.size() > 0 ? self.replicated.subFailureDomain : ''host'')'
              gateway:
                default: {}
                description: GatewaySpec is the desired state of the gateways.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: PodAnnotations are additional annotations of pods.
                    maxProperties: 100
                    type: object
                    x-kubernetes-validations:
                    - message: 'annotations: the prefix holdfast.io/ is reserved for the operator: use other keys'
                      rule: self.all(key, !key.startsWith('holdfast.io/'))
                  externalRgwEndpoints:
                    items:
                      description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 100
                    type: array
                    x-kubernetes-validations:
                    - message: 'spec.gateway.externalRgwEndpoints: external gateways are not supported: leave it out'
                      rule: self.size() == 0
                  hostPort:
                    description: HostPort makes Port reachable at this port of each node that runs a gateway. A node then runs at most one gateway of the store.
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.gateway.hostPort: want 1 to 65535, or 0 for none'
                      rule: self >= 0 && self <= 65535
                  instances:
                    default: 1
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.gateway.instances: want 1 to 100'
                      rule: self >= 1 && self <= 100
                  labels:
                    additionalProperties:
                      type: string
                    description: PodLabels are additional labels of pods.
                    maxProperties: 100
                    type: object
                    x-kubernetes-validations:
                    - message: 'labels: the operator finds its pods by holdfast.io/*, app.kubernetes.io/name and app.kubernetes.io/part-of: use other keys'
                      rule: self.all(key, !key.startsWith('holdfast.io/') && key != 'app.kubernetes.io/name' && key != 'app.kubernetes.io/part-of')
                  placement:
                    description: |-
                      Placement selects the nodes of one kind of daemon. Monitors and OSDs stay on the node that has their store, so only NodeAffinity and
                      Tolerations apply to them.
                    properties:
                      nodeAffinity:
                        description: Node affinity is a group of node affinity scheduling rules.
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              The scheduler will prefer to schedule pods to nodes that satisfy
                              the affinity expressions specified by this field, but it may choose
                              a node that violates one or more of the expressions. The node that is
                              most preferred is the one with the greatest sum of weights, i.e.
                              for each node that meets all of the scheduling requirements (resource
                              request, requiredDuringScheduling affinity expressions, etc.),
                              compute a sum by iterating through the elements of this field and adding
                              "weight" to the sum if the node matches the corresponding matchExpressions; the
                              node(s) with the highest sum are the most preferred.
                            items:
                              description: |-
                                An empty preferred scheduling term matches all objects with implicit weight 0
                                (i.e. it's a no-op). A null preferred scheduling term matches no objects (i.e. is also a no-op).
                              properties:
                                preference:
                                  description: A node selector term, associated with the corresponding weight.
                                  properties:
                                    matchExpressions:
                                      description: A list of node selector requirements by node's labels.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              Represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                            type: string
                                          values:
                                            description: |-
                                              An array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. If the operator is Gt or Lt, the values
                                              array must have a single element, which will be interpreted as an integer.
                                              This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      description: A list of node selector requirements by node's fields.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              Represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                            type: string
                                          values:
                                            description: |-
                                              An array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. If the operator is Gt or Lt, the values
                                              array must have a single element, which will be interpreted as an integer.
                                              This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  type: object
                                  x-kubernetes-map-type: atomic
                                weight:
                                  description: Weight associated with matching the corresponding nodeSelectorTerm, in the range 1-100.
                                  format: int32
                                  type: integer
                              required:
                              - preference
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              If the affinity requirements specified by this field are not met at
                              scheduling time, the pod will not be scheduled onto the node.
                              If the affinity requirements specified by this field cease to be met
                              at some point during pod execution (e.g. due to an update), the system
                              may or may not try to eventually evict the pod from its node.
                            properties:
                              nodeSelectorTerms:
                                description: Required. A list of node selector terms. The terms are ORed.
                                items:
                                  description: |-
                                    A null or empty node selector term matches no objects. The requirements of
                                    them are ANDed.
                                    The TopologySelectorTerm type implements a subset of the NodeSelectorTerm.
                                  properties:
                                    matchExpressions:
                                      description: A list of node selector requirements by node's labels.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              Represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                            type: string
                                          values:
                                            description: |-
                                              An array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. If the operator is Gt or Lt, the values
                                              array must have a single element, which will be interpreted as an integer.
                                              This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      description: A list of node selector requirements by node's fields.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              Represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                            type: string
                                          values:
                                            description: |-
                                              An array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. If the operator is Gt or Lt, the values
                                              array must have a single element, which will be interpreted as an integer.
                                              This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  type: object
                                  x-kubernetes-map-type: atomic
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - nodeSelectorTerms
                            type: object
                            x-kubernetes-map-type: atomic
                        type: object
                      podAffinity:
                        description: Pod affinity is a group of inter pod affinity scheduling rules.
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              The scheduler will prefer to schedule pods to nodes that satisfy
                              the affinity expressions specified by this field, but it may choose
                              a node that violates one or more of the expressions. The node that is
                              most preferred is the one with the greatest sum of weights, i.e.
                              for each node that meets all of the scheduling requirements (resource
                              request, requiredDuringScheduling affinity expressions, etc.),
                              compute a sum by iterating through the elements of this field and adding
                              "weight" to the sum if the node has pods which matches the corresponding podAffinityTerm; the
                              node(s) with the highest sum are the most preferred.
                            items:
                              description: The weights of all of the matched WeightedPodAffinityTerm fields are added per-node to find the most preferred node(s)
                              properties:
                                podAffinityTerm:
                                  description: Required. A pod affinity term, associated with the corresponding weight.
                                  properties:
                                    labelSelector:
                                      description: |-
                                        A label query over a set of resources, in this case pods.
                                        If it's null, this PodAffinityTerm matches with no Pods.
                                      properties:
                                        matchExpressions:
                                          description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key that the selector applies to.
                                                type: string
                                              operator:
                                                description: |-
                                                  operator represents a key's relationship to a set of values.
                                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                                type: string
                                              values:
                                                description: |-
                                                  values is an array of string values. If the operator is In or NotIn,
                                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                  the values array must be empty. This array is replaced during a strategic
                                                  merge patch.
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          description: |-
                                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    matchLabelKeys:
                                      description: |-
                                        MatchLabelKeys is a set of pod label keys to select which pods will
                                        be taken into consideration. The keys are used to lookup values from the
                                        incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                        to select the group of existing pods which pods will be taken into consideration
                                        for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                        pod labels will be ignored. The default value is empty.
                                        The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                        Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      description: |-
                                        MismatchLabelKeys is a set of pod label keys to select which pods will
                                        be taken into consideration. The keys are used to lookup values from the
                                        incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                        to select the group of existing pods which pods will be taken into consideration
                                        for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                        pod labels will be ignored. The default value is empty.
                                        The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                        Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      description: |-
                                        A label query over the set of namespaces that the term applies to.
                                        The term is applied to the union of the namespaces selected by this field
                                        and the ones listed in the namespaces field.
                                        null selector and null or empty namespaces list means "this pod's namespace".
                                        An empty selector ({}) matches all namespaces.
                                      properties:
                                        matchExpressions:
                                          description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key that the selector applies to.
                                                type: string
                                              operator:
                                                description: |-
                                                  operator represents a key's relationship to a set of values.
                                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                                type: string
                                              values:
                                                description: |-
                                                  values is an array of string values. If the operator is In or NotIn,
                                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                  the values array must be empty. This array is replaced during a strategic
                                                  merge patch.
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          description: |-
                                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    namespaces:
                                      description: |-
                                        namespaces specifies a static list of namespace names that the term applies to.
                                        The term is applied to the union of the namespaces listed in this field
                                        and the ones selected by namespaceSelector.
                                        null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    topologyKey:
                                      description: |-
                                        This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                        the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                        whose value of the label with key topologyKey matches that of any node on which any of the
                                        selected pods is running.
                                        Empty topologyKey is not allowed.
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  description: |-
                                    weight associated with matching the corresponding podAffinityTerm,
                                    in the range 1-100.
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              If the affinity requirements specified by this field are not met at
                              scheduling time, the pod will not be scheduled onto the node.
                              If the affinity requirements specified by this field cease to be met
                              at some point during pod execution (e.g. due to a pod label update), the
                              system may or may not try to eventually evict the pod from its node.
                              When there are multiple elements, the lists of nodes corresponding to each
                              podAffinityTerm are intersected, i.e. all terms must be satisfied.
                            items:
                              description: |-
                                Defines a set of pods (namely those matching the labelSelector
                                relative to the given namespace(s)) that this pod should be
                                co-located (affinity) or not co-located (anti-affinity) with,
                                where co-located is defined as running on a node whose value of
                                the label with key <topologyKey> matches that of any node on which
                                a pod of the set of pods is running
                              properties:
                                labelSelector:
                                  description: |-
                                    A label query over a set of resources, in this case pods.
                                    If it's null, this PodAffinityTerm matches with no Pods.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  description: |-
                                    MatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                    Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  description: |-
                                    MismatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                    Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  description: |-
                                    A label query over the set of namespaces that the term applies to.
                                    The term is applied to the union of the namespaces selected by this field
                                    and the ones listed in the namespaces field.
                                    null selector and null or empty namespaces list means "this pod's namespace".
                                    An empty selector ({}) matches all namespaces.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  description: |-
                                    namespaces specifies a static list of namespace names that the term applies to.
                                    The term is applied to the union of the namespaces listed in this field
                                    and the ones selected by namespaceSelector.
                                    null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  description: |-
                                    This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                    the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                    whose value of the label with key topologyKey matches that of any node on which any of the
                                    selected pods is running.
                                    Empty topologyKey is not allowed.
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                      podAntiAffinity:
                        description: Pod anti affinity is a group of inter pod anti affinity scheduling rules.
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              The scheduler will prefer to schedule pods to nodes that satisfy
                              the anti-affinity expressions specified by this field, but it may choose
                              a node that violates one or more of the expressions. The node that is
                              most preferred is the one with the greatest sum of weights, i.e.
                              for each node that meets all of the scheduling requirements (resource
                              request, requiredDuringScheduling anti-affinity expressions, etc.),
                              compute a sum by iterating through the elements of this field and subtracting
                              "weight" from the sum if the node has pods which matches the corresponding podAffinityTerm; the
                              node(s) with the highest sum are the most preferred.
                            items:
                              description: The weights of all of the matched WeightedPodAffinityTerm fields are added per-node to find the most preferred node(s)
                              properties:
                                podAffinityTerm:
                                  description: Required. A pod affinity term, associated with the corresponding weight.
                                  properties:
                                    labelSelector:
                                      description: |-
                                        A label query over a set of resources, in this case pods.
                                        If it's null, this PodAffinityTerm matches with no Pods.
                                      properties:
                                        matchExpressions:
                                          description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key that the selector applies to.
                                                type: string
                                              operator:
                                                description: |-
                                                  operator represents a key's relationship to a set of values.
                                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                                type: string
                                              values:
                                                description: |-
                                                  values is an array of string values. If the operator is In or NotIn,
                                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                  the values array must be empty. This array is replaced during a strategic
                                                  merge patch.
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          description: |-
                                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    matchLabelKeys:
                                      description: |-
                                        MatchLabelKeys is a set of pod label keys to select which pods will
                                        be taken into consideration. The keys are used to lookup values from the
                                        incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                        to select the group of existing pods which pods will be taken into consideration
                                        for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                        pod labels will be ignored. The default value is empty.
                                        The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                        Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      description: |-
                                        MismatchLabelKeys is a set of pod label keys to select which pods will
                                        be taken into consideration. The keys are used to lookup values from the
                                        incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                        to select the group of existing pods which pods will be taken into consideration
                                        for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                        pod labels will be ignored. The default value is empty.
                                        The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                        Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      description: |-
                                        A label query over the set of namespaces that the term applies to.
                                        The term is applied to the union of the namespaces selected by this field
                                        and the ones listed in the namespaces field.
                                        null selector and null or empty namespaces list means "this pod's namespace".
                                        An empty selector ({}) matches all namespaces.
                                      properties:
                                        matchExpressions:
                                          description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key that the selector applies to.
                                                type: string
                                              operator:
                                                description: |-
                                                  operator represents a key's relationship to a set of values.
                                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                                type: string
                                              values:
                                                description: |-
                                                  values is an array of string values. If the operator is In or NotIn,
                                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                                  the values array must be empty. This array is replaced during a strategic
                                                  merge patch.
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          description: |-
                                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    namespaces:
                                      description: |-
                                        namespaces specifies a static list of namespace names that the term applies to.
                                        The term is applied to the union of the namespaces listed in this field
                                        and the ones selected by namespaceSelector.
                                        null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    topologyKey:
                                      description: |-
                                        This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                        the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                        whose value of the label with key topologyKey matches that of any node on which any of the
                                        selected pods is running.
                                        Empty topologyKey is not allowed.
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  description: |-
                                    weight associated with matching the corresponding podAffinityTerm,
                                    in the range 1-100.
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: |-
                              If the anti-affinity requirements specified by this field are not met at
                              scheduling time, the pod will not be scheduled onto the node.
                              If the anti-affinity requirements specified by this field cease to be met
                              at some point during pod execution (e.g. due to a pod label update), the
                              system may or may not try to eventually evict the pod from its node.
                              When there are multiple elements, the lists of nodes corresponding to each
                              podAffinityTerm are intersected, i.e. all terms must be satisfied.
                            items:
                              description: |-
                                Defines a set of pods (namely those matching the labelSelector
                                relative to the given namespace(s)) that this pod should be
                                co-located (affinity) or not co-located (anti-affinity) with,
                                where co-located is defined as running on a node whose value of
                                the label with key <topologyKey> matches that of any node on which
                                a pod of the set of pods is running
                              properties:
                                labelSelector:
                                  description: |-
                                    A label query over a set of resources, in this case pods.
                                    If it's null, this PodAffinityTerm matches with no Pods.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  description: |-
                                    MatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both matchLabelKeys and labelSelector.
                                    Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  description: |-
                                    MismatchLabelKeys is a set of pod label keys to select which pods will
                                    be taken into consideration. The keys are used to lookup values from the
                                    incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)`
                                    to select the group of existing pods which pods will be taken into consideration
                                    for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming
                                    pod labels will be ignored. The default value is empty.
                                    The same key is forbidden to exist in both mismatchLabelKeys and labelSelector.
                                    Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  description: |-
                                    A label query over the set of namespaces that the term applies to.
                                    The term is applied to the union of the namespaces selected by this field
                                    and the ones listed in the namespaces field.
                                    null selector and null or empty namespaces list means "this pod's namespace".
                                    An empty selector ({}) matches all namespaces.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: |-
                                              operator represents a key's relationship to a set of values.
                                              Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: |-
                                              values is an array of string values. If the operator is In or NotIn,
                                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                              the values array must be empty. This array is replaced during a strategic
                                              merge patch.
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: |-
                                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  description: |-
                                    namespaces specifies a static list of namespace names that the term applies to.
                                    The term is applied to the union of the namespaces listed in this field
                                    and the ones selected by namespaceSelector.
                                    null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  description: |-
                                    This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching
                                    the labelSelector in the specified namespaces, where co-located is defined as running on a node
                                    whose value of the label with key topologyKey matches that of any node on which any of the
                                    selected pods is running.
                                    Empty topologyKey is not allowed.
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                      tolerations:
                        items:
                          description: |-
                            The pod this Toleration is attached to tolerates any taint that matches
                            the triple <key,value,effect> using the matching operator <operator>.
                          properties:
                            effect:
                              description: |-
                                Effect indicates the taint effect to match. Empty means match all taint effects.
                                When specified, allowed values are NoSchedule, PreferNoSchedule and NoExecute.
                              type: string
                            key:
                              description: |-
                                Key is the taint key that the toleration applies to. Empty means match all taint keys.
                                If the key is empty, operator must be Exists; this combination means to match all values and all keys.
                              type: string
                            operator:
                              description: |-
                                Operator represents a key's relationship to the value.
                                Valid operators are Exists, Equal, Lt, and Gt. Defaults to Equal.
                                Exists is equivalent to wildcard for value, so that a pod can
                                tolerate all taints of a particular category.
                                Lt and Gt perform numeric comparisons (requires feature gate TaintTolerationComparisonOperators).
                              type: string
                            tolerationSeconds:
                              description: |-
                                TolerationSeconds represents the period of time the toleration (which must be
                                of effect NoExecute, otherwise this field is ignored) tolerates the taint. By default,
                                it is not set, which means tolerate the taint forever (do not evict). Zero and
                                negative values will be treated as 0 (evict immediately) by the system.
                              format: int64
                              type: integer
                            value:
                              description: |-
                                Value is the taint value the toleration matches to.
                                If the operator is Exists, the value should be empty, otherwise just a regular string.
                              type: string
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      topologySpreadConstraints:
                        items:
                          description: TopologySpreadConstraint specifies how to spread matching pods among the given topology.
                          properties:
                            labelSelector:
                              description: |-
                                LabelSelector is used to find matching pods.
                                Pods that match this label selector are counted to determine the number of pods
                                in their corresponding topology domain.
                              properties:
                                matchExpressions:
                                  description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                  items:
                                    description: |-
                                      A label selector requirement is a selector that contains values, a key, and an operator that
                                      relates the key and values.
                                    properties:
                                      key:
                                        description: key is the label key that the selector applies to.
                                        type: string
                                      operator:
                                        description: |-
                                          operator represents a key's relationship to a set of values.
                                          Valid operators are In, NotIn, Exists and DoesNotExist.
                                        type: string
                                      values:
                                        description: |-
                                          values is an array of string values. If the operator is In or NotIn,
                                          the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                          the values array must be empty. This array is replaced during a strategic
                                          merge patch.
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  description: |-
                                    matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                    map is equivalent to an element of matchExpressions, whose key field is "key", the
                                    operator is "In", and the values array contains only "value". The requirements are ANDed.
                                  type: object
                              type: object
                              x-kubernetes-map-type: atomic
                            matchLabelKeys:
                              description: |-
                                MatchLabelKeys is a set of pod label keys to select the pods over which
                                spreading will be calculated. The keys are used to lookup values from the
                                incoming pod labels, those key-value labels are ANDed with labelSelector
                                to select the group of existing pods over which spreading will be calculated
                                for the incoming pod. The same key is forbidden to exist in both MatchLabelKeys and LabelSelector.
                                MatchLabelKeys cannot be set when LabelSelector isn't set.
                                Keys that don't exist in the incoming pod labels will
                                be ignored. A null or empty list means only match against labelSelector.

                                This is a beta field and requires the MatchLabelKeysInPodTopologySpread feature gate to be enabled (enabled by default).
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            maxSkew:
                              description: |-
                                MaxSkew describes the degree to which pods may be unevenly distributed.
                                When `whenUnsatisfiable=DoNotSchedule`, it is the maximum permitted difference
                                between the number of matching pods in the target topology and the global minimum.
                                The global minimum is the minimum number of matching pods in an eligible domain
                                or zero if the number of eligible domains is less than MinDomains.
                                For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                                labelSelector spread as 2/2/1:
                                In this case, the global minimum is 1.
                                | zone1 | zone2 | zone3 |
                                |  P P  |  P P  |   P   |
                                - if MaxSkew is 1, incoming pod can only be scheduled to zone3 to become 2/2/2;
                                scheduling it onto zone1(zone2) would make the ActualSkew(3-1) on zone1(zone2)
                                violate MaxSkew(1).
                                - if MaxSkew is 2, incoming pod can be scheduled onto any zone.
                                When `whenUnsatisfiable=ScheduleAnyway`, it is used to give higher precedence
                                to topologies that satisfy it.
                                It's a required field. Default value is 1 and 0 is not allowed.
                              format: int32
                              type: integer
                            minDomains:
                              description: |-
                                MinDomains indicates a minimum number of eligible domains.
                                When the number of eligible domains with matching topology keys is less than minDomains,
                                Pod Topology Spread treats "global minimum" as 0, and then the calculation of Skew is performed.
                                And when the number of eligible domains with matching topology keys equals or greater than minDomains,
                                this value has no effect on scheduling.
                                As a result, when the number of eligible domains is less than minDomains,
                                scheduler won't schedule more than maxSkew Pods to those domains.
                                If value is nil, the constraint behaves as if MinDomains is equal to 1.
                                Valid values are integers greater than 0.
                                When value is not nil, WhenUnsatisfiable must be DoNotSchedule.

                                For example, in a 3-zone cluster, MaxSkew is set to 2, MinDomains is set to 5 and pods with the same
                                labelSelector spread as 2/2/2:
                                | zone1 | zone2 | zone3 |
                                |  P P  |  P P  |  P P  |
                                The number of domains is less than 5(MinDomains), so "global minimum" is treated as 0.
                                In this situation, new pod with the same labelSelector cannot be scheduled,
                                because computed skew will be 3(3 - 0) if new Pod is scheduled to any of the three zones,
                                it will violate MaxSkew.
                              format: int32
                              type: integer
                            nodeAffinityPolicy:
                              description: |-
                                NodeAffinityPolicy indicates how we will treat Pod's nodeAffinity/nodeSelector
                                when calculating pod topology spread skew. Options are:
                                - Honor: only nodes matching nodeAffinity/nodeSelector are included in the calculations.
                                - Ignore: nodeAffinity/nodeSelector are ignored. All nodes are included in the calculations.

                                If this value is nil, the behavior is equivalent to the Honor policy.
                              type: string
                            nodeTaintsPolicy:
                              description: |-
                                NodeTaintsPolicy indicates how we will treat node taints when calculating
                                pod topology spread skew. Options are:
                                - Honor: nodes without taints, along with tainted nodes for which the incoming pod
                                has a toleration, are included.
                                - Ignore: node taints are ignored. All nodes are included.

                                If this value is nil, the behavior is equivalent to the Ignore policy.
                              type: string
                            topologyKey:
                              description: |-
                                TopologyKey is the key of node labels. Nodes that have a label with this key
                                and identical values are considered to be in the same topology.
                                We consider each <key, value> as a "bucket", and try to put balanced number
                                of pods into each bucket.
                                We define a domain as a particular instance of a topology.
                                Also, we define an eligible domain as a domain whose nodes meet the requirements of
                                nodeAffinityPolicy and nodeTaintsPolicy.
                                e.g. If TopologyKey is "kubernetes.io/hostname", each Node is a domain of that topology.
                                And, if TopologyKey is "topology.kubernetes.io/zone", each zone is a domain of that topology.
                                It's a required field.
                              type: string
                            whenUnsatisfiable:
                              description: |-
                                WhenUnsatisfiable indicates how to deal with a pod if it doesn't satisfy
                                the spread constraint.
                                - DoNotSchedule (default) tells the scheduler not to schedule it.
                                - ScheduleAnyway tells the scheduler to schedule the pod in any location,
                                  but giving higher precedence to topologies that would help reduce the
                                  skew.
                                A constraint is considered "Unsatisfiable" for an incoming pod
                                if and only if every possible node assignment for that pod would violate
                                "MaxSkew" on some topology.
                                For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same
                                labelSelector spread as 3/1/1:
                                | zone1 | zone2 | zone3 |
                                | P P P |   P   |   P   |
                                If WhenUnsatisfiable is set to DoNotSchedule, incoming pod can only be scheduled
                                to zone2(zone3) to become 3/2/1(3/1/2) as ActualSkew(2-1) on zone2(zone3) satisfies
                                MaxSkew(1). In other words, the cluster can still be imbalanced, but scheduler
                                won't make it *more* imbalanced.
                                It's a required field.
                              type: string
                          required:
                          - maxSkew
                          - topologyKey
                          - whenUnsatisfiable
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                  port:
                    description: Port is the plain HTTP port, or 0 for none. The default is 80, unless SSLCertificateRef is set.
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.gateway.port: want 1 to 65535, or 0 for none'
                      rule: self >= 0 && self <= 65535
                  priorityClassName:
                    maxLength: 253
                    type: string
                  resources:
                    description: ResourceRequirements describes the compute resource requirements.
                    properties:
                      claims:
                        description: |-
                          Claims lists the names of resources, defined in spec.resourceClaims,
                          that are used by this container.

                          This field depends on the
                          DynamicResourceAllocation feature gate.

                          This field is immutable. It can only be set for containers.
                        items:
                          description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                          properties:
                            name:
                              description: |-
                                Name must match the name of one entry in pod.spec.resourceClaims of
                                the Pod where this field is used. It makes that resource available
                                inside a container.
                              type: string
                            request:
                              description: |-
                                Request is the name chosen for a request in the referenced claim.
                                If empty, everything from the claim is made available, otherwise
                                only the result of this request.
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                      limits:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: |-
                          Limits describes the maximum amount of compute resources allowed.
                          More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: |-
                          Requests describes the minimum amount of compute resources required.
                          If Requests is omitted for a container, it defaults to Limits if that is explicitly specified,
                          otherwise to an implementation-defined value. Requests cannot exceed Limits.
                          More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                        type: object
                    type: object
                  secureHostPort:
                    description: SecureHostPort is like HostPort, for SecurePort.
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.gateway.secureHostPort: want 1 to 65535, or 0 for none'
                      rule: self >= 0 && self <= 65535
                  securePort:
                    default: 443
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.gateway.securePort: want 1 to 65535'
                      rule: self >= 1 && self <= 65535
                  sslCertificateRef:
                    description: SSLCertificateRef names a Secret of type kubernetes.io/tls. If it is omitted, the cluster's CA issues the certificate.
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'spec.gateway.port: must differ from spec.gateway.securePort'
                  rule: '!has(self.port) || self.port != self.securePort'
                - message: 'spec.gateway.hostPort: the gateways have no plain HTTP port: set port, or use secureHostPort'
                  rule: '!has(self.hostPort) || self.hostPort == 0 || (has(self.port) ? self.port != 0 : !has(self.sslCertificateRef))'
                - message: 'spec.gateway.hostPort: must differ from spec.gateway.secureHostPort'
                  rule: '!has(self.hostPort) || !has(self.secureHostPort) || self.hostPort == 0 || self.hostPort != self.secureHostPort'
              healthCheck:
                description: HealthCheck is accepted and ignored.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              hosting:
                description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.hosting: virtual-hosted-style bucket addresses are not supported, so clients must use path-style addresses: leave it out'
                  rule: "false"
              metadataPool:
                description: MetadataPool configures the pools for everything except object data, such as users and bucket indexes.
                properties:
                  compressionMode:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'compressionMode: set parameters.compression_mode'
                      rule: self == ''
                  crushRoot:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'crushRoot: pools always use the CRUSH root named default: leave it out, and choose disks by deviceClass'
                      rule: self in ['', 'default']
                  deviceClass:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'deviceClass: want hdd, ssd, nvme or another class of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  enableCrushUpdates:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'enableCrushUpdates: changes of failureDomain and deviceClass are always applied: leave it out'
                      rule: '!self'
                  enableRBDStats:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'enableRBDStats: per-image metrics are not supported: leave it out'
                      rule: '!self'
                  erasureCoded:
                    description: ErasureCodedSpec configures an erasure code. The data stays readable as long as any DataChunks chunks are available.
                    properties:
                      algorithm:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'erasureCoded.algorithm: Holdfast always uses Ceph''s default algorithm: leave it out'
                          rule: self == ''
                      codingChunks:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'erasureCoded.codingChunks: want 1 to 4, the number of disks or hosts that may fail'
                          rule: self >= 1 && self <= 4
                      dataChunks:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'erasureCoded.dataChunks: want 2 to 16'
                          rule: self >= 2 && self <= 16
                    required:
                    - codingChunks
                    - dataChunks
                    type: object
                  failureDomain:
                    description: |-
                      FailureDomain is the CRUSH bucket type across which copies are spread: host, osd, or another type. If there are too few buckets of
                      that type, a new pool is not created until there are enough. If the field is omitted, the failure_domain of a policy applies in the
                      same way. If no policy sets one either, a new pool uses host if there are enough hosts, and otherwise osd.
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'failureDomain: want osd, host, rack or another type of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  mirroring:
                    description: Off is a Rook field for a feature that Holdfast does not have. It is accepted if it turns the feature off.
                    properties:
                      enabled:
                        type: boolean
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'mirroring.enabled: mirroring pools to another Ceph cluster is not supported: leave it out, and mirror claims with a MirrorPeer and spec.mirror of a VolumeProtection'
                      rule: '!has(self.enabled) || !self.enabled'
                  parameters:
                    additionalProperties:
                      description: Parameter is the value of a pool option.
                      maxLength: 30
                      type: string
                    description: |-
                      Parameters sets Ceph's compression options for the pool, and the flags nodelete and nosizechange. A flag that is not listed stays as
                      it is. pg_num_min, pg_num_max and target_size_ratio are inputs for planning the number of PGs.
                    maxProperties: 20
                    type: object
                    x-kubernetes-validations:
                    - message: 'parameters.pg_num, pg_autoscale_mode and other PG settings: Holdfast computes the number of PGs from policy.bytes and the existing OSDs: leave them out, or set pg_num_min and pg_num_max'
                      rule: '!(''pg_num'' in self) && !(''pgp_num'' in self) && !(''pg_autoscale_mode'' in self) && !(''bulk'' in self) && !(''target_size_bytes'' in self)'
                    - message: 'parameters.pg_num_min, pg_num_max: want a number of PGs'
                      rule: '[''pg_num_min'', ''pg_num_max''].all(k, !(k in self) || self[k].matches(''^[0-9]{1,5}$''))'
                    - message: 'parameters.target_size_ratio: want a share of the capacity from 0 to 1, such as 0.25'
                      rule: '!(''target_size_ratio'' in self) || self[''target_size_ratio''].matches(''^(0|0?[.][0-9]+|1([.]0+)?)$'')'
                    - message: 'parameters.size, min_size: set replicated.size'
                      rule: '!(''size'' in self) && !(''min_size'' in self)'
                    - message: 'parameters.crush_rule: set failureDomain and deviceClass'
                      rule: '!(''crush_rule'' in self)'
                    - message: 'parameters: can set compression_mode, compression_algorithm, compression_required_ratio, compression_min_blob_size, compression_max_blob_size, nodelete, nosizechange, pg_num_min, pg_num_max and target_size_ratio, and nothing else: remove any other key'
                      rule: self.all(k, k in ['compression_mode', 'compression_algorithm', 'compression_required_ratio', 'compression_min_blob_size', 'compression_max_blob_size', 'nodelete', 'nosizechange', 'pg_num', 'pgp_num', 'pg_num_min', 'pg_num_max', 'pg_autoscale_mode', 'bulk', 'target_size_ratio', 'target_size_bytes', 'size', 'min_size', 'crush_rule'])
                    - message: 'parameters.nodelete, nosizechange: want true or false'
                      rule: '[''nodelete'', ''nosizechange''].all(k, !(k in self) || self[k] in [''true'', ''false'', ''1'', ''0''])'
                    - message: 'parameters.compression_mode: want none, passive, aggressive or force'
                      rule: '!(''compression_mode'' in self) || self[''compression_mode''] in [''none'', ''passive'', ''aggressive'', ''force'']'
                    - message: 'parameters.compression_min_blob_size, compression_max_blob_size: want a number of bytes'
                      rule: '[''compression_min_blob_size'', ''compression_max_blob_size''].all(k, !(k in self) || self[k].matches(''^[1-9][0-9]*$''))'
                    - message: 'parameters.compression_required_ratio: want a ratio from 0 to 1, such as 0.875'
                      rule: '!(''compression_required_ratio'' in self) || self[''compression_required_ratio''].matches(''^(0[.][0-9]+|1([.]0+)?)$'')'
                    - message: 'parameters.compression_algorithm: want lz4, snappy, zlib or zstd'
                      rule: '!(''compression_algorithm'' in self) || self[''compression_algorithm''] in [''lz4'', ''snappy'', ''zlib'', ''zstd'']'
                  policy:
                    description: PolicySpec is a policy as in `holdfast policy`. It describes the purpose of a pool, from which the operator derives its settings.
                    properties:
                      bytes:
                        description: Bytes is the expected amount of data, before replication.
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.bytes: want a size such as 30TB'
                          rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                      device_class:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.device_class: want hdd, ssd, nvme or another class of the CRUSH map'
                          rule: self.matches('^[A-Za-z0-9_.-]+$')
                      failure_domain:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.failure_domain: want osd, host, rack or another type of the CRUSH map'
                          rule: self.matches('^[A-Za-z0-9_.-]+$')
                      failures:
                        description: Failures is the number of simultaneous failures that the pool must survive.
                        type: integer
                        x-kubernetes-validations:
                        - message: 'policy.failures: a pool can survive 1 to 4 failures'
                          rule: self >= 1 && self <= 4
                      objects:
                        format: int64
                        type: integer
                        x-kubernetes-validations:
                        - message: 'policy.objects: want a number of objects'
                          rule: self >= 0
                      osd_memory:
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.osd_memory: want a size such as 4GiB'
                          rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                      pg_bytes:
                        description: PGBytes is the maximum size of a PG.
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.pg_bytes: want a size such as 50GB'
                          rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                      pgs_per_osd:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'policy.pgs_per_osd: want 1 to 1000'
                          rule: self >= 1 && self <= 1000
                      profile:
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.profile: want rbd, cephfs, search or backup'
                          rule: self in ['rbd', 'cephfs', 'search', 'backup']
                    type: object
                  quotas:
                    description: QuotaSpec limits the size of a pool.
                    properties:
                      maxBytes:
                        format: int64
                        type: integer
                        x-kubernetes-validations:
                        - message: 'quotas.maxBytes: set quotas.maxSize'
                          rule: self == 0
                      maxObjects:
                        format: int64
                        type: integer
                        x-kubernetes-validations:
                        - message: 'quotas.maxObjects: want 0 (no limit) or more'
                          rule: self >= 0
                      maxSize:
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'quotas.maxSize: want a size such as 10Gi or 500GB'
                          rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                    type: object
                  replicated:
                    description: ReplicatedSpec sets the number of copies.
                    properties:
                      hybridStorage:
                        description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      replicasPerFailureDomain:
                        description: ReplicasPerFailureDomain is the number of copies in each failure domain. It cannot change once the pool exists.
                        type: integer
                      requireSafeReplicaSize:
                        type: boolean
                      size:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'replicated.size: want 1 to 10 copies'
                          rule: self >= 1 && self <= 10
                      subFailureDomain:
                        description: SubFailureDomain is the CRUSH type that separates the copies within a failure domain. The default is host.
                        maxLength: 100
                        type: string
                      targetSizeRatio:
                        type: number
                        x-kubernetes-validations:
                        - message: 'replicated.targetSizeRatio: give the expected amount of data in policy.bytes, or set parameters.target_size_ratio'
                          rule: self == 0.0
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - message: 'replicated.size: with 1 copy a disk failure loses data: want 2 or more, or also set requireSafeReplicaSize: false'
                      rule: self.size != 1 || has(self.requireSafeReplicaSize) && !self.requireSafeReplicaSize
                    - message: 'replicated.replicasPerFailureDomain: size must be a larger multiple of this number'
                      rule: '!has(self.replicasPerFailureDomain) || self.replicasPerFailureDomain <= 1 || self.size > self.replicasPerFailureDomain && self.size % self.replicasPerFailureDomain == 0'
                    - message: 'replicated.subFailureDomain: needs a replicasPerFailureDomain of at least 2'
                      rule: '!has(self.subFailureDomain) || self.subFailureDomain.size() == 0 || has(self.replicasPerFailureDomain) && self.replicasPerFailureDomain > 1'
                    - message: 'replicated.hybridStorage: all copies are on disks of one class: leave it out, and set deviceClass'
                      rule: '!has(self.hybridStorage)'
                type: object
                x-kubernetes-validations:
                - message: 'spec.metadataPool.erasureCoded: a metadata pool must be replicated: set replicated.size'
                  rule: '!has(self.erasureCoded)'
                - message: 'erasureCoded: cannot be combined with replicated: set only one of them'
                  rule: '!has(self.replicated) || !has(self.erasureCoded)'
                - message: 'policy.failures: replicated.size or erasureCoded already determines how many failures the pool survives: remove one of the fields'
                  rule: '!has(self.policy) || !has(self.policy.failures) || !has(self.replicated) && !has(self.erasureCoded)'
                - message: 'policy.failure_domain: cannot be combined with failureDomain: set only one of them'
                  rule: '!has(self.policy) || !has(self.policy.failure_domain) || !has(self.failureDomain)'
                - message: 'policy.device_class: cannot be combined with deviceClass: set only one of them'
                  rule: '!has(self.policy) || !has(self.policy.device_class) || !has(self.deviceClass)'
                - message: 'replicated.replicasPerFailureDomain: needs a failureDomain that is wider than subFailureDomain, whose default is host'
                  rule: '!has(self.replicated) || !has(self.replicated.replicasPerFailureDomain) || self.replicated.replicasPerFailureDomain <= 1 || has(self.failureDomain) && self.failureDomain != ''osd'' && self.failureDomain != (has(self.replicated.subFailureDomain) && self.replicated.subFailureDomain.size() > 0 ? self.replicated.subFailureDomain : ''host'')'
              preservePoolsOnDelete:
                type: boolean
                x-kubernetes-validations:
                - message: 'spec.preservePoolsOnDelete: the pools are always preserved when this resource is deleted: leave it out'
                  rule: self
              security:
                description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.security: server-side encryption of objects is not supported: leave it out, and encrypt the disks with spec.storage.config.encryptedDevice of the CephCluster'
                  rule: "false"
              sharedPools:
                description: Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.sharedPools: each object store has its own pools: leave it out, and set metadataPool and dataPool'
                  rule: "false"
              zone:
                description: ZoneRef is Rook's field for multisite object stores.
                properties:
                  name:
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'spec.zone: multisite object stores are not supported: leave it out'
                  rule: '!has(self.name) || self.name == '''''
            type: object
          status:
            default: {}
            description: CephObjectStoreStatus is the observed state of an object store.
            properties:
              buckets:
                type: integer
              conditions:
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              endpoint:
                description: Endpoint is the store's URL inside of Kubernetes.
                type: string
              garbage:
                description: |-
                  Garbage is the number of RADOS objects with deleted data that the gateways have yet to remove. Each is up to 4 MiB. The field is
                  omitted if gateways are missing or counting failed.
                type: integer
              gateways:
                description: Gateways shows the number of working gateways and the desired number.
                type: string
              objects:
                format: int64
                type: integer
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              pools:
                items:
                  description: PoolStatus is the observed state of a pool, and the plan that would bring it to the desired state.
                  properties:
                    automaticCopies:
                      description: AutomaticCopies is true if new disks give the pool more copies without an approval, because its spec leaves them to the operator.
                      type: boolean
                    deviceClass:
                      type: string
                    failureDomain:
                      type: string
                    minSize:
                      type: integer
                    name:
                      type: string
                    observedGeneration:
                      description: ObservedGeneration is the object's generation when the pool last matched it or a plan was created for it.
                      format: int64
                      type: integer
                    pgs:
                      type: integer
                    plan:
                      description: PlanStatus is a change that waits for approval.
                      properties:
                        copies:
                          description: Copies is the amount of data that Ceph must copy to make the change.
                          type: string
                        reasons:
                          items:
                            type: string
                          type: array
                        size:
                          description: Size is the pool's number of copies or shards after the change.
                          type: integer
                        token:
                          description: Token is the value of the annotation holdfast.io/approve that approves the change.
                          type: string
                        what:
                          type: string
                      required:
                      - copies
                      - token
                      - what
                      type: object
                    reasons:
                      description: Reasons explain the pool's settings.
                      items:
                        type: string
                      type: array
                    size:
                      type: integer
                    type:
                      type: string
                  required:
                  - name
                  type: object
                type: array
              secureEndpoint:
                description: SecureEndpoint is the store's HTTPS URL inside of Kubernetes.
                type: string
              used:
                description: Used is the total size of all objects.
                type: string
            type: object
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: at most 40 characters, because this name is the prefix of the names of the daemons'' Kubernetes objects'
          rule: self.metadata.name.size() <= 40
        - message: 'metadata.name: must not contain dots, because this name is part of the gateways'' host name'
          rule: '!self.metadata.name.contains(''.'')'
        - message: 'metadata.name: Ceph reserves the name default: choose another name'
          rule: self.metadata.name != 'default'
    served: true
    storage: true
    subresources:
      status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: cephobjectstoreusers.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: CephObjectStoreUser
    listKind: CephObjectStoreUserList
    plural: cephobjectstoreusers
    singular: cephobjectstoreuser
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.store
      name: Store
      type: string
    - jsonPath: .status.secretName
      name: Secret
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Waits for
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: CephObjectStoreUser is a user of an object store, whose key is in a Secret.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: CephObjectStoreUserSpec is the desired state of an S3 user.
            properties:
              capabilities:
                additionalProperties:
                  description: Capability is the access that a user has to one part of the admin API.
                  maxLength: 20
                  type: string
                  x-kubernetes-validations:
                  - message: 'spec.capabilities: want ''*'', read, write or ''read, write'''
                    rule: self in ['*', 'read', 'write', 'read, write']
                description: 'Capabilities grant access to the gateway''s admin API, by type: "buckets: read". S3 access needs none.'
                maxProperties: 20
                type: object
                x-kubernetes-validations:
                - message: 'spec.capabilities: want users, buckets, metadata, usage, zone, roles, info, user-policy, ratelimit, amz-cache, bilog, mdlog, datalog or oidc-provider'
                  rule: self.all(k, k in ['user', 'users', 'bucket', 'buckets', 'metadata', 'usage', 'zone', 'roles', 'info', 'user-policy', 'ratelimit', 'amz-cache', 'bilog', 'mdlog', 'datalog', 'oidc-provider'])
                - message: 'spec.capabilities: user is an alias of users, and bucket is an alias of buckets: set only one of each pair'
                  rule: '!(''user'' in self && ''users'' in self) && !(''bucket'' in self && ''buckets'' in self)'
              clusterNamespace:
                maxLength: 253
                type: string
                x-kubernetes-validations:
                - message: 'spec.clusterNamespace: a user must be in the namespace of its store: leave it out'
                  rule: self == ''
              displayName:
                maxLength: 253
                type: string
              keys:
                description: Keys supplies the user's keys instead of a generated one. All other keys of the user are revoked.
                items:
                  description: UserKeySpec selects the Secret entries that contain the access key and the secret key.
                  properties:
                    accessKeyRef:
                      description: SecretKeySelector selects a key of a Secret.
                      properties:
                        key:
                          description: The key of the secret to select from.  Must be a valid secret key.
                          type: string
                        name:
                          default: ""
                          description: |-
                            Name of the referent.
                            This field is effectively required, but due to backwards compatibility is
                            allowed to be empty. Instances of this type with an empty value here are
                            almost certainly wrong.
                            More info: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names
                          type: string
                        optional:
                          description: Specify whether the Secret or its key must be defined
                          type: boolean
                      required:
                      - key
                      type: object
                      x-kubernetes-map-type: atomic
                    secretKeyRef:
                      description: SecretKeySelector selects a key of a Secret.
                      properties:
                        key:
                          description: The key of the secret to select from.  Must be a valid secret key.
                          type: string
                        name:
                          default: ""
                          description: |-
                            Name of the referent.
                            This field is effectively required, but due to backwards compatibility is
                            allowed to be empty. Instances of this type with an empty value here are
                            almost certainly wrong.
                            More info: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names
                          type: string
                        optional:
                          description: Specify whether the Secret or its key must be defined
                          type: boolean
                      required:
                      - key
                      type: object
                      x-kubernetes-map-type: atomic
                  required:
                  - accessKeyRef
                  - secretKeyRef
                  type: object
                maxItems: 10
                type: array
              quotas:
                description: UserQuotaSpec limits a user's total usage across all buckets.
                properties:
                  maxBuckets:
                    description: MaxBuckets defaults to 1000.
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.quotas.maxBuckets: want 1 or more'
                      rule: self >= 1
                  maxObjects:
                    format: int64
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.quotas.maxObjects: want 0 (no limit) or more'
                      rule: self >= 0
                  maxSize:
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.quotas.maxSize: want a size such as 10Gi or 500GB'
                      rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                type: object
              store:
                description: Store is the CephObjectStore that the user belongs to.
                maxLength: 253
                type: string
                x-kubernetes-validations:
                - message: 'spec.store: want the name of a CephObjectStore'
                  rule: self != ''
                - message: 'spec.store: cannot be changed: create another CephObjectStoreUser for the other store'
                  rule: self == oldSelf
            required:
            - store
            type: object
          status:
            default: {}
            description: CephObjectStoreUserStatus is the observed state of an S3 user.
            properties:
              conditions:
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              secretName:
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: holdfast-admin and claim.* are reserved for Holdfast''s own users: choose another name'
          rule: self.metadata.name != 'holdfast-admin' && !self.metadata.name.startsWith('claim.')
    served: true
    storage: true
    subresources:
      status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and so the links to other clusters
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: mirrorpeers.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: MirrorPeer
    listKind: MirrorPeerList
    plural: mirrorpeers
    singular: mirrorpeer
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.used
      name: Used
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: State
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          MirrorPeer links this cluster to another one, with or without Kubernetes, so that each can keep standby copies of the other's volumes.
          Deleting it revokes the peer, and keeps the copies.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: MirrorPeerSpec specifies a link, and its limits.
            properties:
              address:
                description: Address is the HOST:PORT at which the cluster that invites is reached. It defaults to that of the Service, or of the token.
                maxLength: 300
                type: string
              bandwidthLimit:
                anyOf:
                - type: integer
                - type: string
                description: BandwidthLimit is the most bytes that this cluster sends to the peer in a second, such as 5Mi.
                pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
              invite:
                description: Invite makes this the cluster that listens. The other one may be behind NAT.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations configure the load balancer.
                    type: object
                  nodePort:
                    description: NodePort defaults to a free one.
                    format: int32
                    type: integer
                  serviceType:
                    description: ServiceType defaults to LoadBalancer.
                    enum:
                    - LoadBalancer
                    - NodePort
                    - ClusterIP
                    type: string
                type: object
              keep:
                description: 'Keep is the rule for the snapshots of the copies. The default is {hourly: 24, daily: 7, weekly: 4}.'
                properties:
                  daily:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  hourly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  monthly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  weekly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  yearly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: 'want the number to keep for at least one period, as in {daily: 7}'
                  rule: self.?hourly.orValue(0) + self.?daily.orValue(0) + self.?weekly.orValue(0) + self.?monthly.orValue(0) + self.?yearly.orValue(0) > 0
              namespaces:
                description: |-
                  Namespaces may send claims to the peer, and get the copies of the peer's namespaces of the same names. The first one also gets the
                  copies of volumes that have no claim.
                items:
                  pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                  type: string
                maxItems: 256
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              passphraseSecretName:
                description: |-
                  PassphraseSecretName names a Secret in this namespace whose values are the other cluster's passphrases, or files of `holdfast keys
                  export`. The operator uses them once for each encrypted copy, which it then stores under the passphrase of the StorageClass.
                maxLength: 253
                type: string
              space:
                anyOf:
                - type: integer
                - type: string
                description: Space limits the peer's copies and their snapshots in this cluster, before replication. That includes the changes that it sends back.
                pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
              storageClassNames:
                description: StorageClassNames has a class of RBD and one of CephFS for the peer's copies. Without one, copies of that type are refused.
                items:
                  type: string
                maxItems: 2
                type: array
                x-kubernetes-list-type: set
              tokenSecretName:
                description: |-
                  TokenSecretName names a Secret in this namespace, whose key "token" has the other cluster's invitation. A new token replaces the link.
                  With spec.invite, the operator creates the Secret.
                maxLength: 253
                minLength: 1
                type: string
            required:
            - namespaces
            - space
            - tokenSecretName
            type: object
            x-kubernetes-validations:
            - message: 'spec.invite: cannot be added or removed: create the MirrorPeer again'
              rule: has(self.invite) == has(oldSelf.invite)
            - message: 'spec.address: is required for a NodePort'
              rule: self.?invite.?serviceType.orValue('LoadBalancer') != 'NodePort' || has(self.address)
          status:
            default: {}
            description: MirrorPeerStatus is the observed state of a link.
            properties:
              conditions:
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              deleteRequest:
                description: DeleteRequest is the last value of the annotation holdfast.io/delete-copy that was carried out.
                type: string
              mirrors:
                description: Mirrors are the volumes that this cluster sends to the peer, and the copies that it gets.
                items:
                  description: ClaimMirror is the state of a mirrored volume in this cluster.
                  properties:
                    claim:
                      description: Claim is NAMESPACE/NAME. The claim of a copy may not exist here.
                      type: string
                    complete:
                      description: Complete is the time of the data in the newest complete copy.
                      format: date-time
                      type: string
                    id:
                      type: string
                    message:
                      type: string
                    peer:
                      type: string
                    percent:
                      description: Percent is the progress of a transfer.
                      type: integer
                    reason:
                      description: Reason and Message describe a problem, or why a copy gets no more updates.
                      type: string
                    role:
                      description: Role is primary or copy. It is empty if the mirror could not start.
                      type: string
                    unsentSnapshot:
                      description: UnsentSnapshot has the content that the volume had when the peer's promotion made it the copy. It never expires.
                      type: string
                  required:
                  - peer
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              renewRequest:
                description: RenewRequest is the last value of the annotation holdfast.io/renew-invitation that was carried out.
                type: string
              used:
                anyOf:
                - type: integer
                - type: string
                description: Used is the part of spec.space that the copies occupy.
                pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: use at most 40 letters, digits and dashes, and not ''none'''
          rule: self.metadata.name.matches('^[a-z0-9-]{1,40}$') && self.metadata.name != 'none'
    served: true
    storage: true
    subresources:
      status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and so the SMB and NFS shares
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: shares.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: Share
    listKind: ShareList
    plural: shares
    singular: share
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.claimName
      name: Claim
      type: string
    - jsonPath: .status.address
      name: Address
      type: string
    - jsonPath: .status.smb.state
      name: SMB
      type: string
    - jsonPath: .status.nfs.state
      name: NFS
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      type: string
    - jsonPath: .status.node
      name: Node
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          Share offers a CephFS claim of its namespace over SMB or NFS, under the Share's name. Deleting a Share disconnects its clients, and does
          not delete the claim.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: ShareSpec specifies a claim, and who may use it.
            properties:
              claimName:
                description: ClaimName names a CephFS claim of this namespace with the access mode ReadWriteMany. Pods can use it at the same time.
                maxLength: 253
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                type: string
                x-kubernetes-validations:
                - message: 'cannot be changed: create another Share'
                  rule: self == oldSelf
              nfs:
                description: ShareNFS names the clients of a share. NFS has no passwords and no encryption.
                properties:
                  allow:
                    description: |-
                      Allow lists the networks or addresses that may mount the share, such as 192.168.1.0/24. With a load balancer, a network does not
                      include the addresses and podCIDRs of the nodes.
                    items:
                      maxLength: 49
                      type: string
                    maxItems: 100
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  allowPods:
                    description: |-
                      AllowPods confirms that the pods of all tenants may mount the share. Without it, a new network that has the addresses of pods is
                      refused, unless the Service has the type ClusterIP.
                    type: boolean
                  noRootSquash:
                    description: NoRootSquash gives the clients' root all rights, instead of those of nobody.
                    type: boolean
                  readOnly:
                    type: boolean
                required:
                - allow
                type: object
              resources:
                description: Resources are the requests and limits of the server's pod. By default, it requests 100m of CPU and 512Mi of memory.
                properties:
                  claims:
                    description: |-
                      Claims lists the names of resources, defined in spec.resourceClaims,
                      that are used by this container.

                      This field depends on the
                      DynamicResourceAllocation feature gate.

                      This field is immutable. It can only be set for containers.
                    items:
                      description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                      properties:
                        name:
                          description: |-
                            Name must match the name of one entry in pod.spec.resourceClaims of
                            the Pod where this field is used. It makes that resource available
                            inside a container.
                          type: string
                        request:
                          description: |-
                            Request is the name chosen for a request in the referenced claim.
                            If empty, everything from the claim is made available, otherwise
                            only the result of this request.
                          type: string
                      required:
                      - name
                      type: object
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  limits:
                    additionalProperties:
                      anyOf:
                      - type: integer
                      - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                      x-kubernetes-int-or-string: true
                    description: |-
                      Limits describes the maximum amount of compute resources allowed.
                      More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                    type: object
                  requests:
                    additionalProperties:
                      anyOf:
                      - type: integer
                      - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                      x-kubernetes-int-or-string: true
                    description: |-
                      Requests describes the minimum amount of compute resources required.
                      If Requests is omitted for a container, it defaults to Limits if that is explicitly specified,
                      otherwise to an implementation-defined value. Requests cannot exceed Limits.
                      More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                    type: object
                type: object
              service:
                description: ShareService configures the share's Service, which is in the operator's namespace.
                properties:
                  allocateLoadBalancerNodePorts:
                    description: |-
                      AllocateLoadBalancerNodePorts also opens the share on a port of its node, as the load balancers of some clouds require. That port
                      ignores loadBalancerSourceRanges, and stays open until the Share is deleted.
                    type: boolean
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations configure the load balancer, for example its address.
                    type: object
                  loadBalancerClass:
                    description: LoadBalancerClass selects one of several load balancers. Kubernetes does not allow a change.
                    type: string
                  loadBalancerSourceRanges:
                    description: |-
                      LoadBalancerSourceRanges lists the networks that the load balancer admits. The default is the networks of nfs.allow, and for SMB the
                      private networks.
                    items:
                      type: string
                    maxItems: 100
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  type:
                    description: Type defaults to LoadBalancer. With ClusterIP, only pods and nodes reach the share.
                    enum:
                    - LoadBalancer
                    - ClusterIP
                    type: string
                type: object
                x-kubernetes-validations:
                - message: loadBalancerSourceRanges and loadBalancerClass need the type LoadBalancer
                  rule: self.?type.orValue('LoadBalancer') == 'LoadBalancer' || !has(self.loadBalancerSourceRanges) && !has(self.loadBalancerClass)
              smb:
                description: ShareSMB names the users of a share.
                properties:
                  prepareFiles:
                    description: |-
                      PrepareFiles lets the users in write change all files, whoever has created them. All files and folders, also later ones, get an ACL
                      that lets these users and the file's group read and change them. If the field is not set and the claim is empty when it is
                      shared, only the files that the users can already read get the ACL, so private files stay private.
                    type: boolean
                  read:
                    description: Read lists the users who may only read.
                    items:
                      maxLength: 32
                      pattern: ^[a-z][a-z0-9._-]*$
                      type: string
                    maxItems: 200
                    type: array
                    x-kubernetes-list-type: set
                  timeMachine:
                    description: TimeMachine lets Macs use the share for their backups.
                    type: boolean
                  usersSecret:
                    default: holdfast-share-users
                    description: |-
                      UsersSecret names a Secret of this namespace whose keys are the users' names, and whose values are their passwords. For another name
                      than the default, the operator needs a Role that lets it get the Secret.
                    maxLength: 253
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    type: string
                  write:
                    description: Write lists the users who may read and write.
                    items:
                      maxLength: 32
                      pattern: ^[a-z][a-z0-9._-]*$
                      type: string
                    maxItems: 200
                    type: array
                    x-kubernetes-list-type: set
                type: object
                x-kubernetes-validations:
                - message: 'an SMB share has no guests: name its users in write or read'
                  rule: size(self.?write.orValue([])) + size(self.?read.orValue([])) > 0
                - message: 'a user is in both write and read: choose one; write includes reading'
                  rule: '!has(self.write) || !has(self.read) || self.write.all(name, !(name in self.read))'
                - message: timeMachine needs a user in write
                  rule: '!self.?timeMachine.orValue(false) || size(self.?write.orValue([])) > 0'
            required:
            - claimName
            type: object
            x-kubernetes-validations:
            - message: 'choose a protocol: smb, nfs or both'
              rule: has(self.smb) || has(self.nfs)
            - message: 'only one protocol may write, because SMB and NFS do not see each other''s locks: set nfs.readOnly, or move the users to smb.read'
              rule: '!has(self.nfs) || self.nfs.?readOnly.orValue(false) || size(self.?smb.?write.orValue([])) == 0'
          status:
            default: {}
            description: ShareStatus is the observed state of a share.
            properties:
              address:
                description: Address is the IP address or host name for clients.
                type: string
              conditions:
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              nfs:
                description: ShareEndpoint is the state of one protocol of a share.
                properties:
                  clientCount:
                    description: ClientCount is missing if the clients are unknown.
                    type: integer
                  clients:
                    description: Clients lists up to 50 connected clients.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  limits:
                    description: Limits describes what clients cannot do, such as the locks that they do not share with pods, and the alternatives.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  path:
                    description: Path is the source for a client's mount, such as //192.168.1.50/photos or 192.168.1.50:/photos.
                    type: string
                  reason:
                    type: string
                  state:
                    description: State is available, recovering, starting, unavailable or unknown.
                    type: string
                required:
                - state
                type: object
              node:
                description: Node runs the server.
                type: string
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              server:
                description: Server is the name of the share's Service and Deployment in the operator's namespace.
                type: string
              smb:
                description: ShareEndpoint is the state of one protocol of a share.
                properties:
                  clientCount:
                    description: ClientCount is missing if the clients are unknown.
                    type: integer
                  clients:
                    description: Clients lists up to 50 connected clients.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  limits:
                    description: Limits describes what clients cannot do, such as the locks that they do not share with pods, and the alternatives.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  path:
                    description: Path is the source for a client's mount, such as //192.168.1.50/photos or 192.168.1.50:/photos.
                    type: string
                  reason:
                    type: string
                  state:
                    description: State is available, recovering, starting, unavailable or unknown.
                    type: string
                required:
                - state
                type: object
              space:
                description: Space is Available, NearlyFull or Full. It is missing if the claim's free space is unknown.
                type: string
              warnings:
                description: Warnings describes what should be changed, although the share works.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: use at most 40 characters'
          rule: size(self.metadata.name) <= 40
    served: true
    storage: true
    subresources:
      status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and so the schedules of snapshots and backups
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: volumeprotections.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: VolumeProtection
    listKind: VolumeProtectionList
    plural: volumeprotections
    singular: volumeprotection
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: State
      type: string
    - jsonPath: .status.run.action
      name: Running
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Waits for
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          VolumeProtection takes snapshots and backups of the claims in its namespace on a schedule. Deleting it deletes neither the snapshots nor
          the backups.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: VolumeProtectionSpec selects claims, and specifies their snapshots and backups.
            properties:
              backupOptions:
                description: BackupOptions are the settings of the backups in addition to their rule.
                properties:
                  at:
                    description: At is the time of day at which scheduled backups start, in UTC, such as "02:30". The default is midnight.
                    pattern: ^([01]?[0-9]|2[0-3]):[0-5][0-9]$
                    type: string
                  bandwidthLimit:
                    anyOf:
                    - type: integer
                    - type: string
                    description: BandwidthLimit is the most bytes that a backup sends to the repository in a second, such as 5Mi.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                  exclude:
                    description: |-
                      Exclude lists the paths that are left out. One that starts with a slash starts at the volume's root, and the others match at any
                      depth. *, ? and [] match within a name. Block volumes are backed up whole.
                    items:
                      maxLength: 255
                      minLength: 1
                      type: string
                    maxItems: 100
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              backups:
                description: Backups is the rule for backups. Without it, backups run only on request.
                properties:
                  daily:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  hourly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  monthly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  weekly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  yearly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: 'want the number to keep for at least one period, as in {daily: 7}'
                  rule: self.?hourly.orValue(0) + self.?daily.orValue(0) + self.?weekly.orValue(0) + self.?monthly.orValue(0) + self.?yearly.orValue(0) > 0
              bucketSelector:
                description: BucketSelector selects ObjectBucketClaims in the same way. They get backups, but neither snapshots nor a mirror.
                properties:
                  matchExpressions:
                    description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                    items:
                      description: |-
                        A label selector requirement is a selector that contains values, a key, and an operator that
                        relates the key and values.
                      properties:
                        key:
                          description: key is the label key that the selector applies to.
                          type: string
                        operator:
                          description: |-
                            operator represents a key's relationship to a set of values.
                            Valid operators are In, NotIn, Exists and DoesNotExist.
                          type: string
                        values:
                          description: |-
                            values is an array of string values. If the operator is In or NotIn,
                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                            the values array must be empty. This array is replaced during a strategic
                            merge patch.
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                      required:
                      - key
                      - operator
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  matchLabels:
                    additionalProperties:
                      type: string
                    description: |-
                      matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                      map is equivalent to an element of matchExpressions, whose key field is "key", the
                      operator is "In", and the values array contains only "value". The requirements are ANDed.
                    type: object
                type: object
                x-kubernetes-map-type: atomic
              job:
                description: BackupJobSpec configures the Jobs that back up, test and restore.
                properties:
                  nodeSelector:
                    additionalProperties:
                      type: string
                    type: object
                  resources:
                    description: ResourceRequirements describes the compute resource requirements.
                    properties:
                      claims:
                        description: |-
                          Claims lists the names of resources, defined in spec.resourceClaims,
                          that are used by this container.

                          This field depends on the
                          DynamicResourceAllocation feature gate.

                          This field is immutable. It can only be set for containers.
                        items:
                          description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                          properties:
                            name:
                              description: |-
                                Name must match the name of one entry in pod.spec.resourceClaims of
                                the Pod where this field is used. It makes that resource available
                                inside a container.
                              type: string
                            request:
                              description: |-
                                Request is the name chosen for a request in the referenced claim.
                                If empty, everything from the claim is made available, otherwise
                                only the result of this request.
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                      limits:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: |-
                          Limits describes the maximum amount of compute resources allowed.
                          More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: |-
                          Requests describes the minimum amount of compute resources required.
                          If Requests is omitted for a container, it defaults to Limits if that is explicitly specified,
                          otherwise to an implementation-defined value. Requests cannot exceed Limits.
                          More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                        type: object
                    type: object
                  runAs:
                    description: |-
                      RunAs is the user of the Jobs, for a namespace that enforces the Pod Security level restricted. By default they run as root, within
                      the level baseline.
                    properties:
                      group:
                        format: int64
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                      supplementalGroups:
                        items:
                          format: int64
                          type: integer
                        type: array
                        x-kubernetes-list-type: atomic
                      user:
                        format: int64
                        maximum: 2147483647
                        minimum: 1
                        type: integer
                    required:
                    - group
                    - user
                    type: object
                  timeoutHours:
                    description: TimeoutHours limits the duration of a run. The default is 24.
                    maximum: 1000
                    minimum: 1
                    type: integer
                  tolerations:
                    items:
                      description: |-
                        The pod this Toleration is attached to tolerates any taint that matches
                        the triple <key,value,effect> using the matching operator <operator>.
                      properties:
                        effect:
                          description: |-
                            Effect indicates the taint effect to match. Empty means match all taint effects.
                            When specified, allowed values are NoSchedule, PreferNoSchedule and NoExecute.
                          type: string
                        key:
                          description: |-
                            Key is the taint key that the toleration applies to. Empty means match all taint keys.
                            If the key is empty, operator must be Exists; this combination means to match all values and all keys.
                          type: string
                        operator:
                          description: |-
                            Operator represents a key's relationship to the value.
                            Valid operators are Exists, Equal, Lt, and Gt. Defaults to Equal.
                            Exists is equivalent to wildcard for value, so that a pod can
                            tolerate all taints of a particular category.
                            Lt and Gt perform numeric comparisons (requires feature gate TaintTolerationComparisonOperators).
                          type: string
                        tolerationSeconds:
                          description: |-
                            TolerationSeconds represents the period of time the toleration (which must be
                            of effect NoExecute, otherwise this field is ignored) tolerates the taint. By default,
                            it is not set, which means tolerate the taint forever (do not evict). Zero and
                            negative values will be treated as 0 (evict immediately) by the system.
                          format: int64
                          type: integer
                        value:
                          description: |-
                            Value is the taint value the toleration matches to.
                            If the operator is Exists, the value should be empty, otherwise just a regular string.
                          type: string
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              mirror:
                description: MirrorSpec keeps a standby copy of each claim in another cluster.
                properties:
                  peer:
                    description: Peer names a MirrorPeer that lists this namespace.
                    pattern: ^[a-z0-9-]{1,40}$
                    type: string
                  schedule:
                    description: Schedule defaults to the shortest period of spec.snapshots, or else to hourly.
                    enum:
                    - quarter-hourly
                    - hourly
                    - daily
                    - weekly
                    type: string
                required:
                - peer
                type: object
              repository:
                description: Repository stores the backups. The first backup creates it if needed.
                properties:
                  claimName:
                    description: ClaimName names a claim in this namespace that is mounted at /repository, for a repository in a directory, such as an NFS share.
                    maxLength: 253
                    type: string
                  secretName:
                    description: |-
                      SecretName names a Secret in this namespace with restic's environment variables: RESTIC_REPOSITORY, RESTIC_PASSWORD, and those of the
                      storage, such as AWS_ACCESS_KEY_ID. It may also have the files ca.crt, ssh-privatekey and known_hosts.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - secretName
                type: object
              selector:
                description: Selector selects claims in this namespace by their labels. {} selects all of them.
                properties:
                  matchExpressions:
                    description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                    items:
                      description: |-
                        A label selector requirement is a selector that contains values, a key, and an operator that
                        relates the key and values.
                      properties:
                        key:
                          description: key is the label key that the selector applies to.
                          type: string
                        operator:
                          description: |-
                            operator represents a key's relationship to a set of values.
                            Valid operators are In, NotIn, Exists and DoesNotExist.
                          type: string
                        values:
                          description: |-
                            values is an array of string values. If the operator is In or NotIn,
                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                            the values array must be empty. This array is replaced during a strategic
                            merge patch.
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                      required:
                      - key
                      - operator
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  matchLabels:
                    additionalProperties:
                      type: string
                    description: |-
                      matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                      map is equivalent to an element of matchExpressions, whose key field is "key", the
                      operator is "In", and the values array contains only "value". The requirements are ANDed.
                    type: object
                type: object
                x-kubernetes-map-type: atomic
              snapshots:
                description: Snapshots is the rule for VolumeSnapshots.
                properties:
                  daily:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  hourly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  monthly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  weekly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                  yearly:
                    maximum: 10000
                    minimum: 0
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: 'spec.snapshots: want at most 80 snapshots in total, because CephFS limits the snapshots of a volume'
                  rule: self.?hourly.orValue(0) + self.?daily.orValue(0) + self.?weekly.orValue(0) + self.?monthly.orValue(0) + self.?yearly.orValue(0) <= 80
                - message: 'want the number to keep for at least one period, as in {daily: 7}'
                  rule: self.?hourly.orValue(0) + self.?daily.orValue(0) + self.?weekly.orValue(0) + self.?monthly.orValue(0) + self.?yearly.orValue(0) > 0
              suspend:
                description: Suspend stops the schedules and the expiry of snapshots. A run in progress finishes.
                type: boolean
              volumeSnapshotClassName:
                description: VolumeSnapshotClassName is the class of the snapshots, for the claims of its driver. By default the operator chooses a class.
                maxLength: 253
                type: string
            type: object
            x-kubernetes-validations:
            - message: 'spec: want snapshots, or a repository for backups, or a mirror'
              rule: has(self.snapshots) || has(self.repository) || has(self.mirror)
            - message: 'spec.selector: is required, unless there is a bucketSelector'
              rule: has(self.selector) || has(self.bucketSelector)
            - message: 'spec.repository: is required for spec.bucketSelector'
              rule: '!has(self.bucketSelector) || has(self.repository)'
            - message: 'spec.repository: is required for spec.backups'
              rule: '!has(self.backups) || has(self.repository)'
            - message: 'spec.backupOptions.at: a rule with hourly backups has no time of day'
              rule: '!has(self.backupOptions) || !has(self.backupOptions.at) || self.?backups.?hourly.orValue(0) == 0'
          status:
            default: {}
            description: VolumeProtectionStatus is the observed state of the snapshots and backups.
            properties:
              claims:
                description: Claims are the selected claims that are bound.
                items:
                  description: ProtectedClaim is the state of one claim's snapshots and backups.
                  properties:
                    backupFailure:
                      description: BackupFailure is set if the last backup failed.
                      properties:
                        count:
                          description: Count is the number of runs that failed in a row.
                          type: integer
                        message:
                          type: string
                        time:
                          format: date-time
                          type: string
                      required:
                      - count
                      - message
                      - time
                      type: object
                    backupLate:
                      description: BackupLate is true while the scheduled backup is overdue.
                      type: boolean
                    backupRequest:
                      description: BackupRequest is the last value of the annotation holdfast.io/backup-now for which a backup has finished or failed.
                      type: string
                    bucket:
                      description: Bucket is the bucket of an ObjectBucketClaim.
                      type: string
                    keptSnapshot:
                      description: |-
                        KeptSnapshot is the VolumeSnapshot of that backup, with which the next backup finds the changed files. It may be deleted; the next
                        backup then reads all files.
                      type: string
                    keptSnapshotReleased:
                      description: KeptSnapshotReleased is the reason why the operator has deleted that VolumeSnapshot.
                      type: string
                    lastBackup:
                      description: LastBackup is the time of the snapshot in the last good backup.
                      format: date-time
                      type: string
                    lastBackupID:
                      description: LastBackupID is the ID of that backup in restic.
                      type: string
                    lastScheduledBackup:
                      description: LastScheduledBackup is like LastBackup, but ignores the backups on request.
                      format: date-time
                      type: string
                    lastSnapshot:
                      format: date-time
                      type: string
                    lastTest:
                      description: LastTest is the time of the last successful test that restored samples of this claim.
                      format: date-time
                      type: string
                    mirror:
                      description: Mirror is set if the claim is mirrored. While it is the copy, its snapshots and backups pause.
                      properties:
                        claim:
                          description: Claim is NAMESPACE/NAME. The claim of a copy may not exist here.
                          type: string
                        complete:
                          description: Complete is the time of the data in the newest complete copy.
                          format: date-time
                          type: string
                        id:
                          type: string
                        message:
                          type: string
                        peer:
                          type: string
                        percent:
                          description: Percent is the progress of a transfer.
                          type: integer
                        reason:
                          description: Reason and Message describe a problem, or why a copy gets no more updates.
                          type: string
                        role:
                          description: Role is primary or copy. It is empty if the mirror could not start.
                          type: string
                        unsentSnapshot:
                          description: UnsentSnapshot has the content that the volume had when the peer's promotion made it the copy. It never expires.
                          type: string
                      required:
                      - peer
                      type: object
                    name:
                      description: Name starts with obc/ for an ObjectBucketClaim.
                      type: string
                    readAll:
                      description: ReadAll is the reason why the last good backup skipped no file. It is empty for a first backup, and for a block volume.
                      type: string
                    scheduledSince:
                      description: ScheduledSince is the time since which the claim has a rule for backups.
                      format: date-time
                      type: string
                    snapshotError:
                      type: string
                    snapshots:
                      description: Snapshots is the number of scheduled snapshots that are ready.
                      type: integer
                    type:
                      description: Type is rbd, cephfs or bucket. It is empty for a volume of another driver.
                      type: string
                    uid:
                      description: |-
                        UID is a type that holds unique ID values, including UUIDs.  Because we
                        don't ONLY use UUIDs, this is an alias to string.  Being a type captures
                        intent and helps make sure that UIDs and names do not get conflated.
                      type: string
                    wiped:
                      description: |-
                        Wiped is true if a scheduled backup found the claim empty, although it had files before. A backup on request confirms that it should
                        be empty.
                      type: boolean
                  required:
                  - name
                  - uid
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              conditions:
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              repository:
                description: BackupRepositoryStatus is the state of a VolumeProtection's repository.
                properties:
                  appendOnly:
                    description: AppendOnly is true if the repository refused deletions during the last backup, so that no backup expires.
                    type: boolean
                  damaged:
                    description: |-
                      Damaged is true if a test, a backup or a VolumeRestore has found damaged data. No backup expires, and tests read all data, until one
                      passes.
                    type: boolean
                  id:
                    description: ID is restic's ID of the repository. Once it is known, runs refuse to use or create another repository.
                    type: string
                  lastTest:
                    description: LastTest is the time of the last successful test.
                    format: date-time
                    type: string
                  local:
                    description: Local is true if the repository is stored in the Ceph cluster of the claims, and would be lost with it.
                    type: boolean
                  source:
                    description: Source is the spec.repository that this status describes.
                    properties:
                      claimName:
                        description: ClaimName names a claim in this namespace that is mounted at /repository, for a repository in a directory, such as an NFS share.
                        maxLength: 253
                        type: string
                      secretName:
                        description: |-
                          SecretName names a Secret in this namespace with restic's environment variables: RESTIC_REPOSITORY, RESTIC_PASSWORD, and those of the
                          storage, such as AWS_ACCESS_KEY_ID. It may also have the files ca.crt, ssh-privatekey and known_hosts.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - secretName
                    type: object
                  testFailure:
                    description: TestFailure is set if the last test, or the pruning after it, failed.
                    properties:
                      count:
                        description: Count is the number of runs that failed in a row.
                        type: integer
                      message:
                        type: string
                      time:
                        format: date-time
                        type: string
                    required:
                    - count
                    - message
                    - time
                    type: object
                  testRequest:
                    description: TestRequest is the last value of the annotation holdfast.io/test-now for which a test has finished or failed.
                    type: string
                type: object
              retention:
                description: RetentionStatus has the rules by which snapshots and backups expire. A shorter rule in the spec takes effect after a week.
                properties:
                  backups:
                    description: |-
                      RetentionRule is the number of hours, days, weeks, months and years of which one item is kept. The shortest of these periods is also the
                      schedule. Periods are in UTC.
                    properties:
                      daily:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      hourly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      monthly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      weekly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      yearly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                    type: object
                    x-kubernetes-validations:
                    - message: 'want the number to keep for at least one period, as in {daily: 7}'
                      rule: self.?hourly.orValue(0) + self.?daily.orValue(0) + self.?weekly.orValue(0) + self.?monthly.orValue(0) + self.?yearly.orValue(0) > 0
                  next:
                    description: RetentionRules are the rules for snapshots and for backups.
                    properties:
                      backups:
                        description: |-
                          RetentionRule is the number of hours, days, weeks, months and years of which one item is kept. The shortest of these periods is also the
                          schedule. Periods are in UTC.
                        properties:
                          daily:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          hourly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          monthly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          weekly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          yearly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                        type: object
                        x-kubernetes-validations:
                        - message: 'want the number to keep for at least one period, as in {daily: 7}'
                          rule: self.?hourly.orValue(0) + self.?daily.orValue(0) + self.?weekly.orValue(0) + self.?monthly.orValue(0) + self.?yearly.orValue(0) > 0
                      snapshots:
                        description: |-
                          RetentionRule is the number of hours, days, weeks, months and years of which one item is kept. The shortest of these periods is also the
                          schedule. Periods are in UTC.
                        properties:
                          daily:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          hourly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          monthly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          weekly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                          yearly:
                            maximum: 10000
                            minimum: 0
                            type: integer
                        type: object
                        x-kubernetes-validations:
                        - message: 'want the number to keep for at least one period, as in {daily: 7}'
                          rule: self.?hourly.orValue(0) + self.?daily.orValue(0) + self.?weekly.orValue(0) + self.?monthly.orValue(0) + self.?yearly.orValue(0) > 0
                    type: object
                  snapshots:
                    description: |-
                      RetentionRule is the number of hours, days, weeks, months and years of which one item is kept. The shortest of these periods is also the
                      schedule. Periods are in UTC.
                    properties:
                      daily:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      hourly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      monthly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      weekly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                      yearly:
                        maximum: 10000
                        minimum: 0
                        type: integer
                    type: object
                    x-kubernetes-validations:
                    - message: 'want the number to keep for at least one period, as in {daily: 7}'
                      rule: self.?hourly.orValue(0) + self.?daily.orValue(0) + self.?weekly.orValue(0) + self.?monthly.orValue(0) + self.?yearly.orValue(0) > 0
                  until:
                    description: Until is the time at which the shorter rules in Next take effect.
                    format: date-time
                    type: string
                type: object
              run:
                description: Run is the backup or test in progress. One runs at a time.
                properties:
                  action:
                    description: Action is backup, test, find or restore.
                    type: string
                  claims:
                    description: Claims are the claim that is backed up, or the claims whose backups are tested.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  finished:
                    description: Finished is true once the result is recorded, while the objects are being deleted.
                    type: boolean
                  jobCreated:
                    description: JobCreated is the time at which the Job was created.
                    format: date-time
                    type: string
                  name:
                    description: Name is the name of the Job, and of its temporary claim and VolumeSnapshot.
                    type: string
                  request:
                    description: Request is the value that the annotation holdfast.io/backup-now or holdfast.io/test-now had at the start.
                    type: string
                  scheduled:
                    description: Scheduled is true for a backup that expires by the rule.
                    type: boolean
                  started:
                    format: date-time
                    type: string
                  waits:
                    description: Waits describes the current step.
                    type: string
                required:
                - action
                - name
                - started
                type: object
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: want at most 63 characters, because it is a label of the snapshots'
          rule: size(self.metadata.name) <= 63
    served: true
    storage: true
    subresources:
      status: {}
{{- end }}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all objects of its kind, and so the restores in progress
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: volumerestores.holdfast.io
spec:
  group: holdfast.io
  names:
    categories:
    - holdfast
    kind: VolumeRestore
    listKind: VolumeRestoreList
    plural: volumerestores
    singular: volumerestore
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.claim.name
      name: Claim
      type: string
    - jsonPath: .status.backup.time
      name: Backup
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: State
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          VolumeRestore creates a claim from a backup or a standby copy. No pod can use an incomplete claim, and none is overwritten. Deleting a
          VolumeRestore cancels a restore in progress, and does not delete the restored claim.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: VolumeRestoreSpec specifies a backup, and the claim to create from it.
            properties:
              backup:
                description: Backup selects the backup. By default it is the newest backup of the volume that has the new claim's name.
                properties:
                  at:
                    description: At is the latest time, such as 2027-01-05T12:00:00Z.
                    format: date-time
                    type: string
                  id:
                    description: ID is the ID of restic's snapshot, or at least its first 8 characters.
                    pattern: ^[0-9a-f]{8,64}$
                    type: string
                  type:
                    description: Type is needed only if volumes or buckets of several types have the same name.
                    enum:
                    - rbd
                    - cephfs
                    - bucket
                    type: string
                  volume:
                    description: Volume is the name of the claim that was backed up, or of a volume on a machine.
                    maxLength: 253
                    type: string
                type: object
              claim:
                description: |-
                  RestoredClaim describes the new claim. Its volumeMode is that of the backup. The backup of a bucket becomes an
                  ObjectBucketClaim, and needs a class for buckets.
                properties:
                  accessModes:
                    description: |-
                      AccessModes defaults to those of the claim that was backed up, if the class supports them. Otherwise it defaults to ReadWriteMany for a
                      class of CephFS, and to ReadWriteOnce for other classes.
                    items:
                      type: string
                    maxItems: 4
                    type: array
                    x-kubernetes-list-type: atomic
                  allowUnencrypted:
                    description: AllowUnencrypted permits a class without encryption for the backup of an encrypted volume.
                    type: boolean
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations are the claim's annotations, for example those by which Helm recognises the objects of a release.
                    type: object
                  bucketRules:
                    description: BucketRules also restores a bucket's public policy, lifecycle rules and default retention, which can publish, delete or lock objects.
                    type: boolean
                  labels:
                    additionalProperties:
                      type: string
                    description: |-
                      Labels defaults to the labels of the claim that was backed up, so that its VolumeProtection selects it again. The clone of a
                      standby copy gets none.
                    type: object
                  name:
                    maxLength: 253
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    type: string
                  size:
                    anyOf:
                    - type: integer
                    - type: string
                    description: Size defaults to the request of the claim that was backed up, and otherwise to the size of its volume.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                  storageClassName:
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                - storageClassName
                type: object
              fromMirror:
                description: FromMirror selects a standby copy of this namespace. It is promoted, unless clone is set.
                properties:
                  claimName:
                    description: ClaimName is the name of the claim or volume in the other cluster. It defaults to the new claim's.
                    maxLength: 253
                    type: string
                  clone:
                    description: Clone creates an independent claim, and the mirror continues. spec.backup.at selects an earlier state.
                    type: boolean
                  force:
                    description: Force promotes the newest complete copy without the other cluster. The Ready condition first shows its age, and how to confirm.
                    type: boolean
                  id:
                    description: ID is needed only if several copies have that name.
                    maxLength: 64
                    type: string
                  unsent:
                    description: Unsent clones the writes that this cluster had not sent when the other one was promoted by force.
                    type: boolean
                type: object
                x-kubernetes-validations:
                - message: a clone needs no force
                  rule: '!self.?force.orValue(false) || !self.?clone.orValue(false)'
                - message: unsent writes can only be cloned
                  rule: '!self.?unsent.orValue(false) || self.?clone.orValue(false)'
              job:
                description: BackupJobSpec configures the Jobs that back up, test and restore.
                properties:
                  nodeSelector:
                    additionalProperties:
                      type: string
                    type: object
                  resources:
                    description: ResourceRequirements describes the compute resource requirements.
                    properties:
                      claims:
                        description: |-
                          Claims lists the names of resources, defined in spec.resourceClaims,
                          that are used by this container.

                          This field depends on the
                          DynamicResourceAllocation feature gate.

                          This field is immutable. It can only be set for containers.
                        items:
                          description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                          properties:
                            name:
                              description: |-
                                Name must match the name of one entry in pod.spec.resourceClaims of
                                the Pod where this field is used. It makes that resource available
                                inside a container.
                              type: string
                            request:
                              description: |-
                                Request is the name chosen for a request in the referenced claim.
                                If empty, everything from the claim is made available, otherwise
                                only the result of this request.
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                      limits:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: |-
                          Limits describes the maximum amount of compute resources allowed.
                          More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: |-
                          Requests describes the minimum amount of compute resources required.
                          If Requests is omitted for a container, it defaults to Limits if that is explicitly specified,
                          otherwise to an implementation-defined value. Requests cannot exceed Limits.
                          More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                        type: object
                    type: object
                  runAs:
                    description: |-
                      RunAs is the user of the Jobs, for a namespace that enforces the Pod Security level restricted. By default they run as root, within
                      the level baseline.
                    properties:
                      group:
                        format: int64
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                      supplementalGroups:
                        items:
                          format: int64
                          type: integer
                        type: array
                        x-kubernetes-list-type: atomic
                      user:
                        format: int64
                        maximum: 2147483647
                        minimum: 1
                        type: integer
                    required:
                    - group
                    - user
                    type: object
                  timeoutHours:
                    description: TimeoutHours limits the duration of a run. The default is 24.
                    maximum: 1000
                    minimum: 1
                    type: integer
                  tolerations:
                    items:
                      description: |-
                        The pod this Toleration is attached to tolerates any taint that matches
                        the triple <key,value,effect> using the matching operator <operator>.
                      properties:
                        effect:
                          description: |-
                            Effect indicates the taint effect to match. Empty means match all taint effects.
                            When specified, allowed values are NoSchedule, PreferNoSchedule and NoExecute.
                          type: string
                        key:
                          description: |-
                            Key is the taint key that the toleration applies to. Empty means match all taint keys.
                            If the key is empty, operator must be Exists; this combination means to match all values and all keys.
                          type: string
                        operator:
                          description: |-
                            Operator represents a key's relationship to the value.
                            Valid operators are Exists, Equal, Lt, and Gt. Defaults to Equal.
                            Exists is equivalent to wildcard for value, so that a pod can
                            tolerate all taints of a particular category.
                            Lt and Gt perform numeric comparisons (requires feature gate TaintTolerationComparisonOperators).
                          type: string
                        tolerationSeconds:
                          description: |-
                            TolerationSeconds represents the period of time the toleration (which must be
                            of effect NoExecute, otherwise this field is ignored) tolerates the taint. By default,
                            it is not set, which means tolerate the taint forever (do not evict). Zero and
                            negative values will be treated as 0 (evict immediately) by the system.
                          format: int64
                          type: integer
                        value:
                          description: |-
                            Value is the taint value the toleration matches to.
                            If the operator is Exists, the value should be empty, otherwise just a regular string.
                          type: string
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              repository:
                description: BackupRepository is a restic repository.
                properties:
                  claimName:
                    description: ClaimName names a claim in this namespace that is mounted at /repository, for a repository in a directory, such as an NFS share.
                    maxLength: 253
                    type: string
                  secretName:
                    description: |-
                      SecretName names a Secret in this namespace with restic's environment variables: RESTIC_REPOSITORY, RESTIC_PASSWORD, and those of the
                      storage, such as AWS_ACCESS_KEY_ID. It may also have the files ca.crt, ssh-privatekey and known_hosts.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - secretName
                type: object
            required:
            - claim
            type: object
            x-kubernetes-validations:
            - message: 'spec: cannot be changed: create another VolumeRestore'
              rule: self == oldSelf
            - message: 'spec: want either a repository or fromMirror'
              rule: has(self.repository) != has(self.fromMirror)
            - message: 'spec.fromMirror: a copy has its own size, and only a clone can select an earlier state, with spec.backup.at'
              rule: '!has(self.fromMirror) || !has(self.claim.size) && !self.?backup.?volume.hasValue() && !self.?backup.?id.hasValue() && (self.fromMirror.?clone.orValue(false) || !self.?backup.?at.hasValue())'
          status:
            default: {}
            description: VolumeRestoreStatus is the progress of a restore.
            properties:
              backup:
                description: Backup is the backup that was found.
                properties:
                  block:
                    type: boolean
                  bucket:
                    description: OriginalBucket describes a bucket that was backed up.
                    properties:
                      maxObjects:
                        format: int64
                        type: integer
                      maxSize:
                        format: int64
                        type: integer
                      name:
                        description: Name is the spec.bucketName of its claim.
                        type: string
                    type: object
                  bytes:
                    format: int64
                    type: integer
                  claim:
                    description: Claim describes the claim that was backed up. It is missing for a machine's volume, and in the backups of older versions.
                    properties:
                      accessModes:
                        items:
                          type: string
                        type: array
                        x-kubernetes-list-type: atomic
                      labels:
                        additionalProperties:
                          type: string
                        type: object
                      request:
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                    type: object
                  encrypted:
                    type: boolean
                  id:
                    type: string
                  time:
                    format: date-time
                    type: string
                  volume:
                    type: string
                required:
                - bytes
                - id
                - time
                - volume
                type: object
              changed:
                description: Changed describes the metadata that could not be restored.
                type: string
              conditions:
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              interruptions:
                description: Interruptions counts the Jobs that stopped without a result. The third one fails the restore.
                type: integer
              mirrorSource:
                description: MirrorSource is the standby copy's volume, or the snapshot that is cloned.
                type: string
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              promoted:
                description: Promoted is true once the copy has become the primary.
                type: boolean
              run:
                description: BackupRun is a Job with its temporary objects. The operator records it before it creates them, and removes the record after them.
                properties:
                  action:
                    description: Action is backup, test, find or restore.
                    type: string
                  claims:
                    description: Claims are the claim that is backed up, or the claims whose backups are tested.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  finished:
                    description: Finished is true once the result is recorded, while the objects are being deleted.
                    type: boolean
                  jobCreated:
                    description: JobCreated is the time at which the Job was created.
                    format: date-time
                    type: string
                  name:
                    description: Name is the name of the Job, and of its temporary claim and VolumeSnapshot.
                    type: string
                  request:
                    description: Request is the value that the annotation holdfast.io/backup-now or holdfast.io/test-now had at the start.
                    type: string
                  scheduled:
                    description: Scheduled is true for a backup that expires by the rule.
                    type: boolean
                  started:
                    format: date-time
                    type: string
                  waits:
                    description: Waits describes the current step.
                    type: string
                required:
                - action
                - name
                - started
                type: object
              volumeName:
                description: VolumeName is the PersistentVolume, or obc/NAME for a bucket, once it has all of the data.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
{{- end }}
{{- if .Values.crds.objectBucketClaims }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    holdfast.io/holds: all claims of buckets
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    holdfast.io/shared: "true"
  name: objectbucketclaims.objectbucket.io
spec:
  group: objectbucket.io
  names:
    kind: ObjectBucketClaim
    listKind: ObjectBucketClaimList
    plural: objectbucketclaims
    shortNames:
    - obc
    - obcs
    singular: objectbucketclaim
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.storageClassName
      name: Storage-Class
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.bucketName
      name: Bucket
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Waits for
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: ObjectBucketClaim requests a bucket. A Secret and a ConfigMap with the claim's name contain its keys and its address.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: ObjectBucketClaimSpec is the desired state of a bucket.
            properties:
              additionalConfig:
                additionalProperties:
                  type: string
                description: AdditionalConfig is passed to the provider.
                nullable: true
                type: object
              bucketName:
                description: BucketName is the name of the bucket. If it is omitted, a name is generated with the prefix GenerateBucketName.
                type: string
              generateBucketName:
                type: string
              objectBucketName:
                description: ObjectBucketName is for providers that create an ObjectBucket for each bucket.
                type: string
              storageClassName:
                description: StorageClassName selects the provider of the bucket.
                type: string
            type: object
          status:
            description: ObjectBucketClaimStatus is the observed state of a bucket. Providers may add their own fields.
            properties:
              bucketName:
                type: string
              conditions:
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              objectStore:
                description: ObjectStore is the store that contains the bucket.
                type: string
              observedGeneration:
                description: ObservedGeneration is the generation that the conditions describe. It has no default, because other providers never set it.
                format: int64
                type: integer
              owner:
                description: Owner is the S3 user of a claim that was taken over from Rook.
                type: string
              phase:
                type: string
              reclaimPolicy:
                type: string
              written:
                description: Written identifies the version of the Secret and the ConfigMap that was last written.
                type: string
            type: object
            x-kubernetes-preserve-unknown-fields: true
        type: object
    served: true
    storage: true
    subresources:
      status: {}
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: holdfast-operator, namespace: {{ .Release.Namespace | quote }}}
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
subjects: [{kind: ServiceAccount, name: holdfast-operator, namespace: {{ .Release.Namespace | quote }}}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: holdfast-operator, namespace: {{ .Release.Namespace | quote }}}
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
metadata: {name: holdfast-operator, namespace: {{ .Release.Namespace | quote }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: holdfast-operator}
subjects: [{kind: ServiceAccount, name: holdfast-operator, namespace: {{ .Release.Namespace | quote }}}]
{{- define "holdfast.deployment" }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: holdfast-operator
  namespace: {{ .Release.Namespace | quote }}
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
{{- end }}
---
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
metadata: {name: holdfast-approver, namespace: {{ .Release.Namespace | quote }}}
rules:
  - apiGroups: [holdfast.io]
    resources: [cephclusters, cephblockpools, cephfilesystems, cephobjectstores]
    verbs: [approve] # the user also needs permission to edit the objects, which this Role does not grant
{{- if .Values.networkPolicies.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: holdfast-monitors, namespace: {{ .Release.Namespace | quote }}}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/part-of: holdfast, holdfast.io/kind: mon}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
        - ipBlock: {cidr: 10.0.0.0/8}
        - ipBlock: {cidr: 172.16.0.0/12}
        - ipBlock: {cidr: 192.168.0.0/16}
        - ipBlock: {cidr: fc00::/7}
      ports:
        - {port: 3300} # monitors
        - {port: 6789}
        - {port: 7480} # coordinators
        - {port: 9285} # coordinator metrics
{{- end }}
{{- if .Values.networkPolicies.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: holdfast-daemons, namespace: {{ .Release.Namespace | quote }}}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/part-of: holdfast}
    matchExpressions: [{key: holdfast.io/kind, operator: In, values: [mgr, mds, osd]}]
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
        - ipBlock: {cidr: 10.0.0.0/8}
        - ipBlock: {cidr: 172.16.0.0/12}
        - ipBlock: {cidr: 192.168.0.0/16}
        - ipBlock: {cidr: fc00::/7}
      ports: [{port: 6800, endPort: 7568}]
{{- end }}
{{- if .Values.networkPolicies.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: holdfast-gateways, namespace: {{ .Release.Namespace | quote }}}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/part-of: holdfast, holdfast.io/kind: rgw}}
  policyTypes: [Ingress]
  ingress: [{ports: [{port: 8080}, {port: 8443}]}]
{{- end }}
{{- if .Values.networkPolicies.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: holdfast-ui, namespace: {{ .Release.Namespace | quote }}}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/part-of: holdfast, app.kubernetes.io/name: holdfast-ui}}
  policyTypes: [Ingress]
  ingress: [{ports: [{port: 8443}]}]
{{- end }}
{{- if .Values.networkPolicies.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: holdfast-shares, namespace: {{ .Release.Namespace | quote }}}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: holdfast-share}}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 445}, {port: 2049}]
    - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: holdfast-operator}}}]
      ports: [{port: 9288}]
{{- end }}
{{- if .Values.networkPolicies.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: holdfast-mirrors, namespace: {{ .Release.Namespace | quote }}}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: holdfast-operator}}
  policyTypes: [Ingress]
  ingress: [{ports: [{port: 7490}]}]
{{- end }}
{{- if .Values.networkPolicies.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: holdfast-others, namespace: {{ .Release.Namespace | quote }}}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/part-of: holdfast}
    matchExpressions: [{key: holdfast.io/kind, operator: DoesNotExist}]
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
        - ipBlock: {cidr: 10.0.0.0/8}
        - ipBlock: {cidr: 172.16.0.0/12}
        - ipBlock: {cidr: 192.168.0.0/16}
        - ipBlock: {cidr: fc00::/7}
      ports: [{port: 9286}, {port: 9287}]
{{- end }}
{{- if and .Values.networkPolicies.enabled .Values.networkPolicies.cilium }}
---
apiVersion: cilium.io/v2
kind: CiliumNetworkPolicy
metadata: {name: holdfast-monitors, namespace: {{ .Release.Namespace | quote }}}
spec:
  endpointSelector: {matchLabels: {app.kubernetes.io/part-of: holdfast, holdfast.io/kind: mon}}
  ingress:
    - fromEntities: [host, remote-node]
      toPorts:
        - ports:
            - {port: "3300", protocol: TCP}
            - {port: "6789", protocol: TCP}
            - {port: "7480", protocol: TCP}
            - {port: "9285", protocol: TCP}
{{- end }}
{{- if and .Values.networkPolicies.enabled .Values.networkPolicies.cilium }}
---
apiVersion: cilium.io/v2
kind: CiliumNetworkPolicy
metadata: {name: holdfast-daemons, namespace: {{ .Release.Namespace | quote }}}
spec:
  endpointSelector:
    matchLabels: {app.kubernetes.io/part-of: holdfast}
    matchExpressions: [{key: holdfast.io/kind, operator: In, values: [mgr, mds, osd]}]
  ingress:
    - fromEntities: [host, remote-node]
      toPorts:
        - ports: [{port: "6800", endPort: 7568, protocol: TCP}] # port ranges need Cilium 1.16
{{- end }}
{{- if and .Values.networkPolicies.enabled .Values.networkPolicies.cilium }}
---
apiVersion: cilium.io/v2
kind: CiliumNetworkPolicy
metadata: {name: holdfast-others, namespace: {{ .Release.Namespace | quote }}}
spec:
  endpointSelector:
    matchLabels: {app.kubernetes.io/part-of: holdfast}
    matchExpressions: [{key: holdfast.io/kind, operator: DoesNotExist}]
  ingress:
    - fromEntities: [host, remote-node]
      toPorts:
        - ports: [{port: "9286", protocol: TCP}, {port: "9287", protocol: TCP}]
{{- end }}
{{- if .Values.openShift.enabled }}
---
apiVersion: security.openshift.io/v1
kind: SecurityContextConstraints
metadata:
  name: holdfast
  annotations: # Helm, Argo CD and Flux never delete this object
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
allowPrivilegedContainer: true # agents, OSDs, the CSI node services and the servers of Shares
allowHostDirVolumePlugin: true
allowHostNetwork: true
allowHostPorts: true
allowHostPID: true
allowHostIPC: false
allowedCapabilities: [CHOWN, FOWNER] # the init container of monitors
readOnlyRootFilesystem: false
runAsUser: {type: RunAsAny} # the stores on the nodes belong to the image's user ceph
seLinuxContext: {type: RunAsAny} # monitors write to a hostPath volume as spc_t
fsGroup: {type: RunAsAny}
supplementalGroups: {type: RunAsAny}
seccompProfiles: [runtime/default, unconfined]
volumes: [configMap, downwardAPI, emptyDir, hostPath, persistentVolumeClaim, projected, secret]
groups: ["system:serviceaccounts:{{ .Release.Namespace }}"]
{{- end }}
