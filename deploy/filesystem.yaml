# A shared file system on the Ceph cluster of deploy/cluster.yaml. To check its progress:  kubectl -n holdfast-system get cephfilesystem
apiVersion: holdfast.io/v1alpha1
kind: CephFilesystem
metadata: {name: cephfs, namespace: holdfast-system}
spec:
  metadataServer: {activeCount: 1}
