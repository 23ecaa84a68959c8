# The node plugin of both drivers. It registers itself with kubelet (no node-driver-registrar). Restarting it does not affect mounts:
# mounts belong to the node, and user-space attachers run in holdfast-csi-attach.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: holdfast-csi-node
  namespace: holdfast-system
  labels: {app.kubernetes.io/name: holdfast-csi-node, app.kubernetes.io/part-of: holdfast}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: holdfast-csi-node}}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 10%}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: holdfast-csi-node, app.kubernetes.io/part-of: holdfast}
    spec:
      serviceAccountName: holdfast-csi-node
      automountServiceAccountToken: false
      nodeSelector: {kubernetes.io/os: linux}
      priorityClassName: system-node-critical
      hostNetwork: true # a kernel mount stays bound to the network namespace that it was created in
      dnsPolicy: ClusterFirstWithHostNet
      tolerations: [{operator: Exists}]
      containers:
        - name: csi
          image: holdfast:dev
          imagePullPolicy: IfNotPresent
          command: [holdfastd, csi]
          args:
            - --services=node
            - --drivers=rbd,cephfs
            - --node-id=$(NODE_NAME)
            - --rbd-endpoint=unix:///var/lib/kubelet/plugins/rbd.csi.holdfast.io/csi.sock
            - --cephfs-endpoint=unix:///var/lib/kubelet/plugins/cephfs.csi.holdfast.io/csi.sock
            - --kubelet-plugin-registry=/var/lib/kubelet/plugins_registry
            - --config=/etc/holdfast/csi/config.json
            - --credentials-dir=/etc/holdfast/credentials
            - --state-dir=/run/holdfast/node
            - --attach-socket=/run/holdfast/attach.sock
            - --metrics-listen=127.0.0.1:9809
            - --metrics-listen=:9287 # once there is a certificate: docs/guides/monitoring.md
            - --log-format=json
          env:
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          livenessProbe:
            httpGet: {path: /healthz, host: 127.0.0.1, port: 9809}
            initialDelaySeconds: 10
            periodSeconds: 15
            timeoutSeconds: 5
            failureThreshold: 4
          readinessProbe:
            httpGet: {path: /healthz, host: 127.0.0.1, port: 9809}
            periodSeconds: 5
            timeoutSeconds: 5
          securityContext: {privileged: true} # mounts, loop devices, kernel modules
          # No limit: the plugin checks file systems, and checking a large one can take gigabytes of memory.
          resources: {requests: {cpu: 20m, memory: 64Mi}}
          volumeMounts:
            - {name: kubelet, mountPath: /var/lib/kubelet, mountPropagation: Bidirectional}
            # Bidirectional: the plugin picks up the attach service's mounts here.
            - {name: run, mountPath: /run/holdfast, mountPropagation: Bidirectional}
            - {name: dev, mountPath: /dev}
            - {name: sys, mountPath: /sys}
            - {name: modules, mountPath: /lib/modules, readOnly: true}
            - {name: config, mountPath: /etc/holdfast/csi, readOnly: true}
            - {name: credentials, mountPath: /etc/holdfast/credentials, readOnly: true}
            - {name: certs, mountPath: /etc/holdfast/certs, readOnly: true}
      volumes:
        - {name: kubelet, hostPath: {path: /var/lib/kubelet, type: Directory}}
        - {name: run, hostPath: {path: /run/holdfast, type: DirectoryOrCreate}}
        - {name: dev, hostPath: {path: /dev}}
        - {name: sys, hostPath: {path: /sys}}
        - {name: modules, hostPath: {path: /lib/modules}}
        - {name: config, configMap: {name: holdfast-csi-config}}
        # For operations that have no secrets from a CSI call: reporting that a volume was released.
        - {name: credentials, secret: {secretName: holdfast-csi-node-credentials, defaultMode: 0400, optional: true}}
        - {name: certs, secret: {secretName: holdfast-csi-metrics, defaultMode: 0400, optional: true}}
