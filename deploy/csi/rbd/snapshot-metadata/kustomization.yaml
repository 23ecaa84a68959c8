# Reports to backup tools which blocks of an RBD snapshot to copy. Adds a controller sidecar, its Service and RBAC rules.
# To enable, list this directory under "components" in deploy/kustomization.yaml. Prerequisites: docs/guides/kubernetes.md, Changed blocks.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - service.yaml
  - rights.yaml
  - client.yaml
patches:
  - path: sidecar.yaml
