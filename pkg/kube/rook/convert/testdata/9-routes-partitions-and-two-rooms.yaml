# Values of rook-ceph-cluster with Gateway API, kernel names, two copies in each room, and settings for the autoscaler.
route:
  dashboard:
    host: {name: storage.example.org, path: /, pathType: PathPrefix}
    annotations: {example.org/monitor: "true"}
    parentRefs: [{name: internal, namespace: network, sectionName: https}]
cephClusterSpec:
  dashboard: {enabled: true, ssl: false, port: 7000, urlPrefix: /}
  storage:
    useAllNodes: false
    useAllDevices: false
    nodes:
      - {name: n1, devices: [{name: sda4}]}
      - {name: n2, deviceFilter: ^nvme0n1p4$}
      - {name: n3, deviceFilter: "^sd[b-d]", config: {metadataDevice: nvme0n1}}
      - {name: n4, devices: [{name: sdb, config: {metadataDevice: /dev/nvme0n1p5, databaseSizeMB: "4096"}}]}
cephBlockPools:
  - name: rooms
    spec:
      failureDomain: room
      replicated: {size: 4, replicasPerFailureDomain: 2, subFailureDomain: host, targetSizeRatio: 3}
      parameters: {pg_num: "128", pg_autoscale_mode: "off"}
    storageClass: {enabled: true, name: rooms}
cephFileSystems: []
cephObjectStores:
  - name: objects
    spec:
      metadataPool: {replicated: {size: 3}, parameters: {pg_num_max: "16"}}
      dataPool: {erasureCoded: {dataChunks: 2, codingChunks: 1}, parameters: {target_size_ratio: "1", pg_num_min: "32"}}
      gateway: {port: 8080}
    route:
      enabled: true
      host: {name: s3.example.org}
      parentRefs: [{name: internal}]
