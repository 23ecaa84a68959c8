package devicesets

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// errSpecChanged postpones a step to the next pass, which has the new sets.
var errSpecChanged = errors.New("the device sets have just changed")

// checkSpec must precede each step that cannot be undone, because a pass can take minutes.
func (p *pass) checkSpec(ctx context.Context) error {
	sets, err := p.ReadSets(ctx)
	if err != nil {
		return fmt.Errorf("read the device sets: %w", err)
	}
	if !equality.Semantic.DeepEqual(sets, p.Sets) {
		return errSpecChanged
	}
	return nil
}

// endedPlans returns a number that grows whenever an approved plan of a set ends early.
func (p *pass) endedPlans(set string) (n int) {
	for _, o := range filter(p.claims.OSDs, func(o *OSD) bool { return o.Set == set }) {
		own, _ := strconv.Atoi(o.annotation(annotationEnded))
		n = max(n, own)
	}
	return n
}

// subjectOf returns what the user approves for a set. The token of a plan that has ended early stays in the CephCluster's annotation, and
// must not approve the same edit again.
func (p *pass) subjectOf(set string, change any) any {
	if n := p.endedPlans(set); n > 0 {
		return []any{change, n}
	}
	return change
}

// endPlan changes the annotations of an OSD that leaves an approved plan, and invalidates the approval.
func (p *pass) endPlan(ctx context.Context, o *OSD, changes map[string]string) error {
	changes[annotationEnded] = strconv.Itoa(p.endedPlans(o.Set) + 1)
	return annotate(ctx, p.API, o.Data, changes)
}

// withdrawRemovals keeps as many of a set's leaving OSDs as its count needs. Those that still have their data come first.
func (p *pass) withdrawRemovals(ctx context.Context, set v1alpha1.DeviceSet) error {
	members := filter(p.membersOf(set), func(o *OSD) bool { return o.entry != nil && (!o.isLost() || o.isLeaving()) && !o.isGone() })
	leaving := filter(members, (*OSD).isLeaving)
	missing := set.Count - (len(members) - len(leaving))
	rank := func(o *OSD) int { return slices.Index([]bool{o.isChosen(), p.weightOf(o) == 0, true}, true) }
	slices.SortStableFunc(leaving, func(a, b *OSD) int { return rank(b) - rank(a) })
	for _, o := range leaving[:min(max(missing, 0), len(leaving))] {
		next := stateReturning
		if !o.hasRun() && o.annotation(annotationHost) == "" {
			next = stateNew
		}
		if err := p.endPlan(ctx, o, map[string]string{annotationState: string(next)}); err != nil {
			return err
		}
		p.Log.Info("keeping an OSD, because its set's count was raised again", "claim", o.Claim())
	}
	return nil
}

// advanceReturns moves data back to the OSDs whose removal was withdrawn. A drain that has started runs to its end first.
func (p *pass) advanceReturns(ctx context.Context) error {
	returning := filter(p.claims.OSDs, func(o *OSD) bool { return o.state() == stateReturning && o.entry != nil && !o.isLost() })
	if len(returning) == 0 {
		return nil
	}
	p.task("the OSDs on the claims %s are kept, and get back any data that has moved", plural.List(claimNames(returning), maxNamed))
	if busy, err := p.Planner.IsBusy(ctx); err != nil || busy {
		return err
	}
	if err := p.readTree(ctx); err != nil { // the drain may have finished during this pass
		return err
	}
	var changes []*coordinatorv1.OSDChange
	for _, o := range returning {
		var err error
		switch {
		case !o.hasRun() || o.isUp() && o.entry.In == 1 && p.weightOf(o) > 0:
			err = p.setState(ctx, o, statePrepared)
		case !o.isUp():
		case o.entry.In == 0:
			err = commands.OSDIn(ctx, p.Ceph, o.entry.ID)
		default:
			changes = append(changes, placeChange(o, o.size()+o.dbSize()))
		}
		if err != nil {
			return err
		}
	}
	if changes == nil {
		return nil
	}
	return p.Planner.Start(ctx, changes)
}
