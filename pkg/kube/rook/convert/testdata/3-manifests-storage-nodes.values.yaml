cephClusterSpec:
  mgr:
    count: 2
  mon:
    count: 3
  network:
    connections:
      encryption:
        enabled: false
  placement:
    all:
      nodeAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          nodeSelectorTerms:
          - matchExpressions:
            - key: example.com/storage
              operator: Exists
      tolerations:
      - effect: NoSchedule
        key: example.com/storage
        operator: Exists
    mds:
      nodeAffinity: {}
  priorityClassNames:
    mon: system-node-critical
    osd: system-node-critical
  storage:
    config:
      encryptedDevice: "true"
    useAllDevices: true
    useAllNodes: true
cephFileSystems:
- name: shared
  spec:
    dataPools:
    - failureDomain: host
      name: files
      replicated:
        size: 3
    metadataPool:
      failureDomain: host
      replicated:
        size: 3
    metadataServer:
      activeCount: 1
      activeStandby: true
      priorityClassName: system-cluster-critical
      resources:
        limits:
          memory: 3Gi
  storageClass:
    allowVolumeExpansion: true
    enabled: true
    name: shared
    pool: files
    reclaimPolicy: Delete
    volumeBindingMode: Immediate
clusterName: main
