package csiclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// MountState is the state of a volume that should be mounted on this machine.
type MountState string

// The states.
const (
	MountWorks     MountState = "mounted"
	MountDetached  MountState = "detached"  // not attached, as after a reboot
	MountDead      MountState = "dead"      // mounted, but the attacher exited or the file system shut down
	MountUnmounted MountState = "unmounted" // attached, but a mount point was unmounted by another program
	MountFaulty    MountState = "faulty"    // mounted, with a fault that reattaching does not repair
	MountUnknown   MountState = "unknown"   // the node service does not respond
)

// MountCheck is the result of checking a volume's mounts.
type MountCheck struct {
	Volume  Volume
	Targets []string // where the volume should be mounted
	Flags   []string // `holdfast volume mount` flags that recreate this kind of mount
	State   MountState
	Reason  string // "" if the mounts work
	// Eviction describes the last eviction of the volume's CephFS client, also after the mount has been repaired. Mount clears it.
	Eviction string
	// These are the defaults of older versions. IsOpenToAll means that every account can delete the files in a CephFS volume's root.
	HasUnrequestedSetuid, IsOpenToAll bool
	// IsOutdated means that the process that serves the mounts has the unsafe settings of an earlier version.
	IsOutdated bool
}

// Expected returns the volumes that should be mounted on this machine, with outer mount points before inner ones. Only ID, Name and Driver
// are set. It can return a partial list together with an error. The list then lacks the volumes whose records were written by an older
// version.
func (c *Client) Expected(ctx context.Context) ([]Volume, error) {
	err := c.upgradeRecords(ctx)
	var records []mountRecord
	for _, m := range c.recordedMounts() {
		if m.ID != "" {
			for i, target := range m.Targets {
				m.Targets[i] = pathid.Resolve(target)
			}
			records = append(records, m)
		}
	}
	slices.SortFunc(records, func(a, b mountRecord) int { return cmp.Compare(slices.Min(a.Targets), slices.Min(b.Targets)) })
	list := make([]Volume, len(records))
	for i, m := range records {
		list[i] = Volume{ID: m.ID, Name: m.Name, Driver: m.Driver}
	}
	return list, err
}

// NotMounted returns the volumes that should be mounted on this machine, but lack a mount. Only ID, Name, Driver and Missing are set. It
// needs neither the CSI services nor Ceph.
func (c *Client) NotMounted() (list []Volume, err error) {
	table, err := readMountTable()
	if err != nil {
		return nil, err
	}
	for dir, m := range c.recordedMounts() { // the records of older versions have no ID
		if _, missing := table.split(m, filepath.Join(dir, stagingName)); len(missing) > 0 {
			list = append(list, Volume{ID: m.ID, Name: m.Name, Driver: m.Driver, Missing: missing})
		}
	}
	slices.SortFunc(list, func(a, b Volume) int { return cmp.Compare(a.Missing[0], b.Missing[0]) })
	return list, nil
}

// upgradeRecords adds the volume's identity to records written by older versions. Those records identify the volume only by their
// directory's name, which is a hash of the ID.
func (c *Client) upgradeRecords(ctx context.Context) error {
	old := c.recordedMounts()
	maps.DeleteFunc(old, func(_ string, m mountRecord) bool { return m.ID != "" })
	if len(old) == 0 {
		return nil
	}
	all, err := c.List(ctx)
	if err != nil {
		return fmt.Errorf("find the volumes that belong to %d mount points: %w", len(old), err)
	}
	table, err := readMountTable()
	if err != nil {
		return err
	}
	var errs []error
	for place := range old {
		if i := slices.IndexFunc(all, func(v Volume) bool { return c.recordDir(v.ID) == place }); i >= 0 {
			errs = append(errs, c.upgradeRecord(all[i]))
		} else if m := readMounts(place); m.ID == "" && len(m.Targets) > 0 && table.at(m.Targets[0]) == nil { // the volume was deleted
			errs = append(errs, removeMountRecord(place))
		}
	}
	return errors.Join(errs...)
}

