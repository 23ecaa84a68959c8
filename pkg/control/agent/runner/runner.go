// Package runner runs the plans of a ledger on this machine. It connects the executor with the steps for stacks and OSDs, the speed
// limits, and the requests to pause or cancel. The agent uses it, and so does the command line when there is no agent.
//
// Invariant: the ledger's lock allows only one process on a machine to run plans.
//
// It must not import the APIs by which plans arrive.
package runner

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/control/expansion"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stacksteps"
)

// Limits restrict how fast plans copy.
type Limits struct {
	Throttle executor.Throttle
	// Latency is the target latency for client requests. Copying slows down while requests take longer. 0 disables this limit.
	Latency time.Duration
}

// Bounds of the speed limit that adapts to client latency. The upper bound is faster than any disk, and the lower bound is enough to finish
// a plan.
const (
	maxCopyRate = storage.GiB
	minCopyRate = 4 * storage.MiB
)

// Machine runs plans on the local machine.
type Machine struct {
	Ledger  ledger.Ledger
	Devices stacksteps.Devices
	Limits  Limits
	// More registers step kinds other than the built-in steps for stacks. It may be nil.
	More executor.Registry
	// Warn receives errors that do not stop the work. It may be nil.
	Warn func(error)
	// AcceptWriteHole is the user's confirmation to start arrays despite md.ErrDirtyDegraded.
	AcceptWriteHole bool
	// Interval is how often md is polled. 0 means the default.
	Interval time.Duration
}

// Run assembles the existing parts of the plan's subject and runs the remaining steps of an approved plan. The watch function receives
// every change of the status. Run returns executor.ErrPaused or executor.ErrCancelled if a pause or a cancellation was requested.
func (m *Machine) Run(ctx context.Context, id plan.ID, watch func(executor.Status)) error {
	j, err := m.Ledger.Open(id)
	if err != nil {
		return err
	}
	defer func() { _ = j.Close() }() // every record is on disk already
	p := j.Plan()
	stacks, err := m.stackOf(p)
	if err != nil {
		return err
	}
	if err := m.prepare(ctx, stacks, j); err != nil {
		return err
	}
	registry := stacks.Registry()
	registry[stack.KindAdopt] = m.adoptStepFactory(stacks)
	maps.Copy(registry, m.More)
	e := &executor.Executor{
		Registry: registry, Now: time.Now, Watch: watch,
		Cancelled: func() bool { return m.Ledger.Cancelled(id) }, Paused: func() bool { return m.Ledger.Paused(id) },
	}
	own := p
	if last := len(p.Steps) - 1; last >= 0 && expansion.IsStep(p.Steps[last]) { // the coordinators run that step, and journal it
		own.Steps = p.Steps[:last]
	}
	if next, _ := executor.Reached(j.Records()); next < len(own.Steps) && expansion.IsStep(p.Steps[next]) { // see ledger.Ledger.Again
		pause := executor.Record{Event: executor.Paused, Step: next, At: time.Now().UTC()}
		return errors.Join(executor.ErrPaused, j.Append(pause))
	}
	if err := errors.Join(e.Run(ctx, own, m.wrapJournal(ctx, stacks, j)), clearSpeedLimits(p, stacks)); err != nil {
		return fmt.Errorf("plan %s: %w", id, err)
	}
	return nil
}

// stackOf returns a stacksteps.Machine that is restricted to the plan's stack, if the plan has one.
func (m *Machine) stackOf(p plan.Plan) (*stacksteps.Machine, error) {
	stacks := m.stacks(m.limit(p))
	if kind, _ := ledger.Subject(p); kind != ledger.Stacks {
		return stacks, nil
	}
	s, err := stack.During(p)
	return stacks.Of(s), err
}

// Unbind removes the speed limits that a pause has left on the arrays of a plan that is not running.
func (m *Machine) Unbind(p plan.Plan) error { return clearSpeedLimits(p, m.stacks(nil)) }

// clearSpeedLimits removes the speed limits from the arrays of a stack's plan.
func clearSpeedLimits(p plan.Plan, stacks *stacksteps.Machine) error {
	if kind, _ := ledger.Subject(p); kind != ledger.Stacks {
		return nil
	}
	s, err := stack.During(p)
	if err != nil {
		return err
	}
	return stacks.Lift(s)
}

// prepare assembles the plan's stack, if it has one. A failure is journalled and stops the plan.
func (m *Machine) prepare(ctx context.Context, stacks *stacksteps.Machine, j *journal.Journal) error {
	p, started := j.Plan(), len(j.Records()) > 0
	if kind, _ := ledger.Subject(p); kind != ledger.Stacks || !started && p.Before == 0 {
		return nil // a new stack has nothing to assemble before its plan starts
	}
	if !started && p.Steps[0].Kind == stack.KindAdopt {
		return nil // the step assembles it
	}
	err := bringUp(ctx, stacks, p)
	if err == nil && !executor.Touched(j.Records()) {
		err = stacks.Fits(ctx, p)
	}
	if err == nil || ctx.Err() != nil {
		return err
	}
	verified, _ := executor.Reached(j.Records())
	return errors.Join(err, j.Append(executor.Record{Event: executor.Stopped, Step: verified, At: time.Now().UTC(), Error: err.Error()}))
}

