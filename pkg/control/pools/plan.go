package pools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// The kinds of steps.
const (
	KindCreate plan.Kind = "pool-create"
	KindSet    plan.Kind = "pool-set"
	// KindMinSizeOne is a KindSet or KindRaise that lowers min_size to 1. It needs its own approval.
	KindMinSizeOne plan.Kind = "pool-min-size-1"
)

// Create holds the arguments of a KindCreate step.
type Create struct {
	Name        string            `json:"name"`
	Application string            `json:"application,omitempty"`
	Advice      *placement.Advice `json:"advice"`
}

// Set holds the arguments of a step that changes a pool's size and PGs.
type Set struct {
	Name   string            `json:"name"`
	From   State             `json:"from"`
	To     State             `json:"to"`
	Advice *placement.Advice `json:"advice"`
	// MovesPGs makes the step last until the new PGs are on their own OSDs, because the data is balanced next.
	MovesPGs bool `json:"moves_pgs,omitempty"`
}

// ErrAsWanted means that a pool already matches its policy.
var ErrAsWanted = errors.New("the pool already matches its policy")

// Plan plans the creation or modification of a pool. Settings come from the request, then from the policies of the pool, its device class
// and the cluster, and then from the defaults. The second result is the state that the plan is based on.
func (k *Keeper) Plan(
	ctx context.Context, r *coordinatorv1.PlanPoolRequest, policies func(name string) []byte,
) (plan.Plan, json.RawMessage, error) {
	if r.GetRaise() {
		return k.planRaise(ctx, r.GetName(), policies)
	}
	policy, requested, err := explicitPolicy(r, policies)
	if err != nil {
		return plan.Plan{}, nil, err
	}
	c, w, err := k.read(ctx)
	if err != nil {
		return plan.Plan{}, nil, err
	}
	w.halvesPGs = k.HalvesPGs
	root := w.root(r.GetName(), policy.Class)
	if root == nil || root.Weight == 0 {
		return plan.Plan{}, nil, fault.New(fault.Precondition,
			"pool %s has no OSDs (class %q): `ceph osd crush tree --show-shadow` shows the OSDs with their weights and locations",
			r.GetName(), policy.Class)
	}
	existing := w.inventory(root)
	if !policy.NamesCopies() && existing.OSDs() == 1 {
		policy.Size = 1 // as in placement.CopiesFor
	}
	advice, err := placement.Advise(policy, existing)
	if err == nil {
		err = w.checkGrouping(r.GetName(), root, advice)
	}
	if err != nil {
		return plan.Plan{}, nil, err
	}
	now := w.state(r.GetName())
	if !r.GetSet() && w.pool(r.GetName()) == nil {
		if err := checkNewDomain(r.GetName(), policy.Domain, advice); err != nil {
			return plan.Plan{}, nil, err
		}
	}
	p := plan.Plan{Subject: Subject(r.GetName()), Disks: []plan.Disk{}, Notes: advice.Reasons}
	step, after, err := w.step(r, now, advice, requested)
	if err == nil && r.GetSet() { // fetch the long PG list only if something changes
		known := w.cluster()
		if err = survey.ReadPGs(ctx, c, &known); err == nil {
			w.pgs = known.PGs
			step, after, err = w.step(r, now, advice, requested)
		}
	}
	if err != nil {
		return plan.Plan{}, nil, err
	}
	p.What, p.Steps = step.What, []plan.Step{step}
	if r.GetSet() { // a placement plan is invalid after pg_num or size changes
		p.Excludes = []string{"placement"}
	}
	return seal(p, now, after)
}

