package stacksteps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition/sfdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// label is the step that writes a partition table to a blank disk.
type label struct {
	*Machine
	disk stack.Disk
}

// Check fails if the disk's size differs from the plan, or if the disk is in use or not blank.
func (l *label) Check(ctx context.Context) (executor.State, error) {
	d, err := l.Devices.Find(ctx, l.disk.ID)
	if err != nil {
		return executor.Todo, err
	}
	if d.Size != l.disk.Size {
		return executor.Todo, fault.New(fault.Precondition, "disk %s has %d bytes, but the plan expects %d", l.disk.ID, d.Size, l.disk.Size)
	}
	t, err := l.GPT.Read(ctx, d.Path)
	if err == nil && t.GUID == l.disk.GUID {
		return executor.Done, nil
	}
	found, err := l.GPT.Signatures(ctx, d.Path)
	if err != nil {
		return executor.Todo, err
	}
	if len(found) > 0 {
		return executor.Todo, fault.New(fault.Precondition, "disk %s contains %s: disks that are not blank are never wiped automatically",
			l.disk.ID, strings.Join(found, ", "))
	}
	if err := checkBlank(d); err != nil {
		return executor.Todo, fmt.Errorf("disk %s: %w", l.disk.ID, err)
	}
	return executor.Todo, checkNotInUse(d.Path)
}

// checkBlank detects contents that wipefs does not know: OSDs, backup superblocks, half of a partition table, and unidentified data such as
// a raw database or plain dm-crypt. A read error also fails the check. A partition table whose writing was interrupted does not count as
// data, because each of its sectors is recognized.
func checkBlank(d Device) error {
	file, err := os.Open(d.Path)
	if err != nil {
		return err
	}
	defer file.Close()
	found, err := signature.Probe(file, int64(d.Size))
	if err != nil {
		return fault.New(fault.Precondition, "cannot check whether the disk is blank: %w", err)
	}
	if len(found) > 0 {
		return fault.New(fault.Precondition,
			"the disk contains %s at byte %d: disks that are not blank are never wiped automatically (see `holdfast disks list`)",
			found[0].Kind, found[0].Offset)
	}
	return nil
}

// checkNotInUse returns an error if the device is in use. The kernel grants O_EXCL to only one holder (open(2)).
func checkNotInUse(path string) error {
	file, err := filelock.OpenDevice(path, os.O_RDONLY)
	if err != nil {
		return fault.New(fault.Busy, "open %s exclusively: %w", path, errors.Unwrap(err)) // without the path
	}
	return file.Close()
}

func (l *label) Do(ctx context.Context) error {
	d, err := l.Devices.Find(ctx, l.disk.ID)
	if err != nil {
		return err
	}
	return l.GPT.Label(ctx, d.Path, l.disk.GUID, stack.Edge)
}

func (l *label) Verify(ctx context.Context) error {
	_, t, err := l.table(ctx, l.disk.ID)
	if err == nil && t.GUID != l.disk.GUID {
		return fault.New(fault.Precondition, "disk %s has partition table %s, but the plan expects %s", l.disk.ID, t.GUID, l.disk.GUID)
	}
	return err
}

// diskGrow is the step that moves the backup partition table to the disk's new end.
type diskGrow struct {
	*Machine
	disk stack.Disk
}

func (g *diskGrow) Check(ctx context.Context) (executor.State, error) {
	d, t, err := g.table(ctx, g.disk.ID)
	switch {
	case err != nil:
		return executor.Todo, err
	case t.GUID != g.disk.GUID:
		return executor.Todo, fault.New(fault.Precondition, "disk %s has partition table %s, but the plan expects %s",
			g.disk.ID, t.GUID, g.disk.GUID)
	case d.Size != g.disk.Size:
		return executor.Todo, fault.New(fault.Precondition, "disk %s has %d bytes, but the plan expects %d", g.disk.ID, d.Size, g.disk.Size)
	}
	return executor.Begun, nil // moving the backup table again is harmless
}

