# Volumes that one node mounts at a time, or raw block devices. For all parameters, see docs/reference/csi.md.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: holdfast-rbd}
provisioner: rbd.csi.holdfast.io
parameters:
  # clusterID: names an entry of config.json; needed when it has more than one
  pool: rbd
  csi.storage.k8s.io/fstype: xfs # xfs always supports online expansion; ext4 needs CAP_SYS_RESOURCE for it
  csi.storage.k8s.io/provisioner-secret-name: holdfast-csi-rbd-provisioner
  csi.storage.k8s.io/provisioner-secret-namespace: holdfast-system
  csi.storage.k8s.io/controller-publish-secret-name: holdfast-csi-rbd-provisioner
  csi.storage.k8s.io/controller-publish-secret-namespace: holdfast-system
  csi.storage.k8s.io/controller-expand-secret-name: holdfast-csi-rbd-provisioner
  csi.storage.k8s.io/controller-expand-secret-namespace: holdfast-system
  # A class with encrypted: "true" names holdfast-csi-rbd-node-encrypted in both places, which has the passphrase.
  csi.storage.k8s.io/node-stage-secret-name: holdfast-csi-rbd-node
  csi.storage.k8s.io/node-stage-secret-namespace: holdfast-system
  csi.storage.k8s.io/node-expand-secret-name: holdfast-csi-rbd-node
  csi.storage.k8s.io/node-expand-secret-namespace: holdfast-system
reclaimPolicy: Delete
allowVolumeExpansion: true
# The scheduler checks free capacity first. With Immediate, a claim can exceed the pool's current free space
# (volumes are thin-provisioned).
volumeBindingMode: WaitForFirstConsumer
