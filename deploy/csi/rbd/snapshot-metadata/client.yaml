# Roles to bind to a backup tool's service account. This one is cluster-wide: it lets the tool discover the service,
# and read the snapshot handle that the next incremental backup starts from.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: holdfast-snapshot-metadata-client}
rules:
  - apiGroups: [cbt.storage.k8s.io]
    resources: [snapshotmetadataservices]
    verbs: [get, list]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents]
    verbs: [get]
---
# Read access to snapshots. Bind it in the namespaces to back up, or cluster-wide. The sidecar rejects callers that lack it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: holdfast-snapshot-metadata-reader}
rules:
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshots]
    verbs: [get, list]
