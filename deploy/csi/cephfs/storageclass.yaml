# Volumes that many nodes can mount at once. For all parameters, see docs/reference/csi.md.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: holdfast-cephfs}
provisioner: cephfs.csi.holdfast.io
parameters:
  # clusterID: names an entry of config.json; needed when it has more than one
  fsName: cephfs
  csi.storage.k8s.io/provisioner-secret-name: holdfast-csi-cephfs-provisioner
  csi.storage.k8s.io/provisioner-secret-namespace: holdfast-system
  csi.storage.k8s.io/controller-publish-secret-name: holdfast-csi-cephfs-provisioner
  csi.storage.k8s.io/controller-publish-secret-namespace: holdfast-system
  csi.storage.k8s.io/controller-expand-secret-name: holdfast-csi-cephfs-provisioner
  csi.storage.k8s.io/controller-expand-secret-namespace: holdfast-system
  csi.storage.k8s.io/node-stage-secret-name: holdfast-csi-cephfs-node
  csi.storage.k8s.io/node-stage-secret-namespace: holdfast-system
  csi.storage.k8s.io/node-expand-secret-name: holdfast-csi-cephfs-node
  csi.storage.k8s.io/node-expand-secret-namespace: holdfast-system
mountOptions: [nosuid, nodev] # otherwise one pod's setuid program or device file gives the other pods its rights
reclaimPolicy: Delete
allowVolumeExpansion: true
# The scheduler checks free capacity first. With Immediate, a claim can exceed the file system's current free space
# (quotas are not reservations).
volumeBindingMode: WaitForFirstConsumer
