package pods

import (
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// RescueKind is the kind label of the pods that search the nodes for monitor stores and OSDs after a cluster has lost its monitors.
const RescueKind = "rescue"

// RescuePort is the port of the rescue pods. They can use the coordinators' port because no coordinator runs during a rescue.
const RescuePort = coordinatorPort

const rescueCerts = "/etc/holdfast/certs"

// RescueSecret returns the name of the Secret with the certificates of the rescue pods and of the operator.
func RescueSecret(cluster string) string { return cluster + "-" + RescueKind }

// Rescue returns the Deployment that searches a node for the cluster's monitor stores and OSDs. The devices parameter lists loop devices to
// treat as disks, for tests.
func (c Cluster) Rescue(node string, devices []string) *appsv1.Deployment {
	labels := map[string]string{
		"app.kubernetes.io/part-of": "holdfast", "app.kubernetes.io/name": "holdfast-rescue", LabelCluster: c.Name, LabelKind: RescueKind,
		LabelDaemon: RescueKind,
	}
	args := []string{
		"--fsid=" + c.FSID, "--dir=" + c.hostDir(), "--listen=[$(POD_IP)]:" + strconv.Itoa(RescuePort), "--certs=" + rescueCerts, "--root=/host",
		"--osd-wishes=" + c.desiredOSDsDir(),
	}
	for _, d := range devices {
		args = append(args, "--device="+d)
	}
	fromHost := corev1.MountPropagationHostToContainer
	meta := c.meta(c.Name+"-"+RescueKind+"-"+NodeKey(node), labels)
	metav1.SetMetaDataAnnotation(&meta, AnnotationImage, c.Image)
	d := &appsv1.Deployment{
		TypeMeta:   metav1.TypeMeta{APIVersion: "apps/v1", Kind: "Deployment"},
		ObjectMeta: meta,
		Spec: appsv1.DeploymentSpec{
			Replicas: new(int32(1)), Strategy: appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType},
			Selector: &metav1.LabelSelector{
				MatchLabels: map[string]string{LabelCluster: c.Name, LabelKind: RescueKind, AnnotationNode: NodeKey(node)},
			},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{
					Labels: withLabel(labels, AnnotationNode, NodeKey(node)), Annotations: map[string]string{AnnotationID: c.FSID},
				},
				Spec: corev1.PodSpec{
					HostNetwork: c.HostNetwork, AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false),
					PriorityClassName: "system-node-critical", Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
					Affinity: onNode(node),
					Containers: []corev1.Container{{
						Name: RescueKind, Image: c.Image, ImagePullPolicy: corev1.PullIfNotPresent, Command: []string{"holdfastd", "ceph", "rescue"},
						Args: args,
						Env: []corev1.EnvVar{
							disksByPlace(),
							{Name: "POD_IP", ValueFrom: &corev1.EnvVarSource{
								FieldRef: &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: "status.podIP"},
							}},
						},
						// The pod needs root, to read the monitors' stores and the OSDs' disks.
						SecurityContext: &corev1.SecurityContext{Privileged: new(true), RunAsUser: new(int64(0))},
						VolumeMounts: []corev1.VolumeMount{
							{Name: "dev", MountPath: "/dev"}, {Name: "host", MountPath: "/host", ReadOnly: true, MountPropagation: &fromHost},
							{Name: "run", MountPath: c.desiredOSDsDir()},
							c.dataMount(), {Name: "tmp", MountPath: "/tmp"}, {Name: "certs", MountPath: rescueCerts, ReadOnly: true},
						},
					}},
					Volumes: []corev1.Volume{
						existingHostPath("dev", "/dev"), existingHostPath("host", "/"), hostPath("run", c.desiredOSDsDir()), hostPath("data", c.HostDir), {
							Name: "tmp", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}},
						},
						{Name: "certs", VolumeSource: corev1.VolumeSource{
							Secret: &corev1.SecretVolumeSource{SecretName: RescueSecret(c.Name), DefaultMode: new(int32(0o400))},
						}},
					},
				},
			},
		},
	}
	c.customize(&d.Spec.Template, agentKind)
	return d
}

// RescueMonitorClaim returns the Deployment that searches a claim for monitor stores and the cluster's keys.
func (c Cluster) RescueMonitorClaim(claim string) *appsv1.Deployment {
	return c.rescueClaim(config.Mon, claim, claimVolume("data", claim))
}

// RescueOSDClaim returns the Deployment that reads the stopped OSD on a claim. Without a UUID, it only identifies the OSD.
func (c Cluster) RescueOSDClaim(devices ClaimDevices, set v1alpha1.DeviceSet) *appsv1.Deployment {
	d := c.forDeviceSet(ClaimOSD{Set: set}).rescueClaim(config.OSD, devices.Data,
		corev1.Volume{Name: "data", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}})
	pod := &d.Spec.Template.Spec
	devices.attach(pod)
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: "keys", VolumeSource: corev1.VolumeSource{
		Secret: &corev1.SecretVolumeSource{SecretName: devices.Data, DefaultMode: new(int32(0o400)), Optional: new(true)},
	}})
	mounts := &pod.Containers[0].VolumeMounts
	*mounts = append(*mounts, corev1.VolumeMount{Name: "keys", MountPath: keysDir, ReadOnly: true})
	return d
}

// rescueClaim returns a rescue pod that has the given volume instead of the directories and disks of a node.
func (c Cluster) rescueClaim(kind config.Kind, claim string, data corev1.Volume) *appsv1.Deployment {
	c.HostNetwork = false // several of these pods may run on a node
	d := c.Rescue("claim."+claim, nil)
	pod := &d.Spec.Template.Spec
	pod.Affinity, pod.NodeSelector = nil, map[string]string{corev1.LabelOSStable: "linux"}
	// With a toleration for all taints, the scheduler could choose a dead node.
	pod.Tolerations = append(slices.Clone(c.Settings[string(kind)].Tolerations),
		corev1.Toleration{Key: corev1.TaintNodeUnschedulable, Operator: corev1.TolerationOpExists})
	pod.Volumes = append(slices.DeleteFunc(pod.Volumes, func(v corev1.Volume) bool { return v.HostPath != nil }), data)
	container := &pod.Containers[0]
	container.Args = append(container.Args, "--no-disks")
	container.SecurityContext = &corev1.SecurityContext{RunAsUser: new(int64(0))}
	container.VolumeMounts = []corev1.VolumeMount{
		{Name: data.Name, MountPath: c.HostDir}, {Name: "tmp", MountPath: "/tmp"}, {Name: "certs", MountPath: rescueCerts, ReadOnly: true},
	}
	return d
}
