cephClusterSpec:
  mon:
    count: 3
  network:
    connections:
      encryption:
        enabled: false
  storage:
    config:
      databaseSizeMB: "61440"
      metadataDevice: /dev/disk/by-path/pci-0000:04:00.0-nvme-1
    devices:
    - config:
        deviceClass: fast
      name: /dev/disk/by-path/pci-0000:03:00.0-nvme-1
    - name: /dev/disk/by-path/pci-0000:00:17.0-ata-2
    useAllNodes: true
cephObjectStores:
- name: archive
  spec:
    dataPool:
      deviceClass: hdd
      erasureCoded:
        codingChunks: 1
        dataChunks: 2
      failureDomain: host
    gateway:
      instances: 2
      port: 80
    metadataPool:
      deviceClass: fast
      failureDomain: host
      replicated:
        size: 3
  storageClass:
    enabled: true
    name: buckets
    reclaimPolicy: Retain
    volumeBindingMode: Immediate
clusterName: rook-ceph
extraObjects:
- apiVersion: holdfast.io/v1alpha1
  kind: CephObjectStoreUser
  metadata:
    annotations:
      argocd.argoproj.io/sync-options: Prune=false,Delete=false
      helm.sh/resource-policy: keep
      kustomize.toolkit.fluxcd.io/prune: disabled
    name: backup
    namespace: '{{.Release.Namespace}}'
  spec:
    quotas:
      maxSize: 500Gi
    store: archive
