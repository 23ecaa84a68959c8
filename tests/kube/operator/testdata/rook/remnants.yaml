{{- /* ceph-csi without its operator, which would remove the finalizer. Helm has installed one of the drivers. */ -}}
apiVersion: csi.ceph.io/v1
kind: ClientProfile
metadata: {name: {{.Namespace}}, finalizers: [csi.ceph.com/cleanup]}
---
apiVersion: csi.ceph.io/v1
kind: Driver
metadata: {name: {{.Namespace}}.cephfs.csi.ceph.com}
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: {{.Namespace}}.cephfs.csi.ceph.com}
spec: {}
---
apiVersion: csi.ceph.io/v1
kind: Driver
metadata: {name: {{.Namespace}}.rbd.csi.ceph.com, annotations: {meta.helm.sh/release-name: ceph-csi-drivers}}
---
apiVersion: v1
kind: Pod
metadata: {name: {{.Namespace}}.rbd.csi.ceph.com-ctrlplugin-0}
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{name: keys, secret: {secretName: client-keys}}]
  containers:
    - name: plugin
      image: holdfast:dev
      imagePullPolicy: Never
      securityContext: {runAsUser: 0}
      volumeMounts: [{name: keys, mountPath: /etc/ceph/keyring-store}]
      command: [bash, -ec]
      args:
        - |
          printf '%s\n' {{range .Configuration}}'{{.}}' {{end}} > /etc/ceph/ceph.conf
          ceph auth get client.csi-rbd-provisioner.1 > /tmp/key
          exec ceph --keyring /tmp/key --name client.csi-rbd-provisioner.1 --watch
---
apiVersion: v1
kind: Pod
metadata: {name: node-files}
spec:
  terminationGracePeriodSeconds: 1
  nodeSelector: {kubernetes.io/hostname: node-a}
  tolerations: [{operator: Exists}]
  volumes: [{name: rook, hostPath: {path: /var/lib/rook}}]
  containers:
    - name: main
      image: holdfast:dev
      imagePullPolicy: Never
      securityContext: {runAsUser: 0}
      volumeMounts: [{name: rook, mountPath: /rook}]
      command: [bash, -ec, "mkdir -p /rook/{ {{- .Namespace}},other}; echo key > /rook/{{.Namespace}}/client.admin.keyring; exec sleep infinity"]
---
apiVersion: v1
kind: Pod
metadata: {name: toolbox}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - {name: main, image: "holdfast:dev", imagePullPolicy: Never, command: [sleep, infinity], envFrom: [{secretRef: {name: rook-ceph-mon}}]}
