apiVersion: holdfast.io/v1alpha1
kind: CephCluster
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: ceph
  namespace: holdfast-system
spec:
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
  toolbox:
    enabled: true
---
apiVersion: holdfast.io/v1alpha1
kind: CephBlockPool
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: volumes
  namespace: holdfast-system
spec:
  failureDomain: host
  replicated:
    size: 3
---
allowVolumeExpansion: true
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  annotations:
    storageclass.kubernetes.io/is-default-class: "true"
  name: block
mountOptions:
- discard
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
  imageFeatures: layering,exclusive-lock,object-map,fast-diff,deep-flatten
  imageFormat: "2"
  pool: volumes
provisioner: rbd.csi.holdfast.io
reclaimPolicy: Delete
volumeBindingMode: Immediate
---
apiVersion: snapshot.storage.k8s.io/v1
deletionPolicy: Delete
driver: rbd.csi.holdfast.io
kind: VolumeSnapshotClass
metadata:
  name: block-snapshots
parameters:
  csi.storage.k8s.io/snapshotter-list-secret-name: holdfast-csi-rbd-provisioner
  csi.storage.k8s.io/snapshotter-list-secret-namespace: holdfast-system
  csi.storage.k8s.io/snapshotter-secret-name: holdfast-csi-rbd-provisioner
  csi.storage.k8s.io/snapshotter-secret-namespace: holdfast-system
