# With these values, the chart has the CephCluster of deploy/cluster.yaml. See docs/guides/helm.md.
# The names are those of Rook's cluster chart, but the defaults differ: convert Rook's values with `holdfast convert --values`.

clusterName: ceph # the name of the CephCluster; it cannot change later
annotations: {} # of the CephCluster
labels: {}

# The spec of the CephCluster: see docs/reference/operator-reference.md. The default has three monitors.
# Without the key storage, blank disks wait for your approval: `kubectl holdfast status` shows the command.
cephClusterSpec: {}
#  dashboard: {enabled: true}
#  storage:
#    devicePathFilter: ^/dev/disk/by-id/nvme-

toolbox:
  enabled: false # a pod with Ceph's tools and the administrator's key

# These need the CRDs of prometheus-operator.
monitoring:
  enabled: false # PodMonitors for the coordinators, the agents and the CSI services
  createPrometheusRules: false # the alerts
  labels: {} # the labels by which your Prometheus selects these objects

ingress:
  # Publishes the web page, and needs cephClusterSpec.dashboard.enabled. The Service speaks only HTTPS. The chart tells
  # ingress-nginx that; another controller may need an annotation of its own.
  dashboard: {}
  #  host: {name: storage.example.org, path: /}
  #  tls: [{hosts: [storage.example.org], secretName: storage-example-org}]
  #  ingressClassName: nginx
  #  annotations: {}

route:
  # Publishes the web page with an HTTPRoute instead. It needs Gateway API 1.4, and a Gateway that supports BackendTLSPolicy.
  dashboard: {}
  #  host: {name: storage.example.org, path: /}
  #  parentRefs: [{name: internal, namespace: network, sectionName: https}]
  #  backendTLSPolicy: true # false if you configure the Gateway's TLS connection to the Service yourself
  #  annotations: {}

# Each entry of the next three lists may also have annotations and labels, and so may its storageClass.
cephBlockPools: []
#  - name: rbd
#    spec: {failureDomain: host, replicated: {size: 3}} # default: copies follow the available disks and nodes
#    storageClass:
#      enabled: true
#      name: holdfast-rbd # default: holdfast-NAME
#      isDefault: false
#      reclaimPolicy: Delete
#      allowVolumeExpansion: true
#      volumeBindingMode: WaitForFirstConsumer
#      mountOptions: []
#      allowedTopologies: []
#      parameters: {csi.storage.k8s.io/fstype: xfs} # the chart adds the pool and the Secrets
#  - name: bulk # erasure coding needs two pools: an erasure-coded one for the data, and a replicated one with the class
#    spec: {erasureCoded: {dataChunks: 2, codingChunks: 1}}
#  - name: bulk-metadata
#    storageClass: {enabled: true, name: holdfast-bulk, parameters: {dataPool: bulk}}

cephFileSystems: []
#  - name: cephfs
#    spec: {metadataServer: {activeCount: 1}}
#    storageClass: # as above, and:
#      enabled: true
#      pool: data0 # a name from spec.dataPools; default: the first

cephObjectStores: []
#  - name: objects
#    spec: {gateway: {instances: 2}}
#    storageClass: {enabled: true, name: holdfast-bucket, reclaimPolicy: Delete} # for ObjectBucketClaims
#    ingress: {enabled: true, host: {name: s3.example.org}, port: 80} # or securePort; the other keys are those of ingress.dashboard
#    route: {enabled: true, host: {name: s3.example.org}, parentRefs: [{name: internal}], port: 80} # a TLS port needs your BackendTLSPolicy

# These need the snapshot CRDs and controller of deploy/snapshots. They also take annotations, labels and parameters.
cephBlockPoolsVolumeSnapshotClass: {enabled: false, name: holdfast-rbd, isDefault: false, deletionPolicy: Delete}
cephFileSystemVolumeSnapshotClass: {enabled: false, name: holdfast-cephfs, isDefault: false, deletionPolicy: Delete}

# Further manifests, such as CephClients and CephObjectStoreUsers. `helm uninstall` keeps those of holdfast.io and objectbucket.io.
extraObjects: []
