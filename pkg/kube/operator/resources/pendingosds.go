package resources

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

//holdfast:checks kubernetes

// Both limits count from the last time that an OSD was added, started or stopped.
const (
	// nodeReportTimeout is how long a new cluster waits for its slowest node or claim. The node may still be pulling the image.
	nodeReportTimeout = 3 * time.Minute
	osdStartTimeout   = time.Minute // how long to wait for an OSD that does not come up
)

// PendingOSDs describes the OSDs that a cluster's spec asks for, and that have never started. They store nothing, so they delay only the
// first pools of a cluster, and any pool that would be less redundant without them. The zero value means that there are none.
type PendingOSDs struct {
	onClaims, onDisks int
	preparing         int // disks that are becoming OSDs
	silentNodes       int // nodes whose agents have not reported their disks
	// maxHosts is the number of CRUSH hosts that the nodes allow, or 0 if there is no such limit.
	maxHosts int
	// lacksZone is true if the pending OSDs may make the zone the default failure domain.
	lacksZone bool
	isNew     bool          // the cluster has no pools for the user's data
	steady    time.Duration // since the last change of the OSDs
}

// FindPendingOSDs takes the numbers of all nodes, and of those that have an agent.
func FindPendingOSDs(sets []v1alpha1.DeviceSet, seen observe.Observation, steady time.Duration, nodes, agents int) PendingOSDs {
	p := PendingOSDs{preparing: len(seen.Agents.Preparing), silentNodes: max(0, agents-seen.Agents.Nodes), maxHosts: nodes, steady: steady}
	p.isNew = !slices.ContainsFunc(seen.OSDMap.Pools, func(pool commands.Pool) bool {
		return pool.Name != config.PoolRecords && !placement.OfManager(pool.Name)
	})
	started := map[string]int{}
	for _, o := range seen.OSDMap.OSDs {
		claim, isOnClaim := seen.Claims[o.ID]
		if !o.NeverStarted() {
			started[claim.Set]++
		} else if !isOnClaim && seen.Nodes[o.ID] != "" {
			p.onDisks++
		}
	}
	for _, set := range sets {
		p.onClaims += max(0, set.Count-started[set.Name])
		if set.Portable {
			p.maxHosts = 0
		}
	}
	return p
}

// String returns "" if no OSD is pending.
func (p PendingOSDs) String() string {
	var parts []string
	if p.onClaims > 0 {
		parts = append(parts, plural.Count(p.onClaims, "OSD")+" of the device sets")
	}
	if n := max(p.onDisks, p.preparing); n > 0 {
		parts = append(parts, plural.Count(n, "new OSD")+" on the nodes' disks")
	}
	if p.silentNodes > 0 {
		parts = append(parts, "the list of disks from "+plural.Count(p.silentNodes, "node"))
	}
	return strings.Join(parts, " and ")
}

// awaitFirst returns an error while a new cluster should create no pools, because their PGs depend on the number of OSDs.
func (p PendingOSDs) awaitFirst(cluster string) error {
	isExpected := p.steady < nodeReportTimeout && p.onClaims+p.silentNodes > 0 || p.IsArriving()
	if p.isNew && isExpected {
		return fault.New(fault.Precondition, "OSDs of CephCluster %s are still being created: it is waiting for %s", cluster, p)
	}
	return nil
}

// IsArriving reports whether more OSDs are likely to start in a moment, so that one plan can move data to all of them.
func (p PendingOSDs) IsArriving() bool {
	return p.steady < osdStartTimeout && p.onClaims+p.onDisks+p.preparing > 0
}

// awaitRedundancy returns an error if a new pool could get more copies or a wider failure domain from OSDs that are still to come. It has
// no time limit, because a delay must never lower the redundancy.
func (p PendingOSDs) awaitRedundancy(ctx context.Context, c commands.Conn, w poolSpec, a *placement.Advice) error {
	own, _ := policyOf(w.spec) // the plan has used the same spec
	hasFewCopies := own.Size+own.DataChunks == 0 && a.Size < a.Policy.WantedCopies()
	mayGainHosts := p.maxHosts == 0 || a.Inventory.Count("host") < p.maxHosts || p.isNew && p.onClaims > 0 // a claim may wait for a new node
	mayImprove := (hasFewCopies || a.Domain != a.Policy.Domain) && mayGainHosts || hasFewCopies && a.Domain == "osd" ||
		p.lacksZone && own.Domain == ""
	if !mayImprove {
		return nil
	}
	awaited := p.String()
	if awaited == "" {
		fresh, err := admin.NewOSDs(ctx, c)
		if err != nil || len(fresh) == 0 {
			return err
		}
		awaited = "the weight of " + plural.Count(len(fresh), "new OSD")
	}
	return fault.New(fault.Precondition, "pool %s is waiting for %s, because it would now get the size %d and the failure domain %s. "+
		"To accept that, set replicated.size and failureDomain", w.name, awaited, a.Size, a.Domain)
}

// Checks warns about pending OSDs: at once in a new cluster, and otherwise after some minutes. A warning stays until they have started.
func (p PendingOSDs) Checks(cluster *v1alpha1.CephCluster, seen observe.Observation) []health.Check {
	last := observe.LastChecks(&cluster.Status, codes.OSDPending)
	check := health.Check{Code: string(codes.OSDPending), Severity: health.Warn}
	check.Action = "`kubectl -n " + shell.Quote(cluster.Namespace) + " get cephclusters.holdfast.io -o wide` shows why"
	switch {
	case seen.At.IsZero():
		return last
	case seen.TotalOSDs() == 0:
		check.Message = "the cluster has no OSDs"
	case p.onClaims+p.onDisks+p.silentNodes > 0 && (p.isNew || p.steady >= nodeReportTimeout || last != nil):
		check.Message = "the cluster is waiting for " + p.String()
	default:
		return nil
	}
	return []health.Check{check}
}
