package volumecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/imagecmd"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/inspect"
)

// checkFileSystem refuses an image unless it consists of one complete file system of the wanted type.
func checkFileSystem(image *vdisk.Image, want string) error {
	if !imagecmd.Mountable(want) {
		return fault.New(fault.Invalid, "--fs %q is neither xfs nor ext4", want)
	}
	layout, err := inspect.Look(image)
	if err != nil {
		return err
	}
	const raw = "omit --fs to create a raw block volume"
	switch {
	case len(layout.Parts) > 0:
		return fault.New(fault.Invalid, "%s contains partitions instead of one file system: %s", image.Path, raw)
	case layout.Whole == "":
		return fault.New(fault.Invalid, "%s contains no file system that Holdfast recognizes, and --from-image never formats a volume: %s",
			image.Path, raw)
	case layout.Whole != want && imagecmd.Mountable(layout.Whole):
		return fault.New(fault.Invalid, "%s contains %s instead of %s: use --fs %[2]s", image.Path, layout.Whole, want)
	case layout.Whole != want:
		return fault.New(fault.Invalid, "%s contains %s instead of %s: %s", image.Path, layout.Whole, want, raw)
	}
	info, err := filesystem.ProbeReader(image)
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", image.Path, err)
	case info.Type != want:
		return fault.New(fault.Invalid, "the superblock of the %s file system in %s is damaged: %s, then repair the file system on that volume",
			want, image.Path, raw)
	case info.Size > storage.Bytes(image.Size()):
		return fault.New(fault.Invalid, "%s is truncated: it has %d bytes, but its %s file system needs %d",
			image.Path, image.Size(), want, info.Size)
	}
	return nil
}

// tryMount verifies that the filled volume can be mounted. Mounting replays the journal, grows the file system to fill the volume, and
// records that the volume has a file system, so that no node formats it later.
func (m *volumeFromImage) tryMount(v csiclient.Volume) error {
	folder, err := os.MkdirTemp("", "holdfast-import-*")
	if err != nil {
		return err
	}
	target := filepath.Join(folder, "mount")
	err = m.withTimeout(func(ctx context.Context) error {
		return m.client.Mount(ctx, v, csiclient.MountOptions{Target: target, Filesystem: m.request.Filesystem, Temporary: true})
	})
	if err != nil {
		err = fmt.Errorf(
			"volume %s contains the whole disk, but its %s file system cannot be mounted; to repair the file system, "+
				"create a volume without --fs: %w",
			v.Name, m.request.Filesystem, err)
	}
	if unmountErr := m.withTimeout(func(ctx context.Context) error { return m.client.Unmount(ctx, v, "") }); unmountErr != nil {
		return errors.Join(err, m.handleFailure(v, true, unmountErr))
	}
	_ = os.Remove(target) // never RemoveAll: it would empty a volume that is still mounted
	return errors.Join(err, os.Remove(folder))
}
