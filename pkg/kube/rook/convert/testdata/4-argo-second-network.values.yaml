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
  dashboard:
    enabled: true
  mon:
    count: 3
  network:
    addressRanges:
      cluster:
      - 198.51.100.0/24
      public:
      - 192.0.2.0/24
    connections:
      encryption:
        enabled: false
    provider: host
  placement:
    mon:
      tolerations:
      - key: node-role.kubernetes.io/control-plane
        operator: Exists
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
      - name: /dev/disk/by-id/ata-ACME_SSD_A1
      name: ash
    - devices:
      - name: /dev/disk/by-id/ata-ACME_SSD_A2
      name: elm
    - devices:
      - name: sdb
      name: oak
    useAllNodes: false
clusterName: ceph
