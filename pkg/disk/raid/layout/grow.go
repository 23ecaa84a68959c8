package layout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Change is a change to a pool's disks. Exactly one of Add, Replace and Grown is set.
type Change struct {
	Add     []Disk        // new disks
	Replace []Replacement // disks that replace others
	Grown   []Disk        // partitions or virtual disks of the pool, with their new sizes
	// Connected is true if the new disks in Replace are already attached. In that case, either the old disks have been removed or there are
	// enough bays for both.
	Connected bool
	// Degraded counts the members that each slice lacks now. A replacement restores one, because it cannot run while others are missing.
	Degraded []int
}

// Replacement is a disk that replaces another.
type Replacement struct {
	Old string
	New Disk
}

// Kinds of steps.
const (
	StepAdd     = "add"
	StepReplace = "replace"
	StepGrow    = "grow"
)

// Step is a change together with all resulting operations, from the arrays up to the file system or OSD.
type Step struct {
	Kind   string        `json:"kind"`
	What   string        `json:"what"` // a description of the step
	Before storage.Bytes `json:"capacity_before_bytes"`
	After  storage.Bytes `json:"capacity_after_bytes"`
	// Sync is the amount of data that md syncs, in bytes. Each pass counts with the array's component size.
	Sync storage.Bytes `json:"sync_bytes"`
	// Passes counts md's passes over an array: initial sync, recovery or reshape.
	Passes int `json:"passes"`
	// Redundancy counts how many disk failures the existing data survives at the worst moment.
	Redundancy int `json:"redundancy_during"`
	// WriteHole is true if, at some moment, a power cut combined with a disk failure would lose data.
	WriteHole  bool        `json:"write_hole"`
	Forecast   int64       `json:"forecast_seconds"`
	Operations []Operation `json:"operations"`
	Notes      []string    `json:"notes,omitempty"`
}

// Grow plans a change. It returns the resulting layout and the operations in order. rate is md's sync speed in bytes per second. It returns
// fault.Invalid or fault.Range for an impossible change, and fault.Precondition for one that would lower the redundancy below the policy.
func (l Layout) Grow(c Change, rate storage.Bytes) (Layout, Step, error) {
	if rate <= 0 {
		return l, Step{}, fault.New(fault.Invalid, "the sync rate must be a positive number of bytes per second, not %d", rate)
	}
	w := &stepPlanner{
		Layout: l.clone(), connected: c.Connected, degraded: slices.Clone(c.Degraded),
		step: Step{Before: l.Capacity(), Redundancy: l.SurvivesDegraded(c.Degraded), Operations: []Operation{}},
	}
	var err error
	switch {
	case len(c.Add) > 0 && len(c.Replace) == 0 && len(c.Grown) == 0:
		err = w.add(c.Add)
	case len(c.Replace) > 0 && len(c.Add) == 0 && len(c.Grown) == 0:
		err = w.replace(c.Replace)
	case len(c.Grown) > 0 && len(c.Add) == 0 && len(c.Replace) == 0:
		err = w.recordNewSizes(c.Grown)
	default:
		err = fault.New(fault.Invalid, "a change must do exactly one of these: add disks, replace disks, or grow disks")
	}
	if err != nil {
		return l, Step{}, err
	}
	if err := w.allocateFreeSpace(); err != nil {
		return l, Step{}, err
	}
	w.finish(rate)
	return w.Layout, w.step, nil
}

// stepPlanner is a layout during the planning of a step.
type stepPlanner struct {
	Layout
	connected bool  // see Change.Connected
	degraded  []int // see Change.Degraded
	step      Step
}

func names(disks []Disk) string {
	list := make([]string, len(disks))
	for i, d := range disks {
		list[i] = fmt.Sprintf("%s (%s)", d.ID, d.Size.Decimal())
	}
	return strings.Join(list, ", ")
}

func (w *stepPlanner) add(disks []Disk) error {
	w.step.Kind, w.step.What = StepAdd, "add "+names(disks)
	w.Disks = append(w.Disks, disks...)
	return w.Policy.checkDisks(w.Disks)
}

// recordNewSizes records the new sizes of disks. Their slices do not move.
func (w *stepPlanner) recordNewSizes(disks []Disk) error {
	w.step.Kind, w.step.What = StepGrow, "take the new size of "+names(disks)
	for _, d := range disks {
		old, err := w.disk(d.ID)
		if err != nil {
			return err
		}
		if d.Size < old.Size {
			return fault.New(fault.Invalid,
				"disk %s is now %s, but was %s: a disk must not shrink, because its RAID partitions (slices) cannot shrink",
				d.ID, d.Size.Decimal(), old.Size.Decimal())
		}
		at := slices.Index(w.Disks, old)
		w.Disks[at].Size, w.Disks[at].Zeroed = d.Size, old.Zeroed && d.Zeroed // the added part of a partition may contain old data
	}
	return w.Policy.checkDisks(w.Disks)
}

