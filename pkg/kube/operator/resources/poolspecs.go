package resources

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// poolSpec holds a pool's settings as a Kubernetes resource specifies them.
type poolSpec struct {
	name     string
	spec     *v1alpha1.PoolSpec
	profile  placement.Profile
	share    int      // the pool's share of the capacity, used if its size is not specified
	approved []string // the tokens of approved plans
	last     *v1alpha1.PoolStatus
	// generation is the resource's generation.
	generation int64
	// wasRooks is set if the resource was converted for a pool of Rook.
	wasRooks bool
	isNew    bool // this attempt has created the pool
}

func isTakenOver(object client.Object) bool {
	return object.GetAnnotations()[state.AnnotationTakenOver] != ""
}

// poolSpecsOf completes the pool specs of a resource with several pools. The caller passes the pools' last recorded status.
func poolSpecsOf(object client.Object, has []v1alpha1.PoolStatus, list []poolSpec) []poolSpec {
	for i := range list {
		w := &list[i]
		// This profile sets no application on the pool.
		w.profile, w.approved, w.generation = placement.CephFS, approval.Tokens(object.GetAnnotations()), object.GetGeneration()
		w.wasRooks = isTakenOver(object)
		if at := slices.IndexFunc(has, func(p v1alpha1.PoolStatus) bool { return p.Name == w.name }); at >= 0 {
			w.last = &has[at]
		}
	}
	return list
}

// copyLimit returns how much data Ceph may copy for the pool without approval. A small amount is allowed if the user has changed the
// resource, and none if the change results from added or removed disks.
func (w poolSpec) copyLimit() storage.Bytes {
	if w.last != nil && w.last.ObservedGeneration == w.generation {
		return 0
	}
	return MaxUnapprovedCopy
}

// MaxUnapprovedCopy is the largest amount of data that Ceph may copy without approval.
const MaxUnapprovedCopy = storage.GiB

// PendingChange is a change to a pool that cannot be applied yet. If it has a token, it is waiting for approval. Otherwise it is waiting
// for more failure domains. The pool keeps working in the meantime.
type PendingChange struct{ Change v1alpha1.PlanStatus }

func (p *PendingChange) Error() string {
	if p.Change.Token == "" {
		return p.Change.What
	}
	return fmt.Sprintf("your approval (set the annotation %s=%s): %s", v1alpha1.Approve, p.Change.Token, p.Change.What)
}

// reconcilePool creates or changes a pool to match its spec, and returns the pool's status. A change that copies a lot of data, or that
// lowers min_size to 1, is planned but waits for approval.
func (s *Connection) reconcilePool(ctx context.Context, w poolSpec) (*v1alpha1.PoolStatus, error) {
	w, err := s.withDefaultZones(ctx, w)
	if err != nil {
		return w.last, err
	}
	if err := s.ensureFlags(ctx, w, false); err != nil {
		return w.last, err
	}
	reasons, change, err := s.changePool(ctx, w)
	var refused error
	if errors.Is(err, pools.ErrTooFewDomains) {
		refused, err = err, nil
	}
	var invalid error // it must not hold back the quotas
	if errors.Is(err, pools.ErrGroupingChanged) {
		invalid, err = fault.As(fault.Invalid, err), nil
	}
	if errors.Is(err, errSizeLocked) {
		refused, err = fmt.Errorf(`pool %s keeps its copies and min_size until you set parameters.nosizechange to "false"`, w.name), nil
	}
	if err == nil {
		err = s.ensureLimits(ctx, w)
	}
	if err == nil && refused == nil && invalid == nil && change == nil {
		err = s.ensureFlags(ctx, w, true)
	}
	err = cmp.Or(err, invalid)
	now, seenErr := s.statusOf(ctx, w.name)
	if now == nil {
		return w.last, errors.Join(refused, err, seenErr)
	}
	now.Plan, now.Reasons, now.ObservedGeneration = change, reasons, w.generation
	// On two hosts, a third copy would share a host with another one.
	now.AutomaticCopies = s.followsDisks(w) && !w.isOnlyTakenOver() && (s.namedDomain(w) != "host" || now.Size == 1)
	if last := w.last; last != nil {
		if len(reasons) == 0 || change != nil {
			now.Reasons = last.Reasons
		}
		if err != nil {
			now.ObservedGeneration = last.ObservedGeneration
		}
	} else if err != nil {
		now.ObservedGeneration = 0
	}
	if err == nil {
		noteMissingPGs(now, w.spec)
		noteUnusedZones(now, s.namedDomain(w), s.zones)
		err = s.pendingChangeOf(w, now, refused)
	}
	return now, errors.Join(err, seenErr)
}

