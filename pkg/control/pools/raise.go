package pools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// KindRaise is the kind of steps that give a pool more copies, or spread them further.
const KindRaise plan.Kind = "pool-raise"

// Raise holds the arguments of a KindRaise step. It never lowers a pool's redundancy.
type Raise struct {
	Set

	Copies      placement.Raise `json:"copies"`
	Application string          `json:"application,omitempty"` // the Ceph pool application in whose metadata the replica count is stored
}

// SubjectCopies is the subject of plans for the copies of all pools.
const SubjectCopies = "copies of pools"

// Named reports whether a policy specifies a pool's number of copies or tolerated failures. If so, the pool's replication is not adjusted
// to the hardware automatically. The policies function returns the spec of a policy by name, or nil.
func Named(pool, class string, policies func(name string) []byte) (bool, error) {
	p, err := policyOf(pool, class, policies)
	return p.NamesCopies(), err
}

func policyOf(pool, class string, policies func(name string) []byte) (placement.Policy, error) {
	own, err := json.Marshal(placement.Policy{Class: class})
	if err != nil {
		return placement.Policy{}, fmt.Errorf("encode policy: %w", err)
	}
	p, _, err := explicitPolicy(&coordinatorv1.PlanPoolRequest{Name: pool, Policy: own}, policies)
	return p, err
}

// planRaise plans the copies and PGs of the named pool, or of all pools with automatic replication.
func (k *Keeper) planRaise(ctx context.Context, name string, policies func(string) []byte) (p plan.Plan, state json.RawMessage, err error) {
	c, w, err := k.read(ctx)
	if err != nil {
		return p, nil, err
	}
	if err := checkRaisable(w, name); err != nil {
		return p, nil, err
	}
	if name == "" { // the weights affect all pools, so a plan for one pool does not set them
		if w, err = w.withNewOSDs(ctx, c, policies); err != nil {
			return p, nil, err
		}
	}
	return k.planRaiseOf(ctx, c, w, name, policies)
}

// Growth is the hardware that an expansion starts to use.
type Growth struct {
	OSDs []placement.NewOSD // the only OSDs without a weight that the plan may use
	// Pools, unless it is empty, names the pools whose copies follow the disks. All pools then keep their PGs.
	Pools []string
	// IsUrgent postpones more PGs until the OSDs are in use. Otherwise PGs are split first, so that one balancing is enough.
	IsUrgent bool
}

// PlanRaiseWith plans the copies and PGs of all pools with automatic replication. It returns a NothingToRaiseError if no pool gains
// anything.
func (k *Keeper) PlanRaiseWith(ctx context.Context, g Growth, policies func(string) []byte) (plan.Plan, json.RawMessage, error) {
	c, w, err := k.read(ctx)
	if err == nil {
		w.only = g.Pools
		w, err = w.with(g.OSDs, policies)
	}
	if err != nil {
		return plan.Plan{}, nil, err
	}
	w.splitsFirst = !g.IsUrgent && len(g.OSDs) > 0
	return k.planRaiseOf(ctx, c, w, "", policies)
}

func (k *Keeper) planRaiseOf(
	ctx context.Context, c ceph.Cluster, w world, name string, policies func(string) []byte,
) (p plan.Plan, state json.RawMessage, err error) {
	now, more := w.target(), map[string]uint32{}
	if k.RaisesPGs {
		more = w.morePGs(name, policies)
	}
	if some, err := w.needsRaise(name); err != nil {
		return p, nil, err
	} else if some || len(more) > 0 || len(w.fresh) > 0 { // fetch the long PG list only if something changes
		if err := survey.ReadPGs(ctx, c, &now); err != nil {
			return p, nil, err
		}
		w.pgs = now.PGs
	}
	p = plan.Plan{Subject: SubjectCopies, Disks: []plan.Disk{}, Excludes: []string{"placement"}}
	after := w.states()
	for i := range w.osds.Pools {
		pool := &w.osds.Pools[i]
		p.Excludes = append(p.Excludes, Subject(pool.Name))
		if w.raiseAppliesTo(pool, name) {
			if after[pool.Name], err = w.addRaise(&p, pool, more[pool.Name], policies); err != nil {
				return p, nil, err
			}
		}
	}
	if len(p.Steps) == 0 {
		return p, nil, NothingToRaiseError{w.nothingToRaise(w.pool(name), p.Notes)}
	}
	describeRaise(&p, w.states(), after)
	if len(w.fresh) > 0 {
		if p, err = w.withGrowStep(p); err != nil {
			return p, nil, err
		}
	}
	return seal(p, w.parentState(), after)
}

