apiVersion: holdfast.io/v1alpha1
kind: CephCluster
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: rook-ceph
  namespace: holdfast-system
spec:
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
---
apiVersion: holdfast.io/v1alpha1
kind: CephObjectStore
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: archive
  namespace: holdfast-system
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
---
apiVersion: holdfast.io/v1alpha1
kind: CephObjectStoreUser
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: backup
  namespace: holdfast-system
spec:
  quotas:
    maxSize: 500Gi
  store: archive
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: buckets
parameters:
  objectStoreName: archive
provisioner: holdfast.io/bucket
reclaimPolicy: Retain
volumeBindingMode: Immediate
