# Configures prometheus-operator to scrape the CSI services' metrics: calls, errors and latencies.
# Written for the CephCluster "ceph". For another cluster, change the Secret names and the label "cluster".
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {name: holdfast-csi, namespace: holdfast-system}
spec:
  selector:
    matchLabels: {app.kubernetes.io/part-of: holdfast}
    matchExpressions: [{key: app.kubernetes.io/name, operator: In, values: [holdfast-csi-rbd, holdfast-csi-cephfs, holdfast-csi-node]}]
  podMetricsEndpoints:
    - scheme: https
      tlsConfig:
        ca: {secret: {name: ceph-viewer-prometheus, key: ca.crt}}
        cert: {secret: {name: ceph-viewer-prometheus, key: tls.crt}}
        keySecret: {name: ceph-viewer-prometheus, key: tls.key}
        serverName: csi.holdfast
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_container_name], regex: csi, action: keep} # skip the pod's other containers
        - {sourceLabels: [__meta_kubernetes_pod_ip], targetLabel: __address__, replacement: '$1:9287'}
        - {sourceLabels: [__meta_kubernetes_pod_ip], regex: '(.*:.*)', targetLabel: __address__, replacement: '[$1]:9287'} # IPv6
        - {targetLabel: cluster, replacement: ceph}
