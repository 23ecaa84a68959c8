{{- /* Ceph's own programs start the daemons. Each has all keys, which does not matter to a take-over. */ -}}
{{define "secret"}}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/rook
{{- end}}
{{template "secret"}}
metadata: {name: rook-ceph-mon, finalizers: [ceph.rook.io/disaster-protection], {{.Owner "CephCluster"}}}
stringData: {fsid: {{.FSID}}, ceph-username: client.admin, ceph-secret: "{{.Key "client.admin"}}", mon-secret: "{{.Key "mon."}}"}
{{template "secret"}}
metadata: {name: rook-ceph-mons-keyring, {{.Owner "CephCluster"}}}
stringData: {keyring: {{json .Keyring}}}
{{template "secret"}}
metadata: {name: rook-csi-rbd-node, {{.Owner "CephCluster"}}}
{{template "secret"}}
metadata: {name: rook-ceph-client-writer, {{.Owner "CephClient"}}}
stringData: {userID: writer, userKey: "{{.Key "client.writer"}}"}
{{template "secret"}}
metadata: {name: rook-ceph-object-user-s3-ann}
stringData: {AccessKey: ANN, SecretKey: ann-secret}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: rook-ceph-mon-endpoints, finalizers: [ceph.rook.io/disaster-protection], {{.Owner "CephCluster"}}}
data: {maxMonId: "3", data: "{{range $i, $m := .Monitors}}{{if $i}},{{end}}{{.ID}}={{.Address}}:6789{{end}}"}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: rook-config-override, {{.Owner "CephCluster"}}}
data: {config: "[global]\nosd_max_backfills = 2\n"}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: rook-ceph-osd, {{.Owner "CephCluster"}}}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: rook-ceph-osd}}}
{{range .Daemons}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rook-ceph-{{.Kind}}-{{.ID}}{{if eq .Kind "rgw"}}-a{{end}}
  labels: {
    app: rook-ceph-{{.Kind}}, ceph_daemon_id: "{{.ID}}", rook_cluster: {{$.Namespace}}, rook-version: v1.20.6,
    {{if eq .Kind "osd"}}encrypted: "false"{{else if eq .Kind "mds"}}rook_file_system: files{{end}}
    }
  {{$.Owner .OwnerKind}}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: rook-ceph-{{.Kind}}, ceph_daemon_id: "{{.ID}}"}}
  template:
    metadata: {labels: {app: rook-ceph-{{.Kind}}, ceph_daemon_id: "{{.ID}}", rook_cluster: {{$.Namespace}}}}
    spec:
      hostNetwork: {{$.HostNetwork}}
      tolerations: [{key: dedicated, operator: Exists}]
      {{if .Host}}nodeSelector: {kubernetes.io/hostname: {{.Host}}}{{end}}
      volumes:
        - {name: keys, secret: {secretName: rook-ceph-mons-keyring}}
        {{if eq .Kind "mon"}}- {name: ceph-daemon-data, hostPath: {path: /var/lib/rook/mon-{{.ID}}/data}}
        {{else}}- {name: ceph-daemon-data, emptyDir: {}}{{end}}
        {{if eq .Kind "osd"}}- {name: dev, hostPath: {path: /dev}}{{end}}
      containers:
        - name: {{.Kind}}
          image: holdfast:dev
          imagePullPolicy: Never
          securityContext: {runAsUser: 0, privileged: {{eq .Kind "osd"}}}
          workingDir: /
          volumeMounts:
            - {name: keys, mountPath: /etc/ceph/keyring-store}
            - {name: ceph-daemon-data, mountPath: /data}
            {{if eq .Kind "osd"}}- {name: dev, mountPath: /dev}{{end}}
          env:
            - {name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: CEPH_USE_RANDOM_NONCE, value: "true"}
            {{if eq .Kind "osd"}}- {name: ROOK_CV_MODE, value: raw}
            - {name: ROOK_OSD_UUID, value: {{.UUID}}}{{end}}
          {{if eq .Kind "rgw"}}readinessProbe: {tcpSocket: {port: {{$.GatewayPort}}}, periodSeconds: 2}{{end}}
          command: [bash, -ec]
          args:
            - |
              install -d -m 777 /run/ceph
              printf '%s\n' {{range $.Configuration}}'{{.}}' {{end}} > /etc/ceph/ceph.conf
              {{- if eq .Kind "mon"}}
              if [ ! -d /data/store.db ]; then
                monmaptool --create --fsid {{$.FSID}} --set-min-mon-release 20 --auth-allowed-ciphers aes,aes256k --auth-preferred-cipher aes256k \
                  --auth-service-cipher aes256k {{range $.Monitors}}--addv {{.ID}} '[v2:{{.Address}}:3300,v1:{{.Address}}:6789]' {{end}}/tmp/map
                ceph-mon --mkfs --id {{.ID}} --mon-data /data --monmap /tmp/map
              fi
              chown -R 167:167 /data
              exec ceph-mon -f --id {{.ID}} --mon-data /data --setuser 167 --setgroup 167 --public-addr {{.Address}} --public-bind-addr $IP
              {{- else if eq .Kind "osd"}}
              ln -sfn {{.Device}} /data/block
              {{if .DB}}ln -sfn {{.DB}} /data/block.db{{end}}
              if ! ceph-bluestore-tool show-label --dev {{.Device}} > /dev/null; then
                echo '{"cephx_secret": "{{$.Key .Name}}"}' | ceph osd new {{.UUID}} {{.ID}} -i -
                ceph-osd --mkfs --id {{.ID}} --osd-data /data --osd-uuid {{.UUID}} --key '{{$.Key .Name}}'
              fi
              ceph-bluestore-tool prime-osd-dir --dev {{.Device}} --path /data --no-mon-config
              exec ceph-osd -f --id {{.ID}} --osd-data /data --public-addr $IP --cluster-addr $IP \
                --crush-location 'root=default zone={{slice .Host (len "node-")}} host=rook-{{.Host}}'
              {{- else if eq .Kind "rgw"}}
              until radosgw-admin --rgw-realm s3 user info --uid ann > /dev/null 2>&1; do sleep 3; done
              exec radosgw -f --id rgw.s3.a --rgw-frontends 'beast port={{$.GatewayPort}}' --rgw-realm s3 --rgw-zonegroup s3 --rgw-zone s3
              {{- else}}
              exec ceph-{{.Kind}} -f --id {{.ID}} --{{.Kind}}-data /data --public-addr $IP
              {{- end}}
{{end}}
---
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{name: keys, secret: {secretName: client-keys}}]
  containers:
    - name: client
      image: holdfast:dev
      imagePullPolicy: Never
      securityContext: {runAsUser: 0}
      volumeMounts: [{name: keys, mountPath: /etc/ceph/keyring-store}]
      command: [bash, -ec, "printf '%s\\n' {{range .Configuration}}'{{.}}' {{end}} > /etc/ceph/ceph.conf; exec sleep infinity"]
{{template "secret"}}
metadata: {name: client-keys}
stringData: {keyring: {{json .Keyring}}}
---
apiVersion: objectbucket.io/v1alpha1
kind: ObjectBucket
metadata: {name: obc-photos, finalizers: [objectbucket.io/finalizer]}
spec:
  additionalState: {cephUser: obc-photos, objectStoreName: s3, objectStoreNamespace: {{.Namespace}}}
  claimRef: {namespace: {{.Namespace}}, name: photos, uid: {{index .UIDs "ObjectBucketClaim"}}}
  endpoint: {bucketName: photos-1}
  reclaimPolicy: Delete
  storageClassName: buckets
---
apiVersion: v1
kind: Secret
metadata: {name: photos, finalizers: [objectbucket.io/finalizer], {{.Owner "ObjectBucketClaim"}}}
stringData: {AWS_ACCESS_KEY_ID: PHOTOS, AWS_SECRET_ACCESS_KEY: photos-secret}
