# Runs the user-space attachers (qemu-storage-daemon, ceph-fuse) for nodes whose kernel has no rbd or ceph module.
# It is separate from the node plugin, so that a restart, crash or upgrade of the plugin does not affect mounts.
#
# Stopping this pod breaks the mounts that it serves. It therefore uses OnDelete (drain the node, then delete the pod),
# no liveness probe, no memory limit, and a priority that prevents eviction.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: holdfast-csi-attach
  namespace: holdfast-system
  labels: {app.kubernetes.io/name: holdfast-csi-attach, app.kubernetes.io/part-of: holdfast}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: holdfast-csi-attach}}
  updateStrategy: {type: OnDelete}
  template:
    metadata:
      labels: {app.kubernetes.io/name: holdfast-csi-attach, app.kubernetes.io/part-of: holdfast}
    spec:
      serviceAccountName: holdfast-csi-node
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      hostNetwork: true # a pod network would disappear with the pod; also, Ceph sees the node's address
      hostPID: true # ceph-fuse reads a caller's supplementary groups, such as a pod's fsGroup, from /proc
      dnsPolicy: ClusterFirstWithHostNet
      terminationGracePeriodSeconds: 10
      tolerations: [{operator: Exists}]
      containers:
        - name: attach
          image: holdfast:dev
          imagePullPolicy: IfNotPresent
          command: [holdfastd, attach]
          args:
            - --socket=/run/holdfast/attach.sock
            - --state-dir=/run/holdfast/attach
            - --log-format=json
          securityContext: {privileged: true} # FUSE mounts that are visible on the node
          resources: {requests: {cpu: 50m, memory: 64Mi}}
          volumeMounts:
            - {name: run, mountPath: /run/holdfast, mountPropagation: Bidirectional}
            - {name: dev, mountPath: /dev}
      volumes:
        # Under /run, so that a reboot clears this state along with the mounts that it describes.
        - {name: run, hostPath: {path: /run/holdfast, type: DirectoryOrCreate}}
        - {name: dev, hostPath: {path: /dev}}