// Fits returns fault.Precondition if a disk of the plan cannot join the stack because of its sector size.
func (m *Machine) Fits(ctx context.Context, p plan.Plan) error { return m.stacks(nil).Fits(ctx, p) }

// Degraded returns the value of layout.Change.Degraded for a stack.
func (m *Machine) Degraded(s stack.Stack) []int {
	missing := make([]int, len(s.Arrays))
	for i, a := range s.Arrays {
		found, _ := m.stacks(nil).MD.Find(a.UUID) // no plan runs on an array that is stopped
		missing[i] = found.Degraded
	}
	return missing
}

// Sector returns the largest logical sector size that a replacement disk for the stack may have.
func (m *Machine) Sector(s stack.Stack) (storage.Bytes, error) { return m.stacks(nil).Sector(s) }

// BringUp starts the arrays, the volume and the mount of a stack, for example after a reboot. p is the stack's last plan. If p has
// finished, all parts must be present; otherwise BringUp returns a fault.Precondition error that lists the missing disks. If p is
// unfinished and not paused, an interrupted reshape resumes, within the speed limits, as soon as its array is running.
func (m *Machine) BringUp(ctx context.Context, p plan.Plan) error {
	e, err := m.Ledger.Find(p.ID)
	if err != nil {
		return err
	}
	var limit func() storage.Bytes
	if !e.Status.Phase.Final() {
		limit = m.limit(p)
	}
	stacks := m.stacks(limit)
	_, name := ledger.Subject(p)
	err = errors.Join(bringUp(ctx, stacks, p), m.Ledger.OfStack(name, func(s stack.Stack) error { return stacks.Lacks(ctx, s) }))
	if err == nil {
		m.warn(m.writeDescription(ctx, stacks, name))
		m.warn(m.replaceParityLogs(ctx, p))
	}
	return err
}

func (m *Machine) replaceParityLogs(ctx context.Context, p plan.Plan) error {
	s, err := stack.During(p)
	if err != nil {
		return err
	}
	return m.stacks(nil).ReplaceParityLogs(ctx, s)
}

// DirtyDegraded returns the names of a stack's stopped arrays that start only with AcceptWriteHole.
func (m *Machine) DirtyDegraded(ctx context.Context, s stack.Stack) ([]string, error) {
	return m.stacks(nil).DirtyDegraded(ctx, s)
}

// Remember stores an array's event count. This prevents the array from later being started from only the members that are absent now, whose
// data is stale.
func (m *Machine) Remember(a md.Array) error { return m.stacks(nil).Remember(a) }

// Rejoin re-adds returned members to the arrays of a stack, and returns their devices. Arrays that have become complete and idle since
// BringUp lose their parity log. No plan may be running on the stack.
func (m *Machine) Rejoin(ctx context.Context, s stack.Stack) ([]string, error) {
	stacks := m.stacks(nil)
	added, err := stacks.Rejoin(ctx, s)
	if len(added) > 0 {
		m.warn(m.writeDescription(ctx, stacks, s.Name))
	}
	return added, errors.Join(err, stacks.ReplaceParityLogs(ctx, s))
}

func bringUp(ctx context.Context, stacks *stacksteps.Machine, p plan.Plan) error {
	s, err := stack.During(p)
	if err != nil {
		return err
	}
	return stacks.Activate(ctx, s)
}

// stacks returns a stacksteps.Machine that stores the event counts of its arrays next to the journals.
func (m *Machine) stacks(limit func() storage.Bytes) *stacksteps.Machine {
	s := stacksteps.New(m.Devices, command.Steady{}, limit)
	s.Events, s.AcceptWriteHole = filepath.Join(m.Ledger.Dir, "events"), m.AcceptWriteHole
	if m.Interval > 0 {
		s.Interval = m.Interval
	}
	return s
}

// limit returns a function that computes md's current speed limit. The limit depends on whether the plan is paused, on the throttle, and on
// client latency.
func (m *Machine) limit(p plan.Plan) func() storage.Bytes {
	clients := m.latencyLimit(p)
	return func() storage.Bytes {
		if m.Ledger.Paused(p.ID) {
			return stacksteps.Standstill
		}
		return executor.Tighter(m.Limits.Throttle.At(time.Now()), clients())
	}
}

// latencyLimit returns the speed limit that adapts to client latency. The limit is 0 if that feature is turned off.
func (m *Machine) latencyLimit(p plan.Plan) func() storage.Bytes {
	s, err := stack.Parse(p.State)
	if m.Limits.Latency == 0 || err != nil {
		return func() storage.Bytes { return 0 }
	}
	clients, yield := stacksteps.LatencyOf(s.Volume), &executor.Yield{Target: m.Limits.Latency, Most: maxCopyRate, Least: minCopyRate}
	return func() storage.Bytes { return yield.Next(clients.Measure()) }
}
