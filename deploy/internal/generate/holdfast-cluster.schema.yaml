# The outline of charts/holdfast-cluster/values.schema.json. An object with properties refuses all others.
$schema: http://json-schema.org/draft-07/schema#
type: object
required: [clusterName]
properties:
  global: {type: object} # Helm adds it to a subchart's values
  enabled: &flag {type: boolean} # the usual condition of a subchart
  clusterName: {type: string, pattern: '^[a-z]([-a-z0-9]*[a-z0-9])?$'}
  annotations: &strings {type: object, additionalProperties: {type: string}}
  labels: *strings
  cephClusterSpec: {$ref: '#/definitions/CephCluster'}
  toolbox:
    type: object
    properties: {enabled: *flag}
  monitoring:
    type: object
    properties: {enabled: *flag, createPrometheusRules: *flag, labels: *strings}
  ingress:
    type: object
    properties:
      dashboard: {$ref: '#/definitions/ingress'}
  route:
    type: object
    properties:
      dashboard:
        type: object
        properties:
          <<: &route
            enabled: *flag
            host:
              type: object
              required: [name]
              properties: {name: {type: string}, path: {type: string, pattern: '^/'}, pathType: {enum: [PathPrefix, Exact, RegularExpression]}}
            parentRefs: {type: array, items: {type: object}}
            requestTimeout: {type: string, pattern: '^([0-9]{1,5}(h|m|s|ms)){0,4}$'}
            annotations: *strings
            labels: *strings
          backendTLSPolicy: *flag
  cephBlockPools:
    type: array
    items:
      type: object
      required: [name]
      properties:
        name: &name {type: string, pattern: '^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$'}
        annotations: *strings
        labels: *strings
        spec: {$ref: '#/definitions/CephBlockPool'}
        storageClass:
          type: object
          required: [enabled]
          properties: &volumeClass
            <<: &class
              enabled: *flag
              name: *name
              annotations: *strings
              labels: *strings
              parameters: *strings
              reclaimPolicy: &policy {enum: [Delete, Retain]}
              volumeBindingMode: {enum: [Immediate, WaitForFirstConsumer]}
            isDefault: *flag
            allowVolumeExpansion: *flag
            mountOptions: {type: array, items: {type: string}}
            allowedTopologies: &objects {type: array, items: {type: object}}
  cephFileSystems:
    type: array
    items:
      type: object
      required: [name]
      properties:
        name: *name
        annotations: *strings
        labels: *strings
        spec: {$ref: '#/definitions/CephFilesystem'}
        storageClass:
          type: object
          required: [enabled]
          properties: {<<: *volumeClass, pool: {type: string}}
  cephObjectStores:
    type: array
    items:
      type: object
      required: [name]
      properties:
        name: *name
        annotations: *strings
        labels: *strings
        spec: {$ref: '#/definitions/CephObjectStore'}
        storageClass: {type: object, required: [enabled], properties: *class}
        ingress: {$ref: '#/definitions/ingress'}
        route: {type: object, properties: {<<: *route, port: {type: integer}}}
  cephBlockPoolsVolumeSnapshotClass: &snapshotClass
    type: object
    properties:
      {enabled: *flag, name: *name, isDefault: *flag, deletionPolicy: *policy, annotations: *strings, labels: *strings, parameters: *strings}
  cephFileSystemVolumeSnapshotClass: *snapshotClass
  extraObjects: *objects
definitions:
  ingress:
    type: object
    properties:
      enabled: *flag
      host:
        type: object
        required: [name]
        properties:
          name: {type: string}
          path: {type: string, pattern: '^/'}
          pathType: {enum: [Prefix, Exact, ImplementationSpecific]}
      tls: *objects
      ingressClassName: {type: string}
      port: {type: integer}
      annotations: *strings
      labels: *strings
  # The specs of the CRDs go here.
  CephCluster: {}
  CephBlockPool: {}
  CephFilesystem: {}
  CephObjectStore: {}
