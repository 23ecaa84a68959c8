package pods

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// AnnotationImage records the image that the operator requested, because an admission webhook may rewrite the container's image.
const AnnotationImage = "holdfast.io/image"

// versionProbeScript is the probe's script. Its argument is the file for the result. It recognizes clusterversion.Oldest, which
// prints no version, by its backups of buckets.
const versionProbeScript = `if ! command -v holdfastd > /dev/null; then
  echo "the image has no holdfastd, which starts the daemons: use an image of Holdfast (make image CEPH=RELEASE)" > "$1"
  exit 1
fi
ceph-mon --version > "$1" || exit
holdfastd cluster-version >> "$1" 2> /dev/null || holdfast bucket protect --help 2> /dev/null | grep -q "bucket protect" ||
  echo "cluster version 4" >> "$1"`

// VersionProbe returns a probe that reports the versions of Ceph and Holdfast in the cluster's image, as the termination message of its
// pod's init container. It mounts nothing, and fails in an image without holdfastd. It is a Deployment because the operator may create no
// other pods.
func (c Cluster) VersionProbe() *appsv1.Deployment {
	labels := map[string]string{"app.kubernetes.io/part-of": "holdfast", "holdfast.io/version-of": c.Name}
	container := func(name string, command ...string) []corev1.Container {
		return []corev1.Container{{
			Name: name, Image: c.Image, ImagePullPolicy: corev1.PullIfNotPresent, Command: command,
			TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
			SecurityContext: &corev1.SecurityContext{
				AllowPrivilegeEscalation: new(false), Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			},
		}}
	}
	d := &appsv1.Deployment{
		TypeMeta:   metav1.TypeMeta{APIVersion: "apps/v1", Kind: "Deployment"},
		ObjectMeta: c.meta(c.Name+"-version", withLabel(labels, LabelCluster, c.Name)),
		Spec: appsv1.DeploymentSpec{
			Replicas: new(int32(1)), Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels, Annotations: map[string]string{AnnotationImage: c.Image}},
				Spec: corev1.PodSpec{
					AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false), TerminationGracePeriodSeconds: new(int64(1)),
					SecurityContext: &corev1.PodSecurityContext{RunAsUser: new(int64(cephUser)), RunAsNonRoot: new(true)},
					InitContainers:  container("version", "sh", "-c", versionProbeScript, "sh", corev1.TerminationMessagePathDefault),
					Containers:      container("wait", "sleep", "infinity"),
				},
			},
		},
	}
	// The probe may run on any node where a manager may run.
	c.customize(&d.Spec.Template, string(config.Mgr))
	d.Spec.Template.Spec.Affinity = &corev1.Affinity{NodeAffinity: c.Settings[string(config.Mgr)].NodeAffinity}
	AddDefaultRequests(&d.Spec.Template.Spec)
	return d
}
