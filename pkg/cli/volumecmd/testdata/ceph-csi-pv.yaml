apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: PersistentVolume
  metadata:
    name: pvc-rbd
    uid: 0a4b0c68-0000-4000-8000-000000000001
    resourceVersion: "123"
    finalizers: [kubernetes.io/pv-protection, external-attacher/rook-ceph-rbd-csi-ceph-com]
    labels: {team: a}
    annotations:
      pv.kubernetes.io/provisioned-by: rook-ceph.rbd.csi.ceph.com
      volume.kubernetes.io/provisioner-deletion-secret-name: rook-csi-rbd-provisioner
      volume.kubernetes.io/provisioner-deletion-secret-namespace: rook-ceph
  spec:
    accessModes: [ReadWriteOnce]
    capacity: {storage: 1Gi}
    claimRef: {apiVersion: v1, kind: PersistentVolumeClaim, name: data, namespace: default, resourceVersion: "120", uid: 0a4b0c68-0000-4000-8000-000000000002}
    csi:
      controllerExpandSecretRef: {name: rook-csi-rbd-provisioner, namespace: rook-ceph}
      driver: rook-ceph.rbd.csi.ceph.com
      fsType: ext4
      nodeStageSecretRef: {name: rook-csi-rbd-node, namespace: rook-ceph}
      volumeAttributes:
        clusterID: rook-ceph
        imageFeatures: layering
        imageFormat: "2"
        imageName: csi-vol-7957e938-405a-11eb-bfd0-0050563001a1
        journalPool: replicapool
        pool: replicapool
        storage.kubernetes.io/csiProvisionerIdentity: 1600000000000-8081-rook-ceph.rbd.csi.ceph.com
      volumeHandle: 0001-0009-rook-ceph-0000000000000002-7957e938-405a-11eb-bfd0-0050563001a1
    persistentVolumeReclaimPolicy: Delete
    storageClassName: rook-ceph-block
    volumeMode: Filesystem
    nodeAffinity:
      required: {nodeSelectorTerms: [{matchExpressions: [{key: topology.rbd.csi.ceph.com/zone, operator: In, values: [a]}]}]}
  status: {phase: Bound}
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: pvc-encrypted}
  spec:
    capacity: {storage: 1Gi}
    accessModes: [ReadWriteOnce]
    persistentVolumeReclaimPolicy: Delete
    csi:
      driver: rbd.csi.ceph.com
      volumeAttributes: {encrypted: "true"}
      volumeHandle: 0001-0009-rook-ceph-0000000000000002-8957e938-405a-11eb-bfd0-0050563001a1
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: by-hand}
  spec:
    capacity: {storage: 1Gi}
    accessModes: [ReadWriteMany]
    persistentVolumeReclaimPolicy: Retain
    csi:
      driver: cephfs.csi.ceph.com
      volumeAttributes: {staticVolume: "true"}
      volumeHandle: some-directory
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: another-driver}
  spec:
    capacity: {storage: 1Gi}
    accessModes: [ReadWriteMany]
    persistentVolumeReclaimPolicy: Retain
    nfs: {path: /, server: 192.0.2.1}
