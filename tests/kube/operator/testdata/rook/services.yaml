{{if not .HostNetwork}}{{range .Monitors}}
---
apiVersion: v1
kind: Service
metadata: {name: rook-ceph-mon-{{.ID}}, labels: {app: rook-ceph-mon, rook_cluster: {{$.Namespace}}}, {{$.Owner "CephCluster"}}}
spec:
  selector: {app: rook-ceph-mon, ceph_daemon_id: {{.ID}}}
  ports: [{name: tcp-msgr1, port: 6789}, {name: tcp-msgr2, port: 3300}]
{{end}}{{end}}
---
apiVersion: v1
kind: Service
metadata: {name: rook-ceph-rgw-s3, labels: {app: rook-ceph-rgw, rook_cluster: {{.Namespace}}}, {{.Owner "CephObjectStore"}}}
spec:
  selector: {app: rook-ceph-rgw, ceph_daemon_id: s3}
  ports: [{name: http, port: 80, targetPort: {{.GatewayPort}}}]
