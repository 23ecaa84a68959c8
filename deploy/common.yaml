# What Holdfast needs before all else. Made of csi/rights.yaml, csi/csidriver.yaml and crd/ by make generate.
# Namespace, accounts and rights of the CSI services.
apiVersion: v1
kind: Namespace
metadata:
  name: holdfast-system
  labels:
    # The node services mount volumes for other pods, which needs privileged containers.
    pod-security.kubernetes.io/enforce: privileged
---
# The controllers' sidecars talk to the API server; one account a driver, so that each reads its
# own Ceph keys alone.
apiVersion: v1
kind: ServiceAccount
metadata: {name: holdfast-csi-rbd, namespace: holdfast-system}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: holdfast-csi-cephfs, namespace: holdfast-system}
---
# The node services never talk to the API server.
apiVersion: v1
kind: ServiceAccount
metadata: {name: holdfast-csi-node, namespace: holdfast-system}
automountServiceAccountToken: false
---
# What external-provisioner, -attacher, -resizer and -snapshotter need, and no more.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: holdfast-csi-controller}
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
    resources: [pods, nodes] # the resizer looks for users of a volume, the provisioner for topology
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
    resources: [volumesnapshots] # the provisioner keeps a snapshot, by a finalizer, while it restores it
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
metadata: {name: holdfast-csi-controller}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-csi-controller}
subjects:
  - {kind: ServiceAccount, name: holdfast-csi-rbd, namespace: holdfast-system}
  - {kind: ServiceAccount, name: holdfast-csi-cephfs, namespace: holdfast-system}
---
# Leader election, and the capacity objects with their owner (the Deployment above the pod).
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: holdfast-csi-controller, namespace: holdfast-system}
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
metadata: {name: holdfast-csi-controller, namespace: holdfast-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: holdfast-csi-controller}
subjects:
  - {kind: ServiceAccount, name: holdfast-csi-rbd, namespace: holdfast-system}
  - {kind: ServiceAccount, name: holdfast-csi-cephfs, namespace: holdfast-system}
---
# The Ceph keys of one driver's StorageClasses, by name. Keys kept elsewhere need a Role there.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: holdfast-csi-rbd-secrets, namespace: holdfast-system}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [holdfast-csi-rbd-provisioner, holdfast-csi-rbd-node]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: holdfast-csi-rbd-secrets, namespace: holdfast-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: holdfast-csi-rbd-secrets}
subjects:
  - {kind: ServiceAccount, name: holdfast-csi-rbd, namespace: holdfast-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: holdfast-csi-cephfs-secrets, namespace: holdfast-system}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [holdfast-csi-cephfs-provisioner, holdfast-csi-cephfs-node]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: holdfast-csi-cephfs-secrets, namespace: holdfast-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: holdfast-csi-cephfs-secrets}
subjects:
  - {kind: ServiceAccount, name: holdfast-csi-cephfs, namespace: holdfast-system}
