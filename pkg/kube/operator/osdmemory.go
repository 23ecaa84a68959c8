package operator

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// memoryWarnings names the nodes that cannot hold the caches of their OSDs. It ignores the OSDs whose memory the user has set.
func memoryWarnings(spec v1alpha1.CephClusterSpec, nodes []corev1.Node, seen observe.Observation) []string {
	isSet := func(r *corev1.ResourceRequirements) bool {
		return r != nil && (!r.Requests.Memory().IsZero() || !r.Limits.Memory().IsZero())
	}
	for _, options := range spec.CephConfig {
		if _, exists := options["osd_memory_target"]; exists {
			return nil
		}
	}
	if isSet(new(spec.Resources[string(config.OSD)])) {
		return nil
	}
	osds := map[string]storage.Bytes{}
	for id, node := range seen.Nodes {
		hasOwn := func(s v1alpha1.DeviceSet) bool { return s.Name == seen.Claims[id].Set && isSet(s.Resources) }
		if !slices.ContainsFunc(spec.Storage.DeviceSets, hasOwn) {
			osds[node]++
		}
	}
	target := placement.DefaultPolicy().OSDMemory
	share := target
	var small []string
	for _, n := range nodes {
		if has := storage.Bytes(n.Status.Allocatable.Memory().Value()); has > 0 && has < osds[n.Name]*target {
			small, share = append(small, n.Name), min(share, has*3/4/osds[n.Name]) // the other daemons need memory too
		}
	}
	if small == nil {
		return nil
	}
	slices.Sort(small)
	return []string{fmt.Sprintf("spec.resources.osd: a busy OSD uses %s, which the memory of %s cannot hold for all its OSDs, so they can be "+
		"killed: add memory, or set limits.memory to %dMi", target, plural.List(small, observe.MaxListedNames), int64(share/storage.MiB))}
}
