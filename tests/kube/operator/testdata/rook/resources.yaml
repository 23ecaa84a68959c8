{{define "resource"}}
---
apiVersion: ceph.rook.io/v1
kind: {{index . 0}}
metadata: {name: {{index . 1}}, finalizers: [{{lower (index . 0)}}.ceph.rook.io]}
status: {phase: Ready, observedGeneration: 1{{range slice . 2}}, {{.}}{{end}}}
{{- end}}
{{$copies := "failureDomain: host, replicated: {size: 3}"}}
{{$anywhere := "{tolerations: [{key: dedicated, operator: Exists}]}"}}
{{template "resource" list "CephCluster" "lab"}}
spec:
  dataDirHostPath: /var/lib/rook
  mon: {count: 3}
  mgr: {count: 2}
  network: { {{if .HostNetwork}}provider: host{{end}} }
  placement: {all: {{$anywhere}}}
  storage: {useAllNodes: true, useAllDevices: true}
{{template "resource" list "CephBlockPool" "fast"}}
spec: { {{$copies}} }
{{template "resource" list "CephFilesystem" "files"}}
spec:
  metadataPool: { {{$copies}} }
  dataPools: [{name: main, {{$copies}} }]
  metadataServer: {activeCount: 1, placement: {{$anywhere}}}
{{template "resource" list "CephFilesystemSubVolumeGroup" "files-csi" (printf "info: {clusterID: %s}" .GroupID)}}
spec: {filesystemName: files, name: csi}
{{template "resource" list "CephObjectStore" "s3"}}
spec:
  metadataPool: { {{$copies}} }
  dataPool: { {{$copies}} }
  gateway: {port: 80, instances: 1, placement: {{$anywhere}}}
{{template "resource" list "CephObjectStoreUser" "ann"}}
spec: {store: s3}
{{template "resource" list "CephClient" "writer"}}
spec: {caps: {{json .WriterCaps}}}
---
apiVersion: objectbucket.io/v1alpha1
kind: ObjectBucketClaim
metadata: {name: photos, finalizers: [objectbucket.io/finalizer]}
spec: {bucketName: photos-1, generateBucketName: photos, objectBucketName: obc-photos, storageClassName: buckets}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: buckets}
provisioner: {{.Namespace}}.ceph.rook.io/bucket
parameters: {objectStoreName: s3, objectStoreNamespace: {{.Namespace}}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: block, annotations: {meta.helm.sh/release-name: lab}}
provisioner: {{.Namespace}}.rbd.csi.ceph.com
parameters: {clusterID: {{.Namespace}}, pool: fast}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: shared}
provisioner: {{.Namespace}}.cephfs.csi.ceph.com
parameters: {clusterID: {{.GroupID}}, fsName: files, pool: files-main}
---
apiVersion: csi.ceph.io/v1
kind: CephConnection
metadata: {name: {{.Namespace}}}
spec: {monitors: ["192.0.2.1:6789"]}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: rook-ceph-system}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: rook-ceph-operator, labels: {operator: rook, storage-backend: ceph}}
spec:
  selector: {matchLabels: {app: rook-ceph-operator}}
  template:
    metadata: {labels: {app: rook-ceph-operator}}
    spec:
      serviceAccountName: rook-ceph-system
      terminationGracePeriodSeconds: 1
      containers: [{name: operator, image: "holdfast:dev", imagePullPolicy: Never, command: [sleep, infinity]}]
