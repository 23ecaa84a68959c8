# For Cilium, in addition to network-policies.yaml. By default Cilium does not match nodes by ipBlock, so kernel mounts and agents, which
# use the nodes' addresses, could not reach the daemons on other nodes. It has not been run with Cilium (docs/reference/compatibility.md).
#   kubectl apply -f deploy/network-policies.yaml -f deploy/network-policies-cilium.yaml
apiVersion: cilium.io/v2
kind: CiliumNetworkPolicy
metadata: {name: holdfast-monitors, namespace: holdfast-system}
spec:
  endpointSelector: {matchLabels: {app.kubernetes.io/part-of: holdfast, holdfast.io/kind: mon}}
  ingress:
    - fromEntities: [host, remote-node]
      toPorts:
        - ports:
            - {port: "3300", protocol: TCP}
            - {port: "6789", protocol: TCP}
            - {port: "7480", protocol: TCP}
            - {port: "9285", protocol: TCP}
---
apiVersion: cilium.io/v2
kind: CiliumNetworkPolicy
metadata: {name: holdfast-daemons, namespace: holdfast-system}
spec:
  endpointSelector:
    matchLabels: {app.kubernetes.io/part-of: holdfast}
    matchExpressions: [{key: holdfast.io/kind, operator: In, values: [mgr, mds, osd]}]
  ingress:
    - fromEntities: [host, remote-node]
      toPorts:
        - ports: [{port: "6800", endPort: 7568, protocol: TCP}] # port ranges need Cilium 1.16
---
apiVersion: cilium.io/v2
kind: CiliumNetworkPolicy
metadata: {name: holdfast-others, namespace: holdfast-system}
spec:
  endpointSelector:
    matchLabels: {app.kubernetes.io/part-of: holdfast}
    matchExpressions: [{key: holdfast.io/kind, operator: DoesNotExist}]
  ingress:
    - fromEntities: [host, remote-node]
      toPorts:
        - ports: [{port: "9286", protocol: TCP}, {port: "9287", protocol: TCP}]
