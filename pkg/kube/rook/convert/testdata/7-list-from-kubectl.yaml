# As `kubectl get -o yaml` prints them: with status, bookkeeping, and the zero values that Rook's operator writes.
apiVersion: v1
kind: List
items:
  - apiVersion: ceph.rook.io/v1
    kind: CephCluster
    metadata:
      name: live
      namespace: rook-ceph
      uid: 0b0e6c0e-5a53-4c7e-9d0a-3f1f4a1c2d3e
      resourceVersion: "4711"
      finalizers: [cephcluster.ceph.rook.io]
      labels: {app.kubernetes.io/managed-by: Helm, team: storage}
      annotations: {meta.helm.sh/release-name: rook-ceph-cluster}
    spec:
      cleanupPolicy: {confirmation: yes-really-destroy-data, sanitizeDisks: {}}
      csi: {cephfs: {kernelMountOptions: noatime}, readAffinity: {enabled: true}}
      dataDirHostPath: /var/mnt/rook
      disruptionManagement: {managePodBudgets: true, osdMaintenanceTimeout: 30, pgHealthCheckTimeout: 0}
      external: {}
      healthCheck: {daemonHealth: {mon: {interval: 45s, timeout: 600s}, osd: {}}}
      mgr: {count: 2, modules: [{name: rook, enabled: true}, {name: stats, enabled: true, settings: {}}]}
      mon: {count: 3}
      monitoring: {}
      network: {hostNetwork: true, multiClusterService: {}, connections: {compression: {}, encryption: {}}}
      security: {keyRotation: {enabled: false}, kms: {}}
      storage:
        flappingRestartIntervalHours: 0
        migration: {}
        store: {}
        deviceFilter: ^nvme[1-9]n1$
        nodes:
          - {name: ash, resources: {}}
          - {name: elm, devicePathFilter: by-id/ata-, resources: {}}
          - {name: oak, devices: [{fullpath: /dev/disk/by-id/nvme-ACME_7}], resources: {}}
    status: {phase: Ready}
  - apiVersion: ceph.rook.io/v1
    kind: CephBlockPool
    metadata: {name: builtin-mgr, namespace: rook-ceph}
    spec: {name: .mgr, replicated: {size: 3}}
  - apiVersion: ceph.rook.io/v1
    kind: CephBlockPool
    metadata: {name: fast, namespace: rook-ceph}
    spec:
      application: ""
      compressionMode: passive
      deviceClass: nvme
      enableRBDStats: true
      erasureCoded: {codingChunks: 0, dataChunks: 0}
      mirroring: {}
      quotas: {maxBytes: 1099511627776}
      replicated: {size: 3}
      statusCheck: {mirror: {}}
  - apiVersion: ceph.rook.io/v1
    kind: CephFilesystem
    metadata: {name: home, namespace: rook-ceph}
    spec:
      metadataPool: {replicated: {size: 3}}
      dataPools: [{replicated: {size: 3}}]
      metadataServer: {activeCount: 1, placement: {}, resources: {}}
  - apiVersion: ceph.rook.io/v1
    kind: CephFilesystemSubVolumeGroup
    metadata: {name: team, namespace: rook-ceph}
    spec: {filesystemName: home, pinning: {}}
    status: {info: {clusterID: 0123456789abcdef0123456789abcdef}}
  - apiVersion: ceph.rook.io/v1
    kind: CephClient
    metadata: {name: vms, namespace: rook-ceph}
    spec: {caps: {mon: profile rbd, osd: profile rbd pool=fast}}
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: rook-config-override, namespace: rook-ceph}
    data: {config: "[global]\npublic network = 192.0.2.0/24 ; the storage VLAN\n"}
  - apiVersion: storage.k8s.io/v1
    kind: StorageClass
    metadata: {name: fast}
    provisioner: rook-ceph.rbd.csi.ceph.com
    parameters: {clusterID: rook-ceph, pool: fast, imageFormat: "2"}
  - apiVersion: storage.k8s.io/v1
    kind: StorageClass
    metadata: {name: fast-retained}
    provisioner: rook-ceph.rbd.csi.ceph.com
    parameters: {clusterID: rook-ceph, pool: fast, csi.storage.k8s.io/fstype: xfs, volumeNamePrefix: kept-}
    reclaimPolicy: Retain
  - apiVersion: storage.k8s.io/v1
    kind: StorageClass
    metadata: {name: team}
    provisioner: rook-ceph.cephfs.csi.ceph.com
    parameters: {clusterID: 0123456789abcdef0123456789abcdef, fsName: home, pool: home-data0}
  - apiVersion: storage.k8s.io/v1
    kind: StorageClass
    metadata: {name: local}
    provisioner: kubernetes.io/no-provisioner
