// Package filesystem creates, mounts and grows ext4 and xfs on a block device, and reads their size from the file system itself.
// It must not import the packages for the other layers of a stack.
package filesystem

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// The file systems.
const (
	Ext4 = "ext4"
	XFS  = "xfs"
)

// Tool runs the programs of e2fsprogs and xfsprogs.
type Tool struct{ Run command.Runner }

// superblockSpan is the number of bytes at the start of a device that covers both the ext4 and the xfs superblock.
const superblockSpan = 4096

// Info is the data of a file system's superblock.
type Info struct {
	Type string // "" if it is neither ext4 nor xfs
	Size storage.Bytes
	// Group holds the size of an ext4 block group; a last group that would be too short is left unused. It is 0 for xfs.
	Group storage.Bytes
	// Sector is the largest logical sector size that the device may have. With larger sectors, the kernel refuses to mount the file system.
	Sector storage.Bytes

	hasOrphanFile bool
}

// Sector is the largest logical sector size that disks have. New file systems are created for this size, because a disk that is added later
// may use it.
const Sector = 4 * storage.KiB

// Probe reads the superblock on a device. While an xfs is mounted, the size in its superblock may be outdated: see MountedSize.
func Probe(device string) (Info, error) {
	f, err := os.Open(device)
	if err != nil {
		return Info{}, fmt.Errorf("read superblock: %w", err)
	}
	defer f.Close()
	info, err := ProbeReader(f)
	if err != nil {
		return Info{}, fmt.Errorf("%s: %w", device, err)
	}
	return info, nil
}

// ProbeReader is like Probe, but reads from a disk that is already open.
func ProbeReader(disk io.ReaderAt) (Info, error) {
	buf := make([]byte, superblockSpan)
	if n, err := disk.ReadAt(buf, 0); err != nil && (!errors.Is(err, io.EOF) || n == 0) {
		return Info{}, fmt.Errorf("read superblock: %w", err)
	}
	return parse(buf), nil
}

// parse decodes an ext4 superblock (Documentation/filesystems/ext4/super.rst: at 1024; s_blocks_count_lo at 4, s_log_block_size at 0x18,
// s_blocks_per_group at 0x20, s_magic at 0x38, s_blocks_count_hi at 0x150) or an xfs superblock (xfs_format.h, struct xfs_dsb: big endian;
// sb_blocksize at 4, sb_dblocks at 8, sb_sectsize at 102, sb_inprogress at 126, which is set until mkfs finishes).
func parse(buf []byte) Info {
	if len(buf) < superblockSpan {
		return Info{}
	}
	if string(buf[:4]) == "XFSB" && buf[126] == 0 {
		info := infoFromBlocks(XFS, binary.BigEndian.Uint64(buf[8:]), uint64(binary.BigEndian.Uint32(buf[4:])))
		info.Sector = storage.Bytes(binary.BigEndian.Uint16(buf[102:]))
		return info
	}
	ext := buf[1024:]
	if binary.LittleEndian.Uint16(ext[0x38:]) == 0xef53 {
		blocks := uint64(binary.LittleEndian.Uint32(ext[4:])) | uint64(binary.LittleEndian.Uint32(ext[0x150:]))<<32
		block := uint64(1024) << min(binary.LittleEndian.Uint32(ext[0x18:]), 16)
		info := infoFromBlocks(Ext4, blocks, block)
		info.Sector = storage.Bytes(block)
		info.Group = storage.Bytes(uint64(binary.LittleEndian.Uint32(ext[0x20:])) * block)
		info.hasOrphanFile = binary.LittleEndian.Uint32(ext[0x5c:])&0x1000 != 0 // s_feature_compat, COMPAT_ORPHAN_FILE
		return info
	}
	return Info{}
}

// infoFromBlocks returns the Info for a file system with the given block count and block size, or the zero Info if the total is impossibly
// large.
func infoFromBlocks(kind string, blocks, size uint64) Info {
	if size == 0 || blocks > 1<<62/size {
		return Info{}
	}
	return Info{Type: kind, Size: storage.Bytes(blocks * size)}
}

// Make creates a file system that works on devices with sectors of up to Sector bytes. The defaults would not ensure that: mkfs.xfs uses
// the device's current sector size, and mkfs.ext4 uses smaller blocks on a small device.
func (t Tool) Make(ctx context.Context, kind, device string) error {
	sector := strconv.FormatInt(int64(Sector), 10)
	args := map[string][]string{Ext4: {"-q", "-F", "-b", sector, device}, XFS: {"-q", "-f", "-s", "size=" + sector, device}}[kind]
	if args == nil {
		return fault.New(fault.Invalid, "the file system must be ext4 or xfs, not %q", kind)
	}
	if _, err := t.Run.Run(ctx, command.Cmd{Name: "mkfs." + kind, Args: args}); err != nil {
		return fmt.Errorf("create %s on %s: %w", kind, device, err)
	}
	return nil
}

// Grow expands a mounted file system to the size of its device. resize2fs(8) and xfs_growfs(8) both work online; xfs works only online.
func (t Tool) Grow(ctx context.Context, kind, device, path string) error {
	cmd := command.Cmd{Name: "resize2fs", Args: []string{device}}
	if kind == XFS {
		cmd = command.Cmd{Name: "xfs_growfs", Args: []string{"-d", path}}
	}
	if _, err := t.Run.Run(ctx, cmd); err != nil {
		return fmt.Errorf("grow %s on %s: %w", kind, device, err)
	}
	return nil
}
