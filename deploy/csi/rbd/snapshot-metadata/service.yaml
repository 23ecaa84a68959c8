# The endpoint that the SnapshotMetadataService rbd.csi.holdfast.io advertises to backup tools.
apiVersion: v1
kind: Service
metadata:
  name: holdfast-csi-rbd-snapshot-metadata
  namespace: holdfast-system
  labels: {app.kubernetes.io/name: holdfast-csi-rbd, app.kubernetes.io/part-of: holdfast}
spec:
  selector: {app.kubernetes.io/name: holdfast-csi-rbd}
  ports: [{name: metadata, port: 6443, targetPort: metadata}]
