package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stacksteps"
)

// The disks of a stack store its description, so that the stack survives the loss of the machine's data directory. The description lags
// behind the journal by at most one step.

// describingJournal is a plan's journal that also updates the description on the stack's disks.
type describingJournal struct {
	executor.Journal

	updateDisks func()
}

// Append implements executor.Journal.
func (t describingJournal) Append(r executor.Record) error {
	err := t.Journal.Append(r)
	if err == nil && (r.Event == executor.StepVerified || r.Event == executor.Completed || r.Event == executor.StepBegun && r.Step == 0) {
		t.updateDisks()
	}
	return err
}

// wrapJournal wraps the journal of a stack's plan so that it updates the disks. Other journals are returned unchanged.
func (m *Machine) wrapJournal(ctx context.Context, stacks *stacksteps.Machine, j *journal.Journal) executor.Journal {
	kind, name := ledger.Subject(j.Plan())
	if kind != ledger.Stacks {
		return j
	}
	return describingJournal{j, func() { m.warn(m.writeDescription(ctx, stacks, name)) }}
}

// writeDescription writes the stack's description, with the progress of a running plan, to its disks. Disks that are up to date are not
// written.
func (m *Machine) writeDescription(ctx context.Context, stacks *stacksteps.Machine, name string) error {
	s, exists, err := m.Ledger.Stack(name)
	if err == nil && exists {
		return stacks.Describe(ctx, stack.Description{Machine: hostname(), Stack: s}, s.Disks)
	}
	if !errors.Is(err, fault.Busy) {
		return err
	}
	last, _, err := m.Ledger.Last(name)
	if err != nil || last.Steps[0].Kind == stack.KindAdopt { // the existing description stays valid until the adoption finishes
		return err
	}
	e, err := m.Ledger.Find(last.ID)
	if err != nil {
		return err
	}
	parent, exists, err := m.Ledger.Parent(last)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return err
	}
	if !exists {
		parent = stack.Stack{}
	}
	after, err := stack.Parse(last.State)
	if err != nil {
		return err
	}
	disks := slices.Clone(after.Disks)
	for _, d := range parent.Disks { // outgoing disks hold data until their replacements are synced
		if !slices.ContainsFunc(after.Disks, func(x stack.Disk) bool { return x.ID == d.ID }) {
			disks = append(disks, d)
		}
	}
	return stacks.Describe(ctx, stack.Description{Machine: hostname(), Stack: parent, Plan: &last, Verified: e.Status.Step}, disks)
}

// warn reports an error that does not stop the work.
func (m *Machine) warn(err error) {
	if err != nil && m.Warn != nil {
		m.Warn(err)
	}
}

func hostname() string {
	name, err := os.Hostname()
	if err != nil {
		return "unknown"
	}
	return name
}

// Stray describes a stack that is on this machine's disks but not in the machine's ledger.
type Stray struct {
	stack.Description

	// Here lists the stack's disks that are present in this machine, keyed by the GUID of their partition table.
	Here map[string]plan.DiskID
	// Torn explains why the disks disagree about the stack. It is empty if they agree.
	Torn string
}

// Strays finds the stacks that are not in the ledger. It also returns an error for each disk that could not be read.
func (m *Machine) Strays(ctx context.Context, disks *Disks) (list []Stray, unread []error, err error) {
	known, err := m.Ledger.LastOfAll()
	if err != nil {
		return nil, nil, err
	}
	ours := map[string]bool{} // UUIDs of stacks and of partition tables
	for _, p := range known {
		s, err := stack.Parse(p.State)
		if err != nil {
			return nil, nil, err
		}
		ours[s.UUID] = true
		for _, d := range s.Disks {
			ours[d.GUID] = true
		}
	}
	all, err := disks.List(ctx)
	if err != nil {
		return nil, nil, err
	}
	found := map[string]*Stray{}
	for _, d := range all {
		if d.ID == "" || d.Size == 0 {
			continue
		}
		description, table, err := stacksteps.Described(disks.scanner.Path(d))
		if errors.Is(err, fault.NotFound) || err != nil && ours[table] {
			continue
		}
		if err != nil {
			unread = append(unread, fmt.Errorf("disk %s (%s): %w", d.ID, d.Name, err))
			continue
		}
		if !ours[description.UUID()] {
			mergeDescription(found, description, table, plan.DiskID(d.ID))
		}
	}
	for _, s := range found {
		list = append(list, *s)
	}
	slices.SortFunc(list, func(a, b Stray) int { return cmp.Or(cmp.Compare(a.Name(), b.Name()), cmp.Compare(a.UUID(), b.UUID())) })
	return list, unread, nil
}

// mergeDescription merges one disk's description with those of the other disks of the stack. The highest serial number wins.
func mergeDescription(found map[string]*Stray, description stack.Description, table string, id plan.DiskID) {
	s := found[description.UUID()]
	if s == nil {
		s = &Stray{Description: description, Here: map[string]plan.DiskID{}}
		found[description.UUID()] = s
	}
	s.Here[table] = id
	switch {
	case description.Serial > s.Serial:
		s.Description, s.Torn = description, ""
	case description.Serial == s.Serial && !description.Same(s.Description):
		s.Torn = "the stack's disks were used separately and have conflicting metadata: disconnect one of the two sets of disks"
	}
}
