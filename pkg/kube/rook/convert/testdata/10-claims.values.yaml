cephClusterSpec:
  dashboard:
    enabled: true
  disruptionManagement:
    managePodBudgets: true
    osdMaintenanceTimeout: 30
  mgr:
    count: 1
  mon:
    count: 3
    volumeClaimTemplate:
      spec:
        resources:
          requests:
            storage: 10Gi
        storageClassName: local
  network:
    connections:
      encryption:
        enabled: false
  priorityClassNames:
    mgr: system-cluster-critical
    mon: system-node-critical
    osd: system-node-critical
  storage:
    storageClassDeviceSets:
    - count: 3
      encrypted: false
      name: main
      placement:
        topologySpreadConstraints:
        - labelSelector:
            matchExpressions:
            - key: holdfast.io/kind
              operator: In
              values:
              - osd
          maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
      portable: false
      preparePlacement:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchExpressions:
                - key: holdfast.io/kind
                  operator: In
                  values:
                  - osd
                - key: holdfast.io/kind
                  operator: In
                  values:
                  - osd
              topologyKey: kubernetes.io/hostname
            weight: 100
      volumeClaimTemplates:
      - metadata:
          name: data
        spec:
          accessModes:
          - ReadWriteOnce
          resources:
            requests:
              storage: 10Gi
          storageClassName: local
          volumeMode: Block
clusterName: ceph
