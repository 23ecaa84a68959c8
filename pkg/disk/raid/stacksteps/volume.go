package stacksteps

import (
	"context"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
	"github.com/holdfast-storage/holdfast/pkg/disk/lvm"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// pv holds the parts that all steps on physical volumes share.
type pv struct {
	*Machine
	args stack.PVArgs
}

// find looks for the array among the physical volumes.
func (s *pv) find(ctx context.Context) (device string, found lvm.PV, err error) {
	a, err := s.MD.Find(s.args.Array.UUID)
	if err != nil {
		return "", lvm.PV{}, err
	}
	volumes, err := s.volumes()
	if err != nil {
		return "", lvm.PV{}, err
	}
	list, err := volumes.PVs(ctx)
	if err != nil {
		return "", lvm.PV{}, err
	}
	for _, p := range list {
		if base(p.Device) == a.Device || base(p.Device) == s.args.Array.Name {
			return a.Path(), p, nil
		}
	}
	return a.Path(), lvm.PV{}, nil
}

func (s *pv) Verify(ctx context.Context) error {
	device, found, err := s.find(ctx)
	if err != nil {
		return err
	}
	if found.Group != s.args.Group || found.Size != s.args.Bytes {
		return fault.New(fault.Precondition, "array %s provides %d bytes to volume group %q, but the plan expects %d bytes for volume group %q",
			device, found.Size, found.Group, s.args.Bytes, s.args.Group)
	}
	return nil
}

// pvCreate is the step that adds an array to the volume group.
type pvCreate struct{ pv }

func (s *pvCreate) Check(ctx context.Context) (executor.State, error) {
	device, found, err := s.find(ctx)
	switch {
	case err != nil:
		return executor.Todo, err
	case found.Group == s.args.Group:
		return executor.Done, nil
	case found.Group != "":
		return executor.Todo, fault.New(fault.Precondition, "array %s already belongs to volume group %s", device, found.Group)
	case found.Device != "":
		return executor.Begun, nil
	}
	held, err := s.GPT.Signatures(ctx, device)
	if err == nil && len(held) > 0 {
		err = fault.New(fault.Precondition, "array %s already contains %s", device, strings.Join(held, ", "))
	}
	return executor.Todo, err
}

func (s *pvCreate) Do(ctx context.Context) error {
	device, found, err := s.find(ctx)
	if err != nil {
		return err
	}
	volumes, err := s.volumes()
	if err != nil {
		return err
	}
	if found.Device == "" {
		if err := volumes.CreatePV(ctx, device, stack.PVHead); err != nil {
			return err
		}
	}
	if s.args.First {
		return volumes.CreateGroup(ctx, s.args.Group, device, stack.Extent)
	}
	return volumes.ExtendGroup(ctx, s.args.Group, device)
}

// pvGrow is the step that lets LVM use an array that has grown.
type pvGrow struct{ pv }

func (s *pvGrow) Check(ctx context.Context) (executor.State, error) {
	device, found, err := s.find(ctx)
	switch {
	case err != nil:
		return executor.Todo, err
	case found.Group != s.args.Group:
		return executor.Todo, fault.New(fault.Precondition, "array %s is in volume group %q, but the plan expects %q",
			device, found.Group, s.args.Group)
	case found.Size == s.args.Bytes:
		return executor.Done, nil
	}
	return executor.Todo, nil
}

func (s *pvGrow) Do(ctx context.Context) error {
	device, _, err := s.find(ctx)
	if err != nil {
		return err
	}
	volumes, err := s.volumes()
	if err != nil {
		return err
	}
	return volumes.ResizePV(ctx, device)
}

// volume holds the parts that all steps on the logical volume share.
type volume struct {
	*Machine
	args stack.VolumeArgs
}

func (s *volume) device() string { return lvm.Path(s.args.Volume.Group, s.args.Volume.Name) }

// find looks for the volume, and returns false if there is none.
func (s *volume) find(ctx context.Context) (lvm.LV, bool, error) {
	volumes, err := s.volumes()
	if err != nil {
		return lvm.LV{}, false, err
	}
	list, err := volumes.LVs(ctx, s.args.Volume.Group)
	if err != nil {
		return lvm.LV{}, false, err
	}
	for _, v := range list {
		if v.Name == s.args.Volume.Name {
			return v, true, nil
		}
	}
	return lvm.LV{}, false, nil
}

func (s *volume) Verify(ctx context.Context) error {
	v, _, err := s.find(ctx)
	if err == nil && v.Size != s.args.Bytes {
		return fault.New(fault.Precondition, "volume %s has %d bytes, but the plan expects %d", s.device(), v.Size, s.args.Bytes)
	}
	return err
}

type volumeCreate struct{ volume }

func (s *volumeCreate) Check(ctx context.Context) (executor.State, error) {
	v, exists, err := s.find(ctx)
	switch {
	case err != nil || !exists:
		return executor.Todo, err
	case v.New:
		return executor.Begun, nil
	}
	return executor.Done, nil
}

// Do also wipes any remains of an earlier volume at the same location. Otherwise the old volume's file system would be mistaken for the new
// file system.
func (s *volumeCreate) Do(ctx context.Context) error {
	v := s.args.Volume
	_, exists, err := s.find(ctx)
	if err != nil {
		return err
	}
	volumes, err := s.volumes()
	if err == nil {
		err = s.deactivateForeign(ctx, v)
	}
	if err != nil {
		return err
	}
	if !exists {
		err = volumes.CreateVolume(ctx, v.Group, v.Name, s.args.Bytes)
	} else {
		err = s.GPT.Wipe(ctx, s.device())
	}
	if err == nil && v.OSD != nil {
		err = disk.Blank(s.device())
	}
	if err != nil {
		return err
	}
	return volumes.Cleared(ctx, v.Group, v.Name)
}

type volumeGrow struct{ volume }

func (s *volumeGrow) Check(ctx context.Context) (executor.State, error) {
	v, exists, err := s.find(ctx)
	switch {
	case err != nil:
		return executor.Todo, err
	case !exists || v.Size > s.args.Bytes:
		return executor.Todo, fault.New(fault.Precondition, "volume %s has %d bytes, but the plan grows it to %d",
			s.device(), v.Size, s.args.Bytes)
	case v.Size == s.args.Bytes:
		return executor.Done, nil
	}
	return executor.Todo, nil
}

func (s *volumeGrow) Do(ctx context.Context) error {
	volumes, err := s.volumes()
	if err != nil {
		return err
	}
	return volumes.ExtendVolume(ctx, s.args.Volume.Group, s.args.Volume.Name, s.args.Bytes)
}

// makeFS is the step that creates the file system. ext4 and xfs both write their signature last, so a file system with a
// signature is complete.
type makeFS struct{ volume }

func (s *makeFS) Check(ctx context.Context) (executor.State, error) {
	info, err := filesystem.Probe(s.device())
	switch {
	case err != nil:
		return executor.Todo, err
	case info.Type == s.args.Volume.FileSystem:
		return executor.Done, nil
	case info.Type != "":
		return executor.Todo, fault.New(fault.Precondition, "volume %s already contains %s", s.device(), info.Type)
	}
	held, err := s.GPT.Signatures(ctx, s.device())
	if err == nil && len(held) > 0 && held[0] != s.args.Volume.FileSystem {
		err = fault.New(fault.Precondition, "volume %s already contains %s", s.device(), strings.Join(held, ", "))
	}
	return executor.Todo, err
}

func (s *makeFS) Do(ctx context.Context) error {
	return s.FS.Make(ctx, s.args.Volume.FileSystem, s.device())
}

func (s *makeFS) Verify(context.Context) error {
	info, err := filesystem.Probe(s.device())
	if err == nil && info.Type != s.args.Volume.FileSystem {
		return fault.New(fault.Precondition, "volume %s contains %q, not %s", s.device(), info.Type, s.args.Volume.FileSystem)
	}
	return err
}

type mount struct{ volume }

func (s *mount) Check(context.Context) (executor.State, error) {
	exists, err := filesystem.MountedFrom(s.device(), s.args.Volume.MountPoint)
	if err != nil || !exists {
		return executor.Todo, err
	}
	return executor.Done, nil
}

func (s *mount) Do(context.Context) error {
	return filesystem.Mount(s.args.Volume.FileSystem, s.device(), s.args.Volume.MountPoint)
}

func (s *mount) Verify(context.Context) error {
	exists, err := filesystem.MountedFrom(s.device(), s.args.Volume.MountPoint)
	if err == nil && !exists {
		return fault.New(fault.Precondition, "nothing is mounted at %s", s.args.Volume.MountPoint)
	}
	return err
}

// growFS is the step that grows the mounted file system to the size of its volume.
type growFS struct{ volume }

func (s *growFS) Check(context.Context) (executor.State, error) {
	v := s.args.Volume
	exists, err := filesystem.MountedFrom(s.device(), v.MountPoint)
	switch {
	case err != nil:
		return executor.Todo, err
	case !exists:
		return executor.Todo, fault.New(fault.Precondition, "%s is not mounted at %s: it can only grow while it is mounted",
			v.FileSystem, v.MountPoint)
	}
	// Compare the exact size. Verify's tolerance cannot be used here, because the planned growth may be smaller than that tolerance.
	size, err := filesystem.MountedSize(v.FileSystem, s.device(), v.MountPoint)
	if err != nil || size != s.args.Bytes {
		return executor.Todo, err
	}
	return executor.Done, nil
}

func (s *growFS) Do(ctx context.Context) error {
	return s.FS.Grow(ctx, s.args.Volume.FileSystem, s.device(), s.args.Volume.MountPoint)
}

// Verify checks that the file system fills its volume. An ext4 file system may fall short by less than an eighth of a block group, because
// ext4 omits a last group that is too small for its own tables.
func (s *growFS) Verify(context.Context) error {
	v := s.args.Volume
	info, err := filesystem.Probe(s.device())
	if err != nil {
		return err
	}
	size, err := filesystem.MountedSize(v.FileSystem, s.device(), v.MountPoint)
	if err == nil && size < s.args.Bytes && size+info.Group/8 <= s.args.Bytes {
		return fault.New(fault.Precondition, "%s at %s has %d bytes, but its volume has %d", v.FileSystem, v.MountPoint, size, s.args.Bytes)
	}
	return err
}