// addRaise adds a pool's step to a plan, and returns the pool's state afterwards. pgs is its new pg_num, or 0 to keep it.
func (w world) addRaise(to *plan.Plan, p *osdmap.Pool, pgs uint32, policies func(string) []byte) (State, error) {
	now := w.state(p.Name)
	r, err := w.raiseOf(p)
	if err != nil || r == nil && pgs == 0 {
		return now, err
	}
	if named, err := w.hasFixedCopies(p, policies); err != nil || named {
		to.Notes = append(to.Notes, fmt.Sprintf("pool %[1]s stays as it is, because a policy names its copies or the failures that it survives: "+
			"`holdfast pool set %[1]s` follows the policy", shell.Quote(p.Name)))
		return now, err
	}
	want := now
	want.PGs = max(now.PGs, pgs)
	var step plan.Step
	if r == nil {
		step, _, err = w.setStep(p, Set{Name: p.Name, From: now, To: want, MovesPGs: true}, nil)
	} else {
		want.Size, want.MinSize, want.Rule = r.To.Size, r.To.MinSize, r.Rule
		step, err = w.raiseStep(p, Set{Name: p.Name, From: now, To: want, MovesPGs: want.PGs > now.PGs}, r)
	}
	to.Steps = append(to.Steps, step)
	return want, err
}

// describeRaise sets the summary of a plan with steps.
func describeRaise(p *plan.Plan, before, after map[string]State) {
	total, pools, what := storage.Bytes(0), fmt.Sprintf("%d pools", len(p.Steps)), "copies"
	for _, step := range p.Steps {
		total += step.Sync
	}
	if len(p.Steps) == 1 {
		pools = "1 pool"
	}
	if !maps.EqualFunc(before, after, func(a, b State) bool { return a.PGs == b.PGs }) {
		what = "copies and PGs"
		p.Notes = append(p.Notes, "with few PGs, one OSD is full long before the others")
	}
	p.What = fmt.Sprintf("give %s the %s that there are disks for; Ceph copies %s", pools, what, total)
}

// raiseAppliesTo reports whether `holdfast pool raise` affects a pool. The command applies to the named pool or, if name is empty, to every
// pool with automatic replication.
func (w world) raiseAppliesTo(p *osdmap.Pool, name string) bool {
	if len(w.only) > 0 {
		return slices.Contains(w.only, p.Name) && p.Flags&osdmap.FlagNoSizeChange == 0
	}
	return p.Name == name || name == "" && placement.Follows(p)
}

// needsRaise reports whether `holdfast pool raise` would change anything.
func (w world) needsRaise(name string) (bool, error) {
	now := w.target()
	for i := range now.OSDs.Pools {
		if !w.raiseAppliesTo(&now.OSDs.Pools[i], name) {
			continue
		}
		if r, err := now.RaiseOf(&now.OSDs.Pools[i]); r != nil || err != nil {
			return r != nil, err
		}
	}
	return false, nil
}

// checkRaisable rejects a pool that does not exist or has the flag nosizechange.
func checkRaisable(w world, name string) error {
	switch p := w.pool(name); {
	case name == "":
		return nil
	case p == nil:
		return fault.New(fault.NotFound, "pool %s does not exist", name)
	case p.Flags&osdmap.FlagNoSizeChange != 0:
		return fault.New(fault.Precondition,
			"the size of pool %s is locked by the nosizechange flag: `ceph osd pool set %s nosizechange false` unlocks it", name, shell.Quote(name))
	default:
		return nil
	}
}

// NothingToRaiseError explains why no pool can get more copies or PGs. Its class is fault.Precondition.
type NothingToRaiseError struct{ error }

// Unwrap returns the explanation.
func (e NothingToRaiseError) Unwrap() error { return e.error }

// ErrAllRaised is the only cause of a NothingToRaiseError that leaves nothing to do.
var ErrAllRaised = errors.New("all pools whose replica count Holdfast manages already have as many copies as the OSDs and hosts allow")

func (w world) nothingToRaise(p *osdmap.Pool, notes []string) error {
	switch unused := w.cluster().Weightless(); {
	case len(notes) > 0:
		return fault.New(fault.Precondition, "%s", notes[0])
	case len(unused) > 0:
		return fault.New(fault.Precondition, "no pool can get more copies now, and osd.%d on %s has no CRUSH weight: "+
			"if the OSD is new, `holdfast status` shows the next step within a minute", unused[0].ID, unused[0].Host)
	case p != nil:
		return fault.New(fault.Precondition, "cannot add copies to pool %s (size %d, min_size %d): either it already has as many copies as "+
			"the OSDs and hosts allow, or it uses a custom CRUSH rule, which Holdfast does not change", p.Name, p.Size, p.MinSize)
	default:
		return fault.As(fault.Precondition, ErrAllRaised)
	}
}

// seal finishes a plan. It also returns, as JSON, the cluster state from which the plan was computed.
func seal[S State | map[string]State](p plan.Plan, before, after S) (_ plan.Plan, state json.RawMessage, err error) {
	if p.Parent, err = plan.Hash(before); err != nil {
		return p, nil, err
	}
	if p.State, err = json.Marshal(after); err != nil {
		return p, nil, fmt.Errorf("encode state: %w", err)
	}
	if state, err = json.Marshal(before); err != nil {
		return p, nil, fmt.Errorf("encode state: %w", err)
	}
	p, err = p.Seal(-1)
	return p, state, err
}

