package devicesets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// purgeTimeout limits the wait for one OSD to stop and become safe to destroy.
const purgeTimeout = 3 * time.Minute

const reclaimNote = "the claims are deleted last; so are their volumes with the label " + labelRetainedFor

func (o *OSD) isChosen() bool { return o.annotation(annotationRemove) == "yes" }

// isLost reports whether an OSD can only be removed without moving its data first.
func (o *OSD) isLost() bool {
	isRemoved := o.entry == nil && o.state() == stateStopped
	return o.UUID != "" && !o.isUp() && !isRemoved && (o.isGone() || o.isChosen())
}

// isUnknown reports whether Ceph lacks an OSD that may have data, as after a restore of the monitors from an old store.
func (o *OSD) isUnknown() bool { return o.entry == nil && !o.IsNew() && !o.isLeaving() }

// proposeRemoval proposes to remove the OSDs that a set has above its count, and marks them after the approval. An unbound claim needs
// none.
func (p *pass) proposeRemoval(ctx context.Context, set v1alpha1.DeviceSet) error {
	chosen := p.chooseSurplus(filter(p.membersOf(set), func(o *OSD) bool { return !o.isUnknown() && !o.isLost() }), set.Count)
	for _, o := range filter(chosen, (*OSD).isUnbound) {
		if err := p.setState(ctx, o, stateDraining); err != nil {
			return err
		}
	}
	unmarked := filter(chosen, func(o *OSD) bool { return !o.isLeaving() })
	if len(unmarked) == 0 {
		return nil
	}
	names := slices.Sorted(slices.Values(claimNames(chosen)))
	plan := v1alpha1.ProposedPlan{ID: "shrink-" + set.Name, Disks: names}
	plan.What = fmt.Sprintf("remove %s of the set %s", plural.Count(len(chosen), "OSD"), set.Name)
	plan.Reasons = []string{"the data moves to other OSDs first, from one failure domain at a time", reclaimNote}
	if approved, err := p.propose(ctx, plan, p.subjectOf(set.Name, names), p.drainsOf(chosen)); !approved {
		return err
	}
	for _, o := range unmarked {
		if err := p.setState(ctx, o, stateDraining); err != nil {
			return err
		}
	}
	return nil
}

// removeAbandoned marks the unbound claims of sets that have left the spec. A bound one may have another application's data.
func (p *pass) removeAbandoned(ctx context.Context) (failed error) {
	for _, o := range filter(p.claims.OSDs, (*OSD).isUnbound) {
		if _, exists := findSet(p.Sets, o.Set); !exists {
			failed = cmp.Or(failed, p.setState(ctx, o, stateDraining))
		}
	}
	return failed
}

// chooseSurplus returns the OSDs to remove so that count remain: first those that the user has chosen or that store nothing, and then the
// newest of the failure domain with the most OSDs.
func (p *pass) chooseSurplus(members []*OSD, count int) (chosen []*OSD) {
	rank := func(o *OSD) int {
		return slices.Index([]bool{o.isLeaving(), o.isChosen() || o.isGone(), o.isUnbound(), !o.hasRun(), true}, true)
	}
	for len(members) > count {
		domains, sizes := map[*OSD]string{}, map[string]int{}
		for _, o := range members {
			domains[o] = p.domainOf(o)
			sizes[domains[o]]++
		}
		next := slices.MinFunc(members, func(a, b *OSD) int {
			x, _ := a.ID()
			y, _ := b.ID()
			return cmp.Or(rank(a)-rank(b), sizes[domains[b]]-sizes[domains[a]], y-x)
		})
		chosen, members = append(chosen, next), filter(members, func(o *OSD) bool { return o != next })
	}
	return chosen
}

func (p *pass) drainsOf(osds []*OSD) (changes []*coordinatorv1.OSDChange) {
	for _, o := range osds {
		if p.weightOf(o) > 0 {
			changes = append(changes, &coordinatorv1.OSDChange{Verb: coordinatorv1.OSDChange_VERB_DRAIN, Osd: new(int32(o.entry.ID))})
		}
	}
	return changes
}

func (p *pass) setState(ctx context.Context, o *OSD, s state) error {
	if o.Data == nil {
		return nil
	}
	return annotate(ctx, p.API, o.Data, map[string]string{annotationState: string(s)})
}

// advanceRemovals drains the approved OSDs of one failure domain, and then purges them.
func (p *pass) advanceRemovals(ctx context.Context) error {
	batch := p.firstDomain(filter(p.claims.OSDs, (*OSD).isLeaving)) // OSDs that have never run have no domain, and come first
	if len(batch) == 0 {
		return nil
	}
	p.task("the OSDs on the claims %s are being removed", plural.List(claimNames(batch), maxNamed))
	if slices.ContainsFunc(batch, (*OSD).hasRun) {
		if busy, err := p.Planner.IsBusy(ctx); err != nil || busy {
			return err
		}
	}
	if changes := p.drainsOf(batch); changes != nil {
		return p.Planner.Start(ctx, changes)
	}
	var failed error
	for _, o := range batch {
		failed = cmp.Or(failed, p.purge(ctx, o, false))
	}
	return failed
}

