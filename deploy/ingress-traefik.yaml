# Optional. Publishes the web page of the CephCluster "ceph" through Traefik, the default of k3s: see docs/guides/web-page-kubernetes.md.
# Replace the host name, set spec.ui.url to the same URL, and connect the Service to the ServersTransport:
#   kubectl -n holdfast-system annotate service ceph-ui \
#     traefik.ingress.kubernetes.io/service.serverstransport=holdfast-system-ceph-ui@kubernetescrd
# Without that, Traefik verifies the page's certificate against the pod's IP address, and responds with status 500.
apiVersion: traefik.io/v1alpha1
kind: ServersTransport
metadata:
  name: ceph-ui
  namespace: holdfast-system
spec:
  # With spec.ui.certificateSecretName, use a name and the CA of that certificate instead.
  serverName: ceph-ui.holdfast-system.svc
  rootCAs: [{secret: ceph-ui-own-tls}] # before Traefik 3.4, write rootCAsSecrets: [ceph-ui-own-tls]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: ceph-ui
  namespace: holdfast-system
spec:
  ingressClassName: traefik
  tls: [{hosts: [storage.example.org], secretName: storage-example-org}]
  rules:
    - host: storage.example.org
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: ceph-ui, port: {name: https}}}}
