package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
)

// copyRate is the copy speed, in bytes per second, that is assumed when estimating the duration of a proposal.
const copyRate = 150 * 1000 * 1000

// failing returns the disks that report a failure, or that have an array member in md's "faulty" state.
func (s Sight) failing() []storage.DiskID {
	var list []storage.DiskID
	for _, d := range s.Inventory.Disks {
		if s.Health[d.ID].Known() == smart.Failing {
			list = append(list, d.ID)
		}
	}
	for _, a := range s.Arrays {
		list = append(list, a.Failed...)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// closer reports whether a is a better size than b for replacing a disk of size old. The smallest size that is large enough is best. If
// neither is large enough, the larger size wins.
func closer(a, b, old storage.Bytes) bool {
	if a >= old && b >= old {
		return a < b
	}
	return a > b
}

// Replacement plans to replace a stack's disk with the free disk that is closest in size and can hold its slices. The old disk stays in
// service while it is copied. Replacement returns false if the disk does not belong to the stack, or if no free disk fits. It is a pure
// function. The last argument is layout.Change.Degraded.
func Replacement(s stack.Stack, disk storage.DiskID, disks []storage.Disk, degraded ...int) (plan.Plan, bool, error) {
	var id plan.DiskID
	var size storage.Bytes
	for _, d := range s.Disks {
		isIt := func(x storage.Disk) bool { return x.ID == disk && isNameOf(x, string(d.ID)) }
		if storage.DiskID(d.ID) == disk || slices.ContainsFunc(disks, isIt) {
			id, size = d.ID, d.Size
		}
	}
	var best *storage.Disk
	for i, d := range disks {
		if isProposable(d) && !d.ID.OfPart() && d.Size >= s.Layout.Least(string(id)) && (best == nil || closer(d.Size, best.Size, size)) {
			best = &disks[i]
		}
	}
	if id == "" || best == nil {
		return plan.Plan{}, false, nil
	}
	_, p, err := s.Grow(layout.Change{
		Connected: true, Replace: []layout.Replacement{{Old: string(id), New: layout.Disk{ID: string(best.ID), Size: best.Size}}},
		Degraded: degraded,
	}, copyRate)
	return p, err == nil, err
}

// Enlargement plans to extend all layers of the stack into the new space on disks that have grown, as virtual disks can. It returns false
// if no disk has grown, or if the stack gains nothing until other disks grow too. It is a pure function.
func Enlargement(s stack.Stack, disks []storage.Disk) (plan.Plan, bool, error) {
	var change layout.Change
	for _, d := range s.Disks {
		i := slices.IndexFunc(disks, func(x storage.Disk) bool { return isNameOf(x, string(d.ID)) && !x.Because(storage.ReasonMultipath) })
		if i >= 0 && disks[i].Size > d.Size {
			change.Grown = append(change.Grown, layout.Disk{ID: string(d.ID), Size: disks[i].Size})
		}
	}
	if len(change.Grown) == 0 {
		return plan.Plan{}, false, nil
	}
	_, p, err := s.Grow(change, copyRate)
	return p, err == nil && p.After > p.Before, err
}

// Propose proposes a replacement for each failing disk, if a free disk fits, and an enlargement for each stack whose disks have grown.
// Nothing changes before approval. This process does not repeat a withdrawn proposal, unless the disks involved change.
func (a *Agent) Propose(s Sight) {
	if !a.mayRun() {
		return
	}
	for _, name := range s.stackNames() {
		for _, disk := range s.failing() {
			a.proposeReplacement(s, name, disk, a.offer)
		}
		a.proposeRepair(s, name)
		err := a.Ledger.OfStack(name, func(now stack.Stack) error {
			p, ok, err := Enlargement(now, s.Inventory.Disks)
			if err != nil {
				return err
			}
			if !ok { // growing no longer adds capacity, or another plan used the space
				subject := ledger.Stacks + " " + name
				if err := a.withdraw(subject, stack.KindDiskGrow, a.Offered); err != nil {
					return err
				}
				a.setProposal(subject, "")
				return nil
			}
			return a.offerGrowth(p)
		})
		if a.isNewError("growth of disks of "+name, err) {
			a.Log.Warn("cannot expand the stack to use the added space on its disks", logging.KeyName, name, logging.KeyError, err)
		}
	}
}

func (a *Agent) proposeReplacement(s Sight, name string, disk storage.DiskID, offer func(plan.Plan) error) {
	err := a.Ledger.OfStack(name, func(now stack.Stack) error {
		disks, err := a.compatibleDisks(now, s.Inventory.Disks)
		if err != nil {
			return err
		}
		p, ok, err := Replacement(now, disk, disks, s.degraded(name)...)
		if err != nil || !ok {
			return err
		}
		return offer(p)
	})
	if a.isNewError("replacement of "+string(disk)+" in "+name, err) {
		a.Log.Warn("cannot propose a replacement", logging.KeyDisk, disk, logging.KeyName, name, logging.KeyError, err)
	}
}

// proposeRepair proposes a replacement for the disk without which a stack runs degraded, and withdraws it when the disk is back.
func (a *Agent) proposeRepair(s Sight, name string) {
	missing := slices.DeleteFunc(slices.Clone(s.Missing), func(m Missing) bool { return m.Stack != name })
	isDown := slices.ContainsFunc(s.Arrays, func(array ArraySight) bool { return array.Stack == name && !array.Runs })
	var current plan.ID
	if len(missing) == 1 && !isDown && slices.Max(s.degraded(name)) > 0 {
		a.proposeReplacement(s, name, missing[0].Disk, func(p plan.Plan) error {
			current = p.ID
			return a.offer(p)
		})
	}
	if before := a.setProposal("repair of "+name, current); before != "" && before != current {
		if err := journal.Withdraw(a.Ledger.Dir, before); err != nil {
			a.Log.Warn("cannot withdraw a proposal", logging.KeyPlan, before, logging.KeyError, err)
		}
	}
}

// degraded returns the value of layout.Change.Degraded for a stack.
func (s Sight) degraded(name string) (missing []int) {
	for _, a := range s.Arrays {
		if a.Stack == name {
			missing = append(missing, a.Array.Degraded)
		}
	}
	return missing
}

// compatibleDisks omits the free disks whose sectors are too large for a stack's content.
func (a *Agent) compatibleDisks(s stack.Stack, disks []storage.Disk) ([]storage.Disk, error) {
	if !slices.ContainsFunc(disks, func(d storage.Disk) bool { return d.Free() && d.LogicalSector > 512 }) {
		return disks, nil
	}
	most, err := a.Worker.Sector(s)
	return slices.DeleteFunc(slices.Clone(disks), func(d storage.Disk) bool { return d.Free() && storage.Bytes(d.LogicalSector) > most }), err
}

func (s Sight) stackNames() []string {
	var names []string
	for _, a := range s.Arrays {
		names = append(names, a.Stack)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// offer stores a proposal, unless this agent has offered it before. That keeps a withdrawn proposal from coming back.
func (a *Agent) offer(p plan.Plan) error {
	if a.Offered(p.ID) {
		return nil
	}
	if _, err := a.Ledger.Propose(p); err != nil {
		return err
	}
	a.Log.Info("plan proposed", logging.KeyName, p.Subject, logging.KeyPlan, p.ID)
	a.set(func() { a.proposed[p.ID] = true })
	return nil
}

// Offered reports whether this process has proposed a plan without a request.
func (a *Agent) Offered(id plan.ID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.proposed[id]
}

// offerGrowth proposes a plan for grown disks, and withdraws the earlier growth proposals that it supersedes. Proposals from a previous
// agent process are withdrawn only if the plan is new.
func (a *Agent) offerGrowth(p plan.Plan) error {
	isNew := !a.Offered(p.ID)
	err := a.withdraw(p.Subject, p.Steps[0].Kind, func(id plan.ID) bool { return id != p.ID && (isNew || a.Offered(id)) })
	if err != nil {
		return err
	}
	a.setProposal(p.Subject, p.ID)
	return a.offer(p)
}

// setProposal records the current proposal on a subject, or "" for none. It returns the previous one, which is outdated. An outdated
// proposal becomes current again if it is offered again, as when a temporarily missing disk returns.
func (a *Agent) setProposal(subject string, now plan.ID) (before plan.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if before = a.growths[subject]; before != "" && before != now {
		a.outdated = append(a.outdated, before)
		delete(a.proposed, before)
	}
	a.outdated = slices.DeleteFunc(a.outdated, func(id plan.ID) bool { return id == now })
	a.growths[subject] = now
	return before
}

// Outdated returns this agent's obsolete or superseded proposals, including proposals that were passed to the coordinators.
func (a *Agent) Outdated() []plan.ID {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.outdated)
}

// withdraw removes some of a subject's proposals. A proposal is removed if its first step has the given kind and the predicate accepts its
// ID.
func (a *Agent) withdraw(subject string, first plan.Kind, is func(plan.ID) bool) error {
	proposals, err := journal.Proposals(a.Ledger.Dir)
	if err != nil {
		return err
	}
	for _, e := range proposals {
		if e.Err != nil || len(e.Plan.Steps) == 0 || e.Plan.Subject != subject || e.Plan.Steps[0].Kind != first || !is(e.Plan.ID) {
			continue
		}
		if err := journal.Withdraw(a.Ledger.Dir, e.Plan.ID); err != nil {
			return err
		}
		a.set(func() {})
	}
	return nil
}

// isNewError reports whether an error should be logged because it differs from the last error on the same topic.
func (a *Agent) isNewError(about string, err error) bool {
	text := ""
	if err != nil {
		text = err.Error()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	before := a.lastErrors[about]
	a.lastErrors[about] = text
	return text != "" && text != before
}

// leftUnused is an upper bound on the bytes that an OSD leaves unused on a disk that has not grown. BlueStore uses only whole blocks.
const leftUnused = storage.MiB

// enlarged reports whether one of the agent's OSDs is on a disk that has grown. An OSD on a stack's volume grows with the stack instead.
func enlarged(o agentapi.OSD) bool {
	return o.Keeper == agentapi.KeeperAgent && o.Used > 0 && o.Size-o.Used >= leftUnused && !o.Disk.OfVolume()
}

// proposeOSDs proposes a plan for each OSD whose disk has grown, as virtual disks do. One failure does not stop the others.
func (a *Agent) proposeOSDs(ctx context.Context) error {
	list, err := a.OSDs.List(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, o := range list {
		if !enlarged(o) {
			continue
		}
		if err := a.proposeOSD(ctx, o.ID); err != nil {
			errs = append(errs, fmt.Errorf("plan the expansion of osd.%d: %w", o.ID, err))
		}
	}
	return errors.Join(errs...)
}

func (a *Agent) proposeOSD(ctx context.Context, id int) error {
	p, err := a.OSDs.Plan(ctx, agentapi.OSDRequest{Do: "grow", ID: id})
	if err != nil {
		return err
	}
	return a.offerGrowth(p)
}

// isProposable reports whether the agent may propose a disk as a replacement. A disk that can only be identified by its drive bay is never
// proposed: a user must select it.
func isProposable(d storage.Disk) bool { return d.Free() && !disk.IsByBay(d.ID) }