func (c *Client) upgradeRecord(v Volume) error {
	unlock, err := c.lock(v.ID)
	if err != nil {
		return err
	}
	defer unlock()
	m := c.mounts(v.ID)
	if len(m.Targets) == 0 {
		return nil
	}
	m.ID, m.Name, m.Driver = v.ID, v.Name, v.Driver
	return c.saveMounts(v.ID, m)
}

// requireUnclaimed refuses a target that is recorded for another volume, because either volume could end up mounted there after a reboot.
func (c *Client) requireUnclaimed(id, target string) error {
	for place, m := range c.recordedMounts() {
		if place != c.recordDir(id) && m.find(target) != "" {
			return fault.New(fault.Precondition,
				"%s is the mount point of another volume, or of this one before a rollback: run `holdfast volume umount %s` first, or choose "+
					"another path",
				target, shell.Quote(cmp.Or(m.Name, "NAME")))
		}
	}
	return nil
}

// recordedMounts returns the persistent mounts of all volumes, keyed by the directory of their record.
func (c *Client) recordedMounts() map[string]mountRecord {
	all := map[string]mountRecord{}
	files, _ := filepath.Glob(filepath.Join(c.dir, "mounts", "*", mountsFile)) // fails only for a bad pattern
	for _, file := range files {
		if m := readMounts(filepath.Dir(file)); len(m.Targets) > 0 && !m.Temporary {
			all[filepath.Dir(file)] = m
		}
	}
	return all
}

// CheckMounts compares a volume's recorded mounts with the state that the kernel and the node service report. The error is fault.Busy while
// another process mounts or unmounts the volume.
func (c *Client) CheckMounts(ctx context.Context, v Volume) (MountCheck, error) {
	unlock, err := c.tryLock(v.ID, filelock.Shared)
	if err != nil {
		return MountCheck{}, err
	}
	defer unlock()
	return c.checkMounts(ctx, v)
}

func (c *Client) checkMounts(ctx context.Context, v Volume) (MountCheck, error) {
	table, err := readMountTable()
	if err != nil {
		return MountCheck{}, err
	}
	m := c.mounts(v.ID)
	v.Mounts, v.Missing = table.split(m, c.staging(v.ID))
	check := MountCheck{Volume: v, Targets: m.Targets, Flags: m.flags(), State: MountWorks, Eviction: c.recordedEviction(v.ID)}
	if len(m.Targets) == 0 {
		return check, nil
	}
	path := c.staging(v.ID)
	if len(v.Mounts) > 0 {
		path = mountPoint(v.Mounts[0])
	}
	var trailer metadata.MD
	stats, err := c.node(v.Driver).NodeGetVolumeStats(ctx, &csi.NodeGetVolumeStatsRequest{VolumeId: v.ID, VolumePath: path},
		grpc.Trailer(&trailer))
	if len(v.Mounts) > 0 && !m.Block && !m.ReadOnly {
		check.Volume.Space = spaceOf(stats)
		check.IsOpenToAll = err == nil && v.Driver == storage.CephFS && isOpenToAll(path)
	}
	check.HasUnrequestedSetuid, check.IsOutdated = m.hasUnrequestedSetuid(table), len(trailer.Get(volumeapi.TrailerOutdated)) > 0
	if evicted := trailer.Get(volumeapi.TrailerEvicted); len(evicted) > 0 && !m.ReadOnly {
		check.Eviction = evicted[0]
	}
	lost := len(trailer.Get(volumeapi.TrailerLost)) > 0
	switch {
	case len(v.Mounts) == 0 && (lost || status.Code(err) == codes.NotFound):
		check.State, check.Reason = MountDetached, notMounted(v.Missing)
	case err != nil:
		check.State, check.Reason = MountUnknown, wrapRPCError("check the mount", err).Error()
	case lost:
		check.State, check.Reason = MountDead, stats.GetVolumeCondition().GetMessage()
	case stats.GetVolumeCondition().GetAbnormal():
		check.State, check.Reason = MountFaulty, stats.GetVolumeCondition().GetMessage()
	case len(v.Missing) > 0:
		check.State, check.Reason = MountUnmounted, notMounted(v.Missing)
	}
	return check, nil
}