// replace replaces disks, slice by slice.
func (w *stepPlanner) replace(list []Replacement) error {
	w.step.Kind = StepReplace
	var output []string
	for _, r := range list {
		old, err := w.disk(r.Old)
		if err != nil {
			return err
		}
		if least := w.Least(old.ID); r.New.Size < least {
			return fault.New(fault.Invalid,
				"disk %s is only %s, but the slices of disk %s need %s and cannot shrink: use a disk at least as large as the old one",
				r.New.ID, r.New.Size.Decimal(), old.ID, least.Decimal())
		}
		output = append(output, fmt.Sprintf("%s (%s) by %s (%s)", old.ID, old.Size.Decimal(), r.New.ID, r.New.Size.Decimal()))
		if err := w.swap(old, r.New); err != nil {
			return err
		}
	}
	w.step.What = "replace " + strings.Join(output, ", ")
	return w.Policy.checkDisks(w.Disks)
}

// swap rebuilds each of the old disk's slices on the new disk.
func (w *stepPlanner) swap(old, fresh Disk) error {
	hot := w.connected || w.Policy.Bays == 0 || len(w.Disks) < w.Policy.Bays
	for i := range w.Slices {
		s := &w.Slices[i]
		at := slices.Index(s.Members, old.ID)
		if at < 0 {
			continue
		}
		survives := s.Survives()
		if !hot {
			survives--
		}
		switch {
		case survives < 0:
			return fault.New(fault.Precondition,
				"disk %s contains the only copy of the data, so it cannot be removed first, and no drive bay is free: "+
					"connect %s while the old disk is still installed (for example, in a USB dock)",
				old.ID, fresh.ID)
		case !hot && survives < w.Policy.Tolerance && !w.Policy.AllowDegraded:
			return fault.New(fault.Precondition,
				"no drive bay is free, so disk %s would have to be removed first, and the pool would tolerate %d disk failures instead of %d until "+
					"the new disk is in sync. Connect %s while the old disk is still installed (for example, in a USB dock), or allow a degraded "+
					"replacement (in `holdfast layout`, with --allow-degraded)", old.ID, survives,
				w.Policy.Tolerance, fresh.ID)
		}
		kind := OpReplace
		if !hot {
			kind = OpRecover
		}
		s.Members[at] = fresh.ID
		isLost := i < len(w.degraded) && w.degraded[i] > 0
		w.addOperation(Operation{
			Kind: kind, Slice: i + 1, From: s.Level, To: s.Level, Members: len(s.Members), Sync: s.Size, Passes: 1,
			Joins: []string{fresh.ID}, Leaves: old.ID, IsLost: isLost,
			Survives: survives, WriteHole: (!hot || isLost) && s.Level.hasWriteHole(),
		})
		if isLost {
			w.degraded[i]--
		}
	}
	if !hot {
		w.step.Notes = append(w.step.Notes, "no bay is free: the old disk is taken out before the new one is in sync")
	}
	w.Disks[slices.Index(w.Disks, old)] = fresh
	return nil
}

// allocateFreeSpace allocates the free space. Disks join the existing slices that they have room for, with one reshape per slice. The
// remaining space becomes new slices.
//
// If the pool tolerates one failed disk, it is optimal to add each disk to every slice that fits. If a slice needs four members, that
// strategy could yield more capacity than a fresh layout of the same disks. To prevent this, disks first join slices from the bottom up,
// and the remaining space is used only until the pool reaches the capacity of a fresh layout.
func (w *stepPlanner) allocateFreeSpace() error {
	if len(w.Disks) == 1 {
		w.widen()
		return nil
	}
	whole, err := Fresh(w.nominalDisks(), w.Policy)
	if err != nil {
		return err
	}
	if w.Policy.minDisks() == 4 {
		if err := w.fill(true, whole.Capacity()); err != nil {
			return err
		}
	}
	return w.fill(false, whole.Capacity())
}

// nominalDisks returns the disks, with each size raised if necessary to cover the disk's slices plus the full reserve.
func (l Layout) nominalDisks() []Disk {
	list := slices.Clone(l.Disks)
	for i, d := range list {
		list[i].Size = max(d.Size, l.usableSpace(d)+l.Policy.Reserve)
	}
	return list
}

