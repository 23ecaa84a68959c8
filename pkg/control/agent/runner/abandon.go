package runner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// closingRate is a placeholder sync rate for the plan that cleans up after an abandoned plan. That plan copies nothing.
const closingRate = 100 * storage.MiB

// Abandon gives up a plan that is not running. For a stack, the state that the plan left behind becomes the starting point of the next
// plan. If that state needs further work, such as passing the arrays' new space to LVM, Abandon approves a closing plan that does this
// work. For an OSD plan, no state is recorded, because its steps read their state from the disk and the cluster. Abandon returns fault.Busy
// while md is still working on one of the plan's arrays.
func (m *Machine) Abandon(ctx context.Context, id plan.ID, reason string) error {
	j, err := journal.Open(m.Ledger.Dir, id)
	if err != nil {
		return err
	}
	defer func() { _ = j.Close() }() // every record is on disk already
	p := j.Plan()
	if s := executor.StatusOf(p, j.Records()); s.Phase.Final() {
		return fault.New(fault.Precondition, "plan %s has already finished (%s)", id, s)
	}
	verified, _ := executor.Reached(j.Records())
	end := executor.Record{Event: executor.Abandoned, Step: verified, At: time.Now().UTC(), Error: reason}
	if kind, _ := ledger.Subject(p); kind == ledger.Stacks && executor.Touched(j.Records()) {
		if end.State, err = m.settleAbandoned(ctx, p, j.Records()); err != nil {
			return fmt.Errorf("plan %s cannot be abandoned: %w", id, err)
		}
		if err := m.Unbind(p); err != nil {
			return fmt.Errorf("plan %s cannot be abandoned: %w", id, err)
		}
	}
	err = errors.Join(j.Append(end), journal.Resume(m.Ledger.Dir, id))
	if kind, name := ledger.Subject(p); err == nil && kind == ledger.Stacks {
		m.warn(m.writeDescription(ctx, m.stacks(nil), name))
	}
	return err
}

// settleAbandoned computes the state in which a plan left its stack, and schedules a closing plan if one is needed.
func (m *Machine) settleAbandoned(ctx context.Context, p plan.Plan, records []executor.Record) (json.RawMessage, error) {
	parent, present, err := m.Ledger.Parent(p)
	if err != nil {
		return nil, err
	}
	stacks := m.stacks(m.limit(p))
	verified, started := executor.Reached(records)
	left, exists, err := stack.Abandon(parent, present, p, verified, started, func(a stack.ArrayArgs) (bool, error) {
		return stacks.Reached(ctx, a)
	})
	if err != nil || !exists {
		return nil, err
	}
	closing, needed, err := left.Close(parent, stacks.Whole, closingRate)
	if err != nil {
		return nil, err
	}
	if needed {
		// Store the closing plan first, and then the state that it starts from. A crash in between only leaves a plan that cannot run yet,
		// and calling Abandon again creates the same plan.
		j, err := journal.Create(m.Ledger.Dir, closing)
		if err == nil {
			err = j.Close()
		}
		if err != nil && !errors.Is(err, fault.Exists) {
			return nil, err
		}
	}
	data, err := json.Marshal(left)
	if err != nil {
		return nil, fmt.Errorf("encode the disk layout that the abandoned plan leaves behind: %w", err)
	}
	return data, nil
}
