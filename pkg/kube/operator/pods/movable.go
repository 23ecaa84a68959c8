package pods

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// movableDeployment returns a Deployment of one pod, which leaves a failed node after some seconds.
func (c Cluster) movableDeployment(name string, labels map[string]string, pod corev1.PodSpec, seconds int64) *appsv1.Deployment {
	for _, taint := range []string{corev1.TaintNodeNotReady, corev1.TaintNodeUnreachable} {
		pod.Tolerations = append(pod.Tolerations, corev1.Toleration{
			Key: taint, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute, TolerationSeconds: &seconds,
		})
	}
	d := &appsv1.Deployment{
		TypeMeta:   metav1.TypeMeta{APIVersion: "apps/v1", Kind: "Deployment"},
		ObjectMeta: c.meta(name, withLabel(labels, LabelCluster, c.Name)),
		Spec: appsv1.DeploymentSpec{
			Replicas: new(int32(1)), Selector: &metav1.LabelSelector{MatchLabels: labels},
			// The old pod stops first, so a restart revokes its keys quickly. Recreate would wait forever for a pod on a dead node.
			Strategy: appsv1.DeploymentStrategy{
				Type:          appsv1.RollingUpdateDeploymentStrategyType,
				RollingUpdate: &appsv1.RollingUpdateDeployment{MaxSurge: new(intstr.FromInt32(0)), MaxUnavailable: new(intstr.FromInt32(1))},
			},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: pod},
		},
	}
	c.customize(&d.Spec.Template, v1alpha1.AllDaemons)
	d.Spec.Template.Spec.Affinity = &corev1.Affinity{NodeAffinity: c.Settings[v1alpha1.AllDaemons].NodeAffinity}
	AddDefaultRequests(&d.Spec.Template.Spec)
	return d
}
