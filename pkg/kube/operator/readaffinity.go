package operator

import (
	"context"
	"fmt"
	"regexp"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// losesDataWithReadAffinity matches the Ceph version in which reads from replicas can lose data (https://tracker.ceph.com/issues/73997).
var losesDataWithReadAffinity = regexp.MustCompile(`\b20\.2\.0\b`)

func wantsReadAffinity(spec v1alpha1.CephClusterSpec) bool {
	return spec.CSI != nil && spec.CSI.ReadAffinity != nil && spec.CSI.ReadAffinity.Enabled
}

// readAffinityWarnings returns a warning if read affinity was requested but had to be turned off.
func readAffinityWarnings(spec v1alpha1.CephClusterSpec, seen observe.Observation) []string {
	if !wantsReadAffinity(spec) || !losesDataWithReadAffinity.MatchString(seen.Versions) {
		return nil
	}
	return []string{"spec.csi.readAffinity is turned off for new mounts, because it can cause data loss with Ceph 20.2.0: set a newer " +
		"spec.cephVersion.image"}
}

// readLocations returns the CRUSH locations of the nodes that should read from the nearest copy. They go into the CSI cluster map, so the
// node services need no permission to read their Node. The result is nil while Ceph's version is unknown, which leaves the map unchanged.
func (c *clusterReconciler) readLocations(
	ctx context.Context, spec v1alpha1.CephClusterSpec, seen observe.Observation,
) (map[string]string, error) {
	var locations map[string]string
	switch {
	case !wantsReadAffinity(spec) || readAffinityWarnings(spec, seen) != nil:
		locations = map[string]string{}
	case seen.Versions != "":
		locations = map[string]string{}
		var nodes corev1.NodeList
		if err := c.List(ctx, &nodes); err != nil {
			return nil, fmt.Errorf("list the nodes: %w", err)
		}
		for i := range nodes.Items {
			n := &nodes.Items[i]
			locations[n.Name] = "host:" + seen.BucketOf(n.Name)
			for _, b := range pods.NodeLocation(n.Labels) {
				locations[n.Name] += "|" + b.Type + ":" + b.Name
			}
		}
	}
	return locations, nil
}