func (g *diskGrow) Do(ctx context.Context) error {
	d, err := g.Devices.Find(ctx, g.disk.ID)
	if err != nil {
		return err
	}
	return g.GPT.Relocate(ctx, d.Path)
}

func (g *diskGrow) Verify(ctx context.Context) error {
	_, _, err := g.table(ctx, g.disk.ID)
	return err
}

// release is the step that wipes the labels of a removed disk. It skips a disk that is missing or now has another partition table.
type release struct {
	*Machine
	disk stack.Disk
}

// readOwnTable returns the disk and its partition table, and reports whether the table still belongs to the stack.
func (r *release) readOwnTable(ctx context.Context) (Device, sfdisk.Table, bool, error) {
	d, t, err := r.table(ctx, r.disk.ID)
	if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Unsupported) {
		return d, t, false, nil
	}
	return d, t, t.GUID == r.disk.GUID, err
}

func (r *release) Check(ctx context.Context) (executor.State, error) {
	_, _, ours, err := r.readOwnTable(ctx)
	if err != nil || ours {
		return executor.Todo, err
	}
	return executor.Done, nil
}

func (r *release) Do(ctx context.Context) error {
	d, t, ours, err := r.readOwnTable(ctx)
	if err != nil || !ours {
		return err
	}
	for _, p := range t.Partitions {
		if err := r.GPT.Wipe(ctx, p.Device); err != nil {
			return err
		}
	}
	if err := r.GPT.Clear(ctx, d.Path); err != nil {
		return err
	}
	return r.eraseLeftovers(ctx, d.Path)
}

// udevBusyTimeout is how long a wiped disk may stay busy, because udev probes every device after a write.
const udevBusyTimeout = 10 * time.Second

// eraseLeftovers erases the data that wipefs leaves behind, such as the partition table's entries. Otherwise that unidentified data would
// prevent the disk from counting as free.
func (r *release) eraseLeftovers(ctx context.Context, path string) error {
	var err error
	ctx, cancel := context.WithTimeout(ctx, udevBusyTimeout)
	defer cancel()
	ended := wait.Until(ctx, r.Interval, func() (bool, error) {
		err = disk.Blank(path)
		return !errors.Is(err, unix.EBUSY), nil
	})
	return cmp.Or(err, ended)
}

func (r *release) Verify(ctx context.Context) error {
	_, _, ours, err := r.readOwnTable(ctx)
	if err == nil && ours {
		return fault.New(fault.Precondition, "disk %s still has its partition table", r.disk.ID)
	}
	return err
}

// partition is the step that adds a partition.
type partition struct {
	*Machine
	args stack.PartitionArgs
}

// expectedTable returns the disk and its partition table, or fault.Precondition if the table is not the expected one.
func (p *partition) expectedTable(ctx context.Context) (Device, sfdisk.Table, error) {
	d, t, err := p.table(ctx, p.args.Partition.Disk)
	if err == nil && t.GUID != p.args.GUID {
		err = fault.New(fault.Precondition, "disk %s has partition table %s, but the plan expects %s", p.args.Partition.Disk, t.GUID, p.args.GUID)
	}
	return d, t, err
}

// find looks for the partition in its table.
func (p *partition) find(ctx context.Context) (Device, sfdisk.Partition, bool, error) {
	d, t, err := p.expectedTable(ctx)
	found, ok := t.Partition(p.args.Partition.UUID)
	return d, found, ok, err
}

// strays returns the unused partitions that an abandoned plan left where this partition is to be created. It returns fault.Precondition if
// such a partition contains data or was not created by Holdfast, and fault.Busy if it is in use.
func (p *partition) strays(t sfdisk.Table) (list []sfdisk.Partition, err error) {
	want := p.args.Partition
	for _, x := range t.Partitions {
		if x.Start >= want.Start+want.Size || x.Start+x.Size <= want.Start {
			continue
		}
		if !strings.HasPrefix(x.Name, stack.NamePrefix) {
			return nil, fault.New(fault.Precondition,
				"partition %s (%q) occupies the space for partition %d of disk %s, and was not created by a plan: delete it if it is not needed",
				x.Device, x.Name, want.Number, want.Disk)
		}
		if err := errors.Join(checkNotInUse(x.Device), checkBlank(Device{Path: x.Device, Size: x.Size})); err != nil {
			return nil, fmt.Errorf("partition %s occupies the space for partition %d of disk %s: %w", x.Device, want.Number, want.Disk, err)
		}
		list = append(list, x)
	}
	return list, nil
}

