# The capabilities of cephfs.csi.holdfast.io for Kubernetes' storage e2e tests (e2e.test --storage.testdriver).
# Not claimed: block, which CephFS does not support, and those listed in rbd.yaml.
StorageClass: {FromExistingClassName: holdfast-cephfs}
SnapshotClass: {FromExistingClassName: holdfast-cephfs}
DriverInfo:
  Name: cephfs.csi.holdfast.io
  SupportedSizeRange: {Min: 512Mi, Max: 4Gi}
  SupportedFsType: {"": {}}
  Capabilities:
    persistence: true
    fsGroup: true
    exec: true
    snapshotDataSource: true
    pvcDataSource: true
    multipods: true
    RWX: true
    controllerExpansion: true
    nodeExpansion: true
    onlineExpansion: true
    offlineExpansion: true
    readWriteOncePod: true
    capacity: true
    multiplePVsSameID: true
    capReadOnlyMany: true
  StressTestOptions: {NumPods: 6, NumRestarts: 3}
  VolumeSnapshotStressTestOptions: {NumPods: 3, NumSnapshots: 3}
