package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
)

// filesystems runs the tools of ext4 and xfs.
type filesystems struct{ run command.Runner }

// xfsMinimum is the smallest file system that mkfs.xfs creates (xfsprogs 5.19 and later).
const xfsMinimum = 300 * storage.MiB

// signature describes the content that blkid found on a device.
type signature struct {
	fs   string // file system type, such as "ext4" or "xfs"; "" if none
	what string // any signature found, for messages; "" on an empty device
}

// blkid's exit codes in low-level probing (blkid(8)): 0 if it found something, 2 if it found nothing or cannot read the device, 8 if it
// found conflicting signatures.
const blkidNothing = 2

// probe searches for any signature: file system, RAID, partition table, encryption. A device counts as empty only if blkid definitely found
// nothing.
func (f *filesystems) probe(ctx context.Context, device string) (signature, error) {
	result, err := f.run.Run(ctx, command.Cmd{Name: "blkid", Args: []string{"-p", "-o", "export", device}})
	switch code := command.ExitCode(err); {
	case err == nil:
	case code == blkidNothing:
		if err := readable(device); err != nil {
			return signature{}, err
		}
		return signature{}, nil
	case code == 8:
		return signature{what: "several conflicting signatures"}, nil
	default:
		return signature{}, fmt.Errorf("probe %s: %w", device, err)
	}
	s := signature{what: "data of an unknown type"}
	values := map[string]string{}
	for line := range strings.SplitSeq(string(result.Stdout), "\n") {
		if key, value, ok := strings.Cut(line, "="); ok {
			values[key] = value
		}
	}
	switch {
	case values["USAGE"] == "filesystem":
		s.fs, s.what = values["TYPE"], "a file system of type "+values["TYPE"]
	case values["TYPE"] != "":
		s.what = values["TYPE"]
	case values["PTTYPE"] != "":
		s.what = "a partition table (" + values["PTTYPE"] + ")"
	}
	return s, nil
}

// readable checks that a device can be read. This distinguishes an empty device from an unreadable one, for which blkid
// has the same exit code.
func readable(device string) error {
	f, err := os.Open(device)
	if err != nil {
		return fmt.Errorf("probe %s: %w", device, err)
	}
	defer f.Close()
	if _, err := f.ReadAt(make([]byte, 4096), 0); err != nil {
		return fmt.Errorf("probe %s: %w", device, err)
	}
	return nil
}

// blank reports whether the first and the last 4 MiB of a device are zero. Data that blkid does not recognise must not be overwritten.
func blank(device string, from int64) (bool, error) {
	f, err := os.Open(device)
	if err != nil {
		return false, fmt.Errorf("read %s: %w", device, err)
	}
	defer f.Close()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return false, fmt.Errorf("read %s: %w", device, err)
	}
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // bypass the page cache
	const window = 4 << 20
	zero := make([]byte, 1<<20)
	buffer := make([]byte, len(zero))
	for _, start := range []int64{from, max(from, size-window)} {
		for off := start; off < min(start+window, size); off += int64(len(buffer)) {
			n, err := f.ReadAt(buffer[:min(int64(len(buffer)), size-off)], off)
			if err != nil && !errors.Is(err, io.EOF) {
				return false, fmt.Errorf("read %s: %w", device, err)
			}
			if !bytes.Equal(buffer[:n], zero[:n]) {
				return false, nil
			}
		}
	}
	return true, nil
}

// defaultFS prefers xfs, which always grows online. ext4 needs CAP_SYS_RESOURCE for that, which containers often lack. Below xfs's minimum
// size, only ext4 is possible.
func defaultFS(size storage.Bytes) string {
	if size >= xfsMinimum {
		return "xfs"
	}
	return "ext4"
}

// make creates a file system. If force is true, it overwrites an earlier attempt.
func (f *filesystems) make(ctx context.Context, device, fs, options string, force bool) error {
	cmd := command.Cmd{Name: "mkfs." + fs}
	switch fs {
	case "ext4":
		// -F accepts a whole device. A new image has nothing to discard.
		cmd.Args = []string{"-q", "-F", "-m0", "-Enodiscard,lazy_itable_init=1,lazy_journal_init=1"}
	case "xfs":
		cmd.Args = []string{"-q", "-K"}
		if force {
			cmd.Args = append(cmd.Args, "-f")
		}
		cmd.Args = append(cmd.Args, f.compatOptions(ctx, kernelVersion(), options)...)
	default:
		return fault.New(fault.Invalid, "the file system must be ext4 or xfs, not %q", fs)
	}
	cmd.Args = append(append(cmd.Args, strings.Fields(options)...), device)
	if _, err := f.run.Run(ctx, cmd); err != nil {
		return fmt.Errorf("create %s on %s: %w", fs, device, err)
	}
	return nil
}

