{{- /* ceph-csi does not run, so nothing attaches or deletes these before they move. */ -}}
{{range .Volumes}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: {{.Name}}, finalizers: [external-provisioner.volume.kubernetes.io/finalizer]}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 64Mi}
  claimRef: {namespace: {{$.Namespace}}, name: {{.Name}}}
  persistentVolumeReclaimPolicy: Delete
  storageClassName: {{.Name}}
  csi: {driver: {{$.Namespace}}.{{.Type}}.csi.ceph.com, volumeHandle: {{.Handle}}, volumeAttributes: { {{.Attributes}} }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: {{.Name}}}
spec: {accessModes: [ReadWriteOnce], storageClassName: {{.Name}}, volumeName: {{.Name}}, resources: {requests: {storage: 64Mi}}}
{{end}}
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotContent
metadata: {name: before}
spec:
  driver: {{.Namespace}}.rbd.csi.ceph.com
  deletionPolicy: Delete
  source: {snapshotHandle: {{.SnapshotHandle}}}
  volumeSnapshotRef: {namespace: {{.Namespace}}, name: before}
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshot
metadata: {name: before}
spec: {source: {volumeSnapshotContentName: before}}
