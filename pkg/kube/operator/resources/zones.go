package resources

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/devicesets"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/placement"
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

// withDefaultZones gives a new pool that names no failure domain the domain "zone", if it fits the zones.
func (s *Connection) withDefaultZones(ctx context.Context, w poolSpec) (poolSpec, error) {
	if s.zones < minZonesForDefault || s.namedDomain(w) != "" {
		return w, nil
	}
	if now, err := s.statusOf(ctx, w.name); err != nil || now != nil {
		return w, err
	}
	fits, err := s.fitsZones(ctx, w)
	if fits {
		w.spec = w.spec.DeepCopy()
		w.spec.FailureDomain = "zone"
	}
	return w, err
}

// keepZones makes the policy of an existing pool that names no failure domain keep the domain "zone", instead of returning to hosts.
func (s *Connection) keepZones(ctx context.Context, name string, own placement.Policy) ([]byte, error) {
	now, err := s.statusOf(ctx, name)
	if err != nil {
		return nil, err
	}
	if now != nil && now.FailureDomain == "zone" && s.zones >= minZonesForDefault {
		own.Domain = "zone"
	}
	return json.Marshal(own)
}

// fitsZones reports whether all of a pool's OSDs have a zone, and there is one for each copy or shard. It goes by the nodes' labels, so a
// pool waits for hosts that are not in their zones yet.
func (s *Connection) fitsZones(ctx context.Context, w poolSpec) (bool, error) {
	tree, err := commands.OSDTree(ctx, s)
	own, _ := policyOf(w.spec) // the plan returns these errors
	cluster, _ := readPolicy(s.clusterPolicy)
	class, zones := cmp.Or(own.Class, cluster.Class), map[string]bool{}
	for _, n := range tree.Nodes {
		if n.ID >= 0 && (class == "" || n.Class == class) {
			zones[s.zoneOf[s.Observed.Nodes[n.ID]]] = true
		}
	}
	needed := cmp.Or(own.DataChunks+own.CodingChunks, own.Size, max(own.WantedCopies(), cluster.WantedCopies()))
	return !zones[""] && len(zones) >= max(needed, minZonesForDefault), err
}