// fill allocates free space up to a capacity limit. If stacked is true, a disk only joins a slice if the disk is a member of all lower
// slices.
func (w *stepPlanner) fill(stacked bool, limit storage.Bytes) error {
	for i := range w.Slices {
		var joining []string
		for _, d := range w.Disks {
			if !slices.Contains(w.Slices[i].Members, d.ID) && w.Free(d) >= w.Slices[i].Size && (!stacked || w.isInLowerSlices(d, i)) {
				joining = append(joining, d.ID)
			}
		}
		w.join(i, joining, limit)
	}
	if slices.ContainsFunc(w.Slices, func(s Slice) bool { return s.Level == Single }) {
		return w.unprotectedError()
	}
	for _, s := range w.cutSlices(stacked) {
		if w.Capacity()+s.Capacity() > limit {
			break
		}
		w.Slices = append(w.Slices, s)
		w.addOperation(w.newSlice(len(w.Slices), s))
	}
	return nil
}

// join adds disks to slice i, if the slice can grow and the pool stays within the limit.
func (w *stepPlanner) join(i int, disks []string, limit storage.Bytes) {
	operations := w.Policy.join(w.Slices[i], len(disks))
	if len(disks) == 0 || len(operations) == 0 {
		return
	}
	level := operations[len(operations)-1].To
	after := Slice{Size: w.Slices[i].Size, Level: level, Members: append(slices.Clone(w.Slices[i].Members), disks...)}
	if w.Capacity()-w.Slices[i].Capacity()+after.Capacity() > limit {
		return
	}
	here := len(w.Slices[i].Members)
	w.Slices[i] = after
	for _, op := range operations {
		op.Slice, op.Joins = i+1, slices.Clone(after.Members[here:op.Members])
		here = op.Members
		w.addOperation(op)
	}
}

// widen extends the only slice of a single-disk pool to the whole disk. That is possible because the slice has no other members whose size
// would have to match.
func (w *stepPlanner) widen() {
	free := w.Free(w.Disks[0])
	if free == 0 {
		return
	}
	w.Slices[0].Size += free
	w.addOperation(Operation{Kind: OpWiden, Slice: 1, From: Single, To: Single, Members: 1})
}

// unprotectedError explains why the first disk's data is still unprotected after disks were added.
func (w *stepPlanner) unprotectedError() error {
	single := w.Slices[0]
	var tall int
	for _, d := range w.Disks {
		if w.usableSpace(d) >= single.Size {
			tall++
		}
	}
	return fault.New(fault.Precondition, "the pool's %s on disk %s have no redundancy. Tolerating %d disk failures needs %d disks of at "+
		"least that size, but there are only %d: add %d more in the same step",
		single.Size.Decimal(), single.Members[0], w.Policy.Tolerance, w.Policy.minDisks(), tall, w.Policy.minDisks()-tall)
}

// newSlice returns the operation that creates a slice. The slice receives data only after its initial sync, so no data is at risk.
func (w *stepPlanner) newSlice(number int, s Slice) Operation {
	op := Operation{
		Kind: OpCreate, Slice: number, To: s.Level, Members: len(s.Members), Sync: s.Size, Passes: 1, Joins: slices.Clone(s.Members),
		Survives: w.Policy.Tolerance,
	}
	for _, id := range s.Members {
		if d, _ := w.disk(id); !d.Zeroed {
			return op
		}
	}
	// No initial sync is needed, because the parity of zeros is zero in both RAID5 and RAID6 (mdadm(8), --assume-clean).
	op.Sync, op.Passes, op.Skipped = 0, 0, true
	return op
}

// addOperation appends an operation and updates the step's totals.
func (w *stepPlanner) addOperation(op Operation) {
	if slices.ContainsFunc(w.degraded, func(missing int) bool { return missing > 0 }) {
		op.Survives = min(op.Survives, w.SurvivesDegraded(w.degraded))
	}
	w.step.Operations = append(w.step.Operations, op)
	w.step.Sync += op.Sync
	w.step.Passes += op.Passes
	w.step.Redundancy = min(w.step.Redundancy, op.Survives)
	w.step.WriteHole = w.step.WriteHole || op.WriteHole
}

// finish derives the step's capacity, forecast and notes from its operations.
func (w *stepPlanner) finish(rate storage.Bytes) {
	w.step.After = w.Capacity()
	if w.step.After > w.step.Before {
		w.step.Operations = append(w.step.Operations, Operation{Kind: OpExtend, Survives: w.Survives()})
	}
	w.step.Forecast = int64(w.step.Sync / rate)
	if w.step.Sync%rate > 0 {
		w.step.Forecast++
	}
	if w.step.WriteHole {
		w.step.Notes = append(w.step.Notes, "a power cut together with the loss of a disk can lose data; run it on a UPS, with a backup")
	}
	for _, d := range w.Disks {
		if free := w.Free(d); free > 0 {
			w.step.Notes = append(w.step.Notes, fmt.Sprintf("%s of %s stay unused", free.Decimal(), d.ID))
		}
	}
	if reason := w.Shortfall(); reason != "" {
		w.step.Notes = append(w.step.Notes, "not protected as asked: "+reason)
	}
}
