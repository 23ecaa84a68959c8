# For OpenShift: allows Holdfast's pods to run. Apply it before the CephCluster. It has not been run on OpenShift (docs/reference/compatibility.md).
#   oc apply -f deploy/openshift.yaml
apiVersion: security.openshift.io/v1
kind: SecurityContextConstraints
metadata:
  name: holdfast
  annotations: # Helm, Argo CD and Flux never delete this object
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
allowPrivilegedContainer: true # agents, OSDs, the CSI node services and the servers of Shares
allowHostDirVolumePlugin: true
allowHostNetwork: true
allowHostPorts: true
allowHostPID: true
allowHostIPC: false
allowedCapabilities: [CHOWN, FOWNER] # the init container of monitors
readOnlyRootFilesystem: false
runAsUser: {type: RunAsAny} # the stores on the nodes belong to the image's user ceph
seLinuxContext: {type: RunAsAny} # monitors write to a hostPath volume as spc_t
fsGroup: {type: RunAsAny}
supplementalGroups: {type: RunAsAny}
seccompProfiles: [runtime/default, unconfined]
volumes: [configMap, downwardAPI, emptyDir, hostPath, persistentVolumeClaim, projected, secret]
groups: ["system:serviceaccounts:holdfast-system"]
