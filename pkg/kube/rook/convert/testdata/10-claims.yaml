# The settings of Rook's example for local volumes, in a cluster named ceph.
apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata: {name: ceph, namespace: rook-ceph}
spec:
  cephVersion: {image: "ceph:v19", allowUnsupported: false}
  dataDirHostPath: /var/lib/rook
  dashboard: {enabled: true, ssl: true}
  crashCollector: {disable: false}
  disruptionManagement: {managePodBudgets: true, osdMaintenanceTimeout: 30}
  priorityClassNames: {mgr: system-cluster-critical, mon: system-node-critical, osd: system-node-critical}
  mgr: {count: 1}
  mon:
    count: 3
    volumeClaimTemplate: {spec: {storageClassName: local, resources: {requests: {storage: 10Gi}}}}
  storage:
    onlyApplyOSDPlacement: false
    storageClassDeviceSets:
      - name: main
        count: 3
        portable: false
        encrypted: false
        tuneDeviceClass: true
        tuneFastDeviceClass: false
        resources:
        volumeClaimTemplates:
          - metadata: {name: data}
            spec: {storageClassName: local, volumeMode: Block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
        placement:
          topologySpreadConstraints:
            - topologyKey: kubernetes.io/hostname
              maxSkew: 1
              whenUnsatisfiable: ScheduleAnyway
              labelSelector: {matchExpressions: [{key: app, operator: In, values: [rook-ceph-osd, rook-ceph-osd-prepare]}]}
        preparePlacement:
          podAntiAffinity:
            preferredDuringSchedulingIgnoredDuringExecution:
              - weight: 100
                podAffinityTerm:
                  topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchExpressions:
                      - {key: app, operator: In, values: [rook-ceph-osd]}
                      - {key: app, operator: In, values: [rook-ceph-osd-prepare]}
