//go:build linux

package imagecmd

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
)

func isBlockDevice(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().Type() == fs.ModeDevice
}

// targetDevice is a block device that `image convert` overwrites.
type targetDevice struct {
	scanner *disk.Scanner
	disk    storage.Disk
	token   string
}

// Claim implements vdisk.Device.
func (t *targetDevice) Claim(ctx context.Context) (*os.File, error) {
	return t.scanner.Overwrite(ctx, t.disk.ID, t.token)
}

// findDevice probes the disk at a path. A kernel name such as /dev/sdb is accepted, because the confirmation token identifies the disk by
// its serial number or drive bay.
func findDevice(ctx context.Context, config disk.Config, path string) (*targetDevice, error) {
	node, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, err
	}
	t := &targetDevice{scanner: disk.NewScanner(config)}
	isNode := func(d storage.Disk) bool { return d.ID != "" && vdisk.SameFile(t.scanner.Path(d), node) }
	all, err := t.scanner.Identify(ctx)
	// With a path in config.Asked, the scanner also finds loop devices and disks without a serial number, but it does not identify disks by
	// their drive bay.
	if err == nil && !slices.ContainsFunc(all, func(d storage.Disk) bool { return disk.IsByBay(d.ID) && isNode(d) }) {
		config.Asked = []string{filepath.Join("/", strings.TrimPrefix(node, config.Root))}
		t.scanner = disk.NewScanner(config)
		all, err = t.scanner.Identify(ctx)
	}
	if err != nil {
		return nil, err
	}
	if n := slices.IndexFunc(all, isNode); n >= 0 && !disk.IsPartPath(path) {
		t.disk = all[n]
	} else if t.disk, err = t.scanner.Lookup(ctx, path); err != nil {
		return nil, err
	}
	if !isNode(t.disk) {
		return nil, fault.New(fault.NotFound,
			"%s is not the device node of disk %s: specify the disk by its path in /dev/disk/by-id", path, t.disk.ID)
	}
	if disk.IsPartPath(path) {
		config.Asked, config.Parts = nil, []string{path}
		t.scanner = disk.NewScanner(config)
	}
	if t.disk, err = t.scanner.Find(ctx, t.disk.ID); err != nil {
		return nil, err
	}
	return t, t.scanner.Overwritable(t.disk)
}

// sharesBlocks reports whether one of two files or devices is stored on the other.
func sharesBlocks(a, b string) bool { return isStoredOn(a, b) || isStoredOn(b, a) }

// isStoredOn reports whether upper is lower, or is a partition, loop device or mapped device whose blocks are on lower.
func isStoredOn(upper, lower string) bool {
	var st, other unix.Stat_t
	if unix.Stat(upper, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFBLK {
		return vdisk.SameFile(upper, lower)
	}
	if unix.Stat(lower, &other) == nil && other.Mode&unix.S_IFMT == unix.S_IFBLK && other.Rdev == st.Rdev {
		return true
	}
	dir, err := filepath.EvalSymlinks(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(st.Rdev), unix.Minor(st.Rdev)))
	if err != nil {
		return false
	}
	if file, err := os.ReadFile(filepath.Join(dir, "loop", "backing_file")); err == nil {
		return isStoredOn(strings.TrimSuffix(string(file), "\n"), lower)
	}
	below, _ := filepath.Glob(filepath.Join(dir, "slaves", "*")) // cannot fail: the pattern is well formed
	if _, err := os.Stat(filepath.Join(dir, "partition")); err == nil {
		below = append(below, filepath.Dir(dir))
	}
	return slices.ContainsFunc(below, func(name string) bool { return isStoredOn("/dev/"+filepath.Base(name), lower) })
}

// confirmDevice selects the block device at the target's path as the destination for a disk of size bytes. It returns the notes
// for the report.
func (c *conversion) confirmDevice(cmd *cobra.Command, size int64) (notes []string, err error) {
	config := connect.DiskConfig(cmd)
	config.Root = "/"
	t, err := findDevice(cmd.Context(), config, c.Path)
	if err != nil {
		return nil, err
	}
	d := t.disk
	if int64(d.Size) < size {
		return nil, fault.New(fault.Range, "%s has %d bytes, but the disk needs %d: use a larger device", c.Path, int64(d.Size), size)
	}
	inside, err := t.scanner.Inside(cmd.Context(), d)
	if err != nil {
		return nil, err
	}
	shown := d // omit the "too small" reason: the minimum size applies only to OSDs
	shown.Reasons = slices.DeleteFunc(slices.Clone(d.Reasons), func(r storage.Reason) bool { return r.Code == storage.ReasonSize })
	contents := []string{console.OrDash(shown.Why())}
	for _, part := range inside {
		contents = append(contents, part.String())
	}
	what := fmt.Sprintf("everything on disk %s (%s, %s: %s)", d.ID, d.Name, d.Size.Decimal(), strings.Join(contents, "; "))
	t.token, c.Device = c.consent.Token, t
	switch token := disk.Token(d); {
	case c.dryRun:
		notes = append(notes, fmt.Sprintf("to destroy %s, use --token %s", what, shell.Quote(token)))
	case t.token == "" && console.IsInteractive(cmd) && console.AskToDestroy(cmd, what, token):
		t.token = token
	case t.token != token:
		return nil, fault.New(fault.Denied, "this would destroy %s: to confirm, repeat the command with --token %s", what, shell.Quote(token))
	}
	if rest := d.Size - storage.Bytes(size); rest > 0 {
		notes = append(notes, fmt.Sprintf(
			"the last %s of the device will be unused; to use the whole device, add --size %d", rest, int64(d.Size)))
	}
	if d.LogicalSector > 512 {
		notes = append(notes, fmt.Sprintf("the device has sectors of %d bytes: a partition table that was created for sectors of 512 bytes "+
			"does not work on it", d.LogicalSector))
	}
	return notes, nil
}

var _ vdisk.Device = (*targetDevice)(nil)