---
# What Kubernetes must know about the drivers.
#   attachRequired   the controllers keep the nodes that a volume is published on, and refuse a
#                    second node for ReadWriteOnce
#   storageCapacity  the scheduler places pods by the free space that Ceph reports (StorageClasses
#                    with WaitForFirstConsumer)
#   fsGroupPolicy    File: kubelet gives the volume's files to the pod's fsGroup
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: rbd.csi.holdfast.io}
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
metadata: {name: cephfs.csi.holdfast.io}
spec:
  attachRequired: true
  podInfoOnMount: false
  storageCapacity: true
  fsGroupPolicy: File
  seLinuxMount: false
  volumeLifecycleModes: [Persistent]
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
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
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            default: {}
            properties:
              compressionMode:
                maxLength: 100
                type: string
                x-kubernetes-validations:
                - message: 'compressionMode: say parameters.compression_mode'
                  rule: self == ''
              crushRoot:
                maxLength: 100
                type: string
                x-kubernetes-validations:
                - message: 'crushRoot: pools are below the CRUSH root default: leave
                    it out, and choose disks by deviceClass'
                  rule: self in ['', 'default']
              deviceClass:
                maxLength: 60
                type: string
                x-kubernetes-validations:
                - message: 'deviceClass: want hdd, ssd, nvme or another class of the
                    CRUSH map'
                  rule: self.matches('^[A-Za-z0-9_.-]+$')
              enableCrushUpdates:
                type: boolean
                x-kubernetes-validations:
                - message: 'enableCrushUpdates: changes of failureDomain and deviceClass
                    are always looked at: leave it out'
                  rule: '!self'
              enableRBDStats:
                type: boolean
                x-kubernetes-validations:
                - message: 'enableRBDStats: there are no figures for single images:
                    leave it out'
                  rule: '!self'
              erasureCoded:
                properties:
                  algorithm:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'erasureCoded.algorithm: is Ceph''s default: leave
                        it out'
                      rule: self == ''
                  codingChunks:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'erasureCoded.codingChunks: want 1 to 4: as many disks
                        or hosts may fail'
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
                maxLength: 60
                type: string
                x-kubernetes-validations:
                - message: 'failureDomain: want osd, host, rack or another type of
                    the CRUSH map'
                  rule: self.matches('^[A-Za-z0-9_.-]+$')
              mirroring:
                properties:
                  enabled:
                    type: boolean
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'mirroring.enabled: pools are not mirrored to another Ceph
                    cluster: leave it out'
                  rule: '!has(self.enabled) || !self.enabled'
              parameters:
                additionalProperties:
                  maxLength: 30
                  type: string
                maxProperties: 20
                type: object
                x-kubernetes-validations:
                - message: 'parameters.pg_num, pg_autoscale_mode and others for PGs:
                    PGs follow policy.bytes and the OSDs that there are: leave them
                    out'
                  rule: '!(''pg_num'' in self) && !(''pgp_num'' in self) && !(''pg_num_min''
                    in self) && !(''pg_num_max'' in self) && !(''pg_autoscale_mode''
                    in self) && !(''bulk'' in self) && !(''target_size_ratio'' in
                    self) && !(''target_size_bytes'' in self)'
                - message: 'parameters.size, min_size: say replicated.size'
                  rule: '!(''size'' in self) && !(''min_size'' in self)'
                - message: 'parameters.crush_rule: say failureDomain and deviceClass'
                  rule: '!(''crush_rule'' in self)'
                - message: 'parameters: can set compression_mode, compression_algorithm,
                    compression_required_ratio, compression_min_blob_size and compression_max_blob_size,
                    and nothing else'
                  rule: self.all(k, k in ['compression_mode', 'compression_algorithm',
                    'compression_required_ratio', 'compression_min_blob_size', 'compression_max_blob_size',
                    'pg_num', 'pgp_num', 'pg_num_min', 'pg_num_max', 'pg_autoscale_mode',
                    'bulk', 'target_size_ratio', 'target_size_bytes', 'size', 'min_size',
                    'crush_rule'])
                - message: 'parameters.compression_mode: want none, passive, aggressive
                    or force'
                  rule: '!(''compression_mode'' in self) || self[''compression_mode'']
                    in [''none'', ''passive'', ''aggressive'', ''force'']'
                - message: 'parameters.compression_min_blob_size, compression_max_blob_size:
                    want a number of bytes'
                  rule: '[''compression_min_blob_size'', ''compression_max_blob_size''].all(k,
                    !(k in self) || self[k].matches(''^[1-9][0-9]*$''))'
                - message: 'parameters.compression_required_ratio: want a part such
                    as 0.875'
                  rule: '!(''compression_required_ratio'' in self) || self[''compression_required_ratio''].matches(''^(0[.][0-9]+|1([.]0+)?)$'')'
                - message: 'parameters.compression_algorithm: want lz4, snappy, zlib
                    or zstd'
                  rule: '!(''compression_algorithm'' in self) || self[''compression_algorithm'']
                    in [''lz4'', ''snappy'', ''zlib'', ''zstd'']'
              policy:
                properties:
                  bytes:
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.bytes: want a size such as 30TB'
                      rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                  device_class:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.device_class: want hdd, ssd, nvme or another
                        class of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  failure_domain:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.failure_domain: want osd, host, rack or another
                        type of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  failures:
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
                properties:
                  maxBytes:
                    format: int64
                    type: integer
                    x-kubernetes-validations:
                    - message: 'quotas.maxBytes: say quotas.maxSize'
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
                properties:
                  hybridStorage:
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  replicasPerFailureDomain:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'replicated.replicasPerFailureDomain: copies are spread
                        as far as there are hosts: leave it out'
                      rule: self <= 1
                  requireSafeReplicaSize:
                    type: boolean
                  size:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'replicated.size: want 1 to 10 copies'
                      rule: self >= 1 && self <= 10
                  subFailureDomain:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'replicated.subFailureDomain: copies are spread as
                        far as there are hosts: leave it out'
                      rule: self == ''
                  targetSizeRatio:
                    type: number
                    x-kubernetes-validations:
                    - message: 'replicated.targetSizeRatio: say how much the pool
                        will hold, by policy.bytes'
                      rule: self == 0.0
                required:
                - size
                type: object
                x-kubernetes-validations:
                - message: 'replicated.size: with 1 copy a disk that dies takes data
                    along: want 2 or more, or say requireSafeReplicaSize: false, too'
                  rule: self.size != 1 || has(self.requireSafeReplicaSize) && !self.requireSafeReplicaSize
                - message: 'replicated.hybridStorage: all copies are on disks of one
                    class: leave it out, and say deviceClass'
                  rule: '!has(self.hybridStorage)'
            type: object
            x-kubernetes-validations:
            - message: 'spec.erasureCoded: a pool cannot change between copies and
                an erasure code: make another pool, and move the data'
              rule: has(self.erasureCoded) == has(oldSelf.erasureCoded)
            - message: 'spec.erasureCoded: cannot be changed: make another pool, and
                move the data'
              rule: '!has(self.erasureCoded) || !has(oldSelf.erasureCoded) || self.erasureCoded
                == oldSelf.erasureCoded'
            - message: 'spec.policy.profile: cephfs is for the pools of a CephFilesystem'
              rule: '!has(self.policy) || !has(self.policy.profile) || self.policy.profile
                != ''cephfs'''
            - message: 'erasureCoded: a pool has either copies (replicated) or an
                erasure code'
              rule: '!has(self.replicated) || !has(self.erasureCoded)'
            - message: 'policy.failures: replicated.size or erasureCoded says already
                what the pool survives'
              rule: '!has(self.policy) || !has(self.policy.failures) || !has(self.replicated)
                && !has(self.erasureCoded)'
            - message: 'policy.failure_domain: failureDomain says it already'
              rule: '!has(self.policy) || !has(self.policy.failure_domain) || !has(self.failureDomain)'
            - message: 'policy.device_class: deviceClass says it already'
              rule: '!has(self.policy) || !has(self.policy.device_class) || !has(self.deviceClass)'
          status:
            properties:
              conditions:
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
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
              pool:
                properties:
                  deviceClass:
                    type: string
                  failureDomain:
                    type: string
                  minSize:
                    type: integer
                  name:
                    type: string
                  observedGeneration:
                    format: int64
                    type: integer
                  pgs:
                    type: integer
                  plan:
                    properties:
                      copies:
                        type: string
                      reasons:
                        items:
                          type: string
                        type: array
                      token:
                        type: string
                      what:
                        type: string
                    required:
                    - copies
                    - token
                    - what
                    type: object
                  reasons:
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
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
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
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            properties:
              caps:
                additionalProperties:
                  type: string
                maxProperties: 20
                type: object
                x-kubernetes-validations:
                - message: 'spec.caps: want capabilities for mon, osd, mgr or mds'
                  rule: self.all(k, k in ['mon', 'osd', 'mgr', 'mds'])
                - message: 'spec.caps.mon: is missing, and without it the user cannot
                    connect: want allow r, or profile rbd'
                  rule: '''mon'' in self'
                - message: 'spec.caps: a capability is empty: leave it out'
                  rule: self.all(k, self[k] != '')
              secretName:
                maxLength: 253
                type: string
                x-kubernetes-validations:
                - message: 'spec.secretName: want the name of a Secret: small letters,
                    digits, ''-'' or ''.'''
                  rule: self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')
            required:
            - caps
            type: object
          status:
            properties:
              conditions:
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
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
              secretName:
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: admin, hf-, bootstrap- and crash are of Ceph''s
            and Holdfast''s own users: want another name'
          rule: self.metadata.name != 'admin' && !self.metadata.name.startsWith('hf-')
            && !self.metadata.name.startsWith('bootstrap-') && !self.metadata.name.startsWith('crash')
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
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
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            default: {}
            properties:
              adopt:
                maxLength: 36
                pattern: ^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$
                type: string
              cephConfig:
                additionalProperties:
                  additionalProperties:
                    type: string
                  type: object
                maxProperties: 100
                type: object
              cephVersion:
                properties:
                  image:
                    type: string
                type: object
              cleanupPolicy:
                properties:
                  confirmation:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.cleanupPolicy.confirmation: disks are not erased
                        with the cluster: leave it out, and erase the disks afterwards
                        by `holdfast disks wipe`, which names their serial numbers'
                      rule: self == ''
                type: object
                x-kubernetes-preserve-unknown-fields: true
              continueUpgradeAfterChecksEvenIfNotHealthy:
                type: boolean
                x-kubernetes-validations:
                - message: 'spec.continueUpgradeAfterChecksEvenIfNotHealthy: daemons
                    are not ended while data depends on them: leave it out'
                  rule: '!self'
              dashboard:
                properties:
                  enabled:
                    type: boolean
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.dashboard.enabled: there is no dashboard: leave it
                    out'
                  rule: '!has(self.enabled) || !self.enabled'
              dataDirHostPath:
                default: /var/lib/holdfast
                maxLength: 200
                type: string
                x-kubernetes-validations:
                - message: 'spec.dataDirHostPath: want an absolute path'
                  rule: self.startsWith('/')
                - message: 'spec.dataDirHostPath: cannot be changed, because the monitors''
                    stores are there'
                  rule: self == oldSelf
              disruptionManagement:
                properties:
                  managePodBudgets:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'spec.disruptionManagement.managePodBudgets: drains
                        are always kept from ending what data depends on: leave it
                        out'
                      rule: self
                  osdMaintenanceTimeout:
                    maximum: 10080
                    minimum: 0
                    type: integer
                  osdOutAfter:
                    maxLength: 20
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.disruptionManagement.osdOutAfter: want at least
                        1m, such as 30m, because the data of a node that restarts
                        must not move'
                      rule: self.matches('^([0-9]+(s|m|h))+$') && duration(self) >=
                        duration('1m')
                  taintOutOfServiceAfter:
                    maxLength: 20
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.disruptionManagement.taintOutOfServiceAfter:
                        want at least 1m, such as 5m, because a node that restarts
                        must not lose its pods'
                      rule: self.matches('^([0-9]+(s|m|h))+$') && duration(self) >=
                        duration('1m')
                type: object
                x-kubernetes-preserve-unknown-fields: true
              external:
                properties:
                  enable:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'spec.external.enable: a Ceph cluster that exists needs
                        no CephCluster: docs/kubernetes.md says how to join it'
                      rule: '!self'
                type: object
                x-kubernetes-preserve-unknown-fields: true
              healthCheck:
                properties:
                  daemonHealth:
                    properties:
                      mon:
                        properties:
                          timeout:
                            maxLength: 20
                            pattern: ^([0-9]+(s|m|h))+$
                            type: string
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              logCollector:
                properties:
                  enabled:
                    type: boolean
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.logCollector.enabled: there are no log files to collect,
                    because daemons log to stdout: leave it out'
                  rule: '!has(self.enabled) || !self.enabled'
              mgr:
                default: {}
                properties:
                  count:
                    default: 2
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.mgr.count: want 1 or 2: one works, and one waits
                        to take over'
                      rule: self in [1, 2]
                type: object
              mon:
                default: {}
                properties:
                  allowMultiplePerNode:
                    type: boolean
                  count:
                    default: 3
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.mon.count: want 1, 3 or 5, so that a majority
                        can decide'
                      rule: self in [1, 3, 5]
                type: object
              network:
                default: {}
                properties:
                  connections:
                    default: {}
                    properties:
                      compression:
                        properties:
                          enabled:
                            type: boolean
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                        x-kubernetes-validations:
                        - message: 'spec.network.connections.compression.enabled:
                            data is not compressed on the network: leave it out'
                          rule: '!has(self.enabled) || !self.enabled'
                      encryption:
                        default: {}
                        properties:
                          enabled:
                            default: false
                            type: boolean
                            x-kubernetes-validations:
                            - message: 'spec.network.connections.encryption.enabled:
                                cannot be changed after the cluster was made'
                              rule: self == oldSelf
                        type: object
                    type: object
                  provider:
                    default: ""
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.network.provider: want host, or leave it out
                        for the network of the pods'
                      rule: self in ['', 'host']
                    - message: 'spec.network.provider: cannot be changed after the
                        cluster was made, because the monitors have their addresses
                        there'
                      rule: self == oldSelf
                type: object
              policy:
                properties:
                  bytes:
                    maxLength: 30
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.bytes: want a size such as 30TB'
                      rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                  device_class:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.device_class: want hdd, ssd, nvme or another
                        class of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  failure_domain:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'policy.failure_domain: want osd, host, rack or another
                        type of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  failures:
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
              removeOSDsIfOutAndSafeToRemove:
                type: boolean
              resources:
                additionalProperties:
                  properties:
                    claims:
                      items:
                        properties:
                          name:
                            type: string
                          request:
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
                      type: object
                    requests:
                      additionalProperties:
                        anyOf:
                        - type: integer
                        - type: string
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                      type: object
                  type: object
                maxProperties: 10
                type: object
                x-kubernetes-validations:
                - message: 'spec.resources: want mon, mgr, mds, osd or rgw'
                  rule: self.all(kind, kind in ['mon', 'mgr', 'mds', 'osd', 'rgw'])
              skipUpgradeChecks:
                type: boolean
                x-kubernetes-validations:
                - message: 'spec.skipUpgradeChecks: daemons are not ended while data
                    depends on them: leave it out'
                  rule: '!self'
              storage:
                properties:
                  config:
                    properties:
                      databaseSizeMB:
                        maxLength: 100
                        type: string
                      deviceClass:
                        maxLength: 100
                        type: string
                      encryptedDevice:
                        maxLength: 100
                        type: string
                      metadataDevice:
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
                    - message: 'spec.storage.config.metadataDevice: an OSD has all
                        its data on one disk: leave it out'
                      rule: '!has(self.metadataDevice)'
                    - message: 'spec.storage.config.osdsPerDevice: a disk becomes
                        one OSD: leave it out'
                      rule: '!has(self.osdsPerDevice) || self.osdsPerDevice == ''1'''
                    - message: 'spec.storage.config.databaseSizeMB, walSizeMB: an
                        OSD has all its data on one disk: leave them out'
                      rule: '!has(self.databaseSizeMB) && !has(self.walSizeMB)'
                    - message: 'spec.storage.config.deviceClass: OSDs get the class
                        that their disks are of: leave it out'
                      rule: '!has(self.deviceClass)'
                    - message: 'spec.storage.config.encryptedDevice: want ''true''
                        or ''false'''
                      rule: '!has(self.encryptedDevice) || self.encryptedDevice in
                        [''true'', ''false'']'
                  deviceFilter:
                    maxLength: 1000
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.storage.deviceFilter: names such as sdb change
                        between boots: select disks by spec.storage.match'
                      rule: self == ''
                  devicePathFilter:
                    maxLength: 1000
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.storage.devicePathFilter: paths of devices change
                        between boots: select disks by spec.storage.match'
                      rule: self == ''
                  devices:
                    items:
                      properties:
                        config:
                          additionalProperties:
                            type: string
                          maxProperties: 10
                          type: object
                          x-kubernetes-validations:
                          - message: 'spec.storage devices.config: OSDs are laid out
                              alike on all disks: say it in spec.storage.config'
                            rule: self.size() == 0
                        name:
                          maxLength: 300
                          type: string
                          x-kubernetes-validations:
                          - message: 'spec.storage devices: names such as sdb change
                              between boots: want a name below /dev/disk/by-id, or
                              select disks by spec.storage.match'
                            rule: self.startsWith('/dev/disk/by-id/')
                      required:
                      - name
                      type: object
                    maxItems: 500
                    type: array
                    x-kubernetes-list-type: atomic
                  match:
                    maxLength: 1000
                    type: string
                    x-kubernetes-validations:
                    - message: 'spec.storage.match: names of devices such as sdb change
                        between boots: want size=, model=, serial=, by-id=, bus= or
                        rotational='
                      rule: '!self.matches(''(^|,) *(name|dev|device|path) *='')'
                    - message: 'spec.storage.match: count= is for plans: here every
                        disk that matches is taken'
                      rule: '!self.matches(''(^|,) *count *='')'
                  nodes:
                    items:
                      properties:
                        config:
                          additionalProperties:
                            type: string
                          maxProperties: 10
                          type: object
                          x-kubernetes-validations:
                          - message: 'spec.storage.nodes.config: OSDs are laid out
                              alike on all nodes: say it in spec.storage.config'
                            rule: self.size() == 0
                        deviceFilter:
                          maxLength: 1000
                          type: string
                          x-kubernetes-validations:
                          - message: 'spec.storage.nodes.deviceFilter: names such
                              as sdb change between boots: select disks by match'
                            rule: self == ''
                        devicePathFilter:
                          maxLength: 1000
                          type: string
                          x-kubernetes-validations:
                          - message: 'spec.storage.nodes.devicePathFilter: paths of
                              devices change between boots: select disks by match'
                            rule: self == ''
                        devices:
                          items:
                            properties:
                              config:
                                additionalProperties:
                                  type: string
                                maxProperties: 10
                                type: object
                                x-kubernetes-validations:
                                - message: 'spec.storage devices.config: OSDs are
                                    laid out alike on all disks: say it in spec.storage.config'
                                  rule: self.size() == 0
                              name:
                                maxLength: 300
                                type: string
                                x-kubernetes-validations:
                                - message: 'spec.storage devices: names such as sdb
                                    change between boots: want a name below /dev/disk/by-id,
                                    or select disks by spec.storage.match'
                                  rule: self.startsWith('/dev/disk/by-id/')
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
                          - message: 'spec.storage.nodes.match: want size=, model=,
                              serial=, by-id=, bus= or rotational='
                            rule: '!self.matches(''(^|,) *(name|dev|device|path|count)
                              *='')'
                        name:
                          maxLength: 253
                          minLength: 1
                          type: string
                        useAllDevices:
                          type: boolean
                      required:
                      - name
                      type: object
                    maxItems: 500
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  storageClassDeviceSets:
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 10000
                    type: array
                    x-kubernetes-validations:
                    - message: 'spec.storage.storageClassDeviceSets: OSDs are made
                        of the nodes'' disks, not of volumes: select disks by spec.storage.match'
                      rule: self.size() == 0
                  useAllDevices:
                    type: boolean
                  useAllNodes:
                    type: boolean
                type: object
                x-kubernetes-validations:
                - message: 'spec.storage.useAllNodes: with spec.storage.nodes only
                    the nodes in that list get OSDs: leave one of both out'
                  rule: '!has(self.nodes) || self.nodes.size() == 0 || !has(self.useAllNodes)
                    || !self.useAllNodes'
                - message: 'spec.storage.useAllNodes: false selects no node: list
                    nodes in spec.storage.nodes, or leave it out'
                  rule: '!has(self.useAllNodes) || self.useAllNodes || has(self.nodes)
                    && self.nodes.size() > 0'
            type: object
            x-kubernetes-validations:
            - message: 'spec.mon.allowMultiplePerNode: with spec.network.provider
                host a node has one address, and so one monitor: leave it out'
              rule: '!has(self.mon) || !has(self.mon.allowMultiplePerNode) || !self.mon.allowMultiplePerNode
                || !has(self.network) || self.network.provider != ''host'''
          status:
            properties:
              ceph:
                type: string
              conditions:
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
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
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              disksLeft:
                items:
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
              fsid:
                type: string
              health:
                type: string
              mons:
                type: string
              osds:
                type: string
              plans:
                items:
                  properties:
                    capacity:
                      type: string
                    copies:
                      type: string
                    disks:
                      items:
                        type: string
                      type: array
                    id:
                      type: string
                    lasts:
                      type: string
                    node:
                      type: string
                    reasons:
                      items:
                        type: string
                      type: array
                    token:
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
                type: string
              usable:
                type: string
              used:
                type: string
            type: object
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: at most 40 characters, because the names of the
            daemons'' objects begin with it'
          rule: self.metadata.name.size() <= 40
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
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
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            default: {}
            properties:
              dataPools:
                items:
                  properties:
                    compressionMode:
                      maxLength: 100
                      type: string
                      x-kubernetes-validations:
                      - message: 'compressionMode: say parameters.compression_mode'
                        rule: self == ''
                    crushRoot:
                      maxLength: 100
                      type: string
                      x-kubernetes-validations:
                      - message: 'crushRoot: pools are below the CRUSH root default:
                          leave it out, and choose disks by deviceClass'
                        rule: self in ['', 'default']
                    deviceClass:
                      maxLength: 60
                      type: string
                      x-kubernetes-validations:
                      - message: 'deviceClass: want hdd, ssd, nvme or another class
                          of the CRUSH map'
                        rule: self.matches('^[A-Za-z0-9_.-]+$')
                    enableCrushUpdates:
                      type: boolean
                      x-kubernetes-validations:
                      - message: 'enableCrushUpdates: changes of failureDomain and
                          deviceClass are always looked at: leave it out'
                        rule: '!self'
                    enableRBDStats:
                      type: boolean
                      x-kubernetes-validations:
                      - message: 'enableRBDStats: there are no figures for single
                          images: leave it out'
                        rule: '!self'
                    erasureCoded:
                      properties:
                        algorithm:
                          maxLength: 60
                          type: string
                          x-kubernetes-validations:
                          - message: 'erasureCoded.algorithm: is Ceph''s default:
                              leave it out'
                            rule: self == ''
                        codingChunks:
                          type: integer
                          x-kubernetes-validations:
                          - message: 'erasureCoded.codingChunks: want 1 to 4: as many
                              disks or hosts may fail'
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
                      maxLength: 60
                      type: string
                      x-kubernetes-validations:
                      - message: 'failureDomain: want osd, host, rack or another type
                          of the CRUSH map'
                        rule: self.matches('^[A-Za-z0-9_.-]+$')
                    mirroring:
                      properties:
                        enabled:
                          type: boolean
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                      x-kubernetes-validations:
                      - message: 'mirroring.enabled: pools are not mirrored to another
                          Ceph cluster: leave it out'
                        rule: '!has(self.enabled) || !self.enabled'
                    name:
                      maxLength: 60
                      type: string
                      x-kubernetes-validations:
                      - message: 'name: want letters, digits, ''-'', ''_'' or ''.'''
                        rule: self.matches('^[A-Za-z0-9_.-]+$')
                      - message: 'name: metadata is the pool of metadataPool'
                        rule: self != 'metadata'
                    parameters:
                      additionalProperties:
                        maxLength: 30
                        type: string
                      maxProperties: 20
                      type: object
                      x-kubernetes-validations:
                      - message: 'parameters.pg_num, pg_autoscale_mode and others
                          for PGs: PGs follow policy.bytes and the OSDs that there
                          are: leave them out'
                        rule: '!(''pg_num'' in self) && !(''pgp_num'' in self) &&
                          !(''pg_num_min'' in self) && !(''pg_num_max'' in self) &&
                          !(''pg_autoscale_mode'' in self) && !(''bulk'' in self)
                          && !(''target_size_ratio'' in self) && !(''target_size_bytes''
                          in self)'
                      - message: 'parameters.size, min_size: say replicated.size'
                        rule: '!(''size'' in self) && !(''min_size'' in self)'
                      - message: 'parameters.crush_rule: say failureDomain and deviceClass'
                        rule: '!(''crush_rule'' in self)'
                      - message: 'parameters: can set compression_mode, compression_algorithm,
                          compression_required_ratio, compression_min_blob_size and
                          compression_max_blob_size, and nothing else'
                        rule: self.all(k, k in ['compression_mode', 'compression_algorithm',
                          'compression_required_ratio', 'compression_min_blob_size',
                          'compression_max_blob_size', 'pg_num', 'pgp_num', 'pg_num_min',
                          'pg_num_max', 'pg_autoscale_mode', 'bulk', 'target_size_ratio',
                          'target_size_bytes', 'size', 'min_size', 'crush_rule'])
                      - message: 'parameters.compression_mode: want none, passive,
                          aggressive or force'
                        rule: '!(''compression_mode'' in self) || self[''compression_mode'']
                          in [''none'', ''passive'', ''aggressive'', ''force'']'
                      - message: 'parameters.compression_min_blob_size, compression_max_blob_size:
                          want a number of bytes'
                        rule: '[''compression_min_blob_size'', ''compression_max_blob_size''].all(k,
                          !(k in self) || self[k].matches(''^[1-9][0-9]*$''))'
                      - message: 'parameters.compression_required_ratio: want a part
                          such as 0.875'
                        rule: '!(''compression_required_ratio'' in self) || self[''compression_required_ratio''].matches(''^(0[.][0-9]+|1([.]0+)?)$'')'
                      - message: 'parameters.compression_algorithm: want lz4, snappy,
                          zlib or zstd'
                        rule: '!(''compression_algorithm'' in self) || self[''compression_algorithm'']
                          in [''lz4'', ''snappy'', ''zlib'', ''zstd'']'
                    policy:
                      properties:
                        bytes:
                          maxLength: 30
                          type: string
                          x-kubernetes-validations:
                          - message: 'policy.bytes: want a size such as 30TB'
                            rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                        device_class:
                          maxLength: 60
                          type: string
                          x-kubernetes-validations:
                          - message: 'policy.device_class: want hdd, ssd, nvme or
                              another class of the CRUSH map'
                            rule: self.matches('^[A-Za-z0-9_.-]+$')
                        failure_domain:
                          maxLength: 60
                          type: string
                          x-kubernetes-validations:
                          - message: 'policy.failure_domain: want osd, host, rack
                              or another type of the CRUSH map'
                            rule: self.matches('^[A-Za-z0-9_.-]+$')
                        failures:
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
                          - message: 'policy.profile: want rbd, cephfs, search or
                              backup'
                            rule: self in ['rbd', 'cephfs', 'search', 'backup']
                      type: object
                    quotas:
                      properties:
                        maxBytes:
                          format: int64
                          type: integer
                          x-kubernetes-validations:
                          - message: 'quotas.maxBytes: say quotas.maxSize'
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
                          - message: 'quotas.maxSize: want a size such as 10Gi or
                              500GB'
                            rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                      type: object
                    replicated:
                      properties:
                        hybridStorage:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        replicasPerFailureDomain:
                          type: integer
                          x-kubernetes-validations:
                          - message: 'replicated.replicasPerFailureDomain: copies
                              are spread as far as there are hosts: leave it out'
                            rule: self <= 1
                        requireSafeReplicaSize:
                          type: boolean
                        size:
                          type: integer
                          x-kubernetes-validations:
                          - message: 'replicated.size: want 1 to 10 copies'
                            rule: self >= 1 && self <= 10
                        subFailureDomain:
                          maxLength: 100
                          type: string
                          x-kubernetes-validations:
                          - message: 'replicated.subFailureDomain: copies are spread
                              as far as there are hosts: leave it out'
                            rule: self == ''
                        targetSizeRatio:
                          type: number
                          x-kubernetes-validations:
                          - message: 'replicated.targetSizeRatio: say how much the
                              pool will hold, by policy.bytes'
                            rule: self == 0.0
                      required:
                      - size
                      type: object
                      x-kubernetes-validations:
                      - message: 'replicated.size: with 1 copy a disk that dies takes
                          data along: want 2 or more, or say requireSafeReplicaSize:
                          false, too'
                        rule: self.size != 1 || has(self.requireSafeReplicaSize) &&
                          !self.requireSafeReplicaSize
                      - message: 'replicated.hybridStorage: all copies are on disks
                          of one class: leave it out, and say deviceClass'
                        rule: '!has(self.hybridStorage)'
                  type: object
                  x-kubernetes-validations:
                  - message: 'policy.profile: is always cephfs: leave it out, and
                      say erasureCoded for one that takes less room'
                    rule: '!has(self.policy) || !has(self.policy.profile) || self.policy.profile
                      == ''cephfs'''
                  - message: 'erasureCoded: a pool has either copies (replicated)
                      or an erasure code'
                    rule: '!has(self.replicated) || !has(self.erasureCoded)'
                  - message: 'policy.failures: replicated.size or erasureCoded says
                      already what the pool survives'
                    rule: '!has(self.policy) || !has(self.policy.failures) || !has(self.replicated)
                      && !has(self.erasureCoded)'
                  - message: 'policy.failure_domain: failureDomain says it already'
                    rule: '!has(self.policy) || !has(self.policy.failure_domain) ||
                      !has(self.failureDomain)'
                  - message: 'policy.device_class: deviceClass says it already'
                    rule: '!has(self.policy) || !has(self.policy.device_class) ||
                      !has(self.deviceClass)'
                maxItems: 16
                type: array
                x-kubernetes-validations:
                - message: 'spec.dataPools[0].erasureCoded: the first data pool also
                    has a mark of each file, and needs copies: put an erasure-coded
                    one after it'
                  rule: self.size() == 0 || !has(self[0].erasureCoded)
                - message: 'spec.dataPools: two pools have the same name'
                  rule: self.all(p, !has(p.name) || self.exists_one(q, has(q.name)
                    && q.name == p.name))
                - message: 'spec.dataPools: a file system keeps its data pools'
                  rule: self.size() > 0 || oldSelf.size() == 0
              metadataPool:
                properties:
                  compressionMode:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'compressionMode: say parameters.compression_mode'
                      rule: self == ''
                  crushRoot:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'crushRoot: pools are below the CRUSH root default:
                        leave it out, and choose disks by deviceClass'
                      rule: self in ['', 'default']
                  deviceClass:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'deviceClass: want hdd, ssd, nvme or another class
                        of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  enableCrushUpdates:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'enableCrushUpdates: changes of failureDomain and deviceClass
                        are always looked at: leave it out'
                      rule: '!self'
                  enableRBDStats:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'enableRBDStats: there are no figures for single images:
                        leave it out'
                      rule: '!self'
                  erasureCoded:
                    properties:
                      algorithm:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'erasureCoded.algorithm: is Ceph''s default: leave
                            it out'
                          rule: self == ''
                      codingChunks:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'erasureCoded.codingChunks: want 1 to 4: as many
                            disks or hosts may fail'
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
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'failureDomain: want osd, host, rack or another type
                        of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  mirroring:
                    properties:
                      enabled:
                        type: boolean
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'mirroring.enabled: pools are not mirrored to another
                        Ceph cluster: leave it out'
                      rule: '!has(self.enabled) || !self.enabled'
                  parameters:
                    additionalProperties:
                      maxLength: 30
                      type: string
                    maxProperties: 20
                    type: object
                    x-kubernetes-validations:
                    - message: 'parameters.pg_num, pg_autoscale_mode and others for
                        PGs: PGs follow policy.bytes and the OSDs that there are:
                        leave them out'
                      rule: '!(''pg_num'' in self) && !(''pgp_num'' in self) && !(''pg_num_min''
                        in self) && !(''pg_num_max'' in self) && !(''pg_autoscale_mode''
                        in self) && !(''bulk'' in self) && !(''target_size_ratio''
                        in self) && !(''target_size_bytes'' in self)'
                    - message: 'parameters.size, min_size: say replicated.size'
                      rule: '!(''size'' in self) && !(''min_size'' in self)'
                    - message: 'parameters.crush_rule: say failureDomain and deviceClass'
                      rule: '!(''crush_rule'' in self)'
                    - message: 'parameters: can set compression_mode, compression_algorithm,
                        compression_required_ratio, compression_min_blob_size and
                        compression_max_blob_size, and nothing else'
                      rule: self.all(k, k in ['compression_mode', 'compression_algorithm',
                        'compression_required_ratio', 'compression_min_blob_size',
                        'compression_max_blob_size', 'pg_num', 'pgp_num', 'pg_num_min',
                        'pg_num_max', 'pg_autoscale_mode', 'bulk', 'target_size_ratio',
                        'target_size_bytes', 'size', 'min_size', 'crush_rule'])
                    - message: 'parameters.compression_mode: want none, passive, aggressive
                        or force'
                      rule: '!(''compression_mode'' in self) || self[''compression_mode'']
                        in [''none'', ''passive'', ''aggressive'', ''force'']'
                    - message: 'parameters.compression_min_blob_size, compression_max_blob_size:
                        want a number of bytes'
                      rule: '[''compression_min_blob_size'', ''compression_max_blob_size''].all(k,
                        !(k in self) || self[k].matches(''^[1-9][0-9]*$''))'
                    - message: 'parameters.compression_required_ratio: want a part
                        such as 0.875'
                      rule: '!(''compression_required_ratio'' in self) || self[''compression_required_ratio''].matches(''^(0[.][0-9]+|1([.]0+)?)$'')'
                    - message: 'parameters.compression_algorithm: want lz4, snappy,
                        zlib or zstd'
                      rule: '!(''compression_algorithm'' in self) || self[''compression_algorithm'']
                        in [''lz4'', ''snappy'', ''zlib'', ''zstd'']'
                  policy:
                    properties:
                      bytes:
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.bytes: want a size such as 30TB'
                          rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                      device_class:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.device_class: want hdd, ssd, nvme or another
                            class of the CRUSH map'
                          rule: self.matches('^[A-Za-z0-9_.-]+$')
                      failure_domain:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.failure_domain: want osd, host, rack or
                            another type of the CRUSH map'
                          rule: self.matches('^[A-Za-z0-9_.-]+$')
                      failures:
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
                    properties:
                      maxBytes:
                        format: int64
                        type: integer
                        x-kubernetes-validations:
                        - message: 'quotas.maxBytes: say quotas.maxSize'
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
                    properties:
                      hybridStorage:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      replicasPerFailureDomain:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'replicated.replicasPerFailureDomain: copies are
                            spread as far as there are hosts: leave it out'
                          rule: self <= 1
                      requireSafeReplicaSize:
                        type: boolean
                      size:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'replicated.size: want 1 to 10 copies'
                          rule: self >= 1 && self <= 10
                      subFailureDomain:
                        maxLength: 100
                        type: string
                        x-kubernetes-validations:
                        - message: 'replicated.subFailureDomain: copies are spread
                            as far as there are hosts: leave it out'
                          rule: self == ''
                      targetSizeRatio:
                        type: number
                        x-kubernetes-validations:
                        - message: 'replicated.targetSizeRatio: say how much the pool
                            will hold, by policy.bytes'
                          rule: self == 0.0
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - message: 'replicated.size: with 1 copy a disk that dies takes
                        data along: want 2 or more, or say requireSafeReplicaSize:
                        false, too'
                      rule: self.size != 1 || has(self.requireSafeReplicaSize) &&
                        !self.requireSafeReplicaSize
                    - message: 'replicated.hybridStorage: all copies are on disks
                        of one class: leave it out, and say deviceClass'
                      rule: '!has(self.hybridStorage)'
                type: object
                x-kubernetes-validations:
                - message: 'spec.metadataPool.erasureCoded: metadata needs copies:
                    say replicated.size'
                  rule: '!has(self.erasureCoded)'
                - message: 'spec.metadataPool.policy.profile: is always cephfs: leave
                    it out'
                  rule: '!has(self.policy) || !has(self.policy.profile) || self.policy.profile
                    == ''cephfs'''
                - message: 'erasureCoded: a pool has either copies (replicated) or
                    an erasure code'
                  rule: '!has(self.replicated) || !has(self.erasureCoded)'
                - message: 'policy.failures: replicated.size or erasureCoded says
                    already what the pool survives'
                  rule: '!has(self.policy) || !has(self.policy.failures) || !has(self.replicated)
                    && !has(self.erasureCoded)'
                - message: 'policy.failure_domain: failureDomain says it already'
                  rule: '!has(self.policy) || !has(self.policy.failure_domain) ||
                    !has(self.failureDomain)'
                - message: 'policy.device_class: deviceClass says it already'
                  rule: '!has(self.policy) || !has(self.policy.device_class) || !has(self.deviceClass)'
              metadataServer:
                default: {}
                properties:
                  activeCount:
                    default: 1
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.metadataServer.activeCount: want 1 to 16'
                      rule: self >= 1 && self <= 16
                  activeStandby:
                    type: boolean
                type: object
              mirroring:
                properties:
                  enabled:
                    type: boolean
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.mirroring.enabled: file systems are not mirrored
                    to another Ceph cluster: leave it out'
                  rule: '!has(self.enabled) || !self.enabled'
              preserveFilesystemOnDelete:
                type: boolean
                x-kubernetes-validations:
                - message: 'spec.preserveFilesystemOnDelete: a file system always
                    outlives its object: leave it out'
                  rule: self
              preservePoolsOnDelete:
                type: boolean
                x-kubernetes-validations:
                - message: 'spec.preservePoolsOnDelete: pools always outlive the object:
                    leave it out'
                  rule: self
            type: object
          status:
            properties:
              active:
                type: string
              conditions:
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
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
              pools:
                items:
                  properties:
                    deviceClass:
                      type: string
                    failureDomain:
                      type: string
                    minSize:
                      type: integer
                    name:
                      type: string
                    observedGeneration:
                      format: int64
                      type: integer
                    pgs:
                      type: integer
                    plan:
                      properties:
                        copies:
                          type: string
                        reasons:
                          items:
                            type: string
                          type: array
                        token:
                          type: string
                        what:
                          type: string
                      required:
                      - copies
                      - token
                      - what
                      type: object
                    reasons:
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
        - message: 'metadata.name: at most 40 characters, because the names of the
            daemons'' objects begin with it'
          rule: self.metadata.name.size() <= 40
        - message: 'metadata.name: no dots, because the names of the daemons begin
            with it'
          rule: '!self.metadata.name.contains(''.'')'
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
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
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            properties:
              clusterID:
                maxLength: 100
                type: string
                x-kubernetes-validations:
                - message: 'spec.clusterID: want 1 to 40 letters, digits, ''-'' or
                    ''_'''
                  rule: self.matches('^[A-Za-z0-9_-]{1,40}$')
                - message: 'spec.clusterID: cannot be changed, because volumes are
                    known by it: make another object'
                  rule: self == oldSelf
              dataPoolName:
                maxLength: 100
                type: string
              filesystemName:
                maxLength: 63
                type: string
                x-kubernetes-validations:
                - message: 'spec.filesystemName: want the name of a CephFilesystem'
                  rule: self.matches('^[A-Za-z0-9_-]+$')
                - message: 'spec.filesystemName: cannot be changed, because volumes
                    are in the group: make another object'
                  rule: self == oldSelf
              name:
                maxLength: 63
                type: string
                x-kubernetes-validations:
                - message: 'spec.name: want letters, digits, ''-'', ''_'' or ''.'''
                  rule: self.matches('^[A-Za-z0-9][A-Za-z0-9_.-]*$')
                - message: 'spec.name: cannot be changed, because volumes are in the
                    group: make another object'
                  rule: self == oldSelf
              pinning:
                properties:
                  distributed:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.pinning.distributed: want 1 (each volume stays
                        with one metadata server) or 0'
                      rule: self in [0, 1]
                  export:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.pinning.export: want the rank of a metadata server,
                        or -1'
                      rule: self >= -1 && self <= 255
                  random:
                    type: number
                    x-kubernetes-validations:
                    - message: 'spec.pinning.random: want a chance of 0.0 to 1.0'
                      rule: self >= 0.0 && self <= 1.0
                type: object
                x-kubernetes-validations:
                - message: 'spec.pinning: want one of export, distributed and random'
                  rule: '(has(self.export) ? 1 : 0) + (has(self.distributed) ? 1 :
                    0) + (has(self.random) ? 1 : 0) <= 1'
              quota:
                maxLength: 30
                type: string
                x-kubernetes-validations:
                - message: 'spec.quota: want a size such as 10Gi or 500GB'
                  rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
            required:
            - filesystemName
            type: object
            x-kubernetes-validations:
            - message: 'spec.name: cannot be changed, because volumes are in the group:
                make another object'
              rule: has(self.name) == has(oldSelf.name)
            - message: 'spec.clusterID: cannot be changed, because volumes are known
                by it: make another object'
              rule: has(self.clusterID) == has(oldSelf.clusterID)
          status:
            properties:
              clusterID:
                type: string
              conditions:
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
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
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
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
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            default: {}
            properties:
              allowUsersInNamespaces:
                items:
                  type: string
                maxItems: 1000
                type: array
                x-kubernetes-validations:
                - message: 'spec.allowUsersInNamespaces: users stand beside their
                    store: leave it out. An ObjectBucketClaim may be in any namespace'
                  rule: self.size() == 0
              dataPool:
                properties:
                  compressionMode:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'compressionMode: say parameters.compression_mode'
                      rule: self == ''
                  crushRoot:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'crushRoot: pools are below the CRUSH root default:
                        leave it out, and choose disks by deviceClass'
                      rule: self in ['', 'default']
                  deviceClass:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'deviceClass: want hdd, ssd, nvme or another class
                        of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  enableCrushUpdates:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'enableCrushUpdates: changes of failureDomain and deviceClass
                        are always looked at: leave it out'
                      rule: '!self'
                  enableRBDStats:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'enableRBDStats: there are no figures for single images:
                        leave it out'
                      rule: '!self'
                  erasureCoded:
                    properties:
                      algorithm:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'erasureCoded.algorithm: is Ceph''s default: leave
                            it out'
                          rule: self == ''
                      codingChunks:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'erasureCoded.codingChunks: want 1 to 4: as many
                            disks or hosts may fail'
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
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'failureDomain: want osd, host, rack or another type
                        of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  mirroring:
                    properties:
                      enabled:
                        type: boolean
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'mirroring.enabled: pools are not mirrored to another
                        Ceph cluster: leave it out'
                      rule: '!has(self.enabled) || !self.enabled'
                  parameters:
                    additionalProperties:
                      maxLength: 30
                      type: string
                    maxProperties: 20
                    type: object
                    x-kubernetes-validations:
                    - message: 'parameters.pg_num, pg_autoscale_mode and others for
                        PGs: PGs follow policy.bytes and the OSDs that there are:
                        leave them out'
                      rule: '!(''pg_num'' in self) && !(''pgp_num'' in self) && !(''pg_num_min''
                        in self) && !(''pg_num_max'' in self) && !(''pg_autoscale_mode''
                        in self) && !(''bulk'' in self) && !(''target_size_ratio''
                        in self) && !(''target_size_bytes'' in self)'
                    - message: 'parameters.size, min_size: say replicated.size'
                      rule: '!(''size'' in self) && !(''min_size'' in self)'
                    - message: 'parameters.crush_rule: say failureDomain and deviceClass'
                      rule: '!(''crush_rule'' in self)'
                    - message: 'parameters: can set compression_mode, compression_algorithm,
                        compression_required_ratio, compression_min_blob_size and
                        compression_max_blob_size, and nothing else'
                      rule: self.all(k, k in ['compression_mode', 'compression_algorithm',
                        'compression_required_ratio', 'compression_min_blob_size',
                        'compression_max_blob_size', 'pg_num', 'pgp_num', 'pg_num_min',
                        'pg_num_max', 'pg_autoscale_mode', 'bulk', 'target_size_ratio',
                        'target_size_bytes', 'size', 'min_size', 'crush_rule'])
                    - message: 'parameters.compression_mode: want none, passive, aggressive
                        or force'
                      rule: '!(''compression_mode'' in self) || self[''compression_mode'']
                        in [''none'', ''passive'', ''aggressive'', ''force'']'
                    - message: 'parameters.compression_min_blob_size, compression_max_blob_size:
                        want a number of bytes'
                      rule: '[''compression_min_blob_size'', ''compression_max_blob_size''].all(k,
                        !(k in self) || self[k].matches(''^[1-9][0-9]*$''))'
                    - message: 'parameters.compression_required_ratio: want a part
                        such as 0.875'
                      rule: '!(''compression_required_ratio'' in self) || self[''compression_required_ratio''].matches(''^(0[.][0-9]+|1([.]0+)?)$'')'
                    - message: 'parameters.compression_algorithm: want lz4, snappy,
                        zlib or zstd'
                      rule: '!(''compression_algorithm'' in self) || self[''compression_algorithm'']
                        in [''lz4'', ''snappy'', ''zlib'', ''zstd'']'
                  policy:
                    properties:
                      bytes:
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.bytes: want a size such as 30TB'
                          rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                      device_class:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.device_class: want hdd, ssd, nvme or another
                            class of the CRUSH map'
                          rule: self.matches('^[A-Za-z0-9_.-]+$')
                      failure_domain:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.failure_domain: want osd, host, rack or
                            another type of the CRUSH map'
                          rule: self.matches('^[A-Za-z0-9_.-]+$')
                      failures:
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
                    properties:
                      maxBytes:
                        format: int64
                        type: integer
                        x-kubernetes-validations:
                        - message: 'quotas.maxBytes: say quotas.maxSize'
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
                    properties:
                      hybridStorage:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      replicasPerFailureDomain:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'replicated.replicasPerFailureDomain: copies are
                            spread as far as there are hosts: leave it out'
                          rule: self <= 1
                      requireSafeReplicaSize:
                        type: boolean
                      size:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'replicated.size: want 1 to 10 copies'
                          rule: self >= 1 && self <= 10
                      subFailureDomain:
                        maxLength: 100
                        type: string
                        x-kubernetes-validations:
                        - message: 'replicated.subFailureDomain: copies are spread
                            as far as there are hosts: leave it out'
                          rule: self == ''
                      targetSizeRatio:
                        type: number
                        x-kubernetes-validations:
                        - message: 'replicated.targetSizeRatio: say how much the pool
                            will hold, by policy.bytes'
                          rule: self == 0.0
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - message: 'replicated.size: with 1 copy a disk that dies takes
                        data along: want 2 or more, or say requireSafeReplicaSize:
                        false, too'
                      rule: self.size != 1 || has(self.requireSafeReplicaSize) &&
                        !self.requireSafeReplicaSize
                    - message: 'replicated.hybridStorage: all copies are on disks
                        of one class: leave it out, and say deviceClass'
                      rule: '!has(self.hybridStorage)'
                type: object
                x-kubernetes-validations:
                - message: 'erasureCoded: a pool has either copies (replicated) or
                    an erasure code'
                  rule: '!has(self.replicated) || !has(self.erasureCoded)'
                - message: 'policy.failures: replicated.size or erasureCoded says
                    already what the pool survives'
                  rule: '!has(self.policy) || !has(self.policy.failures) || !has(self.replicated)
                    && !has(self.erasureCoded)'
                - message: 'policy.failure_domain: failureDomain says it already'
                  rule: '!has(self.policy) || !has(self.policy.failure_domain) ||
                    !has(self.failureDomain)'
                - message: 'policy.device_class: deviceClass says it already'
                  rule: '!has(self.policy) || !has(self.policy.device_class) || !has(self.deviceClass)'
              gateway:
                default: {}
                properties:
                  externalRgwEndpoints:
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 100
                    type: array
                    x-kubernetes-validations:
                    - message: 'spec.gateway.externalRgwEndpoints: gateways of another
                        Ceph cluster are not used: leave it out'
                      rule: self.size() == 0
                  instances:
                    default: 1
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.gateway.instances: want 1 to 100'
                      rule: self >= 1 && self <= 100
                  port:
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.gateway.port: want 1 to 65535, or 0 for none'
                      rule: self >= 0 && self <= 65535
                  resources:
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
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
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  securePort:
                    default: 443
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.gateway.securePort: want 1 to 65535'
                      rule: self >= 1 && self <= 65535
                  sslCertificateRef:
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'spec.gateway.port: is securePort, too: want another one'
                  rule: '!has(self.port) || self.port != self.securePort'
              healthCheck:
                type: object
                x-kubernetes-preserve-unknown-fields: true
              hosting:
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.hosting: clients put the bucket''s name into the
                    path: leave it out'
                  rule: "false"
              metadataPool:
                properties:
                  compressionMode:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'compressionMode: say parameters.compression_mode'
                      rule: self == ''
                  crushRoot:
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: 'crushRoot: pools are below the CRUSH root default:
                        leave it out, and choose disks by deviceClass'
                      rule: self in ['', 'default']
                  deviceClass:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'deviceClass: want hdd, ssd, nvme or another class
                        of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  enableCrushUpdates:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'enableCrushUpdates: changes of failureDomain and deviceClass
                        are always looked at: leave it out'
                      rule: '!self'
                  enableRBDStats:
                    type: boolean
                    x-kubernetes-validations:
                    - message: 'enableRBDStats: there are no figures for single images:
                        leave it out'
                      rule: '!self'
                  erasureCoded:
                    properties:
                      algorithm:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'erasureCoded.algorithm: is Ceph''s default: leave
                            it out'
                          rule: self == ''
                      codingChunks:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'erasureCoded.codingChunks: want 1 to 4: as many
                            disks or hosts may fail'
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
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'failureDomain: want osd, host, rack or another type
                        of the CRUSH map'
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                  mirroring:
                    properties:
                      enabled:
                        type: boolean
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: 'mirroring.enabled: pools are not mirrored to another
                        Ceph cluster: leave it out'
                      rule: '!has(self.enabled) || !self.enabled'
                  parameters:
                    additionalProperties:
                      maxLength: 30
                      type: string
                    maxProperties: 20
                    type: object
                    x-kubernetes-validations:
                    - message: 'parameters.pg_num, pg_autoscale_mode and others for
                        PGs: PGs follow policy.bytes and the OSDs that there are:
                        leave them out'
                      rule: '!(''pg_num'' in self) && !(''pgp_num'' in self) && !(''pg_num_min''
                        in self) && !(''pg_num_max'' in self) && !(''pg_autoscale_mode''
                        in self) && !(''bulk'' in self) && !(''target_size_ratio''
                        in self) && !(''target_size_bytes'' in self)'
                    - message: 'parameters.size, min_size: say replicated.size'
                      rule: '!(''size'' in self) && !(''min_size'' in self)'
                    - message: 'parameters.crush_rule: say failureDomain and deviceClass'
                      rule: '!(''crush_rule'' in self)'
                    - message: 'parameters: can set compression_mode, compression_algorithm,
                        compression_required_ratio, compression_min_blob_size and
                        compression_max_blob_size, and nothing else'
                      rule: self.all(k, k in ['compression_mode', 'compression_algorithm',
                        'compression_required_ratio', 'compression_min_blob_size',
                        'compression_max_blob_size', 'pg_num', 'pgp_num', 'pg_num_min',
                        'pg_num_max', 'pg_autoscale_mode', 'bulk', 'target_size_ratio',
                        'target_size_bytes', 'size', 'min_size', 'crush_rule'])
                    - message: 'parameters.compression_mode: want none, passive, aggressive
                        or force'
                      rule: '!(''compression_mode'' in self) || self[''compression_mode'']
                        in [''none'', ''passive'', ''aggressive'', ''force'']'
                    - message: 'parameters.compression_min_blob_size, compression_max_blob_size:
                        want a number of bytes'
                      rule: '[''compression_min_blob_size'', ''compression_max_blob_size''].all(k,
                        !(k in self) || self[k].matches(''^[1-9][0-9]*$''))'
                    - message: 'parameters.compression_required_ratio: want a part
                        such as 0.875'
                      rule: '!(''compression_required_ratio'' in self) || self[''compression_required_ratio''].matches(''^(0[.][0-9]+|1([.]0+)?)$'')'
                    - message: 'parameters.compression_algorithm: want lz4, snappy,
                        zlib or zstd'
                      rule: '!(''compression_algorithm'' in self) || self[''compression_algorithm'']
                        in [''lz4'', ''snappy'', ''zlib'', ''zstd'']'
                  policy:
                    properties:
                      bytes:
                        maxLength: 30
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.bytes: want a size such as 30TB'
                          rule: self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')
                      device_class:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.device_class: want hdd, ssd, nvme or another
                            class of the CRUSH map'
                          rule: self.matches('^[A-Za-z0-9_.-]+$')
                      failure_domain:
                        maxLength: 60
                        type: string
                        x-kubernetes-validations:
                        - message: 'policy.failure_domain: want osd, host, rack or
                            another type of the CRUSH map'
                          rule: self.matches('^[A-Za-z0-9_.-]+$')
                      failures:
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
                    properties:
                      maxBytes:
                        format: int64
                        type: integer
                        x-kubernetes-validations:
                        - message: 'quotas.maxBytes: say quotas.maxSize'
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
                    properties:
                      hybridStorage:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      replicasPerFailureDomain:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'replicated.replicasPerFailureDomain: copies are
                            spread as far as there are hosts: leave it out'
                          rule: self <= 1
                      requireSafeReplicaSize:
                        type: boolean
                      size:
                        type: integer
                        x-kubernetes-validations:
                        - message: 'replicated.size: want 1 to 10 copies'
                          rule: self >= 1 && self <= 10
                      subFailureDomain:
                        maxLength: 100
                        type: string
                        x-kubernetes-validations:
                        - message: 'replicated.subFailureDomain: copies are spread
                            as far as there are hosts: leave it out'
                          rule: self == ''
                      targetSizeRatio:
                        type: number
                        x-kubernetes-validations:
                        - message: 'replicated.targetSizeRatio: say how much the pool
                            will hold, by policy.bytes'
                          rule: self == 0.0
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - message: 'replicated.size: with 1 copy a disk that dies takes
                        data along: want 2 or more, or say requireSafeReplicaSize:
                        false, too'
                      rule: self.size != 1 || has(self.requireSafeReplicaSize) &&
                        !self.requireSafeReplicaSize
                    - message: 'replicated.hybridStorage: all copies are on disks
                        of one class: leave it out, and say deviceClass'
                      rule: '!has(self.hybridStorage)'
                type: object
                x-kubernetes-validations:
                - message: 'spec.metadataPool.erasureCoded: metadata needs copies:
                    say replicated.size'
                  rule: '!has(self.erasureCoded)'
                - message: 'erasureCoded: a pool has either copies (replicated) or
                    an erasure code'
                  rule: '!has(self.replicated) || !has(self.erasureCoded)'
                - message: 'policy.failures: replicated.size or erasureCoded says
                    already what the pool survives'
                  rule: '!has(self.policy) || !has(self.policy.failures) || !has(self.replicated)
                    && !has(self.erasureCoded)'
                - message: 'policy.failure_domain: failureDomain says it already'
                  rule: '!has(self.policy) || !has(self.policy.failure_domain) ||
                    !has(self.failureDomain)'
                - message: 'policy.device_class: deviceClass says it already'
                  rule: '!has(self.policy) || !has(self.policy.device_class) || !has(self.deviceClass)'
              preservePoolsOnDelete:
                type: boolean
                x-kubernetes-validations:
                - message: 'spec.preservePoolsOnDelete: pools always outlive the object:
                    leave it out'
                  rule: self
              security:
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.security: gateways encrypt no objects: leave it out,
                    and encrypt the disks by spec.storage.config.encryptedDevice of
                    the CephCluster'
                  rule: "false"
              sharedPools:
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.sharedPools: each object store has its own pools:
                    leave it out, and say metadataPool and dataPool'
                  rule: "false"
              zone:
                properties:
                  name:
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'spec.zone: an object store has one site: leave it out'
                  rule: '!has(self.name) || self.name == '''''
            type: object
          status:
            properties:
              buckets:
                type: integer
              conditions:
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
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
                type: string
              garbage:
                type: integer
              gateways:
                type: string
              objects:
                format: int64
                type: integer
              pools:
                items:
                  properties:
                    deviceClass:
                      type: string
                    failureDomain:
                      type: string
                    minSize:
                      type: integer
                    name:
                      type: string
                    observedGeneration:
                      format: int64
                      type: integer
                    pgs:
                      type: integer
                    plan:
                      properties:
                        copies:
                          type: string
                        reasons:
                          items:
                            type: string
                          type: array
                        token:
                          type: string
                        what:
                          type: string
                      required:
                      - copies
                      - token
                      - what
                      type: object
                    reasons:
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
                type: string
              used:
                type: string
            type: object
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: at most 40 characters, because the names of the
            daemons'' objects begin with it'
          rule: self.metadata.name.size() <= 40
        - message: 'metadata.name: no dots, because the gateways'' host name has it'
          rule: '!self.metadata.name.contains(''.'')'
        - message: 'metadata.name: Ceph makes a store called default by itself: want
            another name'
          rule: self.metadata.name != 'default'
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
    holdfast.io/holds: all objects of its kind, and the daemons that run for them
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
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            properties:
              capabilities:
                additionalProperties:
                  maxLength: 20
                  type: string
                  x-kubernetes-validations:
                  - message: 'spec.capabilities: want ''*'', read, write or ''read,
                      write'''
                    rule: self in ['*', 'read', 'write', 'read, write']
                maxProperties: 20
                type: object
                x-kubernetes-validations:
                - message: 'spec.capabilities: want users, buckets, metadata, usage,
                    zone, roles, info, user-policy, ratelimit, amz-cache, bilog, mdlog,
                    datalog or oidc-provider'
                  rule: self.all(k, k in ['user', 'users', 'bucket', 'buckets', 'metadata',
                    'usage', 'zone', 'roles', 'info', 'user-policy', 'ratelimit',
                    'amz-cache', 'bilog', 'mdlog', 'datalog', 'oidc-provider'])
                - message: 'spec.capabilities: user and users are the same, and so
                    are bucket and buckets: want one of them'
                  rule: '!(''user'' in self && ''users'' in self) && !(''bucket''
                    in self && ''buckets'' in self)'
              clusterNamespace:
                maxLength: 253
                type: string
                x-kubernetes-validations:
                - message: 'spec.clusterNamespace: the user stands beside its store:
                    leave it out'
                  rule: self == ''
              displayName:
                maxLength: 253
                type: string
              keys:
                items:
                  properties:
                    accessKeyRef:
                      properties:
                        key:
                          type: string
                        name:
                          default: ""
                          type: string
                        optional:
                          type: boolean
                      required:
                      - key
                      type: object
                      x-kubernetes-map-type: atomic
                    secretKeyRef:
                      properties:
                        key:
                          type: string
                        name:
                          default: ""
                          type: string
                        optional:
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
                properties:
                  maxBuckets:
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
                maxLength: 253
                type: string
                x-kubernetes-validations:
                - message: 'spec.store: want the name of a CephObjectStore'
                  rule: self != ''
                - message: 'spec.store: a user stays in its store: make another one'
                  rule: self == oldSelf
            required:
            - store
            type: object
          status:
            properties:
              conditions:
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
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
              secretName:
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: holdfast-admin and claim.* are users of Holdfast''s
            own: want another name'
          rule: self.metadata.name != 'holdfast-admin' && !self.metadata.name.startsWith('claim.')
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
    holdfast.io/holds: all claims of buckets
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
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            properties:
              additionalConfig:
                additionalProperties:
                  type: string
                nullable: true
                type: object
              bucketName:
                type: string
              generateBucketName:
                type: string
              objectBucketName:
                type: string
              storageClassName:
                type: string
            type: object
          status:
            properties:
              bucketName:
                type: string
              conditions:
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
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
                type: string
              phase:
                type: string
              reclaimPolicy:
                type: string
              written:
                type: string
            type: object
            x-kubernetes-preserve-unknown-fields: true
        type: object
    served: true
    storage: true
    subresources:
      status: {}
