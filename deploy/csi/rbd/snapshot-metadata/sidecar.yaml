# The sidecar runs in both controller pods. Both serve requests, without leader election.
apiVersion: apps/v1
kind: Deployment
metadata: {name: holdfast-csi-rbd, namespace: holdfast-system}
spec:
  template:
    spec:
      containers:
        - name: snapshot-metadata
          image: registry.k8s.io/sig-storage/csi-snapshot-metadata:v1.0.0
          imagePullPolicy: IfNotPresent
          args:
            - --csi-address=/csi/csi.sock
            - --port=50051 # TLS
            - --tls-cert=/etc/holdfast/snapshot-metadata/tls.crt # a renewed certificate is reloaded without a restart
            - --tls-key=/etc/holdfast/snapshot-metadata/tls.key
            - --http-endpoint=127.0.0.1:9810 # health and metrics have no TLS, so they listen only inside the pod
            - --max-streaming-duration-min=60 # an image without an object map is queried object by object
          ports: [{name: metadata, containerPort: 50051}]
          readinessProbe: {tcpSocket: {port: metadata}, periodSeconds: 10}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 256Mi}}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: snapshot-metadata, mountPath: /etc/holdfast/snapshot-metadata, readOnly: true}
      volumes:
        - {name: snapshot-metadata, secret: {secretName: holdfast-csi-rbd-snapshot-metadata, defaultMode: 0440}}
