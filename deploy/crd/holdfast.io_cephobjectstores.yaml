---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
        description: CephObjectStore is an object store that S3 clients use through
          its gateways. Deleting it does not delete its pools, NAME.rgw.*.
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
                - message: 'spec.allowUsersInNamespaces: users must be in the namespace
                    of their store: leave it out. An ObjectBucketClaim may be in any
                    namespace'
                  rule: self.size() == 0
              dataPool:
                description: PoolSpec is the desired state of a pool. If it sets no
                  redundancy, the number of copies follows the available disks and
                  hosts.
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
                    - message: 'deviceClass: want hdd, ssd, nvme or another class
                        of the CRUSH map'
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
                    - message: 'enableRBDStats: per-image metrics are not supported:
                        leave it out'
                      rule: '!self'
                  erasureCoded:
                    description: ErasureCodedSpec configures an erasure code. The
                      data stays readable as long as any DataChunks chunks are available.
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
                    - message: 'failureDomain: want osd, host, rack or another type
                        of the CRUSH map'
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
                    - message: 'mirroring.enabled: mirroring pools to another Ceph
                        cluster is not supported: leave it out, and mirror claims
                        with a MirrorPeer and spec.mirror of a VolumeProtection'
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
                    - message: 'parameters.pg_num, pg_autoscale_mode and other PG
                        settings: Holdfast computes the number of PGs from policy.bytes
                        and the existing OSDs: leave them out, or set pg_num_min and
                        pg_num_max'
                      rule: '!(''pg_num'' in self) && !(''pgp_num'' in self) && !(''pg_autoscale_mode''
                        in self) && !(''bulk'' in self) && !(''target_size_bytes''
                        in self)'
                    - message: 'parameters.pg_num_min, pg_num_max: want a number of
                        PGs'
                      rule: '[''pg_num_min'', ''pg_num_max''].all(k, !(k in self)
                        || self[k].matches(''^[0-9]{1,5}$''))'
                    - message: 'parameters.target_size_ratio: want a share of the
                        capacity from 0 to 1, such as 0.25'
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
                        'compression_required_ratio', 'compression_min_blob_size',
                        'compression_max_blob_size', 'nodelete', 'nosizechange', 'pg_num',
                        'pgp_num', 'pg_num_min', 'pg_num_max', 'pg_autoscale_mode',
                        'bulk', 'target_size_ratio', 'target_size_bytes', 'size',
                        'min_size', 'crush_rule'])
                    - message: 'parameters.nodelete, nosizechange: want true or false'
                      rule: '[''nodelete'', ''nosizechange''].all(k, !(k in self)
                        || self[k] in [''true'', ''false'', ''1'', ''0''])'
                    - message: 'parameters.compression_mode: want none, passive, aggressive
                        or force'
                      rule: '!(''compression_mode'' in self) || self[''compression_mode'']
                        in [''none'', ''passive'', ''aggressive'', ''force'']'
                    - message: 'parameters.compression_min_blob_size, compression_max_blob_size:
                        want a number of bytes'
                      rule: '[''compression_min_blob_size'', ''compression_max_blob_size''].all(k,
                        !(k in self) || self[k].matches(''^[1-9][0-9]*$''))'
                    - message: 'parameters.compression_required_ratio: want a ratio
                        from 0 to 1, such as 0.875'
                      rule: '!(''compression_required_ratio'' in self) || self[''compression_required_ratio''].matches(''^(0[.][0-9]+|1([.]0+)?)$'')'
                    - message: 'parameters.compression_algorithm: want lz4, snappy,
                        zlib or zstd'
                      rule: '!(''compression_algorithm'' in self) || self[''compression_algorithm'']
                        in [''lz4'', ''snappy'', ''zlib'', ''zstd'']'
                  policy:
                    description: PolicySpec is a policy as in `holdfast policy`. It
                      describes the purpose of a pool, from which the operator derives
                      its settings.
                    properties:
                      bytes:
                        description: Bytes is the expected amount of data, before
                          replication.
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
                        description: Failures is the number of simultaneous failures
                          that the pool must survive.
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
                        - message: 'replicated.targetSizeRatio: give the expected
                            amount of data in policy.bytes, or set parameters.target_size_ratio'
                          rule: self == 0.0
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - message: 'replicated.size: with 1 copy a disk failure loses
                        data: want 2 or more, or also set requireSafeReplicaSize:
                        false'
                      rule: self.size != 1 || has(self.requireSafeReplicaSize) &&
                        !self.requireSafeReplicaSize
                    - message: 'replicated.replicasPerFailureDomain: size must be
                        a larger multiple of this number'
                      rule: '!has(self.replicasPerFailureDomain) || self.replicasPerFailureDomain
                        <= 1 || self.size > self.replicasPerFailureDomain && self.size
                        % self.replicasPerFailureDomain == 0'
                    - message: 'replicated.subFailureDomain: needs a replicasPerFailureDomain
                        of at least 2'
                      rule: '!has(self.subFailureDomain) || self.subFailureDomain.size()
                        == 0 || has(self.replicasPerFailureDomain) && self.replicasPerFailureDomain
                        > 1'
                    - message: 'replicated.hybridStorage: all copies are on disks
                        of one class: leave it out, and set deviceClass'
                      rule: '!has(self.hybridStorage)'
                type: object
                x-kubernetes-validations:
                - message: 'erasureCoded: cannot be combined with replicated: set
                    only one of them'
                  rule: '!has(self.replicated) || !has(self.erasureCoded)'
                - message: 'policy.failures: replicated.size or erasureCoded already
                    determines how many failures the pool survives: remove one of
                    the fields'
                  rule: '!has(self.policy) || !has(self.policy.failures) || !has(self.replicated)
                    && !has(self.erasureCoded)'
                - message: 'policy.failure_domain: cannot be combined with failureDomain:
                    set only one of them'
                  rule: '!has(self.policy) || !has(self.policy.failure_domain) ||
                    !has(self.failureDomain)'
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
                    - message: 'annotations: the prefix holdfast.io/ is reserved for
                        the operator: use other keys'
                      rule: self.all(key, !key.startsWith('holdfast.io/'))
                  externalRgwEndpoints:
                    items:
                      description: Refused is a Rook field that is only in the schema
                        so that the API server can reject it with a reason.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 100
                    type: array
                    x-kubernetes-validations:
                    - message: 'spec.gateway.externalRgwEndpoints: external gateways
                        are not supported: leave it out'
                      rule: self.size() == 0
                  hostPort:
                    description: HostPort makes Port reachable at this port of each
                      node that runs a gateway. A node then runs at most one gateway
                      of the store.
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
                    - message: 'labels: the operator finds its pods by holdfast.io/*,
                        app.kubernetes.io/name and app.kubernetes.io/part-of: use
                        other keys'
                      rule: self.all(key, !key.startsWith('holdfast.io/') && key !=
                        'app.kubernetes.io/name' && key != 'app.kubernetes.io/part-of')
                  placement:
                    description: |-
                      Placement selects the nodes of one kind of daemon. Monitors and OSDs stay on the node that has their store, so only NodeAffinity and
                      Tolerations apply to them.
                    properties:
                      nodeAffinity:
                        description: Node affinity is a group of node affinity scheduling
                          rules.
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
                                  description: A node selector term, associated with
                                    the corresponding weight.
                                  properties:
                                    matchExpressions:
                                      description: A list of node selector requirements
                                        by node's labels.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector
                                              applies to.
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
                                      description: A list of node selector requirements
                                        by node's fields.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector
                                              applies to.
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
                                  description: Weight associated with matching the
                                    corresponding nodeSelectorTerm, in the range 1-100.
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
                                description: Required. A list of node selector terms.
                                  The terms are ORed.
                                items:
                                  description: |-
                                    A null or empty node selector term matches no objects. The requirements of
                                    them are ANDed.
                                    The TopologySelectorTerm type implements a subset of the NodeSelectorTerm.
                                  properties:
                                    matchExpressions:
                                      description: A list of node selector requirements
                                        by node's labels.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector
                                              applies to.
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
                                      description: A list of node selector requirements
                                        by node's fields.
                                      items:
                                        description: |-
                                          A node selector requirement is a selector that contains values, a key, and an operator
                                          that relates the key and values.
                                        properties:
                                          key:
                                            description: The label key that the selector
                                              applies to.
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
                        description: Pod affinity is a group of inter pod affinity
                          scheduling rules.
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
                              description: The weights of all of the matched WeightedPodAffinityTerm
                                fields are added per-node to find the most preferred
                                node(s)
                              properties:
                                podAffinityTerm:
                                  description: Required. A pod affinity term, associated
                                    with the corresponding weight.
                                  properties:
                                    labelSelector:
                                      description: |-
                                        A label query over a set of resources, in this case pods.
                                        If it's null, this PodAffinityTerm matches with no Pods.
                                      properties:
                                        matchExpressions:
                                          description: matchExpressions is a list
                                            of label selector requirements. The requirements
                                            are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key
                                                  that the selector applies to.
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
                                          description: matchExpressions is a list
                                            of label selector requirements. The requirements
                                            are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key
                                                  that the selector applies to.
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
                                      description: matchExpressions is a list of label
                                        selector requirements. The requirements are
                                        ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that
                                              the selector applies to.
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
                                      description: matchExpressions is a list of label
                                        selector requirements. The requirements are
                                        ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that
                                              the selector applies to.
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
                        description: Pod anti affinity is a group of inter pod anti
                          affinity scheduling rules.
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
                              description: The weights of all of the matched WeightedPodAffinityTerm
                                fields are added per-node to find the most preferred
                                node(s)
                              properties:
                                podAffinityTerm:
                                  description: Required. A pod affinity term, associated
                                    with the corresponding weight.
                                  properties:
                                    labelSelector:
                                      description: |-
                                        A label query over a set of resources, in this case pods.
                                        If it's null, this PodAffinityTerm matches with no Pods.
                                      properties:
                                        matchExpressions:
                                          description: matchExpressions is a list
                                            of label selector requirements. The requirements
                                            are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key
                                                  that the selector applies to.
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
                                          description: matchExpressions is a list
                                            of label selector requirements. The requirements
                                            are ANDed.
                                          items:
                                            description: |-
                                              A label selector requirement is a selector that contains values, a key, and an operator that
                                              relates the key and values.
                                            properties:
                                              key:
                                                description: key is the label key
                                                  that the selector applies to.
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
                                      description: matchExpressions is a list of label
                                        selector requirements. The requirements are
                                        ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that
                                              the selector applies to.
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
                                      description: matchExpressions is a list of label
                                        selector requirements. The requirements are
                                        ANDed.
                                      items:
                                        description: |-
                                          A label selector requirement is a selector that contains values, a key, and an operator that
                                          relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that
                                              the selector applies to.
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
                          description: TopologySpreadConstraint specifies how to spread
                            matching pods among the given topology.
                          properties:
                            labelSelector:
                              description: |-
                                LabelSelector is used to find matching pods.
                                Pods that match this label selector are counted to determine the number of pods
                                in their corresponding topology domain.
                              properties:
                                matchExpressions:
                                  description: matchExpressions is a list of label
                                    selector requirements. The requirements are ANDed.
                                  items:
                                    description: |-
                                      A label selector requirement is a selector that contains values, a key, and an operator that
                                      relates the key and values.
                                    properties:
                                      key:
                                        description: key is the label key that the
                                          selector applies to.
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
                    description: Port is the plain HTTP port, or 0 for none. The default
                      is 80, unless SSLCertificateRef is set.
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.gateway.port: want 1 to 65535, or 0 for none'
                      rule: self >= 0 && self <= 65535
                  priorityClassName:
                    maxLength: 253
                    type: string
                  resources:
                    description: ResourceRequirements describes the compute resource
                      requirements.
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
                    - message: 'spec.gateway.secureHostPort: want 1 to 65535, or 0
                        for none'
                      rule: self >= 0 && self <= 65535
                  securePort:
                    default: 443
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: 'spec.gateway.securePort: want 1 to 65535'
                      rule: self >= 1 && self <= 65535
                  sslCertificateRef:
                    description: SSLCertificateRef names a Secret of type kubernetes.io/tls.
                      If it is omitted, the cluster's CA issues the certificate.
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'spec.gateway.port: must differ from spec.gateway.securePort'
                  rule: '!has(self.port) || self.port != self.securePort'
                - message: 'spec.gateway.hostPort: the gateways have no plain HTTP
                    port: set port, or use secureHostPort'
                  rule: '!has(self.hostPort) || self.hostPort == 0 || (has(self.port)
                    ? self.port != 0 : !has(self.sslCertificateRef))'
                - message: 'spec.gateway.hostPort: must differ from spec.gateway.secureHostPort'
                  rule: '!has(self.hostPort) || !has(self.secureHostPort) || self.hostPort
                    == 0 || self.hostPort != self.secureHostPort'
              healthCheck:
                description: HealthCheck is accepted and ignored.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              hosting:
                description: Refused is a Rook field that is only in the schema so
                  that the API server can reject it with a reason.
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.hosting: virtual-hosted-style bucket addresses are
                    not supported, so clients must use path-style addresses: leave
                    it out'
                  rule: "false"
              metadataPool:
                description: MetadataPool configures the pools for everything except
                  object data, such as users and bucket indexes.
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
                    - message: 'deviceClass: want hdd, ssd, nvme or another class
                        of the CRUSH map'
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
                    - message: 'enableRBDStats: per-image metrics are not supported:
                        leave it out'
                      rule: '!self'
                  erasureCoded:
                    description: ErasureCodedSpec configures an erasure code. The
                      data stays readable as long as any DataChunks chunks are available.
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
                    - message: 'failureDomain: want osd, host, rack or another type
                        of the CRUSH map'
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
                    - message: 'mirroring.enabled: mirroring pools to another Ceph
                        cluster is not supported: leave it out, and mirror claims
                        with a MirrorPeer and spec.mirror of a VolumeProtection'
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
                    - message: 'parameters.pg_num, pg_autoscale_mode and other PG
                        settings: Holdfast computes the number of PGs from policy.bytes
                        and the existing OSDs: leave them out, or set pg_num_min and
                        pg_num_max'
                      rule: '!(''pg_num'' in self) && !(''pgp_num'' in self) && !(''pg_autoscale_mode''
                        in self) && !(''bulk'' in self) && !(''target_size_bytes''
                        in self)'
                    - message: 'parameters.pg_num_min, pg_num_max: want a number of
                        PGs'
                      rule: '[''pg_num_min'', ''pg_num_max''].all(k, !(k in self)
                        || self[k].matches(''^[0-9]{1,5}$''))'
                    - message: 'parameters.target_size_ratio: want a share of the
                        capacity from 0 to 1, such as 0.25'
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
                        'compression_required_ratio', 'compression_min_blob_size',
                        'compression_max_blob_size', 'nodelete', 'nosizechange', 'pg_num',
                        'pgp_num', 'pg_num_min', 'pg_num_max', 'pg_autoscale_mode',
                        'bulk', 'target_size_ratio', 'target_size_bytes', 'size',
                        'min_size', 'crush_rule'])
                    - message: 'parameters.nodelete, nosizechange: want true or false'
                      rule: '[''nodelete'', ''nosizechange''].all(k, !(k in self)
                        || self[k] in [''true'', ''false'', ''1'', ''0''])'
                    - message: 'parameters.compression_mode: want none, passive, aggressive
                        or force'
                      rule: '!(''compression_mode'' in self) || self[''compression_mode'']
                        in [''none'', ''passive'', ''aggressive'', ''force'']'
                    - message: 'parameters.compression_min_blob_size, compression_max_blob_size:
                        want a number of bytes'
                      rule: '[''compression_min_blob_size'', ''compression_max_blob_size''].all(k,
                        !(k in self) || self[k].matches(''^[1-9][0-9]*$''))'
                    - message: 'parameters.compression_required_ratio: want a ratio
                        from 0 to 1, such as 0.875'
                      rule: '!(''compression_required_ratio'' in self) || self[''compression_required_ratio''].matches(''^(0[.][0-9]+|1([.]0+)?)$'')'
                    - message: 'parameters.compression_algorithm: want lz4, snappy,
                        zlib or zstd'
                      rule: '!(''compression_algorithm'' in self) || self[''compression_algorithm'']
                        in [''lz4'', ''snappy'', ''zlib'', ''zstd'']'
                  policy:
                    description: PolicySpec is a policy as in `holdfast policy`. It
                      describes the purpose of a pool, from which the operator derives
                      its settings.
                    properties:
                      bytes:
                        description: Bytes is the expected amount of data, before
                          replication.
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
                        description: Failures is the number of simultaneous failures
                          that the pool must survive.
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
                        - message: 'replicated.targetSizeRatio: give the expected
                            amount of data in policy.bytes, or set parameters.target_size_ratio'
                          rule: self == 0.0
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - message: 'replicated.size: with 1 copy a disk failure loses
                        data: want 2 or more, or also set requireSafeReplicaSize:
                        false'
                      rule: self.size != 1 || has(self.requireSafeReplicaSize) &&
                        !self.requireSafeReplicaSize
                    - message: 'replicated.replicasPerFailureDomain: size must be
                        a larger multiple of this number'
                      rule: '!has(self.replicasPerFailureDomain) || self.replicasPerFailureDomain
                        <= 1 || self.size > self.replicasPerFailureDomain && self.size
                        % self.replicasPerFailureDomain == 0'
                    - message: 'replicated.subFailureDomain: needs a replicasPerFailureDomain
                        of at least 2'
                      rule: '!has(self.subFailureDomain) || self.subFailureDomain.size()
                        == 0 || has(self.replicasPerFailureDomain) && self.replicasPerFailureDomain
                        > 1'
                    - message: 'replicated.hybridStorage: all copies are on disks
                        of one class: leave it out, and set deviceClass'
                      rule: '!has(self.hybridStorage)'
                type: object
                x-kubernetes-validations:
                - message: 'spec.metadataPool.erasureCoded: a metadata pool must be
                    replicated: set replicated.size'
                  rule: '!has(self.erasureCoded)'
                - message: 'erasureCoded: cannot be combined with replicated: set
                    only one of them'
                  rule: '!has(self.replicated) || !has(self.erasureCoded)'
                - message: 'policy.failures: replicated.size or erasureCoded already
                    determines how many failures the pool survives: remove one of
                    the fields'
                  rule: '!has(self.policy) || !has(self.policy.failures) || !has(self.replicated)
                    && !has(self.erasureCoded)'
                - message: 'policy.failure_domain: cannot be combined with failureDomain:
                    set only one of them'
                  rule: '!has(self.policy) || !has(self.policy.failure_domain) ||
                    !has(self.failureDomain)'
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
              preservePoolsOnDelete:
                type: boolean
                x-kubernetes-validations:
                - message: 'spec.preservePoolsOnDelete: the pools are always preserved
                    when this resource is deleted: leave it out'
                  rule: self
              security:
                description: Refused is a Rook field that is only in the schema so
                  that the API server can reject it with a reason.
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.security: server-side encryption of objects is not
                    supported: leave it out, and encrypt the disks with spec.storage.config.encryptedDevice
                    of the CephCluster'
                  rule: "false"
              sharedPools:
                description: Refused is a Rook field that is only in the schema so
                  that the API server can reject it with a reason.
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: 'spec.sharedPools: each object store has its own pools:
                    leave it out, and set metadataPool and dataPool'
                  rule: "false"
              zone:
                description: ZoneRef is Rook's field for multisite object stores.
                properties:
                  name:
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'spec.zone: multisite object stores are not supported:
                    leave it out'
                  rule: '!has(self.name) || self.name == '''''
            type: object
          status:
            default: {}
            description: CephObjectStoreStatus is the observed state of an object
              store.
            properties:
              buckets:
                type: integer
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
              endpoint:
                description: Endpoint is the store's URL inside of Kubernetes.
                type: string
              garbage:
                description: |-
                  Garbage is the number of RADOS objects with deleted data that the gateways have yet to remove. Each is up to 4 MiB. The field is
                  omitted if gateways are missing or counting failed.
                type: integer
              gateways:
                description: Gateways shows the number of working gateways and the
                  desired number.
                type: string
              objects:
                format: int64
                type: integer
              observedGeneration:
                default: -1
                description: ObservedGeneration is the generation that the conditions
                  describe. It is -1 until the operator has acted on the object.
                format: int64
                type: integer
              pools:
                items:
                  description: PoolStatus is the observed state of a pool, and the
                    plan that would bring it to the desired state.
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
                          description: Copies is the amount of data that Ceph must
                            copy to make the change.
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
        - message: 'metadata.name: at most 40 characters, because this name is the
            prefix of the names of the daemons'' Kubernetes objects'
          rule: self.metadata.name.size() <= 40
        - message: 'metadata.name: must not contain dots, because this name is part
            of the gateways'' host name'
          rule: '!self.metadata.name.contains(''.'')'
        - message: 'metadata.name: Ceph reserves the name default: choose another
            name'
          rule: self.metadata.name != 'default'
    served: true
    storage: true
    subresources:
      status: {}