func notMounted(targets []string) string { return "not mounted at " + strings.Join(targets, ", ") }

// Restore mounts a volume again wherever it should be mounted, and reattaches it if its mount is dead. It returns fault.Busy if a process
// uses a dead mount, and fault.Precondition if the volume no longer exists or is no longer published to this machine.
func (c *Client) Restore(ctx context.Context, v Volume) error {
	unlock, err := c.tryLock(v.ID, filelock.Exclusive)
	if err != nil {
		return err
	}
	defer unlock()
	m := c.mounts(v.ID)
	for _, target := range m.Targets {
		_ = Guard(target) // older versions set no guard; `volume mount` reports failures
	}
	check, err := c.checkMounts(ctx, v)
	if err != nil || check.State == MountWorks || check.State == MountFaulty {
		return err
	}
	if v, err = c.findRemembered(ctx, v); err != nil {
		return err
	}
	if err := c.requirePublishedHere(ctx, v); err != nil {
		return err
	}
	var errs []error
	for _, target := range m.Targets {
		errs = append(errs, c.mount(ctx, v, MountOptions{Target: target, Block: m.Block, ReadOnly: m.ReadOnly, Confined: m.Confined}))
		if errors.Is(errs[len(errs)-1], fault.Busy) {
			break
		}
	}
	if err = errors.Join(errs...); err != nil {
		// A mount can wait for half a minute, during which another machine may take the volume.
		if taken := c.CheckPublished(ctx, v); errors.Is(taken, ErrTaken) {
			return taken
		}
	}
	return err
}

// requirePublishedHere returns an error if the volume is no longer published to this node, according to the controller. That
// includes a volume that no node has: programs here must not continue unasked on data that another machine may have changed.
func (c *Client) requirePublishedHere(ctx context.Context, v Volume) error {
	info, err := c.node(v.Driver).NodeGetInfo(ctx, &csi.NodeGetInfoRequest{})
	switch {
	case err != nil:
		return wrapRPCError("read the node's id", err)
	case slices.Contains(v.Nodes, info.GetNodeId()):
		return nil
	case len(v.Nodes) > 0:
		return fault.New(fault.Precondition, "it was %w, and is now attached on %s", ErrTaken, strings.Join(MachineNames(v.Nodes...), ", "))
	}
	return fault.New(fault.Precondition, "it was %w, and may have been changed elsewhere since", ErrTaken)
}

// unmountStale unmounts the dead mounts of a volume. It fails while a process uses such a mount, because a new mount would silently leave
// that process on the dead file system.
func (c *Client) unmountStale(ctx context.Context, v Volume) error {
	check, err := c.checkMounts(ctx, v)
	if err != nil || check.State != MountDead && check.State != MountDetached {
		return err
	}
	for _, target := range check.Volume.Mounts {
		_ = Guard(target)
		err := unix.Unmount(mountPoint(target), unix.UMOUNT_NOFOLLOW)
		if errors.Is(err, unix.EBUSY) {
			return fault.New(fault.Busy, "a process still uses the stale mount at %s: stop it (`fuser -vm %s` lists it)",
				target, shell.Quote(target))
		}
		if err != nil {
			return fmt.Errorf("unmount %s: %w", target, err)
		}
	}
	table, err := readMountTable()
	staged := table.at(c.staging(v.ID))
	if staged == nil {
		return err
	}
	var own []string
	for _, path := range append([]string{staged.Mountpoint}, check.Targets...) {
		path = pathid.Resolve(path)
		for _, parent := range pathid.Find(filepath.Dir(path)).Names() { // a mount propagates to the bind mounts of its parent directory
			own = append(own, filepath.Join(parent, filepath.Base(path)))
		}
	}
	if user := otherUser(staged, own); user != "" {
		return fault.New(fault.Busy, "a container or a bind mount still uses the stale file system (%s): stop or unmount it", user)
	}
	return nil
}
