# Installs Holdfast's CSI services:  kubectl apply -k deploy/
# Snapshots require deploy/snapshots first, unless the cluster already has the snapshot CRDs and controller.
# The cluster map and the Ceph keys are installed separately: see docs/guides/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - csi/rights.yaml
  - csi/passphrase.yaml
  - csi/csidriver.yaml
  - csi/attach.yaml
  - csi/node.yaml
  - csi/rbd/controller.yaml
  - csi/rbd/storageclass.yaml
  - csi/rbd/snapshotclass.yaml
  - csi/cephfs/controller.yaml
  - csi/cephfs/storageclass.yaml
  - csi/cephfs/snapshotclass.yaml
# Builds storage stacks from the disks of nodes labeled holdfast.io/disks=true, once an administrator approves the plan.
#  - node/agent.yaml
# Changed block tracking for backup tools; requires a certificate first: see docs/guides/kubernetes.md.
# components: [csi/rbd/snapshot-metadata]
# Point-in-time snapshots of several volumes; requires deploy/group-snapshots first.
# components: [csi/group-snapshots]
# With `namespace:`, here or in an overlay, add the component any-namespace: see docs/guides/helm.md.
# To use your own build or registry, set newName and newTag.
images:
  - name: holdfast
    newName: holdfast
    newTag: dev
