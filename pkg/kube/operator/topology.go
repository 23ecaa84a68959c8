package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
)

// topologyState is the state of copying node labels to the CRUSH map.
type topologyState struct {
	mu       sync.Mutex // serializes changes of the CRUSH hierarchy
	warnings observe.Warnings
	moves    observe.Warnings // the request for approval
	estimate moveEstimate     // only the growth job uses it
}

// moveEstimate is the result of a dry run of the moves that wait for approval.
type moveEstimate struct {
	planEstimate

	token   string
	cluster types.UID
}

// locations returns the locations of the nodes that have OSDs and topology labels, and the recorded locations of portable OSDs.
func (c *clusterReconciler) locations(ctx context.Context, seen observe.Observation) (admin.Locations, error) {
	var list corev1.NodeList
	if err := c.List(ctx, &list); err != nil {
		return nil, fmt.Errorf("list the nodes: %w", err)
	}
	hasOSD, wanted := map[string]bool{}, admin.Locations{}
	for id, host := range seen.CrushHosts() {
		hasOSD[host] = true
		if len(seen.Claims[id].Topology) > 0 {
			wanted[host] = pods.NodeLocation(seen.Claims[id].Topology)
		}
	}
	for i := range list.Items {
		host := seen.BucketOf(list.Items[i].Name)
		if location := pods.NodeLocation(list.Items[i].Labels); location != nil && hasOSD[host] {
			wanted[host] = location
		}
	}
	return wanted, nil
}

// placeHosts puts the hosts into the buckets that their labels name, where that is possible without a plan. A host with a weight is moved
// only before the cluster has its first pool.
func (c *clusterReconciler) placeHosts(ctx context.Context, s *resources.Connection) (admin.Topology, error) {
	wanted, err := c.locations(ctx, s.Observed)
	if err != nil || len(wanted) == 0 {
		return admin.Topology{}, err
	}
	c.topology.mu.Lock()
	defer c.topology.mu.Unlock()
	pools, err := s.Pools(ctx)
	if err != nil {
		return admin.Topology{}, fmt.Errorf("list the pools: %w", err)
	}
	inUse := slices.ContainsFunc(pools, func(p ceph.PoolInfo) bool {
		return p.Name == config.PoolRecords || p.Stored > resources.MaxUnapprovedCopy
	})
	left, err := admin.EnsureTopology(ctx, s, wanted, !inUse)
	left.Conflicts = append(left.Conflicts, missingLabels(wanted, slices.Collect(maps.Values(s.Observed.CrushHosts())))...)
	return left, err
}

// missingLabels names the hosts that lack a label which other hosts have.
func missingLabels(wanted admin.Locations, hosts []string) (warnings []string) {
	hosts = slices.Compact(slices.Sorted(slices.Values(hosts)))
	for _, kind := range admin.FailureDomains() {
		without := slices.DeleteFunc(slices.Clone(hosts), func(host string) bool {
			return slices.ContainsFunc(wanted[host], func(b admin.Bucket) bool { return b.Type == kind })
		})
		if len(without) > 0 && len(without) < len(hosts) {
			warnings = append(warnings, fmt.Sprintf("the label %s is missing on %s with OSDs, such as %s. A pool can use the failure domain %s "+
				"only if all nodes with OSDs have that label", pods.BucketLabel(kind), plural.Count(len(without), "node"), without[0], kind))
		}
	}
	return warnings
}

// prepareForPools performs the steps that must precede the creation of the first pool.
func (c *clusterReconciler) prepareForPools(ctx context.Context, s *resources.Connection) error {
	if _, err := c.placeHosts(ctx, s); err != nil {
		return err
	}
	return admin.EnsureRecordsPool(ctx, s)
}

// topologyWarning is the prefix of the warnings about node labels.
const topologyWarning = "topology labels: "

// report publishes the problems of the topology. It withdraws the request for approval if the moves have changed.
func (t *topologyState) report(left admin.Topology, held []string) error {
	t.warnings.Set(topologyWarning, slices.Concat(held, left.Conflicts))
	token, err := approval.TokenOf(left.Moves)
	switch {
	case len(left.Moves) == 0:
		t.estimate = moveEstimate{}
		t.moves.Set(topologyWarning, nil)
	case token != t.estimate.token:
		t.moves.Set(topologyWarning, []string{describeMoves(left.Moves)})
	}
	return err
}

// moveHosts starts a plan for the moves if the user has approved them, and otherwise asks for the approval. The plan is not proposed
// before the approval, because a proposed plan blocks pool changes and new OSDs.
func (c *clusterReconciler) moveHosts(
	ctx context.Context, cluster *v1alpha1.CephCluster, api *coordinatorapi.Client, left admin.Topology,
) error {
	if len(left.Moves) == 0 {
		return nil
	}
	token, err := approval.TokenOf(left.Moves)
	if err != nil {
		return err
	}
	request := &coordinatorv1.PlanRebalanceRequest{}
	for _, m := range left.Moves {
		request.Changes = append(request.Changes,
			&coordinatorv1.OSDChange{Verb: coordinatorv1.OSDChange_VERB_MOVE, Host: m.Bucket.Name, Parent: m.Parent.Name})
	}
	e := &c.topology.estimate
	if e.token != token || e.cluster != cluster.UID || time.Now().After(e.expires) {
		if e.planEstimate, err = estimatePlan(ctx, api, request.GetChanges()); err != nil {
			return fmt.Errorf("plan the move of hosts in the CRUSH map: %w", err)
		}
		e.token, e.cluster = token, cluster.UID
	}
	text := describeMoves(left.Moves)
	switch {
	case e.refusal != nil:
		text += ", which is not possible now: " + e.refusal.Error()
	case !slices.Contains(approval.Tokens(cluster.Annotations), token):
		text += fmt.Sprintf(" (%s). To approve: %s", describeCost(e.plan), approval.Command(cluster, token))
	default:
		*e = moveEstimate{} // reset, so that the next dry run finds the reason if planning fails
		c.topology.moves.Set(topologyWarning, []string{text})
		return startPlacement(ctx, c.Log, api, request, "changed topology labels")
	}
	c.topology.moves.Set(topologyWarning, []string{text})
	return nil
}

// describeMoves names the first moves, and counts the others.
func describeMoves(moves []admin.Move) string {
	const most = 3
	text := "the CRUSH map will not match the node labels until a plan moves"
	for i, m := range moves[:min(len(moves), most)] {
		if i > 0 {
			text += ","
		}
		text += fmt.Sprintf(" %s into %s", m.Bucket, m.Parent)
	}
	if len(moves) > most {
		text += " and " + plural.Count(len(moves)-most, "more bucket")
	}
	return text
}
