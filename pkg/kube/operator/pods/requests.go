package pods

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// defaultRequests returns resource requests that roughly match the usage of an idle container with this name. They are small so that they
// fit on small nodes. Without any requests, a ResourceQuota would reject the pod, and a busy node would give it almost no CPU time.
func defaultRequests(container string) corev1.ResourceList {
	cpu, memory := "10m", "64Mi"
	switch config.Kind(container) {
	case config.OSD, shareContainer:
		cpu, memory = "100m", "512Mi"
	case config.Mon, config.Mgr, config.MDS, config.RGW:
		cpu, memory = "50m", "256Mi"
	}
	return corev1.ResourceList{corev1.ResourceCPU: resource.MustParse(cpu), corev1.ResourceMemory: resource.MustParse(memory)}
}

// AddDefaultRequests gives each container a CPU and a memory request, unless it has a request or a limit for that resource. Kubernetes
// uses a limit as the request.
func AddDefaultRequests(pod *corev1.PodSpec) {
	for _, containers := range [][]corev1.Container{pod.InitContainers, pod.Containers} {
		for i := range containers {
			r := containers[i].Resources.DeepCopy() // the maps belong to the CephCluster
			for name, amount := range defaultRequests(containers[i].Name) {
				_, requested := r.Requests[name]
				if _, limited := r.Limits[name]; requested || limited {
					continue
				}
				if r.Requests == nil {
					r.Requests = corev1.ResourceList{}
				}
				r.Requests[name] = amount
			}
			containers[i].Resources = *r
		}
	}
}

// memoryLimit returns the environment variable that passes the container's memory limit to `holdfastd ceph`. This also works
// if the limit comes from a LimitRange.
func memoryLimit(name string) corev1.EnvVar {
	return corev1.EnvVar{
		Name: name, ValueFrom: &corev1.EnvVarSource{ResourceFieldRef: &corev1.ResourceFieldSelector{Resource: "limits.memory"}},
	}
}
