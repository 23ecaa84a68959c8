package installation

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	inventory "github.com/holdfast-storage/holdfast/pkg/disk"
)

// Disk describes a block device that has a stable name.
type Disk struct {
	name string // the name as the user gave it
	dev  string // the device node, such as "/dev/sdb"
}

// Resolve returns a stable path for each given disk. Names below /dev/disk/by-id or /dev/disk/by-path are kept. A WWN, serial number or ID
// from `holdfast disks list` becomes a by-id name. A disk that already has an OSD keeps that OSD's path.
func Resolve(ctx context.Context, given []string, osds []OSDState) ([]string, error) {
	var all []storage.Disk
	paths := make([]string, 0, len(given))
	for _, path := range given {
		if !isStablePath(path) {
			if all == nil {
				var err error
				if all, err = inventory.NewScanner(inventory.Config{}).Identify(ctx); err != nil {
					return nil, err
				}
			}
			d, err := inventory.Named(all, path)
			if err != nil {
				return nil, fmt.Errorf("--disk: %w; `holdfast disks list` shows the disks", err)
			}
			if len(d.ByID) == 0 {
				return nil, fault.New(fault.Precondition,
					"--disk %s: the disk has no udev name under /dev/disk/by-id, which the cluster needs to find it after a reboot", path)
			}
			path = inventory.ByID + d.ByID[0]
		}
		paths = append(paths, existingOSDPath(path, osds))
	}
	return paths, nil
}

var loopDevicePath = regexp.MustCompile(`^/dev/loop[0-9]+$`)

// loopDeviceNote explains what the loop devices among the disks need after a reboot. It returns "" if there are none.
func loopDeviceNote(disks []string) string {
	var commands []string
	for _, name := range disks {
		if file, err := os.ReadFile("/sys/block/" + filepath.Base(name) + "/loop/backing_file"); loopDevicePath.MatchString(name) && err == nil {
			commands = append(commands, "`losetup "+shell.Join(name, strings.TrimSuffix(string(file), "\n"))+"`")
		}
	}
	if len(commands) == 0 {
		return ""
	}
	return "a loop device does not survive a reboot, and its OSD stays down until it is attached again with the same number: " +
		strings.Join(commands, ", ")
}

// isStablePath reports whether a path names a disk by its identity or by its port. The user chooses the number of a loop device.
func isStablePath(path string) bool {
	dir := filepath.Dir(path)
	return dir == "/dev/disk/by-id" || dir == "/dev/disk/by-path" || loopDevicePath.MatchString(path)
}

// existingOSDPath returns the path of an existing OSD on the same disk, or else path.
func existingOSDPath(path string, osds []OSDState) string {
	device, err := filepath.EvalSymlinks(path)
	if err != nil {
		return path // the disk is missing
	}
	for _, o := range osds {
		if other, err := filepath.EvalSymlinks(o.Disk); o.Disk != "" && err == nil && other == device {
			return o.Disk
		}
	}
	return path
}

// OpenDisk opens a disk that the user has named.
func OpenDisk(name string) (Disk, error) {
	d := Disk{name: name}
	if !isStablePath(name) {
		return d, fault.New(fault.Invalid, "--disk %s: use a name under /dev/disk/by-id or /dev/disk/by-path, because names such as sdb change "+
			"from boot to boot; `ls -l /dev/disk/by-id` shows them", name)
	}
	dev, err := filepath.EvalSymlinks(name)
	if errors.Is(err, os.ErrNotExist) {
		return d, fault.New(fault.NotFound, "--disk %s: no such disk", name)
	}
	if err != nil {
		return d, fmt.Errorf("resolve --disk %s: %w", name, err)
	}
	var stat unix.Stat_t
	if err := unix.Stat(dev, &stat); err != nil {
		return d, fmt.Errorf("inspect --disk %s: %w", name, err)
	}
	if stat.Mode&unix.S_IFMT != unix.S_IFBLK {
		return d, fault.New(fault.Invalid, "--disk %s: %s is not a block device", name, dev)
	}
	d.dev = dev
	return d, nil
}