// pendingChangeOf returns the change that a working pool is waiting for, as a *PendingChange, or nil. The caller passes the reason why the
// change is not possible yet.
func (s *Connection) pendingChangeOf(w poolSpec, now *v1alpha1.PoolStatus, refused error) error {
	if refused != nil {
		return &PendingChange{v1alpha1.PlanStatus{What: refused.Error()}}
	}
	if now.Plan != nil {
		return &PendingChange{*now.Plan}
	}
	named := s.namedDomain(w)
	if named != "" && named != "osd" && named != now.FailureDomain && !admin.Wider(now.FailureDomain, named) {
		return &PendingChange{v1alpha1.PlanStatus{
			What: fmt.Sprintf("warning: pool %[1]s should use the failure domain %[2]s but uses %[3]s, so one %[2]s can contain several copies of "+
				"the same data; %[4]s",
				w.name, named, now.FailureDomain, remedy(now, named)),
		}}
	}
	return nil
}

func remedy(pool *v1alpha1.PoolStatus, domain string) string {
	if pool.Type == "erasure" {
		return "the CRUSH rule of an erasure-coded pool cannot be changed: create another pool and move the data"
	}
	return fmt.Sprintf("the operator will plan the change of failure domain once the CRUSH map has %d %ss with OSDs", pool.Size, domain)
}

// namedDomain returns the failure domain that the pool's resource or the CephCluster specifies, or "".
func (s *Connection) namedDomain(w poolSpec) string {
	own, _ := policyOf(w.spec) // the policies function has already returned these errors
	cluster, _ := readPolicy(s.clusterPolicy)
	return cmp.Or(own.Domain, cluster.Domain)
}

// reconcilePools reconciles several pools, and continues after a refused grouping. If a change needs approval, it returns that
// change separately from the first error.
func (s *Connection) reconcilePools(
	ctx context.Context, desired []poolSpec,
) (states []v1alpha1.PoolStatus, waits *PendingChange, failed error) {
	for _, w := range desired {
		state, err := s.reconcilePool(ctx, w)
		if state != nil {
			states = append(states, *state)
		}
		if err != nil && !errors.As(err, &waits) {
			failed = cmp.Or(failed, fmt.Errorf("pool %s: %w", w.name, err))
			if !errors.Is(err, pools.ErrGroupingChanged) {
				return nil, nil, failed
			}
		}
	}
	return states, waits, failed
}

// changePool creates or changes a pool. It returns the reasons for the pool's settings, or the change that needs approval. A new pool is
// planned twice, because the cluster may have room for more copies than the pool was created with.
func (s *Connection) changePool(ctx context.Context, w poolSpec) (reasons []string, waits *v1alpha1.PlanStatus, err error) {
	for fresh := true; fresh && waits == nil; {
		var p *plan.Plan
		if p, fresh, err = s.planPool(ctx, w); err == nil && p == nil && !w.isNew {
			err = s.Plans.Await(ctx, w.name)
		}
		if err != nil || p == nil {
			return reasons, nil, err
		}
		if err = s.admitPlan(ctx, w, *p, fresh); err != nil {
			return reasons, nil, err
		}
		if waits, err = s.runOrAwaitApproval(ctx, w, *p, fresh); err != nil {
			return reasons, nil, err
		}
		reasons, w.isNew = append(reasons, p.Notes...), true
	}
	return reasons, waits, nil
}

