cephBlockPools:
- name: fast
  spec:
    deviceClass: nvme
    failureDomain: host
    parameters:
      compression_mode: passive
    quotas:
      maxSize: "1099511627776"
    replicated:
      size: 3
  storageClass:
    allowVolumeExpansion: false
    enabled: true
    name: fast
    parameters:
      csi.storage.k8s.io/fstype: ext4
      imageFormat: "2"
    reclaimPolicy: Delete
    volumeBindingMode: Immediate
cephClusterSpec:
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
cephFileSystems:
- name: home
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
  storageClass:
    allowVolumeExpansion: false
    enabled: true
    name: team
    parameters:
      clusterID: 0123456789abcdef0123456789abcdef
      kernelMountOptions: noatime
    pool: data0
    reclaimPolicy: Delete
    volumeBindingMode: Immediate
clusterName: live
extraObjects:
- apiVersion: holdfast.io/v1alpha1
  kind: CephFilesystemSubVolumeGroup
  metadata:
    annotations:
      argocd.argoproj.io/sync-options: Prune=false,Delete=false
      helm.sh/resource-policy: keep
      kustomize.toolkit.fluxcd.io/prune: disabled
    name: team
    namespace: '{{.Release.Namespace}}'
  spec:
    clusterID: 0123456789abcdef0123456789abcdef
    filesystemName: home
    pinning:
      distributed: 1
- apiVersion: holdfast.io/v1alpha1
  kind: CephClient
  metadata:
    annotations:
      argocd.argoproj.io/sync-options: Prune=false,Delete=false
      helm.sh/resource-policy: keep
      kustomize.toolkit.fluxcd.io/prune: disabled
    name: vms
    namespace: '{{.Release.Namespace}}'
  spec:
    caps:
      mon: profile rbd
      osd: profile rbd pool=fast
- allowVolumeExpansion: false
  apiVersion: storage.k8s.io/v1
  kind: StorageClass
  metadata:
    name: fast-retained
  parameters:
    csi.storage.k8s.io/controller-expand-secret-name: holdfast-csi-rbd-provisioner
    csi.storage.k8s.io/controller-expand-secret-namespace: '{{.Release.Namespace}}'
    csi.storage.k8s.io/controller-publish-secret-name: holdfast-csi-rbd-provisioner
    csi.storage.k8s.io/controller-publish-secret-namespace: '{{.Release.Namespace}}'
    csi.storage.k8s.io/fstype: xfs
    csi.storage.k8s.io/node-expand-secret-name: holdfast-csi-rbd-node
    csi.storage.k8s.io/node-expand-secret-namespace: '{{.Release.Namespace}}'
    csi.storage.k8s.io/node-stage-secret-name: holdfast-csi-rbd-node
    csi.storage.k8s.io/node-stage-secret-namespace: '{{.Release.Namespace}}'
    csi.storage.k8s.io/provisioner-secret-name: holdfast-csi-rbd-provisioner
    csi.storage.k8s.io/provisioner-secret-namespace: '{{.Release.Namespace}}'
    pool: fast
  provisioner: rbd.csi.holdfast.io
  reclaimPolicy: Retain
  volumeBindingMode: Immediate
labels:
  team: storage
