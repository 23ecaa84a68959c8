# Snapshots of CephFS volumes. See docs/guides/kubernetes.md.
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata: {name: holdfast-cephfs}
driver: cephfs.csi.holdfast.io
parameters:
  csi.storage.k8s.io/snapshotter-secret-name: holdfast-csi-cephfs-provisioner
  csi.storage.k8s.io/snapshotter-secret-namespace: holdfast-system
  csi.storage.k8s.io/snapshotter-list-secret-name: holdfast-csi-cephfs-provisioner
  csi.storage.k8s.io/snapshotter-list-secret-namespace: holdfast-system
deletionPolicy: Delete
