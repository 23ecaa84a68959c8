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
    port: 7000
  mon:
    count: 3
  network:
    connections:
      encryption:
        enabled: false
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
      - name: sda4
      name: n1
    - devices:
      - name: nvme0n1p4
      name: n2
    - config:
        metadataDevice: nvme0n1
      deviceFilter: ^sd[b-d]
      name: n3
    - config:
        databaseSizeMB: "0"
        metadataDevice: /dev/nvme0n1p5
      devices:
      - name: sdb
      name: n4
    useAllNodes: false
  ui:
    url: https://storage.example.org/
---
apiVersion: holdfast.io/v1alpha1
kind: CephBlockPool
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: rooms
  namespace: holdfast-system
spec:
  failureDomain: room
  parameters:
    pg_num_max: "128"
    pg_num_min: "128"
    target_size_ratio: "0.75"
  replicated:
    replicasPerFailureDomain: 2
    size: 4
    subFailureDomain: host
---
apiVersion: holdfast.io/v1alpha1
kind: CephObjectStore
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: objects
  namespace: holdfast-system
spec:
  dataPool:
    erasureCoded:
      codingChunks: 1
      dataChunks: 2
    failureDomain: host
    parameters:
      pg_num_min: "32"
      target_size_ratio: "0.25"
  gateway:
    port: 8080
  metadataPool:
    failureDomain: host
    parameters:
      pg_num_max: "16"
    replicated:
      size: 3
---
allowVolumeExpansion: true
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: rooms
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
  pool: rooms
provisioner: rbd.csi.holdfast.io
reclaimPolicy: Delete
volumeBindingMode: Immediate
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  annotations:
    example.org/monitor: "true"
  name: ceph-ui
  namespace: holdfast-system
spec:
  hostnames:
  - storage.example.org
  parentRefs:
  - name: internal
    namespace: network
    sectionName: https
  rules:
  - backendRefs:
    - name: ceph-ui
      port: 7000
    matches:
    - path:
        type: PathPrefix
        value: /
    timeouts:
      request: 0s
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata:
  name: ceph-ui
  namespace: holdfast-system
spec:
  targetRefs:
  - group: ""
    kind: Service
    name: ceph-ui
    sectionName: https
  validation:
    caCertificateRefs:
    - group: ""
      kind: ConfigMap
      name: ceph-ui-ca
    hostname: ceph-ui.holdfast-system.svc
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: ceph-rgw-objects
  namespace: holdfast-system
spec:
  hostnames:
  - s3.example.org
  parentRefs:
  - name: internal
  rules:
  - backendRefs:
    - name: ceph-rgw-objects
      port: 8080
    matches:
    - path:
        type: PathPrefix
        value: /
    timeouts:
      request: 0s
