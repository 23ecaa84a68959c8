# A container registry with three replicas that share one CephFS volume. An image pushed to one replica is available from all.
#   kubectl apply -f deploy/csi/cephfs/kube-registry.yaml
apiVersion: v1
kind: Namespace
metadata: {name: kube-registry}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: kube-registry, namespace: kube-registry}
spec:
  accessModes: [ReadWriteMany]
  storageClassName: holdfast-cephfs
  resources: {requests: {storage: 1Gi}}
---
apiVersion: v1
kind: Secret
metadata: {name: kube-registry, namespace: kube-registry}
stringData:
  # Signs upload state. All replicas need the same secret, because a push can reach any of them.
  # This value is public: replace it if untrusted clients can reach the registry.
  http-secret: replace-me-where-strangers-reach-it
---
apiVersion: v1
kind: ConfigMap
metadata: {name: kube-registry, namespace: kube-registry}
data:
  config.yml: |
    version: 0.1
    log: {level: info}
    storage:
      filesystem: {rootdirectory: /var/lib/registry}
      delete: {enabled: true}
      # no cache: what another replica wrote is seen at once
    http:
      addr: :5000
    health:
      storagedriver: {enabled: true, interval: 10s, threshold: 3}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kube-registry
  namespace: kube-registry
  labels: {app.kubernetes.io/name: kube-registry}
spec:
  replicas: 3
  selector: {matchLabels: {app.kubernetes.io/name: kube-registry}}
  template:
    metadata: {labels: {app.kubernetes.io/name: kube-registry}}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor # ignore nodes with taints that the pods do not tolerate
          labelSelector: {matchLabels: {app.kubernetes.io/name: kube-registry}}
      containers:
        - name: registry
          image: registry:3.2.0
          imagePullPolicy: IfNotPresent
          command: [/bin/registry, serve, /etc/distribution/config.yml]
          env:
            - name: REGISTRY_HTTP_SECRET
              valueFrom: {secretKeyRef: {name: kube-registry, key: http-secret}}
            - {name: OTEL_TRACES_EXPORTER, value: none}
          ports: [{name: registry, containerPort: 5000}]
          readinessProbe: {httpGet: {path: /, port: registry}, periodSeconds: 3}
          livenessProbe: {httpGet: {path: /, port: registry}, periodSeconds: 15, timeoutSeconds: 5, failureThreshold: 4}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources: {requests: {cpu: 20m, memory: 64Mi}, limits: {memory: 512Mi}}
          volumeMounts:
            - {name: images, mountPath: /var/lib/registry}
            - {name: config, mountPath: /etc/distribution, readOnly: true}
      volumes:
        - {name: images, persistentVolumeClaim: {claimName: kube-registry}}
        - {name: config, configMap: {name: kube-registry}}
---
apiVersion: v1
kind: Service
metadata: {name: kube-registry, namespace: kube-registry}
spec:
  selector: {app.kubernetes.io/name: kube-registry}
  ports: [{name: registry, port: 5000, targetPort: registry}]
