# PostgreSQL on node-a or node-b, and its clients on node-c. Each client prints a line after each success.
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {selector: {app: db}, ports: [{port: 5432}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      securityContext: {runAsUser: 999, fsGroup: 999, fsGroupChangePolicy: OnRootMismatch}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node-a, node-b]}]}]
      containers:
        - name: db
          image: postgres:debian
          imagePullPolicy: Never
          env: [{name: PGDATA, value: /data/db}]
          command: [sh, -ec]
          args:
            - |
              if [ ! -d $PGDATA ]; then
                rm -rf /data/new
                initdb --no-sync --data-checksums --auth=trust /data/new
                echo "host all all all trust" >> /data/new/pg_hba.conf
                mv /data/new $PGDATA
                sync -f /data
              fi
              chmod 0700 $PGDATA
              exec postgres -c listen_addresses='*' -c unix_socket_directories= -c shared_buffers=16MB
          readinessProbe: {exec: {command: [pg_isready, --host=127.0.0.1]}, periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 30}
          volumeMounts: [{name: data, mountPath: /data}]
        # Writes the pod's UID over one block: once, and again and again after the test has created the file /dev/shm/repeat.
        - name: marker
          image: postgres:debian
          imagePullPolicy: Never
          env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.uid}}}]
          command: [sh, -c]
          args:
            - |
              trap exit TERM
              mark() { echo $POD | dd of=/data/by bs=4096 conv=sync,notrunc,fsync status=none; }
              mark
              while sleep 1; do [ ! -f /dev/shm/repeat ] || mark; done
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: holdfast-rbd, resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: neighbour}
spec: {accessModes: [ReadWriteOnce], storageClassName: holdfast-rbd, resources: {requests: {storage: 400Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: clients}
spec:
  nodeSelector: {kubernetes.io/hostname: node-c}
  terminationGracePeriodSeconds: 1
  containers:
    - name: commits
      image: postgres:debian
      imagePullPolicy: Never
      env: [{name: PGUSER, value: postgres}, {name: PGHOST, value: $(DB_SERVICE_HOST)}]
      command: [sh, -c]
      args:
        - |
          until timeout 30 psql -qc 'create table if not exists acked (id int primary key)' 2> /dev/null; do sleep 1; done
          i=0
          while usleep 500000; do
            i=$((i + 1))
            timeout 2 psql -qc "insert into acked values ($i)" 2> /dev/null && echo $i
          done 2> /dev/null
    - name: rbd
      image: postgres:debian
      imagePullPolicy: Never
      command: [sh, -ec, "while usleep 500000; do dd if=/dev/zero of=/own/file bs=4096 count=1 conv=fsync status=none; echo 1; done"]
      volumeMounts: [{name: own, mountPath: /own}]
  volumes: [{name: own, persistentVolumeClaim: {claimName: neighbour}}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: job}
spec: {accessModes: [ReadWriteOnce], storageClassName: holdfast-cephfs, resources: {requests: {storage: 100Mi}}}
---
# A pod that its Job replaces only once it has failed. It runs beside PostgreSQL.
apiVersion: batch/v1
kind: Job
metadata: {name: job}
spec:
  podFailurePolicy: {rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget}]}]}
  template:
    spec:
      restartPolicy: Never
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: db}}}]
      containers:
        - {name: job, image: postgres:debian, imagePullPolicy: Never, command: [sleep, "100000"], volumeMounts: [{name: own, mountPath: /own}]}
      volumes: [{name: own, persistentVolumeClaim: {claimName: job}}]
