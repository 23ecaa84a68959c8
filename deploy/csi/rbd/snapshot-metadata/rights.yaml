# The sidecar reads snapshots, their classes and the provisioner's Ceph key with the controller's permissions. It also needs to
# authenticate a token, check that the account may read the namespace's snapshots, and look up this driver's token audience.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: holdfast-csi-rbd-snapshot-metadata}
rules:
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  - apiGroups: [cbt.storage.k8s.io]
    resources: [snapshotmetadataservices]
    resourceNames: [rbd.csi.holdfast.io]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: holdfast-csi-rbd-snapshot-metadata}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-csi-rbd-snapshot-metadata}
subjects:
  - {kind: ServiceAccount, name: holdfast-csi-rbd, namespace: holdfast-system}
