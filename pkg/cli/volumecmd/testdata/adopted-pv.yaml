---
apiVersion: v1
kind: PersistentVolume
metadata:
  annotations:
    pv.kubernetes.io/provisioned-by: rbd.csi.holdfast.io
    volume.kubernetes.io/provisioner-deletion-secret-name: holdfast-csi-rbd-provisioner
    volume.kubernetes.io/provisioner-deletion-secret-namespace: holdfast-system
  labels:
    team: a
  name: pvc-rbd
spec:
  accessModes:
  - ReadWriteOnce
  capacity:
    storage: 1Gi
  claimRef:
    apiVersion: v1
    kind: PersistentVolumeClaim
    name: data
    namespace: default
    uid: 0a4b0c68-0000-4000-8000-000000000002
  csi:
    controllerExpandSecretRef:
      name: holdfast-csi-rbd-provisioner
      namespace: holdfast-system
    controllerPublishSecretRef:
      name: holdfast-csi-rbd-provisioner
      namespace: holdfast-system
    driver: rbd.csi.holdfast.io
    fsType: ext4
    nodeExpandSecretRef:
      name: holdfast-csi-rbd-node
      namespace: holdfast-system
    nodeStageSecretRef:
      name: holdfast-csi-rbd-node
      namespace: holdfast-system
    volumeAttributes:
      clusterID: rook-ceph
      imageFeatures: layering
      imageFormat: "2"
      imageName: csi-vol-7957e938-405a-11eb-bfd0-0050563001a1
      journalPool: replicapool
      pool: replicapool
      storage.kubernetes.io/csiProvisionerIdentity: 1600000000000-8081-rook-ceph.rbd.csi.ceph.com
    volumeHandle: 0001-0009-rook-ceph-0000000000000002-7957e938-405a-11eb-bfd0-0050563001a1
  persistentVolumeReclaimPolicy: Retain
  storageClassName: rook-ceph-block
  volumeMode: Filesystem
# pvc-encrypted: the volume is encrypted by ceph-csi, whose headers and keys Holdfast cannot read: keep using ceph-csi for it, or copy its files to a new volume
# by-hand: its handle some-directory was not issued by ceph-csi: manually created volumes are not in ceph-csi's journal
