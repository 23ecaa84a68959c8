# Optional. Restricts ingress to the daemons of an operator-managed Ceph cluster: only Ceph's ports, from pods and private networks.
# Your network plugin must enforce NetworkPolicies. Nodes mount volumes directly, so if yours have public addresses, add their network.
#   kubectl apply -f deploy/network-policies.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: holdfast-monitors, namespace: holdfast-system}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/part-of: holdfast, holdfast.io/kind: mon}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
        - ipBlock: {cidr: 10.0.0.0/8}
        - ipBlock: {cidr: 172.16.0.0/12}
        - ipBlock: {cidr: 192.168.0.0/16}
        - ipBlock: {cidr: fc00::/7}
      ports:
        - {port: 3300} # monitors
        - {port: 6789}
        - {port: 7480} # coordinators
        - {port: 9285} # coordinator metrics
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: holdfast-daemons, namespace: holdfast-system}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/part-of: holdfast}
    matchExpressions: [{key: holdfast.io/kind, operator: In, values: [mgr, mds, osd]}]
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
        - ipBlock: {cidr: 10.0.0.0/8}
        - ipBlock: {cidr: 172.16.0.0/12}
        - ipBlock: {cidr: 192.168.0.0/16}
        - ipBlock: {cidr: fc00::/7}
      ports: [{port: 6800, endPort: 7568}]
---
# S3 gateways accept any client that can reach the cluster network, because clients sign their requests.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: holdfast-gateways, namespace: holdfast-system}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/part-of: holdfast, holdfast.io/kind: rgw}}
  policyTypes: [Ingress]
  ingress: [{ports: [{port: 8080}, {port: 8443}]}]
---
# The web page accepts any client that can reach the cluster network, such as an Ingress controller, because it requires a login.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: holdfast-ui, namespace: holdfast-system}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/part-of: holdfast, app.kubernetes.io/name: holdfast-ui}}
  policyTypes: [Ingress]
  ingress: [{ports: [{port: 8443}]}]
---
# The servers of Shares check their clients themselves. Only the operator configures them, with mutual TLS.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: holdfast-shares, namespace: holdfast-system}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: holdfast-share}}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 445}, {port: 2049}]
    - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: holdfast-operator}}}]
      ports: [{port: 9288}]
---
# The other cluster of a MirrorPeer may be anywhere. It authenticates with mutual TLS, and nothing listens without spec.invite.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: holdfast-mirrors, namespace: holdfast-system}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: holdfast-operator}}
  policyTypes: [Ingress]
  ingress: [{ports: [{port: 7490}]}]
---
# Otherwise the operator accepts only metrics scrapes (9286) and the web page's requests (9287), and the CSI controllers only metrics
# scrapes (9287). All use mutual TLS.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: holdfast-others, namespace: holdfast-system}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/part-of: holdfast}
    matchExpressions: [{key: holdfast.io/kind, operator: DoesNotExist}]
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
        - ipBlock: {cidr: 10.0.0.0/8}
        - ipBlock: {cidr: 172.16.0.0/12}
        - ipBlock: {cidr: 192.168.0.0/16}
        - ipBlock: {cidr: fc00::/7}
      ports: [{port: 9286}, {port: 9287}]
