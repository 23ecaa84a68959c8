package pods

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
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

func TestAutoscalersSpareOnlyPodsWithLocalData(t *testing.T) {
	c := Cluster{Name: "ceph"}
	claim := ClaimOSD{ClaimDevices: ClaimDevices{Data: "data"}, Host: "n1"}
	portable := claim
	portable.Portable = true
	for d, isLocal := range map[*appsv1.Deployment]bool{
		c.OSD(0, "n1"): true, c.OSDOnClaim(claim): true, c.Monitor(daemon.Monitor{ID: "a", Node: "n1"}): true,
		c.OSDOnClaim(portable): false, c.Monitor(daemon.Monitor{ID: "b", Claim: "b"}): false, c.Manager("a"): false,
	} {
		has := d.Spec.Template.Annotations
		if (has["karpenter.sh/do-not-disrupt"] == "true") != isLocal ||
			(has["cluster-autoscaler.kubernetes.io/safe-to-evict"] == "false") != isLocal {
			t.Errorf("%s, with local data: %t, has %v", d.Name, isLocal, has)
		}
	}
}
