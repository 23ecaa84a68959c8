# Checks whether the nodes can run a Ceph cluster, by running `holdfast preflight` in one pod per node. It does not modify the nodes.
#   kubectl get nodes    # below, set completions and parallelism to the node count, and image to the one in your registry
#   kubectl apply -f deploy/common.yaml -f deploy/preflight.yaml
#   kubectl -n holdfast-system get job holdfast-preflight    # repeat until it is Complete or Failed
#   kubectl -n holdfast-system logs --tail=-1 --selector app.kubernetes.io/name=holdfast-preflight
#   kubectl delete -f deploy/preflight.yaml
# If a node has a blocker, the Job fails. Its pods are kept for their logs. To test whether full-size packets pass between nodes, add
# --peer ADDRESS for each node.
#
# Required privileges and mounts:
#   privileged          only privileged containers can open disks; the check reads them to find the blank ones
#   hostNetwork         the node's interfaces and ports, and the processes that use the ports
#   /host, read-only    the node's root file system, with its /proc, /sys and /dev
# The Job has no RBAC permissions and no service account token.
apiVersion: batch/v1
kind: Job
metadata:
  name: holdfast-preflight
  namespace: holdfast-system
  labels: {app.kubernetes.io/name: holdfast-preflight, app.kubernetes.io/part-of: holdfast}
spec:
  completions: 3
  parallelism: 3
  completionMode: Indexed
  backoffLimitPerIndex: 0 # a node with a blocker is not retried, and its failure does not stop the other nodes' pods
  template:
    metadata:
      labels: {app.kubernetes.io/name: holdfast-preflight, app.kubernetes.io/part-of: holdfast}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      hostNetwork: true
      tolerations: [{operator: Exists}]
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector: {matchLabels: {app.kubernetes.io/name: holdfast-preflight}}
      containers:
        - name: preflight
          image: holdfast:dev
          imagePullPolicy: IfNotPresent
          # Sleep before exiting: a finished pod no longer counts for the constraint above, so the next pod could land on the same node.
          command: [sh, -c, 'echo "node $NODE"; holdfast preflight --root /host "$@" 2>&1; code=$?; sleep 10; exit $code', preflight]
          args: []
          env:
            - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          securityContext: {privileged: true, readOnlyRootFilesystem: true}
          resources: {requests: {cpu: 50m, memory: 64Mi}}
          volumeMounts:
            - {name: host, mountPath: /host, readOnly: true, mountPropagation: HostToContainer}
      volumes:
        - {name: host, hostPath: {path: /}}