// explicitPolicy merges the request and the policies for a pool, without the defaults. It also reports whether the request itself sets the
// number of copies.
func explicitPolicy(r *coordinatorv1.PlanPoolRequest, policies func(string) []byte) (p placement.Policy, requested bool, err error) {
	if name := r.GetName(); name == "" || strings.ContainsAny(name, "/@ \t\n") {
		return p, false, fault.New(fault.Invalid, "invalid pool name %q: it must not contain spaces, / or @", name)
	}
	parse := func(what string, data []byte) (p placement.Policy, err error) {
		if len(data) > 0 {
			if err = json.Unmarshal(data, &p); err != nil {
				err = fault.New(fault.Invalid, "read %s: %w", what, err)
			}
		}
		return p, err
	}
	if p, err = parse("the requested settings of the pool", r.GetPolicy()); err != nil {
		return p, false, err
	}
	requested = p.NamesCopies()
	cluster, err := parse("the cluster's policy", policies("cluster"))
	if err != nil {
		return p, false, err
	}
	own, err := parse("the pool's policy", policies("pool "+r.GetName()))
	if err != nil {
		return p, false, err
	}
	p = p.Inherit(own)
	if class := p.Inherit(cluster).Class; class != "" {
		above, err := parse("the policy of class "+class, policies("class "+class))
		if err != nil {
			return p, false, err
		}
		p = p.Inherit(above)
	}
	return p.Inherit(cluster), requested, nil
}

// step returns the step that implements the advice, and the pool's state afterwards. Redundancy is only lowered if the request itself asks
// for it. A temporarily incomplete inventory, or a cluster-wide policy, must never lower it.
func (w world) step(r *coordinatorv1.PlanPoolRequest, now State, a *placement.Advice, requested bool) (plan.Step, State, error) {
	name := r.GetName()
	want := State{Size: a.Size, MinSize: a.MinSize, PGs: uint32(a.PGs), Rule: name}
	p := w.pool(name)
	switch {
	case !r.GetSet() && p != nil:
		return plan.Step{}, want, fault.New(fault.Exists, "pool %s already exists: `holdfast pool set %s` applies its policy",
			name, shell.Quote(name))
	case r.GetSet() && p == nil:
		return plan.Step{}, want, fault.New(fault.NotFound, "pool %s does not exist", name)
	case p == nil:
		args, err := json.Marshal(Create{Name: name, Application: application(a.Policy.Profile), Advice: a})
		if err != nil {
			return plan.Step{}, want, fmt.Errorf("encode step: %w", err)
		}
		return plan.Step{
			Kind: KindCreate, What: fmt.Sprintf("make the %s pool %s: size %d, min_size %d, failure domain %s, %d PGs",
				a.Type, name, a.Size, a.MinSize, a.Domain, a.PGs),
			Executor: "coordinator", Requires: []string{"there is no such pool"}, Redundancy: -1, Args: args,
		}, want, nil
	}
	other, err := w.respread(p, a)
	if err != nil {
		return plan.Step{}, want, err
	}
	if other == nil {
		if err := w.checkMoreCopies(p, a); err != nil {
			return plan.Step{}, want, err
		}
	}
	want.Rule = now.Rule
	if p.Erasure() { // the erasure-code profile fixes size and min_size
		want.Size, want.MinSize = now.Size, now.MinSize
	}
	if other != nil {
		want.Rule = other.Rule
	}
	// Merging is slow, so it must not delay another change, or be approved as a part of one.
	changesCopies := want.Size != now.Size || want.MinSize != now.MinSize || want.Rule != now.Rule
	if want.PGs < now.PGs && (changesCopies || want.PGs > now.PGs/pgMergeFactor && !w.halvesPGs) {
		want.PGs = now.PGs
	}
	switch {
	case now == want:
		return plan.Step{}, want, fault.As(fault.Precondition, ErrAsWanted)
	case (want.Size < now.Size || want.MinSize < now.MinSize) && !requested:
		return plan.Step{}, want, fault.New(fault.Precondition,
			"pool %s has size %d, min_size %d, but with the current OSDs its policies allow only size %d, min_size %d. Restore the missing OSDs, "+
				"or use --failures %d to reduce the pool's size",
			name, now.Size, now.MinSize, want.Size, want.MinSize, a.Policy.Failures)
	}
	return w.setStep(p, Set{Name: name, From: now, To: want, Advice: a}, other)
}

// pgMergeFactor is the threshold for merging PGs. A pool's PGs are only merged if their number would shrink by at least this factor,
// because merging is slow and gains little.
const pgMergeFactor = 4

func typeOf(erasure bool) string {
	if erasure {
		return "erasure"
	}
	return "replicated"
}

// application returns the Ceph application for a profile. For CephFS, the application is set by `fs new` and `fs add_data_pool` instead.
func application(p placement.Profile) string {
	if p == placement.CephFS {
		return ""
	}
	return "rbd"
}
