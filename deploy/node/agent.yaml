# The agent as a DaemonSet, for nodes whose disks become storage stacks (md, LVM, a file system):
#   add this file to deploy/kustomization.yaml, which sets the image; kubectl apply -k deploy/
#   kubectl label node NODE holdfast.io/disks=true
# The agent runs only on nodes with that label, and does not modify a disk until an administrator approves a plan:
#   kubectl -n holdfast-system exec POD -- holdfast --data-dir /var/lib/holdfast plan --root /host list
#
# Required privileges and mounts:
#   privileged          raw disks, md, device-mapper and mounts; no narrower permission covers all disks, including those added later
#   hostPID             the agent finds a disk's users from init's mounts and from /proc
#   hostNetwork         kernel device events arrive only in the host's network namespace; metrics are served on the node's loopback
#   /dev, /sys          the disks
#   /host, read-only    the node's root file system, to discover disks as the node sees them
#   /var/lib/holdfast   plans and journals, which must survive pod restarts and node reboots
#   /mnt                the node and other pods see stacks that are mounted at /mnt/holdfast/NAME or, if the node's root is read-only,
#                       at /var/lib/holdfast/mounts/NAME
#   /run/mdadm          the lock that keeps udev from assembling an array while the agent creates it
# The agent has no RBAC permissions and no service account token.
# Run OSDs only on nodes where the agent is a system service: here they would stop with the pod. Do not put a cluster configuration in
# /var/lib/holdfast. Without one, the agent starts no OSDs. With one, it starts this node's OSDs inside the pod.
apiVersion: v1
kind: ServiceAccount
metadata: {name: holdfast-agent, namespace: holdfast-system}
automountServiceAccountToken: false
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: holdfast-agent
  namespace: holdfast-system
  labels: {app.kubernetes.io/name: holdfast-agent, app.kubernetes.io/part-of: holdfast}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: holdfast-agent}}
  # md keeps running during an update, and the new agent resumes the plan.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: holdfast-agent, app.kubernetes.io/part-of: holdfast}
    spec:
      serviceAccountName: holdfast-agent
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      nodeSelector: {holdfast.io/disks: "true"}
      hostPID: true
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      terminationGracePeriodSeconds: 60
      tolerations: [{operator: Exists}]
      containers:
        - name: agent
          image: holdfast:dev
          imagePullPolicy: IfNotPresent
          command: [holdfastd, agent]
          args:
            - --data-dir=/var/lib/holdfast
            - --root=/host
            - --node-id=$(NODE)
            - --log-format=json
          env:
            - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: DM_DISABLE_UDEV, value: "1"} # the container cannot wait for the node's udevd
          securityContext: {privileged: true, readOnlyRootFilesystem: false}
          resources: {requests: {cpu: 50m, memory: 64Mi}}
          volumeMounts:
            - {name: dev, mountPath: /dev}
            - {name: host, mountPath: /host, readOnly: true, mountPropagation: HostToContainer}
            - {name: data, mountPath: /var/lib/holdfast, mountPropagation: HostToContainer}
            - {name: stacks, mountPath: /var/lib/holdfast/mounts, mountPropagation: Bidirectional}
            - {name: mdadm, mountPath: /run/mdadm} # shares the lock of the node's mdadm
            - {name: mnt, mountPath: /mnt, mountPropagation: Bidirectional}
      volumes:
        - {name: dev, hostPath: {path: /dev}}
        - {name: host, hostPath: {path: /}}
        - {name: data, hostPath: {path: /var/lib/holdfast, type: DirectoryOrCreate}}
        - {name: stacks, hostPath: {path: /var/lib/holdfast/mounts, type: DirectoryOrCreate}}
        - {name: mdadm, hostPath: {path: /run/mdadm, type: DirectoryOrCreate}}
        - {name: mnt, hostPath: {path: /mnt}}
