cephBlockPools:
- name: rooms
  spec:
    failureDomain: room
    parameters:
      pg_num_max: "128"
      pg_num_min: "128"
      target_size_ratio: "0.75"
    replicated:
      replicasPerFailureDomain: 2
      size: 4
      subFailureDomain: host
  storageClass:
    allowVolumeExpansion: true
    enabled: true
    name: rooms
    parameters:
      csi.storage.k8s.io/fstype: ext4
    reclaimPolicy: Delete
    volumeBindingMode: Immediate
cephClusterSpec:
  dashboard:
    enabled: true
    port: 7000
  mon:
    count: 3
  network:
    connections:
      encryption:
        enabled: false
  resources:
    mgr:
      limits:
        memory: 1Gi
      requests:
        cpu: 500m
        memory: 512Mi
    mon:
      limits:
        memory: 2Gi
      requests:
        cpu: 1000m
        memory: 1Gi
    osd:
      limits:
        memory: 4Gi
      requests:
        cpu: 1000m
        memory: 4Gi
  storage:
    nodes:
    - devices:
      - name: sda4
      name: n1
    - devices:
      - name: nvme0n1p4
      name: n2
    - config:
        metadataDevice: nvme0n1
      deviceFilter: ^sd[b-d]
      name: n3
    - config:
        databaseSizeMB: "0"
        metadataDevice: /dev/nvme0n1p5
      devices:
      - name: sdb
      name: n4
    useAllNodes: false
  ui:
    url: https://storage.example.org/
cephObjectStores:
- name: objects
  route:
    enabled: true
    host:
      name: s3.example.org
    parentRefs:
    - name: internal
    port: 8080
  spec:
    dataPool:
      erasureCoded:
        codingChunks: 1
        dataChunks: 2
      failureDomain: host
      parameters:
        pg_num_min: "32"
        target_size_ratio: "0.25"
    gateway:
      port: 8080
    metadataPool:
      failureDomain: host
      parameters:
        pg_num_max: "16"
      replicated:
        size: 3
clusterName: ceph
route:
  dashboard:
    annotations:
      example.org/monitor: "true"
    host:
      name: storage.example.org
      path: /
      pathType: PathPrefix
    parentRefs:
    - name: internal
      namespace: network
      sectionName: https
