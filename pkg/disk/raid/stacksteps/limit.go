package stacksteps

import (
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// Standstill is a speed limit, in bytes per second, at which md practically stops. Pausing a plan applies this limit, because slowing a
// reshape down is always safe, whereas interrupting it is not.
const Standstill = storage.KiB

// Lift removes the speed limits of a stack's running arrays, unless the plan is paused. If that fails for one array, it still processes the
// others.
func (m *Machine) Lift(s stack.Stack) error {
	var errs []error
	for _, want := range s.Arrays {
		errs = append(errs, m.ifRunning(want.UUID, m.release))
	}
	return errors.Join(errs...)
}

func (m *Machine) ifRunning(uuid string, do func(md.Array) error) error {
	a, err := m.MD.Find(uuid)
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	return do(a)
}

func (m *Machine) throttle(a md.Array) error {
	if m.Limit == nil {
		return nil
	}
	return m.MD.Throttle(a, m.Limit())
}

// liftSpeedLimit removes an array's speed limit, which md would otherwise keep until the array stops.
func (m *Machine) liftSpeedLimit(uuid string) error {
	if m.Limit == nil {
		return nil
	}
	return m.ifRunning(uuid, m.release)
}

// release removes the speed limit, unless a sync is paused. A paused sync keeps its limit even when no process is supervising it.
func (m *Machine) release(a md.Array) error {
	if a.Syncing() && m.paused() {
		return nil
	}
	return m.MD.Throttle(a, 0)
}

func (m *Machine) paused() bool { return m.Limit != nil && m.Limit() == Standstill }
