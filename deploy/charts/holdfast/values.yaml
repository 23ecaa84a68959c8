# With these values, the chart has the objects of deploy/common.yaml and deploy/operator.yaml, except the Namespace. See docs/guides/helm.md.

# The image of the operator, and of every pod that it creates. Another image restarts Ceph's daemons one after another.
image:
  repository: holdfast
  tag: dev # may end in @sha256:DIGEST
  pullPolicy: IfNotPresent
imagePullSecrets: [] # such as [{name: registry}]; all pods get them

csi:
  kubeletDirPath: "" # kubelet's directory, if it is neither /var/lib/kubelet nor the default of microk8s or k0s

crds:
  enabled: true # the CRDs of holdfast.io
  objectBucketClaims: true # false if Rook has installed this CRD

networkPolicies:
  enabled: false # deploy/network-policies.yaml
  cilium: false # also deploy/network-policies-cilium.yaml

openShift:
  enabled: false # deploy/openshift.yaml

# These apply only to the operator's own pods. Maps are merged into those of deploy/operator.yaml, and lists are appended.
replicas: 2
resources: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: system-cluster-critical
podLabels: {}
podAnnotations: {}
extraArgs: [] # such as [--log-level=debug]
