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
