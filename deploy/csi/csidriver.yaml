# Declares the drivers to Kubernetes.
#   attachRequired   the controllers record the nodes that a volume is published on, and reject a second node for ReadWriteOnce
#   storageCapacity  the scheduler places pods by the free space that Ceph reports (StorageClasses with WaitForFirstConsumer)
#   fsGroupPolicy    File: kubelet changes the group of the volume's files to the pod's fsGroup
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: rbd.csi.holdfast.io}
spec:
  attachRequired: true
  podInfoOnMount: false
  storageCapacity: true
  fsGroupPolicy: File
  seLinuxMount: false
  volumeLifecycleModes: [Persistent]
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: cephfs.csi.holdfast.io}
spec:
  attachRequired: true
  podInfoOnMount: false
  storageCapacity: true
  fsGroupPolicy: File
  seLinuxMount: false
  volumeLifecycleModes: [Persistent]
