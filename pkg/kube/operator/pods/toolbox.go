package pods

import (
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// toolboxDir is where Ceph's tools look for ceph.conf by default.
const toolboxDir = "/etc/ceph"

// Toolbox returns a Deployment in which ceph, rbd and rados run as the administrator. It needs ToolboxSecret.
func (c Cluster) Toolbox() *appsv1.Deployment {
	name := c.Name + "-tools"
	labels := map[string]string{"app.kubernetes.io/part-of": "holdfast", "holdfast.io/toolbox-of": c.Name}
	d := &appsv1.Deployment{
		TypeMeta:   metav1.TypeMeta{APIVersion: "apps/v1", Kind: "Deployment"},
		ObjectMeta: c.meta(name, withLabel(labels, LabelCluster, c.Name)),
		Spec: appsv1.DeploymentSpec{
			Replicas: new(int32(1)), Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec: corev1.PodSpec{
					AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false), TerminationGracePeriodSeconds: new(int64(1)),
					SecurityContext: &corev1.PodSecurityContext{
						RunAsUser: new(int64(cephUser)), RunAsGroup: new(int64(cephUser)), FSGroup: new(int64(cephUser)), RunAsNonRoot: new(true),
						SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
					},
					Containers: []corev1.Container{{
						Name: "tools", Image: c.Image, ImagePullPolicy: corev1.PullIfNotPresent, Command: []string{"sleep", "infinity"}, WorkingDir: "/tmp",
						SecurityContext: &corev1.SecurityContext{
							AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
							Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
						},
						VolumeMounts: []corev1.VolumeMount{{Name: "ceph", MountPath: toolboxDir, ReadOnly: true}, {Name: "tmp", MountPath: "/tmp"}},
					}},
					Volumes: []corev1.Volume{
						{Name: "ceph", VolumeSource: corev1.VolumeSource{
							Secret: &corev1.SecretVolumeSource{SecretName: name, DefaultMode: new(int32(0o440))},
						}},
						{Name: "tmp", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
					},
				},
			},
		},
	}
	c.customize(&d.Spec.Template, v1alpha1.AllDaemons)
	d.Spec.Template.Spec.Affinity = &corev1.Affinity{NodeAffinity: c.Settings[v1alpha1.AllDaemons].NodeAffinity}
	AddDefaultRequests(&d.Spec.Template.Spec)
	return d
}

// ToolboxSecret returns the toolbox's ceph.conf and keyring. The existing Deployment owns the Secret, so that the key is deleted with it.
// Kubelet updates the files in the running pod when the monitors change.
func (c Cluster) ToolboxSecret(toolbox *appsv1.Deployment, monitors []string, keyring []byte) *corev1.Secret {
	c.Owner = metav1.OwnerReference{APIVersion: "apps/v1", Kind: "Deployment", Name: toolbox.Name, UID: toolbox.UID}
	conf := fmt.Appendf(nil, "[global]\nfsid = %s\nmon host = %s\nkeyring = %s/%s\nclient mount timeout = 30\n",
		c.FSID, strings.Join(monitors, ","), toolboxDir, keyringFile)
	return &corev1.Secret{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: c.meta(toolbox.Name, map[string]string{LabelCluster: c.Name}),
		Data:       map[string][]byte{"ceph.conf": conf, keyringFile: keyring},
	}
}