// newXFS lists the features that newer versions of mkfs.xfs enable by default and older kernels refuse to mount. Each entry names the first
// kernel that supports the feature. Disabling a feature on a kernel with a backport is harmless.
var newXFS = []struct {
	option, name string
	since        [2]int
}{
	{"-m", "bigtime", [2]int{5, 10}},
	{"-m", "inobtcount", [2]int{5, 10}},
	{"-i", "nrext64", [2]int{5, 19}},
	{"-i", "exchange", [2]int{6, 10}},
	{"-n", "parent", [2]int{6, 10}},
}

// compatOptions returns mkfs.xfs options that disable the features that the given kernel lacks. It uses only options that appear in
// mkfs.xfs's usage text. Because mkfs.xfs rejects duplicate options, it omits any option that the user has set. If the user passes a
// configuration file (-c options=FILE), it returns no options.
func (f *filesystems) compatOptions(ctx context.Context, kernel [2]int, options string) []string {
	if strings.Contains(options, "options=") {
		return nil
	}
	var args []string
	usage := ""
	for _, feature := range newXFS {
		if slices.Compare(kernel[:], feature.since[:]) >= 0 || strings.Contains(options, feature.name+"=") {
			continue
		}
		if usage == "" {
			result, _ := f.run.Run(ctx, command.Cmd{Name: "mkfs.xfs"}) // without a device, it prints its usage
			usage = string(result.Stderr)
		}
		if strings.Contains(usage, feature.name+"=") {
			args = append(args, feature.option, feature.name+"=0")
		}
	}
	return args
}

// kernelVersion returns the running kernel's version: {5, 14} for 5.14.0-427.el9.
func kernelVersion() (version [2]int) {
	var name unix.Utsname
	if unix.Uname(&name) == nil {
		_, _ = fmt.Sscanf(unix.ByteSliceToString(name.Release[:]), "%d.%d", &version[0], &version[1])
	}
	return version
}

// runToCompletion runs a program that changes a file system, and lets it finish even if the caller gives up (see exclusive). A killed
// program would start over in the next call, and a killed resize2fs leaves the file system half resized.
func (f *filesystems) runToCompletion(ctx context.Context, name string, args ...string) error {
	_, err := f.run.Run(context.WithoutCancel(ctx), command.Cmd{Name: name, Args: args})
	return err
}

// check repairs the errors that are safe to repair without confirmation. The exit codes are e2fsck(8)'s: 1 and 2 mean corrected, 4 means
// errors remain. xfs replays its log at mount and needs no check.
func (f *filesystems) check(ctx context.Context, device, fs string) error {
	if fs != "ext4" {
		return nil
	}
	err := f.runToCompletion(ctx, "e2fsck", "-p", device)
	switch code := command.ExitCode(err); {
	case err == nil, code == 1, code == 2, code == 3:
		return nil
	case code > 0 && code&4 != 0:
		return fault.New(fault.Precondition, "the file system on %s has errors that cannot be repaired automatically: "+
			"take a snapshot of the image, then run `e2fsck -f` on it manually: %w", device, err)
	}
	return fmt.Errorf("check %s: %w", device, err)
}

// mountError adds advice to an error of mount(2).
func mountError(fs, device string, err error) error {
	if errors.Is(err, unix.EUCLEAN) && fs == "xfs" {
		return fault.As(fault.Precondition,
			fmt.Errorf("%w: the xfs on %s is damaged: take a snapshot of the image, then run `xfs_repair` on it manually", err, device))
	}
	if errors.Is(err, unix.EINVAL) && fs == "xfs" {
		return fault.As(fault.Precondition,
			fmt.Errorf("%w: see dmesg on this node. Either a mount option is unknown, or the xfs file system on %s was created by a newer kernel "+
				"and uses features that this node does not support; in that case, run the pod on a node with a newer kernel", err, device))
	}
	if errors.Is(err, unix.ENODEV) {
		return fault.As(fault.Unsupported, fmt.Errorf("%w: the kernel of this node does not support %s (modprobe %s)", err, fs, fs))
	}
	return err
}

