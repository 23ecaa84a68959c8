cephBlockPools:
- name: ceph-blockpool
  spec:
    failureDomain: host
    replicated:
      size: 3
  storageClass:
    allowVolumeExpansion: true
    enabled: true
    isDefault: true
    name: ceph-block
    parameters:
      csi.storage.k8s.io/fstype: ext4
      imageFeatures: layering
    reclaimPolicy: Delete
    volumeBindingMode: Immediate
cephClusterSpec:
  cephConfig:
    global:
      mon_data_avail_warn: "15"
    osd:
      osd_max_backfills: "2"
  dashboard:
    enabled: true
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
        cpu: 250m
        memory: 4Gi
  storage:
    deviceFilter: ^sd[b-c]$
    useAllNodes: true
cephFileSystems:
- name: ceph-filesystem
  spec:
    dataPools:
    - failureDomain: host
      name: data0
      replicated:
        size: 3
    metadataPool:
      failureDomain: host
      replicated:
        size: 3
    metadataServer:
      activeCount: 1
      activeStandby: true
      resources:
        limits:
          memory: 4Gi
        requests:
          cpu: 1000m
          memory: 4Gi
  storageClass:
    allowVolumeExpansion: true
    enabled: true
    name: ceph-filesystem
    pool: data0
    reclaimPolicy: Delete
    volumeBindingMode: Immediate
cephObjectStores:
- name: ceph-objectstore
  spec:
    dataPool:
      erasureCoded:
        codingChunks: 1
        dataChunks: 2
      failureDomain: host
    gateway:
      instances: 1
      port: 80
      resources:
        limits:
          memory: 2Gi
        requests:
          cpu: 1000m
          memory: 1Gi
    metadataPool:
      failureDomain: host
      replicated:
        size: 3
  storageClass:
    enabled: true
    name: ceph-bucket
    reclaimPolicy: Delete
    volumeBindingMode: Immediate
clusterName: ceph
