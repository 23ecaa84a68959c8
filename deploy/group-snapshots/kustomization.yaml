# The snapshot CRDs and controller, with group snapshot support. Use this instead of deploy/snapshots.
#   kubectl apply -k deploy/group-snapshots
# Also enable the matching CSI component: see "components" in deploy/kustomization.yaml.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: # the CRDs as published with external-snapshotter v8.7.1
  - ../snapshots
  - crd/groupsnapshot.storage.k8s.io_volumegroupsnapshotclasses.yaml
  - crd/groupsnapshot.storage.k8s.io_volumegroupsnapshotcontents.yaml
  - crd/groupsnapshot.storage.k8s.io_volumegroupsnapshots.yaml
  - rights.yaml
patches:
  - target: {kind: Deployment, name: snapshot-controller}
    patch: |-
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --feature-gates=CSIVolumeGroupSnapshot=true}
