package node

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// mountGrown mounts an image on its staging path and grows the file system to fill it. The image can be larger than its file system if it
// is a restored snapshot or a clone, or was expanded while unpublished. NodeExpandVolume is not called in those cases.
func (s *Server) mountGrown(ctx context.Context, v *staged, flags []string, size storage.Bytes) error {
	if v.ReadOnly {
		return s.mountImage(v, flags)
	}
	device := v.Device.Path
	if err := s.fs.check(ctx, device, v.FS); err != nil {
		return err
	}
	small, err := canGrow(device, v.FS, size)
	if err != nil {
		return err
	}
	if small && v.FS == "ext4" && !mayGrowOnline() {
		return s.growAndMount(ctx, v, flags)
	}
	if err := s.mountImage(v, flags); err != nil || !small {
		return err
	}
	err = s.fs.grow(ctx, device, v.FS, v.Staging)
	if err == nil {
		return nil
	}
	if dropped := s.mounts.Drop(v.Staging); dropped != nil || v.FS == "xfs" { // xfs grows only while mounted
		return errors.Join(err, dropped)
	}
	s.cfg.Log.Warn("this ext4 file system has features that prevent online resizing; resizing it before mounting", logging.KeyVolume, v.Volume,
		logging.KeyError, err)
	return s.growAndMount(ctx, v, flags)
}

// growAndMount grows an ext4 file system that cannot grow online, and then mounts it. Growing offline requires a full check first.
func (s *Server) growAndMount(ctx context.Context, v *staged, flags []string) error {
	s.cfg.Log.Info("checking and resizing ext4 before mounting; a large file system can take minutes", logging.KeyVolume, v.Volume,
		logging.KeyDevice,
		v.Device.Path)
	if err := s.fs.growUnmounted(ctx, v.Device.Path); err != nil {
		return err
	}
	return s.mountImage(v, flags)
}

// canGrow reports whether a file system could grow on its device.
func canGrow(device, fs string, size storage.Bytes) (bool, error) {
	read := ext4Size
	if fs == "xfs" {
		read = xfsSize
	}
	have, rest, err := read(device)
	return err == nil && have+rest <= size, err
}

// xfsSize reads the size of the file system from its big-endian superblock, which has the block size at byte 4 and the block count at byte
// 8. If a recent expansion is recorded only in the log, the size is too small, and xfs_growfs runs once unnecessarily. The second result is
// the space that xfs may leave unused, because it cannot use a remainder of less than 64 blocks (XFS_MIN_AG_BLOCKS).
// https://docs.kernel.org/filesystems/xfs/ondisk-structures.html (xfs_dsb)
func xfsSize(device string) (size, rest storage.Bytes, err error) {
	f, err := os.Open(device)
	if err != nil {
		return 0, 0, fmt.Errorf("read superblock: %w", err)
	}
	defer f.Close()
	super := make([]byte, 16)
	if _, err := f.ReadAt(super, 0); err != nil {
		return 0, 0, fmt.Errorf("read superblock of %s: %w", device, err)
	}
	if string(super[:4]) != "XFSB" {
		return 0, 0, fault.New(fault.Precondition, "%s does not contain an xfs file system", device)
	}
	block, blocks := uint64(binary.BigEndian.Uint32(super[4:])), binary.BigEndian.Uint64(super[8:])
	if block < 512 || block > 64<<10 || blocks > 1<<47 {
		return 0, 0, fault.New(fault.Precondition, "the superblock of %s is invalid", device)
	}
	return storage.Bytes(blocks * block), storage.MiB, nil
}
