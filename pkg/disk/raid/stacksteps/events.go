package stacksteps

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// A member of a mirror cannot tell that the other member has kept running without it. The array's event count is therefore saved outside
// the array, at each activation and while the array is degraded. If all available members have a lower count than the saved one, starting
// the array from them would bring back old data. An array that is already running is checked against the saved count too, because udev
// starts arrays on its own (mdadm's udev rule, and its timer for missing members).

// assemble starts an array, degraded if necessary, unless the available members are stale. It must check for stale members first, because
// md cannot always detect them. If the available members once ran on their own, their superblocks no longer list the other members, so md
// does not notice that any member is missing.
func (m *Machine) assemble(ctx context.Context, want stack.Array, devices []string) error {
	if stale := m.checkNotStale(want, devices); stale != nil {
		return stale
	}
	err := m.MD.Assemble(ctx, want.Name, want.UUID, devices)
	if errors.Is(err, md.ErrMissing) {
		degraded := m.MD.AssembleWithout(ctx, want.Name, want.UUID, devices)
		// mdadm has one exit status for refused members and for missing ones.
		if degraded != nil && !errors.Is(degraded, md.ErrOldKernel) && !errors.Is(degraded, md.ErrDirtyDegraded) {
			return errors.Join(err, degraded)
		}
		err = degraded
	}
	if errors.Is(err, md.ErrDirtyDegraded) && m.AcceptWriteHole {
		return m.assembleDirty(ctx, want, devices)
	}
	return err
}

// checkNotStale returns an error if the devices lack the newest writes.
func (m *Machine) checkNotStale(want stack.Array, devices []string) error {
	known, err := m.savedEventCount(want.UUID)
	if err != nil {
		return err
	}
	newest, err := m.MD.Events(devices)
	if err != nil {
		return err
	}
	// Allow a difference of one, because a crash can leave members one event apart, and md itself sometimes decrements the count.
	if newest+1 < known {
		return fault.New(fault.Precondition, "array %s had reached the md event count %d, but the attached disks are only at %d, so they lack "+
			"the newest data. Reconnect the disks that were last in use; if they are permanently lost, remove %s to continue with outdated data",
			want.Name, known, newest, m.eventsFile(want.UUID))
	}
	return nil
}

// stopStale stops an array that another program has started from stale members, so that nothing gets written to the array. It deactivates
// the array's volumes first. If the array is in use, it cannot be stopped, and the returned error says so.
func (m *Machine) stopStale(ctx context.Context, want stack.Array, group string) error {
	a, err := m.MD.Find(want.UUID)
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	devices := readable(m.MD, inSyncDevices(a))
	if len(devices) == 0 {
		return nil // md itself reports the state of unreadable members
	}
	stale := m.checkNotStale(want, devices)
	if stale == nil {
		return nil
	}
	// If the volume group is missing or in use, the attempt to stop the array below reports the problem.
	if volumes, err := m.volumes(); err == nil {
		_ = volumes.Deactivate(ctx, group)
	}
	if err := m.MD.Stop(ctx, a); err != nil {
		return errors.Join(fault.New(fault.Precondition,
			"%s is running with outdated data: stop the programs that use it, then run `mdadm --stop %s`", a.Path(), shell.Quote(a.Path())),
			stale, err)
	}
	return nil
}

// missingMemberTimeout is how long to wait for missing members. udev starts a degraded array after 30 s (mdadm-last-resort@.timer).
const missingMemberTimeout = 40 * time.Second

// stopUnfinished stops any inactive, incomplete array in which udev has placed some of the members, because those members cannot be
// assembled until they are released. It first waits for the missing members, because starting the array without them would cause a rebuild.
func (m *Machine) stopUnfinished(ctx context.Context, want stack.Array, disks []stack.Disk) error {
	held, devices, err := m.unfinished(ctx, want, disks)
	if err != nil || len(held) == 0 {
		return err
	}
	if len(devices) < len(want.Members) {
		timeout, cancel := context.WithTimeout(ctx, missingMemberTimeout)
		defer cancel()
		err := wait.Until(timeout, m.Interval, func() (bool, error) {
			held, devices, err = m.unfinished(ctx, want, disks)
			return len(held) == 0 || len(devices) >= len(want.Members), err
		})
		if err != nil && (ctx.Err() != nil || timeout.Err() == nil) {
			return err
		}
	}
	for _, a := range held {
		if err := m.MD.Stop(ctx, a); err != nil {
			return err
		}
	}
	return nil
}

// unfinished returns the inactive arrays that hold members of the wanted array, and all available members of the wanted array.
func (m *Machine) unfinished(ctx context.Context, want stack.Array, disks []stack.Disk) (held []md.Array, devices []string, err error) {
	if _, err := m.MD.Find(want.UUID); !errors.Is(err, fault.NotFound) {
		return nil, nil, err
	}
	all, err := m.MD.Arrays()
	if err != nil {
		return nil, nil, err
	}
	all = slices.DeleteFunc(all, md.Array.Running)
	if len(all) == 0 {
		return nil, nil, nil
	}
	devices, err = m.memberPartitions(ctx, want.UUID, disks)
	return slices.DeleteFunc(all, func(a md.Array) bool {
		return !slices.ContainsFunc(devices, func(path string) bool { _, in := a.Member(base(path)); return in })
	}), devices, err
}

// readable drops members that do not respond. A pulled disk stays in its array until md writes to it.
func readable(tool md.Tool, devices []string) []string {
	return slices.DeleteFunc(devices, func(d string) bool { _, err := tool.Events([]string{d}); return err != nil })
}

func (m *Machine) eventsFile(uuid string) string { return filepath.Join(m.Events, uuid+".events") }

// savedEventCount returns the saved event count of an array, or 0.
func (m *Machine) savedEventCount(uuid string) (uint64, error) {
	if m.Events == "" {
		return 0, nil
	}
	data, err := os.ReadFile(m.eventsFile(uuid))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read the array's saved md event count: %w", err)
	}
	n, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 64)
	if err != nil {
		return 0, fault.New(fault.Invalid, "%s: %w", m.eventsFile(uuid), err)
	}
	return n, nil
}

// inSyncDevices returns the devices of an array that are in sync.
func inSyncDevices(a md.Array) []string {
	var devices []string
	for _, member := range a.Members {
		if isInSync(member) {
			devices = append(devices, "/dev/"+member.Device)
		}
	}
	return devices
}

// Remember saves the event count of a running array. It never lowers the saved count, because the array may have been started from the
// stale half of a mirror.
func (m *Machine) Remember(a md.Array) error {
	if m.Events == "" {
		return nil
	}
	n, err := m.MD.Events(inSyncDevices(a))
	if err != nil {
		return err
	}
	if before, err := m.savedEventCount(a.UUID); err == nil && before >= n {
		return nil
	}
	return journal.Save(m.eventsFile(a.UUID), strconv.FormatUint(n, 10)+"\n")
}
