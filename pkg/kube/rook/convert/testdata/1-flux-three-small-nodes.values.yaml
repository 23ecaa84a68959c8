cephBlockPools:
- name: volumes
  spec:
    failureDomain: host
    replicated:
      size: 3
  storageClass:
    allowVolumeExpansion: true
    enabled: true
    isDefault: true
    mountOptions:
    - discard
    name: block
    parameters:
      csi.storage.k8s.io/fstype: ext4
      imageFeatures: layering,exclusive-lock,object-map,fast-diff,deep-flatten
      imageFormat: "2"
    reclaimPolicy: Delete
    volumeBindingMode: Immediate
cephBlockPoolsVolumeSnapshotClass:
  deletionPolicy: Delete
  enabled: true
  name: block-snapshots
cephClusterSpec:
  cephConfig:
    global:
      bdev_enable_discard: "true"
      osd_class_update_on_start: "false"
  dashboard:
    enabled: true
    urlPrefix: /
  mgr:
    modules:
    - enabled: true
      name: insights
  mon:
    count: 3
  network:
    connections:
      encryption:
        enabled: false
      requireMsgr2: true
    provider: host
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
    devicePathFilter: /dev/disk/by-id/nvme-ACME_Fast_960GB_.*
    useAllNodes: true
clusterName: ceph
monitoring:
  createPrometheusRules: true
  enabled: true
toolbox:
  enabled: true