// removeLost proposes to give up each OSD that is down and whose claim is gone or chosen. An approval expires when the OSD starts again.
func (p *pass) removeLost(ctx context.Context) (failed error) {
	for _, o := range filter(p.claims.OSDs, (*OSD).isLost) {
		plan := v1alpha1.ProposedPlan{ID: "remove-" + o.Claim(), Node: o.record.Node, Disks: []string{o.Claim()}}
		plan.What, plan.Copies = fmt.Sprintf("remove %s, which is down", o), "all that the OSD has stored"
		plan.Reasons = []string{"the OSD is removed once all data is available on other OSDs, and cannot return afterwards", reclaimNote}
		if o.isUnknown() {
			plan.Reasons[0] = "Ceph does not have this OSD, so it cannot check whether the claim has data that exists nowhere else"
		}
		approved := o.isGone() && !o.hasRun() && (o.entry != nil || o.IsNew()) && Capacity(o.DB) == 0 // there is nothing to lose
		var err error
		if !approved {
			approved, err = p.propose(ctx, plan, []any{o.UUID, cmp.Or(o.entry, &commands.OSD{}).UpFrom}, nil)
		}
		if approved {
			p.task("%s is being removed", o)
			err = p.purge(ctx, o, true)
		}
		failed = cmp.Or(failed, err)
	}
	return failed
}

// purge removes an OSD from Ceph, and then deletes its objects. If Ceph still needs the OSD after it has stopped, it is started again.
func (p *pass) purge(ctx context.Context, o *OSD, isLost bool) error {
	if o.entry != nil {
		p.Log.Info("removing an OSD", "osd", o.entry.ID, "claim", o.Claim(), "lost", isLost)
		running := o.state()
		if running == stateStopped {
			running = stateDraining
		}
		if err := p.purgeFromCeph(ctx, o, isLost); err != nil {
			if o.state() == stateStopped {
				err = errors.Join(err, p.setState(ctx, o, running))
			}
			return fmt.Errorf("remove %s: %w", o, err)
		}
		id := o.entry.ID
		o.entry = nil
		if err := commands.ConfigKeyRemove(ctx, p.Ceph, recordPrefix+strconv.Itoa(id)); err != nil {
			return err
		}
	}
	if err := p.setState(ctx, o, stateStopped); client.IgnoreNotFound(err) != nil {
		return err
	}
	if host := cmp.Or(o.annotation(annotationHost), o.record.Host); admin.IsClaimHost(host) {
		if err := commands.RemoveBucket(ctx, p.Ceph, host); err != nil {
			return fmt.Errorf("remove the host %s from the CRUSH map: %w", host, err)
		}
	}
	if err := p.releaseVolumes(ctx, o); err != nil {
		return err
	}
	if err := p.releaseSecret(ctx, o); err != nil {
		return fmt.Errorf("release the Secret %s: %w", o.Claim(), err)
	}
	for _, claim := range o.claims() {
		if err := p.deleteClaim(ctx, claim); err != nil {
			return err
		}
	}
	p.claims.OSDs = filter(p.claims.OSDs, func(other *OSD) bool { return other != o })
	return nil
}

func (p *pass) purgeFromCeph(ctx context.Context, o *OSD, isLost bool) error {
	ctx, cancel := context.WithTimeout(ctx, purgeTimeout)
	defer cancel()
	if !o.hasRun() { // Ceph cannot judge such an OSD while any PG is degraded, and still refuses if it has just started
		if err := p.checkSpec(ctx); err != nil {
			return err
		}
		if err := p.setState(ctx, o, stateStopped); err != nil {
			return err
		}
		return commands.OSDGiveUp(ctx, p.Ceph, o.entry.ID, false)
	}
	n := osd.Node{Cluster: p.Ceph, Daemons: claimDaemon{p, o}, Wait: purgeTimeout / 3, Settle: p.Settle}
	for _, step := range n.Remove(osd.Removal{ID: o.entry.ID, UUID: o.UUID, Lost: isLost}) {
		if err := p.checkSpec(ctx); err != nil {
			return err
		}
		if err := osd.Run(ctx, []osd.Step{step}, nil); err != nil {
			return err
		}
	}
	return nil
}

// claimDaemon starts and stops an OSD that is being removed. Its Deployment follows the claim's state within seconds.
type claimDaemon struct {
	pass *pass
	osd  *OSD
}

// Start implements osd.Daemons.
func (d claimDaemon) Start(ctx context.Context, _ int) error {
	return d.pass.setState(ctx, d.osd, stateDraining)
}

// Stop implements osd.Daemons.
func (d claimDaemon) Stop(ctx context.Context, _ int) error {
	return d.pass.setState(ctx, d.osd, stateStopped)
}
