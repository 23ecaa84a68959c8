apiVersion: holdfast.io/v1alpha1
kind: CephCluster
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: main
  namespace: holdfast-system
spec:
  mgr:
    count: 2
  mon:
    count: 3
  network:
    connections:
      encryption:
        enabled: false
  placement:
    all:
      nodeAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          nodeSelectorTerms:
          - matchExpressions:
            - key: example.com/storage
              operator: Exists
      tolerations:
      - effect: NoSchedule
        key: example.com/storage
        operator: Exists
    mds:
      nodeAffinity: {}
  priorityClassNames:
    mon: system-node-critical
    osd: system-node-critical
  storage:
    config:
      encryptedDevice: "true"
    useAllDevices: true
    useAllNodes: true
---
apiVersion: holdfast.io/v1alpha1
kind: CephFilesystem
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: shared
  namespace: holdfast-system
spec:
  dataPools:
  - failureDomain: host
    name: files
    replicated:
      size: 3
  metadataPool:
    failureDomain: host
    replicated:
      size: 3
  metadataServer:
    activeCount: 1
    activeStandby: true
    priorityClassName: system-cluster-critical
    resources:
      limits:
        memory: 3Gi
---
allowVolumeExpansion: true
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: shared
parameters:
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
  fsName: shared
  pool: shared-files
provisioner: cephfs.csi.holdfast.io
reclaimPolicy: Delete
volumeBindingMode: Immediate
