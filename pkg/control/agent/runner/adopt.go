package runner

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stacksteps"
)

// adoptStep takes over a stack that was created on another machine, or on this one before it lost its data directory.
type adoptStep struct {
	stacks *stacksteps.Machine
	book   ledger.Ledger
	args   stack.AdoptArgs
}

func (m *Machine) adoptStepFactory(stacks *stacksteps.Machine) executor.Make {
	return func(s plan.Step, _ func(executor.Progress)) (executor.Step, error) {
		a := &adoptStep{stacks: stacks, book: m.Ledger}
		if err := json.Unmarshal(s.Args, &a.args); err != nil {
			return nil, fault.New(fault.Invalid, "decode the arguments of step %s: %w", s.Kind, err)
		}
		return a, nil
	}
}

// Check changes nothing, and needs only one of the stack's disks. When the arrays start, md decides whether enough disks are present.
func (a *adoptStep) Check(ctx context.Context) (executor.State, error) {
	for _, d := range a.args.Stack.Disks {
		if _, err := a.stacks.Devices.Find(ctx, d.ID); err == nil {
			return executor.Begun, nil // arrays that are already running stay running
		} else if !errors.Is(err, fault.NotFound) {
			return executor.Todo, err
		}
	}
	return executor.Todo, fault.New(fault.Precondition, "none of the disks of storage stack %s is attached to this machine", a.args.Stack.Name)
}

func (a *adoptStep) Do(ctx context.Context) error {
	if err := a.stacks.Adopt(ctx, a.args); err != nil {
		return err
	}
	if a.args.Plan == nil {
		return nil
	}
	return a.resume()
}

// resume imports the plan that was in progress on the stack. The plan stays stopped until a user resumes it.
func (a *adoptStep) resume() error {
	p := *a.args.Plan
	j, err := journal.Create(a.book.Dir, p)
	if errors.Is(err, fault.Exists) {
		j, err = journal.Open(a.book.Dir, p.ID)
	}
	if err != nil {
		return err
	}
	done := len(j.Records())
	now := time.Now().UTC()
	var records []executor.Record
	for step := range a.args.Verified {
		records = append(records, executor.Record{Event: executor.StepVerified, Step: step, At: now})
	}
	if a.args.Verified < len(p.Steps) { // the step may have started, and Abandon must check that
		records = append(records, executor.Record{Event: executor.StepBegun, Step: a.args.Verified, At: now})
	}
	records = append(records, executor.Record{
		Event: executor.Stopped, Step: a.args.Verified, At: now, Error: "the stack was taken over by `holdfast plan adopt` in the middle of " +
			"this plan",
	})
	for _, r := range records[min(done, len(records)):] {
		err = errors.Join(err, j.Append(r))
	}
	return errors.Join(err, j.Close())
}

func (a *adoptStep) Verify(ctx context.Context) error { return a.stacks.Lacks(ctx, a.args.Stack) }
