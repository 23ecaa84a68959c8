package resources

import (
	"cmp"
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// Connection is a connection to a Ceph cluster that is ready for pools.
type Connection struct {
	ceph.Cluster

	Builder       pods.Cluster
	Observed      observe.Observation
	Pending       PendingOSDs
	zones         int                  // the number of zones with OSDs
	zoneOf        map[string]string    // by node
	clusterPolicy *v1alpha1.PolicySpec // the CephCluster's default for pools
	// Approved holds the approval tokens from the CephCluster's annotations.
	Approved []string
	// RemovesOSDs is true if the CephCluster allows removing OSDs that are out and safe to destroy.
	RemovesOSDs bool

	ID       identity.Identity
	Monitors []string
	// PlacementStatus describes the active placement plan, or returns "". Pools are not changed while one runs.
	PlacementStatus func(ctx context.Context) (string, error)
	Plans           PoolPlans
}

// Connect connects to the Ceph cluster of a namespace, once it is ready for pools.
func (c *Controller) Connect(ctx context.Context, namespace string) (*Connection, error) {
	cluster, err := observe.ClusterOf(ctx, c.Client, namespace)
	if err != nil {
		return nil, err
	}
	name := client.ObjectKeyFromObject(cluster)
	takeover, err := observe.TakeoverOf(ctx, c.Client, name)
	if err == nil && takeover.IsInProgress() {
		err = fault.New(fault.Precondition, "changes wait for `kubectl holdfast takeover finish`")
	}
	if err != nil {
		return nil, err
	}
	known, err := observe.MonitorList(ctx, c.Client, name)
	if err != nil {
		return nil, err
	}
	agents, err := c.CountAgentNodes(ctx, cluster.Spec)
	if err != nil {
		return nil, err
	}
	seen, steady := c.Observer.Last(name)
	switch {
	case known.FSID == "":
		return nil, fault.New(fault.Precondition, "the monitors of CephCluster %s are starting", name.Name)
	case !seen.Attempted():
		return nil, fault.New(fault.Precondition, "check the monitors of CephCluster %s: %w", name.Name, observe.ErrNotObserved)
	case seen.Err != nil:
		return nil, fault.New(fault.Precondition, "CephCluster %s: %v", name.Name, seen.Err)
	case seen.UpOSDs() == 0:
		return nil, fault.New(fault.Precondition, "no OSD of CephCluster %s is up", name.Name)
	case steady < osdStartTimeout && seen.State().Down > 0:
		return nil, fault.New(fault.Precondition, "%d of %d OSDs of CephCluster %s are up", seen.UpOSDs(), seen.TotalOSDs(), name.Name)
	}
	nodes, err := observe.Nodes(ctx, c.Client)
	pending := FindPendingOSDs(cluster.Spec.Storage.DeviceSets, seen, steady, len(nodes), agents)
	if err := cmp.Or(err, pending.awaitFirst(name.Name)); err != nil {
		return nil, err
	}
	id, err := identity.Read(ctx, c.Client, name, known.FSID)
	if err != nil {
		return nil, err
	}
	to, as, err := id.Admin(known.Endpoints())
	if err != nil {
		return nil, err
	}
	s := &Connection{
		Builder: c.Objects(cluster, id.FSID), Observed: seen, Approved: approval.Tokens(cluster.Annotations),
		ID: id, Monitors: known.Endpoints(), RemovesOSDs: cluster.Spec.RemoveOSDsIfOutAndSafeToRemove,
	}
	s.Builder.Rebuilt, s.Builder.Image = known.Rebuilt, cmp.Or(known.Images.Name, s.Builder.Image)
	if s.clusterPolicy, err = PolicyWithClaims(ctx, c.Client, cluster, s.Builder, seen); err != nil {
		return nil, err
	}
	s.Pending, s.zones = pending, countZones(nodes, seen)
	s.zoneOf = map[string]string{}
	for _, n := range nodes {
		s.zoneOf[n.Name] = n.Zone
	}
	isSpread := pending.isNew || s.zones > 1 // an established cluster in one zone is probably meant to stay there
	s.Pending.lacksZone = isSpread && pending.onClaims > 0 && mayGetZonesAsDefault(cluster, s.clusterPolicy, nodes)
	s.PlacementStatus = func(ctx context.Context) (string, error) {
		return c.PlacementProgress(ctx, id, known.Monitors, namespace)
	}
	s.Plans = raftPlans(func() (*coordinatorapi.Client, error) { return identity.DialCoordinators(id, known.Monitors) })
	s.Cluster, err = c.Dialer.Dial(ctx, to, as)
	return s, err
}