// admitPlan postpones a new pool for pending OSDs. It lets the monitors accept a plan for a single-copy pool: either the user asked for
// that, or there is only one disk.
func (s *Connection) admitPlan(ctx context.Context, w poolSpec, p plan.Plan, fresh bool) error {
	var args struct {
		Advice *placement.Advice `json:"advice"`
	}
	if err := json.Unmarshal(p.Steps[0].Args, &args); err != nil {
		return fmt.Errorf("read the plan: %w", err)
	}
	if fresh && args.Advice != nil {
		if err := s.Pending.awaitRedundancy(ctx, s, w, args.Advice); err != nil {
			return err
		}
	}
	if args.Advice == nil || args.Advice.Size != 1 {
		return nil
	}
	return admin.AllowSingleCopy(ctx, s)
}

// runOrAwaitApproval runs a plan, or returns it if it needs approval first. A new pool has no data, and needs no coordinator.
func (s *Connection) runOrAwaitApproval(ctx context.Context, w poolSpec, p plan.Plan, fresh bool) (*v1alpha1.PlanStatus, error) {
	if fresh || w.isNew && p.Steps[0].Kind == pools.KindRaise {
		return nil, admin.RunPoolPlan(ctx, s, p)
	}
	to := targetOf(p)
	token, err := approval.TokenOf(to)
	if err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, poolChangeTimeout)
	defer cancel()
	under, unknown := s.PlacementStatus(limited)
	if under != "" && p.Steps[0].Kind == pools.KindRaise && w.copyLimit() == 0 && w.last.AutomaticCopies { // the expansion adds the copies
		return nil, nil
	}
	risky := p.Steps[0].Kind == pools.KindMinSizeOne || onlyReducesPGs(p)
	if (risky || w.isOnlyTakenOver() || p.Sync > w.copyLimit()) && !slices.Contains(w.approved, token) {
		return &v1alpha1.PlanStatus{What: p.Steps[0].What, Copies: p.Sync.String(), Token: token, Size: to.To.Size, Reasons: p.Notes}, nil
	}
	if unknown != nil || under != "" {
		return nil, cmp.Or(unknown,
			fault.New(fault.Precondition, "%s is postponed until data movement has finished: %s", p.Steps[0].What, under))
	}
	if err := s.checkSizeLock(ctx, to); err != nil {
		return nil, err
	}
	return nil, s.Plans.Run(ctx, w.name, p)
}

// isOnlyTakenOver reports whether the spec is still that of a take-over, which itself changes no pool.
func (w poolSpec) isOnlyTakenOver() bool { return w.wasRooks && w.generation == 1 }

// followsDisks reports whether the specs leave a pool's copies to the operator.
func (s *Connection) followsDisks(w poolSpec) bool {
	own, _ := policyOf(w.spec) // the policies function has already returned these errors
	cluster, _ := readPolicy(s.clusterPolicy)
	domain := s.namedDomain(w)
	return !own.NamesCopies() && !cluster.NamesCopies() && (domain == "" || domain == "host" || domain == "osd" && own.Domain == "")
}

