package services

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// sysfs is the directory of the kernel's sysfs.
type sysfs string

// disksOfStore returns the kernel's names of the physical disks that back an OSD's file or device.
func (sys sysfs) disksOfStore(path string) []string { return sys.disksOfPath(path, 0) }

// maxLoopDepth limits how many levels of nested loop devices are followed.
const maxLoopDepth = 8

func (sys sysfs) disksOfPath(path string, depth int) []string {
	var st unix.Stat_t
	if depth > maxLoopDepth || unix.Stat(path, &st) != nil {
		return nil
	}
	number := st.Dev
	if st.Mode&unix.S_IFMT == unix.S_IFBLK {
		number = st.Rdev
	}
	dir := sys.deviceDir(number)
	if dir == "" {
		return sys.disksOfFilesystem(path, depth)
	}
	var disks []string
	for _, device := range lowestDevices(dir) {
		below := []string(nil)
		if file, err := os.ReadFile(filepath.Join(device, "loop", "backing_file")); err == nil {
			below = sys.disksOfPath(strings.TrimSpace(string(file)), depth+1)
		}
		if len(below) == 0 {
			below = []string{filepath.Base(device)}
		}
		disks = append(disks, below...)
	}
	slices.Sort(disks)
	return slices.Compact(disks)
}

// disksOfFilesystem finds the disks that back a file system that has no device number of its own, such as btrfs, ZFS or overlayfs.
func (sys sysfs) disksOfFilesystem(path string, depth int) []string {
	mounts, _ := mountinfo.GetMounts(nil)
	m := pathid.MountOf(mounts, path)
	if m == nil {
		return nil
	}
	if strings.HasPrefix(m.Source, "/dev/") {
		if disks := sys.disksOfPath(m.Source, depth+1); len(disks) > 0 {
			return disks
		}
	}
	return []string{fmt.Sprintf("the %s file system at %s", m.FSType, m.Mountpoint)}
}

// deviceDir returns the sysfs directory of a block device, or "" if no block device has that number.
func (sys sysfs) deviceDir(number uint64) string {
	dir, err := filepath.EvalSymlinks(fmt.Sprintf("%s/dev/block/%d:%d", sys, unix.Major(number), unix.Minor(number)))
	if err != nil {
		return ""
	}
	return dir
}

// lowestDevices follows partitions and device-mapper devices down to whole devices. An md array counts as one device, because the array may
// survive the failure of one member.
func lowestDevices(dir string) []string {
	if _, err := os.Stat(filepath.Join(dir, "partition")); err == nil {
		dir = filepath.Dir(dir)
	}
	level, _ := os.ReadFile(filepath.Join(dir, "md", "level"))
	slaves, _ := filepath.Glob(filepath.Join(dir, "slaves", "*")) // fails only for a bad pattern
	if len(slaves) == 0 || len(level) > 0 && !slices.Contains([]string{"raid0", "linear"}, strings.TrimSpace(string(level))) {
		return []string{dir}
	}
	var lowest []string
	for _, slave := range slaves {
		if resolved, err := filepath.EvalSymlinks(slave); err == nil {
			lowest = append(lowest, lowestDevices(resolved)...)
		}
	}
	slices.Sort(lowest)
	return slices.Compact(lowest)
}

// DisksOfOSDs returns the physical disks of the OSDs in this data directory, and of those that the other machines have reported.
func (oi *OSDInspector) DisksOfOSDs(osds []installation.OSDEntry) map[int][]string {
	disks := map[int][]string{}
	var remote map[int][]string
	if oi.IsMember() {
		remote = oi.Member.RemoteDisks()
	}
	for _, osd := range osds {
		names, found := remote[osd.ID]
		if oi.HasOSD(osd.ID) {
			if own := oi.DisksOf(osd.ID); len(own) > 0 || !found { // a disk may have moved to another machine
				names, found = own, true
			}
		}
		if found {
			disks[osd.ID] = names
		}
	}
	return disks
}

// DisksOf returns the physical disks of one of this machine's OSDs, or nothing if they cannot be determined.
func (oi *OSDInspector) DisksOf(id int) []string {
	const sys = sysfs("/sys")
	store := oi.Paths.Block(id)
	disks := sys.disksOfStore(store)
	own := oi.OwnOSDs()
	switch i := slices.IndexFunc(own, func(o installation.OSDState) bool { return o.ID == id }); {
	case len(disks) > 0:
	case i < 0:
		if disks = oi.disks.recordedDisk(id); len(disks) == 0 {
			return nil
		}
	case own[i].Disk == "": // an OSD keeps using its file after that was deleted
		if disks = sys.disksOfStore(filepath.Dir(store)); len(disks) == 0 {
			disks = sys.disksOfStore(oi.Dir)
		}
	default:
		if disks = sys.disksOfStore(own[i].Disk); len(disks) == 0 { // the OSD has that whole disk, which is gone
			disks = []string{own[i].Disk}
		}
	}
	return append(disks, sys.disksOfStore(filepath.Join(filepath.Dir(store), config.DBLink))...)
}
