# Configures prometheus-operator to scrape the coordinators, which run in the monitor pods. See docs/guides/monitoring.md.
# Written for the CephCluster "ceph". For another cluster, change the Secret names and the label holdfast.io/cluster.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {name: holdfast-coordinators, namespace: holdfast-system}
spec:
  selector:
    matchLabels: {app.kubernetes.io/part-of: holdfast, holdfast.io/cluster: ceph, holdfast.io/kind: mon}
  podMetricsEndpoints:
    - port: metrics
      scheme: https
      tlsConfig:
        ca: {secret: {name: ceph-viewer-prometheus, key: ca.crt}}
        cert: {secret: {name: ceph-viewer-prometheus, key: tls.crt}}
        keySecret: {name: ceph-viewer-prometheus, key: tls.key}
        serverName: coordinator.holdfast
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_label_holdfast_io_cluster], targetLabel: cluster}
      # The leading coordinator reports the cluster's state. Remove its own labels, so that series and alerts survive a leader change.
      metricRelabelings:
        - {sourceLabels: [__name__, cluster], regex: 'holdfast_(?:cluster_(?:info|health|check|observation_age_seconds|bytes)|osd_.*|pool_.*);(.+)', targetLabel: instance}
        - {sourceLabels: [__name__], regex: 'holdfast_(?:cluster_(?:info|health|check|observation_age_seconds|bytes)|osd_.*|pool_.*)', targetLabel: pod, replacement: ''}
