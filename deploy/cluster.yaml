# A Ceph cluster on the nodes' disks. To check its progress:  kubectl -n holdfast-system get cephcluster
apiVersion: holdfast.io/v1alpha1
kind: CephCluster
metadata:
  name: ceph
  namespace: holdfast-system
  annotations: # Helm, Argo CD and Flux never delete this object
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  mon: {count: 3}
  # dashboard: {enabled: true} # the web page; to log in:  kubectl holdfast ui
  storage:
    # Every blank disk of at least 100 GB becomes an OSD; on a node, `holdfast disks list --match size=100GB..` lists them. If your nodes
    # also attach volumes from another storage system, exclude those, for example with bus= or model=.
    match: size=100GB..
