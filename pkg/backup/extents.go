package backup

import (
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
)

// The structures and constants of FS_IOC_FIEMAP and FS_IOC_GETFLAGS, from linux/fiemap.h and linux/fs.h.
type (
	fiemapExtent struct {
		logical, physical, length uint64
		_                         [2]uint64
		flags                     uint32
		_                         [3]uint32
	}
	fiemap struct {
		start, length        uint64
		_, mapped, wanted, _ uint32
		extents              [128]fiemapExtent
	}
)

const (
	ioctlFiemap = 0xc020660b

	extentLast      = 0x1
	extentUnwritten = 0x800
	extentMerged    = 0x1000
	extentShared    = 0x2000

	fileJournalsData = 0x4000
)

// extentReader finds the places of files on their block device.
type extentReader struct{ request fiemap }

// read calls each for every extent of a file. It reports false if the file's data may be elsewhere too: in its inode or in the journal.
func (r *extentReader) read(name string, each func(fiemapExtent)) (complete bool, err error) {
	fd, err := unix.Open(name, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return false, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	defer unix.Close(fd)
	flags, failed := unix.IoctlGetUint32(fd, unix.FS_IOC_GETFLAGS)
	complete = failed == nil && flags&fileJournalsData == 0
	for start := uint64(0); ; {
		q := &r.request
		q.start, q.length, q.mapped, q.wanted = start, math.MaxUint64-start, 0, uint32(len(q.extents))
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), ioctlFiemap, uintptr(unsafe.Pointer(q))) //nolint:gosec // no wrapper exists
		if errno != 0 {
			return false, nil
		}
		for _, e := range q.extents[:q.mapped] {
			complete = complete && e.flags&^(extentLast|extentUnwritten|extentMerged|extentShared) == 0
			start = e.logical + e.length
			each(e)
		}
		if q.mapped == 0 || q.extents[q.mapped-1].flags&extentLast != 0 {
			return complete, nil
		}
	}
}

// follows reports whether two extents could be one. A kernel may report them either way.
func (e fiemapExtent) follows(before fiemapExtent) bool {
	return e.logical == before.logical+before.length && e.physical == before.physical+before.length &&
		(e.flags^before.flags)&extentUnwritten == 0
}

// journalsData reports whether ext4 writes the data of all files to its journal first. The replay in the snapshot's clone then changes
// blocks that Ceph does not list.
func journalsData(root string) bool {
	mounts, _ := mountinfo.GetMounts(mountinfo.SingleEntryFilter(pathid.Resolve(root))) // without the list, the files' flags still count
	return slices.ContainsFunc(mounts, func(m *mountinfo.Info) bool {
		options := strings.Split(m.VFSOptions, ",")
		device, _ := os.Readlink("/sys/dev/block/" + deviceNumber(m))
		all, _ := os.ReadFile(filepath.Join("/proc/fs/ext4", filepath.Base(device), "options")) // this has the superblock's defaults too
		return slices.Contains(append(options, strings.Fields(string(all))...), JournalsDataOption)
	})
}

func deviceNumber(m *mountinfo.Info) string {
	return strconv.Itoa(m.Major) + ":" + strconv.Itoa(m.Minor)
}

// JournalsDataOption is the mount option with which the changes of an ext4 volume cannot be found.
const JournalsDataOption = "data=journal"
