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
    connections:
      encryption:
        enabled: false
  resources:
    osd:
      limits:
        memory: 4Gi
      requests:
        cpu: "0.5"
        memory: 4Gi
  storage:
    devicePathFilter: by-id/ata-ACME_
    useAllNodes: true
  ui:
    url: https://ceph.example.org/
---
apiVersion: holdfast.io/v1alpha1
kind: CephBlockPool
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: bulk
  namespace: holdfast-system
spec:
  erasureCoded:
    codingChunks: 1
    dataChunks: 2
  failureDomain: host
---
apiVersion: holdfast.io/v1alpha1
kind: CephBlockPool
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: bulk-metadata
  namespace: holdfast-system
spec:
  failureDomain: host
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
  name: shared
  namespace: holdfast-system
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
    activeCount: 2
    placement:
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            holdfast.io/kind: mds
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
---
apiVersion: holdfast.io/v1alpha1
kind: CephFilesystemSubVolumeGroup
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: shared-csi
  namespace: holdfast-system
spec:
  filesystemName: shared
  name: csi
  pinning:
    distributed: 1
---
apiVersion: holdfast.io/v1alpha1
kind: CephObjectStore
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: s3
  namespace: holdfast-system
spec:
  dataPool:
    failureDomain: host
    replicated:
      size: 3
  gateway:
    port: 80
  metadataPool:
    failureDomain: host
    replicated:
      size: 3
---
allowVolumeExpansion: false
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: bulk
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
  dataPool: bulk
  imageFeatures: layering
  imageFormat: "2"
  pool: bulk-metadata
provisioner: rbd.csi.holdfast.io
reclaimPolicy: Retain
volumeBindingMode: Immediate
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
  pool: shared-data0
provisioner: cephfs.csi.holdfast.io
reclaimPolicy: Delete
volumeBindingMode: Immediate
---
apiVersion: snapshot.storage.k8s.io/v1
deletionPolicy: Delete
driver: cephfs.csi.holdfast.io
kind: VolumeSnapshotClass
metadata:
  annotations:
    snapshot.storage.kubernetes.io/is-default-class: "true"
  name: ceph-filesystem
parameters:
  csi.storage.k8s.io/snapshotter-list-secret-name: holdfast-csi-cephfs-provisioner
  csi.storage.k8s.io/snapshotter-list-secret-namespace: holdfast-system
  csi.storage.k8s.io/snapshotter-secret-name: holdfast-csi-cephfs-provisioner
  csi.storage.k8s.io/snapshotter-secret-namespace: holdfast-system
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  annotations:
    nginx.ingress.kubernetes.io/backend-protocol: HTTPS
  name: ceph-ui
  namespace: holdfast-system
spec:
  ingressClassName: internal
  rules:
  - host: ceph.example.org
    http:
      paths:
      - backend:
          service:
            name: ceph-ui
            port:
              name: https
        path: /
        pathType: Prefix
  tls:
  - hosts:
    - ceph.example.org
    secretName: ceph-tls
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  annotations:
    nginx.ingress.kubernetes.io/proxy-body-size: "0"
  name: ceph-rgw-s3
  namespace: holdfast-system
spec:
  rules:
  - host: s3.example.org
    http:
      paths:
      - backend:
          service:
            name: ceph-rgw-s3
            port:
              name: http
        path: /
        pathType: Prefix