// grow extends a mounted file system to the size of its device.
func (f *filesystems) grow(ctx context.Context, device, fs, mountpoint string) error {
	if fs == "xfs" {
		if err := f.runToCompletion(ctx, "xfs_growfs", "-d", mountpoint); err != nil {
			return fmt.Errorf("grow xfs at %s: %w", mountpoint, err)
		}
		return nil
	}
	err := f.runToCompletion(ctx, "resize2fs", device)
	if err != nil && !mayGrowOnline() {
		return fault.New(fault.Precondition,
			"grow ext4 on %s: online resizing requires CAP_SYS_RESOURCE, which this process lacks (xfs does not require it). "+
				"The device has already been expanded, and the file system will grow the next time the volume is staged: "+
				"restart the pod, or unmount and remount the volume: %w", device, err)
	}
	if err != nil {
		return fmt.Errorf("grow ext4 on %s: %w", device, err)
	}
	return nil
}

// mayGrowOnline reports whether the process has CAP_SYS_RESOURCE, which ext4's resize ioctl requires (fs/ext4/ioctl.c, ext4_resize_begin).
func mayGrowOnline() bool {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	if unix.Capget(&header, &data[0]) != nil {
		return true // the capability is unknown, so keep the kernel's own error
	}
	return data[0].Effective&(1<<unix.CAP_SYS_RESOURCE) != 0
}

// growUnmounted grows an ext4 file system before it is mounted.
func (f *filesystems) growUnmounted(ctx context.Context, device string) error {
	if err := f.runToCompletion(ctx, "e2fsck", "-f", "-p", device); err != nil && command.ExitCode(err) > 3 || command.ExitCode(err) < 0 {
		return fmt.Errorf("check %s before growing: %w", device, err)
	}
	if err := (filesystem.Tool{Run: f.run}).GrowUnmounted(context.WithoutCancel(ctx), device); err != nil {
		return fmt.Errorf("ext4 on %s: %w; take a snapshot of the image, then run `e2fsck -f` on it manually", device, err)
	}
	return nil
}

// ext4Size reads the size of the file system from the superblock, which starts at byte 1024. The block count is at offset 0x4, with its
// high half at 0x150. Offset 0x18 holds log2(block size) - 10. https://docs.kernel.org/filesystems/ext4/super.html
//
// The second result is the number of bytes that the file system may leave unused at the end of the device. mke2fs and resize2fs omit the
// last block group if it would have fewer than 50 blocks in addition to its own tables (ext2fs_initialize in e2fsprogs'
// lib/ext2fs/initialize.c). The tables are two bitmaps, the inodes, and in some groups a copy of the superblock and the group descriptors.
func ext4Size(device string) (size, rest storage.Bytes, err error) {
	f, err := os.Open(device)
	if err != nil {
		return 0, 0, fmt.Errorf("read superblock: %w", err)
	}
	defer f.Close()
	super := make([]byte, 1024)
	if _, err := f.ReadAt(super, 1024); err != nil {
		return 0, 0, fmt.Errorf("read superblock of %s: %w", device, err)
	}
	short := func(at int) uint64 { return uint64(binary.LittleEndian.Uint16(super[at:])) }
	long := func(at int) uint64 { return uint64(binary.LittleEndian.Uint32(super[at:])) }
	const magic = 0xEF53
	if short(0x38) != magic {
		return 0, 0, fault.New(fault.Precondition, "%s does not contain an ext4 file system", device)
	}
	blocks := long(0x4)
	const incompat64bit = 0x80
	if long(0x60)&incompat64bit != 0 {
		blocks |= long(0x150) << 32
	}
	shift, perGroup := long(0x18)+10, long(0x20)
	if shift > 16 || blocks > 1<<47 || perGroup == 0 {
		return 0, 0, fault.New(fault.Precondition, "the superblock of %s is invalid", device)
	}
	const descriptor = 64
	inodes, reserved := long(0x28)*short(0x58), short(0xCE)
	tables := inodes + blocks/perGroup*descriptor + (2+1+1+reserved)<<shift
	return storage.Bytes(blocks << shift), storage.Bytes(tables + 50<<shift), nil
}