func (w world) raiseStep(p *osdmap.Pool, s Set, r *placement.Raise) (plan.Step, error) {
	args, err := json.Marshal(Raise{Set: s, Copies: *r, Application: p.Application})
	if err != nil {
		return plan.Step{}, fmt.Errorf("encode step: %w", err)
	}
	bytes, err := w.movedByPGs(p, s)
	if err != nil {
		return plan.Step{}, err
	}
	bytes += r.Bytes
	return plan.Step{
		Kind: KindRaise, Executor: "coordinator", Requires: []string{"the pool is as it was planned from"}, Redundancy: -1, Args: args,
		What: "pool " + p.Name + ": " + changes(r, s) + "; Ceph copies " + bytes.String(), Sync: bytes,
	}, nil
}

// changes describes the changes to a pool.
func changes(r *placement.Raise, s Set) string {
	var parts []string
	if r.From.Size != r.To.Size {
		parts = append(parts, fmt.Sprintf("copies %d -> %d", r.From.Size, r.To.Size))
	}
	if r.From.MinSize != r.To.MinSize {
		parts = append(parts, fmt.Sprintf("min_size %d -> %d", r.From.MinSize, r.To.MinSize))
	}
	if r.From.Spread != r.To.Spread {
		parts = append(parts, fmt.Sprintf("spread over %s -> %s", r.From.Spread, r.To.Spread))
	}
	if s.From.PGs != s.To.PGs {
		parts = append(parts, fmt.Sprintf("PGs %d -> %d", s.From.PGs, s.To.PGs))
	}
	return strings.Join(parts, ", ")
}

// raise implements the step that gives a pool more copies.
type raise struct {
	*set

	want Raise
}

var _ executor.Step = (*raise)(nil)

// Check reports Done only if the copies are also recorded on the pool.
func (r *raise) Check(ctx context.Context) (executor.State, error) {
	state, err := r.set.Check(ctx)
	if err != nil || state == executor.Todo {
		return state, err
	}
	w, err := readWithRetry(ctx, r.cluster, r.heartbeat)
	if err != nil || w.state(r.Name) != r.To || !r.isRecorded(w) {
		return executor.Begun, err
	}
	return executor.Done, nil
}

// isRecorded reports whether the pool has the record of its new copies, or cannot have one.
func (r *raise) isRecorded(w world) bool {
	p := w.pool(r.Name)
	return p == nil || r.want.Application == "" || p.Copies == r.targetRecord()
}

func (r *raise) targetRecord() string { return placement.Note(r.want.Copies.To, r.want.Copies.To) }

// Do changes the rule first, so that new copies are created in their final place. min_size is raised once all copies exist.
func (r *raise) Do(ctx context.Context) error {
	for _, step := range []func(context.Context) error{
		func(ctx context.Context) error {
			return r.recordCopies(ctx, placement.Note(r.want.Copies.From, r.want.Copies.To))
		},
		r.changeRule,
		r.set.Do,
		r.ensureCopied,
		func(ctx context.Context) error { return r.recordCopies(ctx, r.targetRecord()) },
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// ensureCopied waits for the copies unless set.Do already did.
func (r *raise) ensureCopied(ctx context.Context) error {
	if r.awaitsCopies() {
		return nil
	}
	return r.awaitCopies(ctx)
}

// recordCopies records the number of copies in the pool's application metadata. A pool without an application cannot store this record, so
// it only gets more copies later if the user names it explicitly.
func (r *raise) recordCopies(ctx context.Context, text string) error {
	if r.want.Application == "" {
		return nil
	}
	err := sendMonCommand(ctx, r.cluster, r.heartbeat, map[string]any{
		"prefix": "osd pool application set", "pool": r.Name, "app": r.want.Application, "key": osdmap.CopiesKey, "value": text,
	})
	if err != nil {
		return fmt.Errorf("record the replica count of pool %s: %w", r.Name, err)
	}
	return nil
}

// changeRule sets the pool's rule, creating it if necessary. The monitors reject the CRUSH map if it was changed concurrently.
func (r *raise) changeRule(ctx context.Context) error {
	if r.To.Rule == r.From.Rule {
		return nil
	}
	err := ceph.Patiently(ctx, r.heartbeat, func() error {
		w, err := read(ctx, r.cluster)
		if err != nil {
			return err
		}
		p := w.pool(r.Name)
		if p == nil {
			return fault.New(fault.NotFound, "pool %s no longer exists", r.Name)
		}
		after, rule, err := r.want.Copies.WithRule(w.crush, w.root(r.Name, "").ID)
		if err != nil {
			return err
		}
		if rule.Name != r.To.Rule {
			return fault.New(fault.Precondition, "the CRUSH map has changed since the plan was created (rule %s already exists): plan again",
				rule.Name)
		}
		if after == w.crush {
			return nil
		}
		return w.replaceCrush(ctx, r.cluster, after)
	})
	if err != nil {
		return fmt.Errorf("create CRUSH rule %s: %w", r.To.Rule, err)
	}
	return r.apply(ctx, [][2]string{{"crush_rule", r.To.Rule}})
}
