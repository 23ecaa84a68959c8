# Both of Rook's charts, values from a ConfigMap, anchors, an erasure-coded pool and Ingresses.
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: operator, namespace: rook-ceph}
spec:
  chart: {spec: {chart: rook-ceph}}
  values: {monitoring: {enabled: true}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: disks, namespace: rook-ceph}
data:
  values.yaml: |
    cephClusterSpec:
      storage:
        devicePathFilter: by-id/ata-ACME_
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: cluster, namespace: rook-ceph}
spec:
  chart: {spec: {chart: rook-ceph-cluster}}
  valuesFrom: [{kind: ConfigMap, name: disks}]
  values:
    monitoring: {enabled: yes, prometheusRule: {labels: {release: prometheus}}}
    ingress:
      dashboard:
        ingressClassName: internal
        host: {name: &host ceph.example.org, path: /}
        tls: [{hosts: [*host], secretName: ceph-tls}]
    cephClusterSpec:
      resources: {mon: null, mgr: null, osd: {requests: {cpu: 0.5}}, prepareosd: {limits: {memory: 2Gi}}}
    cephBlockPools: []
    cephECBlockPools:
      - name: bulk
        spec:
          metadataPool: &copies {failureDomain: host, replicated: {size: 3}}
          dataPool: {failureDomain: host, erasureCoded: {dataChunks: 2, codingChunks: 1}}
        parameters: {clusterID: rook-ceph, imageFormat: "2", imageFeatures: layering}
        storageClass: {enabled: true, name: bulk, allowVolumeExpansion: false, reclaimPolicy: Retain}
    cephFileSystems:
      - name: &fs shared
        spec:
          metadataPool: *copies
          dataPools: [{<<: *copies, name: data0}]
          metadataServer:
            activeCount: 2
            placement:
              topologySpreadConstraints:
                - maxSkew: 1
                  topologyKey: kubernetes.io/hostname
                  whenUnsatisfiable: ScheduleAnyway
                  labelSelector: {matchLabels: {app.kubernetes.io/name: ceph-mds, app.kubernetes.io/part-of: *fs}}
        storageClass: {enabled: true, name: shared}
    cephFileSystemVolumeSnapshotClass: {enabled: true}
    cephObjectStores:
      - name: s3
        spec: {metadataPool: *copies, dataPool: *copies, gateway: {port: 80}}
        storageClass: {enabled: false, name: unused}
        ingress: {enabled: true, host: {name: s3.example.org}}
