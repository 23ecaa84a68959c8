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
---
apiVersion: holdfast.io/v1alpha1
kind: CephBlockPool
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: ceph-blockpool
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
  name: ceph-block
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
  imageFeatures: layering
  pool: ceph-blockpool
provisioner: rbd.csi.holdfast.io
reclaimPolicy: Delete
volumeBindingMode: Immediate