func (p *partition) Check(ctx context.Context) (executor.State, error) {
	d, t, err := p.expectedTable(ctx)
	if err != nil {
		return executor.Todo, err
	}
	want := p.args.Partition
	found, exists := t.Partition(want.UUID)
	if !exists {
		_, err := p.strays(t)
		return executor.Todo, err
	}
	if found.Start != want.Start || found.Size != want.Size {
		return executor.Todo, fault.New(fault.Precondition,
			"partition %s of disk %s starts at byte %d and has %d bytes, but the plan expects start %d and size %d",
			want.UUID, want.Disk, found.Start, found.Size, want.Start, want.Size)
	}
	// A crash may have happened before the kernel was notified.
	return executor.Done, p.GPT.Tell(ctx, d.Path)
}

func (p *partition) Do(ctx context.Context) error {
	d, t, err := p.expectedTable(ctx)
	if err != nil {
		return err
	}
	want := p.args.Partition
	if _, exists := t.Partition(want.UUID); exists {
		return nil
	}
	strays, err := p.strays(t)
	if err != nil {
		return err
	}
	for _, x := range strays {
		if err := p.GPT.Delete(ctx, d.Path, x); err != nil {
			return err
		}
	}
	return p.GPT.Add(ctx, d.Path, sfdisk.Partition{UUID: want.UUID, Name: want.Name, Start: want.Start, Size: want.Size}, sfdisk.TypeRAID)
}

func (p *partition) Verify(ctx context.Context) error {
	return p.withNodes(ctx, []stack.Partition{p.args.Partition}, func() error { return p.verify(ctx) })
}

func (p *partition) verify(ctx context.Context) error {
	want := p.args.Partition
	_, found, exists, err := p.find(ctx)
	switch {
	case err != nil:
		return err
	case !exists || found.Start != want.Start || found.Size != want.Size:
		return fault.New(fault.Precondition, "partition %s of disk %s does not match the plan: %+v", want.UUID, want.Disk, found)
	}
	return p.checkKernelSize(found)
}

// checkKernelSize checks that the kernel's size of the partition matches the table.
func (p *partition) checkKernelSize(found sfdisk.Partition) error {
	path := strings.Replace(found.Device, "/dev/", "/sys/class/block/", 1) + "/size"
	if size := readSectors(path); size != found.Size {
		return fmt.Errorf("partition %s has %d bytes according to the kernel, but %d in the partition table", found.Device, size, found.Size)
	}
	return nil
}

// partitionGrow is the step that enlarges a partition.
type partitionGrow struct{ partition }

func (p *partitionGrow) Check(ctx context.Context) (executor.State, error) {
	d, found, exists, err := p.find(ctx)
	want := p.args.Partition
	switch {
	case err != nil:
		return executor.Todo, err
	case !exists || found.Start != want.Start || found.Size > want.Size:
		return executor.Todo, fault.New(fault.Precondition, "partition %s of disk %s cannot be grown to %d bytes: %+v",
			want.UUID, want.Disk, want.Size, found)
	case found.Size == want.Size:
		return executor.Done, p.GPT.Tell(ctx, d.Path)
	}
	return executor.Todo, nil
}

func (p *partitionGrow) Do(ctx context.Context) error {
	d, _, exists, err := p.find(ctx)
	if err != nil || !exists {
		return err
	}
	return p.GPT.Resize(ctx, d.Path, p.args.Partition.Number, p.args.Partition.Size)
}