// planPool plans the next change to a pool, or returns nil if none is needed. fresh is true if the pool does not exist yet.
func (s *Connection) planPool(ctx context.Context, w poolSpec) (p *plan.Plan, fresh bool, err error) {
	own, above, err := s.policies(ctx, w)
	if err != nil {
		return nil, false, err
	}
	wanted, err := json.Marshal(own)
	if err != nil {
		return nil, false, fmt.Errorf("encode the policy of pool %s: %w", w.name, err)
	}
	keeper := pools.Keeper{Connected: func() (ceph.Cluster, error) { return s, nil }, HalvesPGs: s.hasTooManyPGs()}
	request := &coordinatorv1.PlanPoolRequest{Name: w.name, Policy: wanted}
	policies := func(name string) []byte { return above[name] }
	created, _, err := keeper.Plan(ctx, request, policies)
	if !errors.Is(err, fault.Exists) {
		return &created, true, err
	}
	domain, follows := s.namedDomain(w), s.followsDisks(w)
	if follows {
		created, _, err = keeper.Plan(ctx, &coordinatorv1.PlanPoolRequest{Name: w.name, Raise: true}, policies)
		enough := errors.Is(err, fault.Precondition) // the pool already has as many copies as the disks allow
		if !enough && (err != nil || domain != "host" || !losesHostSpread(created)) {
			return &created, false, err
		}
		now, err := s.statusOf(ctx, w.name)
		if err != nil || now == nil {
			return nil, false, err
		}
		own.Size, own.Domain = now.Size, now.FailureDomain // only the PGs remain to be checked
		if request.Policy, err = json.Marshal(own); err != nil {
			return nil, false, fmt.Errorf("encode the policy of pool %s: %w", w.name, err)
		}
	} else if domain == "" {
		if request.Policy, err = s.keepZones(ctx, w.name, own); err != nil {
			return nil, false, err
		}
	}
	request.Set = true
	created, _, err = keeper.Plan(ctx, request, policies)
	if errors.Is(err, pools.ErrAsWanted) ||
		err == nil && (onlyReducesPGs(created) && !s.needsMerge(created) || follows && !changesOnlyPGs(created)) {
		return nil, false, nil
	}
	return &created, false, err
}

// losesHostSpread reports whether a plan would put two copies on one host, for a pool whose copies are on different hosts now.
func losesHostSpread(p plan.Plan) bool {
	var r pools.Raise
	if err := json.Unmarshal(p.Steps[0].Args, &r); err != nil {
		return false
	}
	return r.From.Size > 1 && r.Copies.From.Spread == placement.OverHosts && r.Copies.To.Spread != placement.OverHosts
}

// changesOnlyPGs reports whether a plan changes nothing but pg_num. A change to min_size does not qualify, because an administrator may
// have set the current value.
func changesOnlyPGs(p plan.Plan) bool {
	var s pools.Set
	if err := json.Unmarshal(p.Steps[0].Args, &s); err != nil {
		return false
	}
	s.To.PGs = s.From.PGs
	return s.To == s.From
}

// onlyReducesPGs reports whether a plan does nothing but reduce pg_num. Such a plan may result from disks that are only missing
// temporarily.
func onlyReducesPGs(p plan.Plan) bool {
	var s pools.Set
	if err := json.Unmarshal(p.Steps[0].Args, &s); err != nil {
		return false
	}
	fewer := s.To.PGs <= s.From.PGs
	s.To.PGs = s.From.PGs
	return fewer && s.To == s.From
}

// hasTooManyPGs ignores Ceph's warning while an OSD is down, whose return may end it.
func (s *Connection) hasTooManyPGs() bool {
	_, warns := s.Observed.Status.Health.Checks["TOO_MANY_PGS"]
	return warns && s.Observed.UpOSDs() == s.Observed.TotalOSDs()
}

// needsMerge reports whether a plan that only reduces pg_num is the remedy for that warning. A small pool would gain little.
func (s *Connection) needsMerge(p plan.Plan) bool {
	const smallestPool = 32
	var set pools.Set
	return s.hasTooManyPGs() && json.Unmarshal(p.Steps[0].Args, &set) == nil && set.From.PGs >= smallestPool && set.To.PGs < set.From.PGs
}

// statusOf returns a pool's status, or nil if it does not exist.
func (s *Connection) statusOf(ctx context.Context, name string) (*v1alpha1.PoolStatus, error) {
	list, err := (&pools.Keeper{Connected: func() (ceph.Cluster, error) { return s, nil }}).Settings(ctx)
	for _, p := range list {
		if p.GetName() == name {
			return &v1alpha1.PoolStatus{
				Name: name, Type: p.GetType(), Size: int(p.GetSize()), MinSize: int(p.GetMinSize()), PGs: int(p.GetPgNum()),
				FailureDomain: p.GetFailureDomain(), DeviceClass: p.GetDeviceClass(),
			}, nil
		}
	}
	return nil, err
}
