# The controller of rbd.csi.holdfast.io, with the sidecars that translate Kubernetes objects into CSI calls. There are two pods.
# The sidecars elect a leader, and leases on the records prevent conflicts if two controllers are active at once.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: holdfast-csi-rbd
  namespace: holdfast-system
  labels: {app.kubernetes.io/name: holdfast-csi-rbd, app.kubernetes.io/part-of: holdfast}
spec:
  replicas: 2
  selector: {matchLabels: {app.kubernetes.io/name: holdfast-csi-rbd}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: holdfast-csi-rbd, app.kubernetes.io/part-of: holdfast}
    spec:
      serviceAccountName: holdfast-csi-rbd
      nodeSelector: {kubernetes.io/os: linux}
      priorityClassName: system-cluster-critical
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        runAsGroup: 65534
        fsGroup: 65534
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {app.kubernetes.io/name: holdfast-csi-rbd}}
      containers:
        - name: csi
          image: holdfast:dev
          imagePullPolicy: IfNotPresent
          command: [holdfastd, csi]
          args:
            - --services=controller
            - --drivers=rbd
            - --rbd-endpoint=unix:///csi/csi.sock
            - --config=/etc/holdfast/csi/config.json
            - --credentials-dir=/etc/holdfast/credentials
            - --admin-socket=/csi/admin.sock
            - --metrics-listen=127.0.0.1:9809
            - --metrics-listen=:9287 # once there is a certificate: docs/guides/monitoring.md
            - --log-format=json
          livenessProbe:
            exec: {command: [holdfastd, probe, --endpoint=unix:///csi/csi.sock]}
            initialDelaySeconds: 10
            periodSeconds: 15
            timeoutSeconds: 15 # the probe starts a process, which can take seconds when all CPUs are busy
            failureThreshold: 4
          readinessProbe:
            exec: {command: [holdfastd, probe, --endpoint=unix:///csi/csi.sock]}
            periodSeconds: 10
            timeoutSeconds: 15
          securityContext: &confined
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources: {requests: {cpu: 50m, memory: 96Mi}, limits: {memory: 512Mi}}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/holdfast/csi, readOnly: true}
            - {name: credentials, mountPath: /etc/holdfast/credentials, readOnly: true}
            - {name: certs, mountPath: /etc/holdfast/certs, readOnly: true}
        # The sidecars' default of 5 API server requests per second limits provisioning to far below Ceph's speed (about 10 ms
        # per RBD image). A volume takes about ten requests, so 100 per second allows about ten volumes per second. The worker
        # count is the number of concurrent calls to the driver. kube-controller-manager binds claims to volumes, and its own
        # default of 20 requests per second allows about four claims per second.
        - name: provisioner
          image: registry.k8s.io/sig-storage/csi-provisioner:v6.4.1
          imagePullPolicy: IfNotPresent
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --leader-election-namespace= # the pod's own
            - --extra-create-metadata
            - --default-fstype=xfs
            - --strict-topology # if the pool of the pod's zone is full, do not create the volume in another zone
            - --enable-capacity
            - --capacity-ownerref-level=2
            - --capacity-poll-interval=30s
            - --timeout=60s
            - --retry-interval-max=30s
            - --worker-threads=100
            - --kube-api-qps=100
            - --kube-api-burst=200
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          securityContext: *confined
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 256Mi}}
          volumeMounts: [{name: socket, mountPath: /csi}]
        - name: attacher
          image: registry.k8s.io/sig-storage/csi-attacher:v4.13.1
          imagePullPolicy: IfNotPresent
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --leader-election-namespace= # the pod's own
            - --timeout=60s
            - --retry-interval-max=30s
            - --worker-threads=50
            - --kube-api-qps=100
            - --kube-api-burst=200
          securityContext: *confined
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 256Mi}}
          volumeMounts: [{name: socket, mountPath: /csi}]
        - name: resizer
          image: registry.k8s.io/sig-storage/csi-resizer:v2.3.1
          imagePullPolicy: IfNotPresent
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --leader-election-namespace= # the pod's own
            - --timeout=60s
            - --retry-interval-max=30s
            - --handle-volume-inuse-error=false # both drivers support online expansion
            - --workers=50
            - --kube-api-qps=100
            - --kube-api-burst=200
          securityContext: *confined
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 256Mi}}
          volumeMounts: [{name: socket, mountPath: /csi}]
        - name: snapshotter
          image: registry.k8s.io/sig-storage/csi-snapshotter:v8.7.1
          imagePullPolicy: IfNotPresent
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --leader-election-namespace= # the pod's own
            - --extra-create-metadata
            - --timeout=60s
            - --retry-interval-max=30s
            - --worker-threads=50
            - --kube-api-qps=100
            - --kube-api-burst=200
          securityContext: *confined
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 256Mi}}
          volumeMounts: [{name: socket, mountPath: /csi}]
      volumes:
        - {name: socket, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        - {name: config, configMap: {name: holdfast-csi-config}}
        # For calls that carry no secrets (list, capacity): one Ceph user per cluster.
        - {name: credentials, secret: {secretName: holdfast-csi-credentials, defaultMode: 0440}}
        - {name: certs, secret: {secretName: holdfast-csi-metrics, defaultMode: 0440, optional: true}}
