package resources

import (
	"cmp"
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/devicesets"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// minZonesForDefault is the number of zones that three copies need.
const minZonesForDefault = 3

// PolicyWithClaims returns the cluster's default policy for pools. With portable OSDs, the default failure domain is the zone, because
// the scheduler may put several of their CRUSH hosts on one node.
func PolicyWithClaims(
	ctx context.Context, api client.Reader, cluster *v1alpha1.CephCluster, objects pods.Cluster, seen observe.Observation,
) (*v1alpha1.PolicySpec, error) {
	policy, sets := cluster.Spec.Policy, cluster.Spec.Storage.DeviceSets
	if len(sets)+len(seen.Claims) == 0 {
		return policy, nil
	}
	claims, err := devicesets.List(ctx, api, objects)
	if err != nil {
		return nil, err
	}
	if claims.PortableZones() >= minZonesForDefault {
		policy = cmp.Or(policy.DeepCopy(), &v1alpha1.PolicySpec{})
		policy.FailureDomain = cmp.Or(policy.FailureDomain, "zone")
	}
	return policy, nil
}

// mayGetZonesAsDefault reports whether more portable OSDs may change the failure domain in a result of PolicyWithClaims.
func mayGetZonesAsDefault(cluster *v1alpha1.CephCluster, policy *v1alpha1.PolicySpec, nodes []decide.Node) bool {
	zones := map[string]bool{}
	for _, n := range nodes {
		zones[n.Zone] = true
	}
	delete(zones, "")
	return len(zones) >= minZonesForDefault && (policy == nil || policy.FailureDomain == "") &&
		slices.ContainsFunc(cluster.Spec.Storage.DeviceSets, func(s v1alpha1.DeviceSet) bool { return s.Portable })
}