// Disks returns a scanner for the cluster with the given fsid. The scanner includes this disk even if it is a loop device, because the user
// has named it.
func (d Disk) Disks(fsid string) *inventory.Scanner {
	return inventory.NewScanner(inventory.Config{MinSize: MinOSDSize, FSID: fsid, Asked: []string{d.name, d.dev}})
}

func (d Disk) refusalError(err error) error {
	return fmt.Errorf("--disk %s (%s) cannot be used, and nothing was written to it: %w", d.name, d.dev, err)
}

// Find scans the disk and its contents.
func (d Disk) Find(ctx context.Context, s *inventory.Scanner) (storage.Disk, error) {
	all, err := s.Identify(ctx)
	if err != nil {
		return storage.Disk{}, d.refusalError(err)
	}
	i := slices.IndexFunc(all, func(known storage.Disk) bool { return s.Path(known) == d.dev })
	switch {
	case i < 0:
		return storage.Disk{},
			d.refusalError(fault.New(fault.Precondition,
				"the device is not a whole disk on this machine: `holdfast disks list` shows the available disks"))
	case all[i].ID == "":
		return storage.Disk{},
			d.refusalError(fault.New(fault.Precondition, "the disk has neither a WWN nor a serial number, so it could not be identified later: "+
				"specify it by its port, under /dev/disk/by-path, or give it a serial number in the virtual machine's settings"))
	}
	found, err := s.Find(ctx, all[i].ID)
	if err != nil {
		return found, d.refusalError(err)
	}
	return found, nil
}

// CheckFree refuses a disk that is not certainly free to use.
func (d Disk) CheckFree(ctx context.Context, s *inventory.Scanner, found storage.Disk) error {
	if err := inventory.Untaken(found); err != nil { // the error explains how to wipe the disk
		return d.refusalError(err)
	}
	_, file, err := s.Claim(ctx, found.ID)
	if err != nil {
		return fmt.Errorf("--disk %s (%s) is refused: %w", d.name, d.dev, err)
	}
	return filelock.Close(file)
}

// checkBlankDisks returns the identities of the disks, or an error unless all are certainly free.
func checkBlankDisks(ctx context.Context, names []string) ([]string, error) {
	seen := map[string]string{}
	identities := make([]string, 0, len(names))
	for _, name := range names {
		d, err := OpenDisk(name)
		if err != nil {
			return nil, err
		}
		if other, twice := seen[d.dev]; twice {
			return nil, fault.New(fault.Invalid, "--disk %s and --disk %s are the same disk, %s", other, name, d.dev)
		}
		seen[d.dev] = name
		s := d.Disks("")
		found, err := d.Find(ctx, s)
		if err != nil {
			return nil, err
		}
		if err := d.CheckFree(ctx, s, found); err != nil {
			return nil, err
		}
		identities = append(identities, Identity(found))
	}
	return identities, nil
}

// idSource is the prefix of identities that hold a storage.DiskID. Older clusters use the name of a sysfs or udev attribute instead.
const idSource = "id"

// Identity returns the disk identity that is stored in addition to the disk's name, because the name may only identify a port.
func Identity(d storage.Disk) string { return idSource + "=" + string(d.ID) }

// CheckIdentity returns an error if the disk is not the one that was chosen.
func (d Disk) CheckIdentity(found storage.Disk, chosen string) error {
	source, value, reported := strings.Cut(chosen, "=")
	same := !reported || source == idSource && value == string(found.ID)
	if source != idSource {
		same = same || value == found.WWN || value == found.Serial || slices.ContainsFunc(found.ByID, func(link string) bool {
			return strings.HasSuffix(link, value)
		})
	}
	if same {
		return nil
	}
	return fault.New(fault.Precondition,
		"--disk %s (%s) is not the disk that was originally chosen: its ID is %s instead of %s; nothing was written to it. Reconnect the "+
			"original disk, or remove this unfinished cluster (holdfast down --wipe) and start over", d.name, d.dev, found.ID, value)
}
