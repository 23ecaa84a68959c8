apiVersion: holdfast.io/v1alpha1
kind: CephCluster
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    team: storage
  name: live
  namespace: holdfast-system
spec:
  csi:
    readAffinity:
      enabled: true
  disruptionManagement:
    managePodBudgets: true
    osdMaintenanceTimeout: 30
  healthCheck:
    daemonHealth:
      mon:
        timeout: 600s
  mgr:
    count: 2
    modules:
    - enabled: true
      name: stats
  mon:
    count: 3
  network:
    addressRanges:
      public:
      - 192.0.2.0/24
    connections:
      encryption:
        enabled: false
    provider: host
  storage:
    deviceFilter: ^nvme[1-9]n1$
    flappingRestartIntervalHours: 0
    nodes:
    - config:
        deviceClass: nvme
      name: ash
    - config:
        deviceClass: nvme
      name: elm
    - devices:
      - config:
          deviceClass: nvme
        name: /dev/disk/by-id/nvme-ACME_7
      name: oak
---
apiVersion: holdfast.io/v1alpha1
kind: CephBlockPool
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: fast
  namespace: holdfast-system
spec:
  deviceClass: nvme
  failureDomain: host
  parameters:
    compression_mode: passive
  quotas:
    maxSize: "1099511627776"
  replicated:
    size: 3
---
apiVersion: holdfast.io/v1alpha1
kind: CephFilesystem
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: home
  namespace: holdfast-system
spec:
  dataPools:
  - failureDomain: host
    replicated:
      size: 3
  metadataPool:
    failureDomain: host
    replicated:
      size: 3
  metadataServer:
    activeCount: 1
---
apiVersion: holdfast.io/v1alpha1
kind: CephFilesystemSubVolumeGroup
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: team
  namespace: holdfast-system
spec:
  clusterID: 0123456789abcdef0123456789abcdef
  filesystemName: home
  pinning:
    distributed: 1
---
apiVersion: holdfast.io/v1alpha1
kind: CephClient
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: vms
  namespace: holdfast-system
spec:
  caps:
    mon: profile rbd
    osd: profile rbd pool=fast
---
allowVolumeExpansion: false
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: fast
parameters:
  csi.storage.k8s.io/controller-expand-secret-name: holdfast-csi-rbd-provisioner
  csi.storage.k8s.io/controller-expand-secret-namespace: holdfast-system
  csi.storage.k8s.io/controller-publish-secret-name: holdfast-csi-rbd-provisioner
  csi.storage.k8s.io/controller-publish-secret-namespace: holdfast-system
  csi.storage.k8s.io/fstype: ext4
  csi.storage.k8s.io/node-expand-secret-name: holdfast-csi-rbd-node
  csi.storage.k8s.io/node-expand-secret-namespace: holdfast-system
  csi.storage.k8s.io/node-stage-secret-name: holdfast-csi-rbd-node
  csi.storage.k8s.io/node-stage-secret-namespace: holdfast-system
  csi.storage.k8s.io/provisioner-secret-name: holdfast-csi-rbd-provisioner
  csi.storage.k8s.io/provisioner-secret-namespace: holdfast-system
  imageFormat: "2"
  pool: fast
provisioner: rbd.csi.holdfast.io
reclaimPolicy: Delete
volumeBindingMode: Immediate
---
allowVolumeExpansion: false
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: fast-retained
parameters:
  csi.storage.k8s.io/controller-expand-secret-name: holdfast-csi-rbd-provisioner
  csi.storage.k8s.io/controller-expand-secret-namespace: holdfast-system
  csi.storage.k8s.io/controller-publish-secret-name: holdfast-csi-rbd-provisioner
  csi.storage.k8s.io/controller-publish-secret-namespace: holdfast-system
  csi.storage.k8s.io/fstype: xfs
  csi.storage.k8s.io/node-expand-secret-name: holdfast-csi-rbd-node
  csi.storage.k8s.io/node-expand-secret-namespace: holdfast-system
  csi.storage.k8s.io/node-stage-secret-name: holdfast-csi-rbd-node
  csi.storage.k8s.io/node-stage-secret-namespace: holdfast-system
  csi.storage.k8s.io/provisioner-secret-name: holdfast-csi-rbd-provisioner
  csi.storage.k8s.io/provisioner-secret-namespace: holdfast-system
  pool: fast
provisioner: rbd.csi.holdfast.io
reclaimPolicy: Retain
volumeBindingMode: Immediate
---
allowVolumeExpansion: false
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: team
parameters:
  clusterID: 0123456789abcdef0123456789abcdef
  csi.storage.k8s.io/controller-expand-secret-name: holdfast-csi-cephfs-provisioner
  csi.storage.k8s.io/controller-expand-secret-namespace: holdfast-system
  csi.storage.k8s.io/controller-publish-secret-name: holdfast-csi-cephfs-provisioner
  csi.storage.k8s.io/controller-publish-secret-namespace: holdfast-system
  csi.storage.k8s.io/node-expand-secret-name: holdfast-csi-cephfs-node
  csi.storage.k8s.io/node-expand-secret-namespace: holdfast-system
  csi.storage.k8s.io/node-stage-secret-name: holdfast-csi-cephfs-node
  csi.storage.k8s.io/node-stage-secret-namespace: holdfast-system
  csi.storage.k8s.io/provisioner-secret-name: holdfast-csi-cephfs-provisioner
  csi.storage.k8s.io/provisioner-secret-namespace: holdfast-system
  fsName: home
  kernelMountOptions: noatime
  pool: home-data0
provisioner: cephfs.csi.holdfast.io
reclaimPolicy: Delete
volumeBindingMode: Immediate
