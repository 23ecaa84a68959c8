# Configures prometheus-operator to scrape the agents' metrics on disks and storage stacks. Agents use the host network.
# Written for the CephCluster "ceph". For another cluster, change the Secret names and the label holdfast.io/cluster.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {name: holdfast-agents, namespace: holdfast-system}
spec:
  selector:
    matchLabels: {app.kubernetes.io/part-of: holdfast, holdfast.io/cluster: ceph, holdfast.io/kind: agent}
  podMetricsEndpoints:
    - scheme: https
      tlsConfig:
        ca: {secret: {name: ceph-viewer-prometheus, key: ca.crt}}
        cert: {secret: {name: ceph-viewer-prometheus, key: tls.crt}}
        keySecret: {name: ceph-viewer-prometheus, key: tls.key}
        serverName: agent.holdfast
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_ip], targetLabel: __address__, replacement: '$1:9284'}
        - {sourceLabels: [__meta_kubernetes_pod_ip], regex: '(.*:.*)', targetLabel: __address__, replacement: '[$1]:9284'} # IPv6
        - {sourceLabels: [__meta_kubernetes_pod_node_name], targetLabel: instance}
        - {sourceLabels: [__meta_kubernetes_pod_label_holdfast_io_cluster], targetLabel: cluster}
