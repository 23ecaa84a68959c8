cephBlockPools:
- name: bulk
  spec:
    erasureCoded:
      codingChunks: 1
      dataChunks: 2
    failureDomain: host
- name: bulk-metadata
  spec:
    failureDomain: host
    replicated:
      size: 3
  storageClass:
    allowVolumeExpansion: false
    enabled: true
    name: bulk
    parameters:
      csi.storage.k8s.io/fstype: ext4
      dataPool: bulk
      imageFeatures: layering
      imageFormat: "2"
    reclaimPolicy: Retain
    volumeBindingMode: Immediate
cephClusterSpec:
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
cephFileSystemVolumeSnapshotClass:
  deletionPolicy: Delete
  enabled: true
  isDefault: true
  name: ceph-filesystem
cephFileSystems:
- name: shared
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
  storageClass:
    allowVolumeExpansion: true
    enabled: true
    name: shared
    pool: data0
    reclaimPolicy: Delete
    volumeBindingMode: Immediate
cephObjectStores:
- ingress:
    enabled: true
    host:
      name: s3.example.org
  name: s3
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
clusterName: ceph
extraObjects:
- apiVersion: holdfast.io/v1alpha1
  kind: CephFilesystemSubVolumeGroup
  metadata:
    annotations:
      argocd.argoproj.io/sync-options: Prune=false,Delete=false
      helm.sh/resource-policy: keep
      kustomize.toolkit.fluxcd.io/prune: disabled
    name: shared-csi
    namespace: '{{.Release.Namespace}}'
  spec:
    filesystemName: shared
    name: csi
    pinning:
      distributed: 1
ingress:
  dashboard:
    annotations:
      nginx.ingress.kubernetes.io/backend-protocol: HTTPS
    host:
      name: ceph.example.org
      path: /
    ingressClassName: internal
    tls:
    - hosts:
      - ceph.example.org
      secretName: ceph-tls
monitoring:
  enabled: true
  labels:
    release: prometheus
