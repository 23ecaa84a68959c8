# Namespace, service accounts and RBAC rules of the CSI services.
apiVersion: v1
kind: Namespace
metadata:
  name: holdfast-system
  labels:
    # The node services mount volumes for other pods, which needs privileged containers.
    pod-security.kubernetes.io/enforce: privileged
---
# The controllers' sidecars use the API server. Each driver has its own service account, so that it can read only its own Ceph keys.
apiVersion: v1
kind: ServiceAccount
metadata: {name: holdfast-csi-rbd, namespace: holdfast-system}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: holdfast-csi-cephfs, namespace: holdfast-system}
---
# The node services never talk to the API server.
apiVersion: v1
kind: ServiceAccount
metadata: {name: holdfast-csi-node, namespace: holdfast-system}
automountServiceAccountToken: false
---
# The minimum permissions for external-provisioner, -attacher, -resizer and -snapshotter.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: holdfast-csi-controller}
rules:
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, update]
  - apiGroups: [""]
    resources: [persistentvolumeclaims/status]
    verbs: [patch]
  - apiGroups: [""]
    resources: [pods, nodes] # the resizer finds the pods that use a volume; the provisioner reads node topology
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [events]
    verbs: [list, watch, create, update, patch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses, csinodes, volumeattributesclasses]
    verbs: [get, list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments]
    verbs: [get, list, watch, patch]
  - apiGroups: [storage.k8s.io]
    resources: [volumeattachments/status]
    verbs: [patch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshots] # the provisioner protects a snapshot with a finalizer during a restore
    verbs: [get, list, watch, update]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotclasses]
    verbs: [get, list, watch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshotcontents/status]
    verbs: [update, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: holdfast-csi-controller}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-csi-controller}
subjects:
  - {kind: ServiceAccount, name: holdfast-csi-rbd, namespace: holdfast-system}
  - {kind: ServiceAccount, name: holdfast-csi-cephfs, namespace: holdfast-system}
---
# Leader election, and CSIStorageCapacity objects with their owner (the pod's Deployment).
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: holdfast-csi-controller, namespace: holdfast-system}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch, create, update, patch]
  - apiGroups: [storage.k8s.io]
    resources: [csistoragecapacities]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get]
  - apiGroups: [apps]
    resources: [replicasets, deployments]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: holdfast-csi-controller, namespace: holdfast-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: holdfast-csi-controller}
subjects:
  - {kind: ServiceAccount, name: holdfast-csi-rbd, namespace: holdfast-system}
  - {kind: ServiceAccount, name: holdfast-csi-cephfs, namespace: holdfast-system}
---
# Access by name to the Ceph keys of one driver's StorageClasses. Keys in another namespace need a Role in that namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: holdfast-csi-rbd-secrets, namespace: holdfast-system}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [holdfast-csi-rbd-provisioner, holdfast-csi-rbd-node, holdfast-csi-rbd-node-encrypted]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: holdfast-csi-rbd-secrets, namespace: holdfast-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: holdfast-csi-rbd-secrets}
subjects:
  - {kind: ServiceAccount, name: holdfast-csi-rbd, namespace: holdfast-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: holdfast-csi-cephfs-secrets, namespace: holdfast-system}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [holdfast-csi-cephfs-provisioner, holdfast-csi-cephfs-node]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: holdfast-csi-cephfs-secrets, namespace: holdfast-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: holdfast-csi-cephfs-secrets}
subjects:
  - {kind: ServiceAccount, name: holdfast-csi-cephfs, namespace: holdfast-system}
