package disk

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/sys/mountinfo"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// kernel holds the information about all disks that is read once per scan. Devices are identified by their kernel names ("sdb1", "dm-3").
type kernel struct {
	drivers map[uint32]string   // by major number
	mounts  map[string][]string // mount points by "major:minor" and by name
	loops   map[string][]string // loop devices, by their backing device's "major:minor" or name
	swaps   map[string]bool
	links   map[string][]string // names below /dev/disk/by-id; empty without udev
	ports   map[string][]string // names below /dev/disk/by-path; empty without udev
	parts   []string            // the names of the parts that this scan lists even if they have no OSD

	shared map[storage.DiskID]bool // the IDs that several USB disks report; see sharedIDs
}

func (s *Scanner) readKernel() (kernel, error) {
	k, err := readKernel(s.cfg.Root)
	k.parts = s.cfg.Parts
	k.shared = s.sharedIDs(k)
	return k, err
}

func readKernel(root string) (kernel, error) {
	var k kernel
	var errs [5]error
	k.drivers, errs[0] = readDrivers(root)
	var fuse []string
	k.mounts, fuse, errs[1] = readMounts(root)
	k.loops = readLoops(root, fuse)
	k.swaps, errs[2] = readSwaps(root)
	k.links, errs[3] = readLinks(root, ByID)
	k.ports, errs[4] = readLinks(root, ByPath)
	return k, errors.Join(errs[:]...)
}

// readDrivers reads the block drivers of /proc/devices.
func readDrivers(root string) (map[uint32]string, error) {
	data, err := os.ReadFile(filepath.Join(root, "proc/devices"))
	if err != nil {
		return nil, fmt.Errorf("read the drivers' major numbers: %w", err)
	}
	_, blocks, ok := strings.Cut(string(data), "Block devices:")
	if !ok {
		return nil, errors.New("read the drivers' major numbers: /proc/devices lists no block devices")
	}
	drivers := map[uint32]string{}
	for line := range strings.Lines(blocks) {
		fields := strings.Fields(line)
		if len(fields) != 2 {
			continue
		}
		if major, err := strconv.ParseUint(fields[0], 10, 32); err == nil {
			drivers[uint32(major)] = fields[1]
		}
	}
	return drivers, nil
}

// readMounts reads the mounts of both init and this process, because the two differ in a container. If both have mounted a device, init's
// mount points are reported. Mounts in other namespaces are detected later, by opening the disk exclusively. It also returns the FUSE mount
// points.
func readMounts(root string) (mounts map[string][]string, fuse []string, err error) {
	mounts, read := map[string][]string{}, 0
	for _, process := range []string{"1", "self"} {
		data, err := os.ReadFile(filepath.Join(root, "proc", process, "mountinfo"))
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			continue
		}
		if err != nil {
			return nil, nil, fmt.Errorf("read mounts: %w", err)
		}
		infos, err := mountinfo.GetMountsFromReader(bytes.NewReader(data), nil)
		if err != nil {
			return nil, nil, fmt.Errorf("read mounts: %w", err)
		}
		read++
		found := map[string][]string{}
		for _, m := range infos {
			addMount(found, fmt.Sprintf("%d:%d", m.Major, m.Minor), m.Mountpoint)
			if (m.FSType == "fuse" || strings.HasPrefix(m.FSType, "fuse.")) && m.Mountpoint != "/" {
				fuse = append(fuse, m.Mountpoint)
			}
			if strings.HasPrefix(m.Source, "/dev/") { // btrfs reports its own device numbers
				addMount(found, kernelName(root, m.Source), m.Mountpoint)
			}
		}
		for device, points := range found {
			if mounts[device] == nil {
				mounts[device] = points
			}
		}
	}
	if read == 0 {
		return nil, nil, errors.New("read mounts: there is no readable /proc/self/mountinfo")
	}
	return mounts, fuse, nil
}

func addMount(mounts map[string][]string, device, point string) {
	if !slices.Contains(mounts[device], point) {
		mounts[device] = append(mounts[device], point)
	}
}

// kernelName resolves symlinks to get a device's kernel name, such as "dm-3" for "/dev/mapper/vg-lv".
func kernelName(root, device string) string {
	if target, err := filepath.EvalSymlinks(filepath.Join(root, device)); err == nil {
		device = target
	}
	return filepath.Base(device)
}

// readSwaps reads /proc/swaps. The file does not exist on a kernel without swap support.
func readSwaps(root string) (map[string]bool, error) {
	data, err := os.ReadFile(filepath.Join(root, "proc/swaps"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read swaps: %w", err)
	}
	swaps := map[string]bool{}
	lines := bufio.NewScanner(bytes.NewReader(data))
	for lines.Scan() {
		if fields := strings.Fields(lines.Text()); len(fields) >= 2 && fields[1] == "partition" {
			swaps[kernelName(root, strings.TrimSuffix(fields[0], `\040(deleted)`))] = true
		}
	}
	return swaps, lines.Err()
}

// readLinks reads the names that udev gives to disks in one directory.
func readLinks(root, directory string) (map[string][]string, error) {
	dir := filepath.Join(root, directory)
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", directory, err)
	}
	links := map[string][]string{}
	for _, entry := range entries {
		target, err := os.Readlink(filepath.Join(dir, entry.Name()))
		if err != nil {
			continue // udev removes and creates links at any time
		}
		name := filepath.Base(target)
		links[name] = append(links[name], entry.Name())
	}
	return links, nil
}
