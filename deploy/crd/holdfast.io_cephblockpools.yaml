---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
        description: CephBlockPool is a pool for RBD volumes in the CephCluster of
          its namespace. Deleting it does not delete the pool or its data.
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
            description: PoolSpec is the desired state of a pool. If it sets no redundancy,
              the number of copies follows the available disks and hosts.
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
                - message: 'crushRoot: pools always use the CRUSH root named default:
                    leave it out, and choose disks by deviceClass'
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
                    are always applied: leave it out'
                  rule: '!self'
              enableRBDStats:
                type: boolean
                x-kubernetes-validations:
                - message: 'enableRBDStats: per-image metrics are not supported: leave
                    it out'
                  rule: '!self'
              erasureCoded:
                description: ErasureCodedSpec configures an erasure code. The data
                  stays readable as long as any DataChunks chunks are available.
                properties:
                  algorithm:
                    maxLength: 60
                    type: string
                    x-kubernetes-validations:
                    - message: 'erasureCoded.algorithm: Holdfast always uses Ceph''s
                        default algorithm: leave it out'
                      rule: self == ''
                  codingChunks:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'erasureCoded.codingChunks: want 1 to 4, the number
                        of disks or hosts that may fail'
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
                - message: 'failureDomain: want osd, host, rack or another type of
                    the CRUSH map'
                  rule: self.matches('^[A-Za-z0-9_.-]+$')
              mirroring:
                description: Off is a Rook field for a feature that Holdfast does
                  not have. It is accepted if it turns the feature off.
                properties:
                  enabled:
                    type: boolean
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'mirroring.enabled: mirroring pools to another Ceph cluster
                    is not supported: leave it out, and mirror claims with a MirrorPeer
                    and spec.mirror of a VolumeProtection'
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
                - message: 'parameters.pg_num, pg_autoscale_mode and other PG settings:
                    Holdfast computes the number of PGs from policy.bytes and the
                    existing OSDs: leave them out, or set pg_num_min and pg_num_max'
                  rule: '!(''pg_num'' in self) && !(''pgp_num'' in self) && !(''pg_autoscale_mode''
                    in self) && !(''bulk'' in self) && !(''target_size_bytes'' in
                    self)'
                - message: 'parameters.pg_num_min, pg_num_max: want a number of PGs'
                  rule: '[''pg_num_min'', ''pg_num_max''].all(k, !(k in self) || self[k].matches(''^[0-9]{1,5}$''))'
                - message: 'parameters.target_size_ratio: want a share of the capacity
                    from 0 to 1, such as 0.25'
                  rule: '!(''target_size_ratio'' in self) || self[''target_size_ratio''].matches(''^(0|0?[.][0-9]+|1([.]0+)?)$'')'
                - message: 'parameters.size, min_size: set replicated.size'
                  rule: '!(''size'' in self) && !(''min_size'' in self)'
                - message: 'parameters.crush_rule: set failureDomain and deviceClass'
                  rule: '!(''crush_rule'' in self)'
                - message: 'parameters: can set compression_mode, compression_algorithm,
                    compression_required_ratio, compression_min_blob_size, compression_max_blob_size,
                    nodelete, nosizechange, pg_num_min, pg_num_max and target_size_ratio,
                    and nothing else: remove any other key'
                  rule: self.all(k, k in ['compression_mode', 'compression_algorithm',
                    'compression_required_ratio', 'compression_min_blob_size', 'compression_max_blob_size',
                    'nodelete', 'nosizechange', 'pg_num', 'pgp_num', 'pg_num_min',
                    'pg_num_max', 'pg_autoscale_mode', 'bulk', 'target_size_ratio',
                    'target_size_bytes', 'size', 'min_size', 'crush_rule'])
                - message: 'parameters.nodelete, nosizechange: want true or false'
                  rule: '[''nodelete'', ''nosizechange''].all(k, !(k in self) || self[k]
                    in [''true'', ''false'', ''1'', ''0''])'
                - message: 'parameters.compression_mode: want none, passive, aggressive
                    or force'
                  rule: '!(''compression_mode'' in self) || self[''compression_mode'']
                    in [''none'', ''passive'', ''aggressive'', ''force'']'
                - message: 'parameters.compression_min_blob_size, compression_max_blob_size:
                    want a number of bytes'
                  rule: '[''compression_min_blob_size'', ''compression_max_blob_size''].all(k,
                    !(k in self) || self[k].matches(''^[1-9][0-9]*$''))'
                - message: 'parameters.compression_required_ratio: want a ratio from
                    0 to 1, such as 0.875'
                  rule: '!(''compression_required_ratio'' in self) || self[''compression_required_ratio''].matches(''^(0[.][0-9]+|1([.]0+)?)$'')'
                - message: 'parameters.compression_algorithm: want lz4, snappy, zlib
                    or zstd'
                  rule: '!(''compression_algorithm'' in self) || self[''compression_algorithm'']
                    in [''lz4'', ''snappy'', ''zlib'', ''zstd'']'
              policy:
                description: PolicySpec is a policy as in `holdfast policy`. It describes
                  the purpose of a pool, from which the operator derives its settings.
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
                    description: Failures is the number of simultaneous failures that
                      the pool must survive.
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
                    description: Refused is a Rook field that is only in the schema
                      so that the API server can reject it with a reason.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  replicasPerFailureDomain:
                    description: ReplicasPerFailureDomain is the number of copies
                      in each failure domain. It cannot change once the pool exists.
                    type: integer
                  requireSafeReplicaSize:
                    type: boolean
                  size:
                    type: integer
                    x-kubernetes-validations:
                    - message: 'replicated.size: want 1 to 10 copies'
                      rule: self >= 1 && self <= 10
                  subFailureDomain:
                    description: SubFailureDomain is the CRUSH type that separates
                      the copies within a failure domain. The default is host.
                    maxLength: 100
                    type: string
                  targetSizeRatio:
                    type: number
                    x-kubernetes-validations:
                    - message: 'replicated.targetSizeRatio: give the expected amount
                        of data in policy.bytes, or set parameters.target_size_ratio'
                      rule: self == 0.0
                required:
                - size
                type: object
                x-kubernetes-validations:
                - message: 'replicated.size: with 1 copy a disk failure loses data:
                    want 2 or more, or also set requireSafeReplicaSize: false'
                  rule: self.size != 1 || has(self.requireSafeReplicaSize) && !self.requireSafeReplicaSize
                - message: 'replicated.replicasPerFailureDomain: size must be a larger
                    multiple of this number'
                  rule: '!has(self.replicasPerFailureDomain) || self.replicasPerFailureDomain
                    <= 1 || self.size > self.replicasPerFailureDomain && self.size
                    % self.replicasPerFailureDomain == 0'
                - message: 'replicated.subFailureDomain: needs a replicasPerFailureDomain
                    of at least 2'
                  rule: '!has(self.subFailureDomain) || self.subFailureDomain.size()
                    == 0 || has(self.replicasPerFailureDomain) && self.replicasPerFailureDomain
                    > 1'
                - message: 'replicated.hybridStorage: all copies are on disks of one
                    class: leave it out, and set deviceClass'
                  rule: '!has(self.hybridStorage)'
            type: object
            x-kubernetes-validations:
            - message: 'spec.erasureCoded: a pool cannot change between replication
                and erasure coding: create another pool, and move the data'
              rule: has(self.erasureCoded) == has(oldSelf.erasureCoded)
            - message: 'spec.erasureCoded: cannot be changed: create another pool,
                and move the data'
              rule: '!has(self.erasureCoded) || !has(oldSelf.erasureCoded) || self.erasureCoded
                == oldSelf.erasureCoded'
            - message: 'spec.policy.profile: cephfs is for the pools of a CephFilesystem'
              rule: '!has(self.policy) || !has(self.policy.profile) || self.policy.profile
                != ''cephfs'''
            - message: 'erasureCoded: cannot be combined with replicated: set only
                one of them'
              rule: '!has(self.replicated) || !has(self.erasureCoded)'
            - message: 'policy.failures: replicated.size or erasureCoded already determines
                how many failures the pool survives: remove one of the fields'
              rule: '!has(self.policy) || !has(self.policy.failures) || !has(self.replicated)
                && !has(self.erasureCoded)'
            - message: 'policy.failure_domain: cannot be combined with failureDomain:
                set only one of them'
              rule: '!has(self.policy) || !has(self.policy.failure_domain) || !has(self.failureDomain)'
            - message: 'policy.device_class: cannot be combined with deviceClass:
                set only one of them'
              rule: '!has(self.policy) || !has(self.policy.device_class) || !has(self.deviceClass)'
            - message: 'replicated.replicasPerFailureDomain: needs a failureDomain
                that is wider than subFailureDomain, whose default is host'
              rule: '!has(self.replicated) || !has(self.replicated.replicasPerFailureDomain)
                || self.replicated.replicasPerFailureDomain <= 1 || has(self.failureDomain)
                && self.failureDomain != ''osd'' && self.failureDomain != (has(self.replicated.subFailureDomain)
                && self.replicated.subFailureDomain.size() > 0 ? self.replicated.subFailureDomain
                : ''host'')'
          status:
            default: {}
            description: CephBlockPoolStatus is the observed state of a pool.
            properties:
              conditions:
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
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
                description: ObservedGeneration is the generation that the conditions
                  describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              pool:
                description: PoolStatus is the observed state of a pool, and the plan
                  that would bring it to the desired state.
                properties:
                  automaticCopies:
                    description: AutomaticCopies is true if new disks give the pool
                      more copies without an approval, because its spec leaves them
                      to the operator.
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
                    description: ObservedGeneration is the object's generation when
                      the pool last matched it or a plan was created for it.
                    format: int64
                    type: integer
                  pgs:
                    type: integer
                  plan:
                    description: PlanStatus is a change that waits for approval.
                    properties:
                      copies:
                        description: Copies is the amount of data that Ceph must copy
                          to make the change.
                        type: string
                      reasons:
                        items:
                          type: string
                        type: array
                      size:
                        description: Size is the pool's number of copies or shards
                          after the change.
                        type: integer
                      token:
                        description: Token is the value of the annotation holdfast.io/approve
                          that approves the change.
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
