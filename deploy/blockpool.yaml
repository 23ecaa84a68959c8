# A pool for the RBD volumes of deploy/csi/rbd/storageclass.yaml, on the Ceph cluster of deploy/cluster.yaml.
apiVersion: holdfast.io/v1alpha1
kind: CephBlockPool
metadata: {name: rbd, namespace: holdfast-system}
spec: {} # the replica count adapts to the available disks and nodes
