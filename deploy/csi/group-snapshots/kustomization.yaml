# Point-in-time snapshots of several volumes (VolumeGroupSnapshot): RBD volumes on any cluster, CephFS volumes on Ceph 19 and newer.
# To enable, run `kubectl apply -k deploy/group-snapshots`, then list this directory under "components" in deploy/kustomization.yaml.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rights.yaml
  - classes.yaml
patches:
  - path: snapshotter.yaml
    target: {kind: Deployment, name: holdfast-csi-(rbd|cephfs)}
