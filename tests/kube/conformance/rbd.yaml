# The capabilities of rbd.csi.holdfast.io for Kubernetes' storage e2e tests (e2e.test --storage.testdriver).
# Not claimed:
#   RWX                 for file systems, use CephFS; for raw block devices, our own tests cover it
#   topology            volumes are accessible from every node; the driver's topology support is optional
#   volumeLimits        the driver sets none
#   singleNodeVolume    volumes can move between nodes
#   volumeMountGroup    fsGroupPolicy is File: kubelet changes the owner
#   groupSnapshot, VolumeAttributesClass, seLinuxMount, snapshotMetadata: not announced or not installed here
#   PerformanceTestOptions: a timed assertion
StorageClass: {FromExistingClassName: holdfast-rbd}
SnapshotClass: {FromExistingClassName: holdfast-rbd}
DriverInfo:
  Name: rbd.csi.holdfast.io
  # xfs requires at least 300 MiB.
  SupportedSizeRange: {Min: 512Mi, Max: 4Gi}
  SupportedFsType: {"": {}, ext4: {}, xfs: {}}
  Capabilities:
    persistence: true
    block: true
    fsGroup: true
    exec: true
    snapshotDataSource: true
    pvcDataSource: true
    multipods: true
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
