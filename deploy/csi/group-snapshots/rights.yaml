# Permissions that each driver's snapshotter sidecar needs for group snapshots.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: holdfast-csi-group-snapshots}
rules:
  - apiGroups: [groupsnapshot.storage.k8s.io]
    resources: [volumegroupsnapshotclasses]
    verbs: [get, list, watch]
  - apiGroups: [groupsnapshot.storage.k8s.io]
    resources: [volumegroupsnapshotcontents]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [groupsnapshot.storage.k8s.io]
    resources: [volumegroupsnapshotcontents/status]
    verbs: [update, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: holdfast-csi-group-snapshots}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-csi-group-snapshots}
subjects:
  - {kind: ServiceAccount, name: holdfast-csi-rbd, namespace: holdfast-system}
  - {kind: ServiceAccount, name: holdfast-csi-cephfs, namespace: holdfast-system}
