# Optional. Publishes the web page of the CephCluster "ceph" through an Ingress controller: see docs/guides/web-page-kubernetes.md.
# Keep one of the two Ingresses, and replace the host name and the class. The CephCluster needs the same URL:
#   spec:
#     dashboard: {enabled: true}
#     ui: {url: "https://storage.example.org/"}
# The Service speaks only HTTPS. Its port is called https and has the appProtocol https, which some controllers follow; others need an
# annotation, as here for ingress-nginx. ingress-traefik.yaml is the example for Traefik.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: ceph-ui
  namespace: holdfast-system
  annotations: {nginx.ingress.kubernetes.io/backend-protocol: HTTPS}
spec:
  ingressClassName: nginx
  tls: [{hosts: [storage.example.org], secretName: storage-example-org}]
  rules:
    - host: storage.example.org
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: ceph-ui, port: {name: https}}}}
---
# Below a path, with  ui: {url: "https://example.org/storage/"}. The path needs no rewriting.
# Other applications on the same host name share the page's origin, and can act as a user who is logged in.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: ceph-ui-path
  namespace: holdfast-system
  annotations: {nginx.ingress.kubernetes.io/backend-protocol: HTTPS}
spec:
  ingressClassName: nginx
  tls: [{hosts: [example.org], secretName: example-org}]
  rules:
    - host: example.org
      http:
        paths:
          - {path: /storage, pathType: Prefix, backend: {service: {name: ceph-ui, port: {name: https}}}}
