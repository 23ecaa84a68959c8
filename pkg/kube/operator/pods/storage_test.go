package pods

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// Without a limit, Kubernetes would report the node's entire memory to the OSD, which would fill it with caches.
func TestAnOSDIsToldOfItsLimitOfMemoryAlone(t *testing.T) {
	for _, limits := range []corev1.ResourceList{
		nil, {corev1.ResourceCPU: resource.MustParse("1")}, {corev1.ResourceMemory: resource.MustParse("3Gi")},
	} {
		c := Cluster{Name: "ceph", Resources: map[string]corev1.ResourceRequirements{"osd": {Limits: limits}}}
		_, limited := limits[corev1.ResourceMemory]
		env := c.OSD(0, "n1").Spec.Template.Spec.Containers[0].Env
		if reported := slices.ContainsFunc(env, func(e corev1.EnvVar) bool { return e.Name == "POD_MEMORY_LIMIT" }); reported != limited {
			t.Errorf("with the limits %v it has %v", limits, env)
		}
	}
}
