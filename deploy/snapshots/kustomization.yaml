# The Kubernetes snapshot CustomResourceDefinitions and the snapshot controller. One controller serves all CSI drivers
# in a cluster, so skip this if the cluster already has one.
#   kubectl apply -k deploy/snapshots
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: # as published with external-snapshotter v8.7.1
  - crd/snapshot.storage.k8s.io_volumesnapshotclasses.yaml
  - crd/snapshot.storage.k8s.io_volumesnapshotcontents.yaml
  - crd/snapshot.storage.k8s.io_volumesnapshots.yaml
  - controller.yaml
