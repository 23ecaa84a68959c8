package disk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// path returns the device's node below /dev; the kernel writes '/' in names as '!'.
func (s *Scanner) path(name string) string {
	return filepath.Join(s.cfg.Root, "dev", strings.ReplaceAll(name, "!", "/"))
}

// open opens the device and checks that it is the same device that sysfs described, because the name may have been reassigned to another
// disk since then.
func (s *Scanner) open(f *facts, flags int) (*os.File, error) {
	return s.openFor(f, os.O_RDONLY|unix.O_NONBLOCK|flags)
}

func (s *Scanner) openFor(f *facts, flags int) (*os.File, error) {
	var file *os.File
	var err error
	if flags&unix.O_EXCL != 0 {
		file, err = filelock.OpenDevice(s.path(f.Name), flags)
	} else {
		file, err = os.OpenFile(s.path(f.Name), flags, 0)
	}
	if err != nil {
		return nil, err
	}
	var stat unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &stat); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	switch stat.Mode & unix.S_IFMT {
	case unix.S_IFBLK:
		if now := fmt.Sprintf("%d:%d", unix.Major(stat.Rdev), unix.Minor(stat.Rdev)); now != f.Device {
			return nil, errors.Join(fmt.Errorf("%s is device %s, expected %s", file.Name(), now, f.Device), file.Close())
		}
	case unix.S_IFREG:
		if !s.cfg.Images {
			return nil, errors.Join(fmt.Errorf("%s is a file", file.Name()), file.Close())
		}
	default:
		return nil, errors.Join(fmt.Errorf("%s is not a block device", file.Name()), file.Close())
	}
	return file, nil
}

// openDirect opens a device for reads that bypass the page cache, if its driver supports that.
func (s *Scanner) openDirect(f *facts) (*os.File, error) {
	file, err := s.open(f, unix.O_DIRECT)
	if errors.Is(err, unix.EINVAL) {
		return s.open(f, 0)
	}
	return file, err
}

// read probes the contents of the device. It only reads devices that may be disks, because a CD drive or a dead network device may hang.
func (s *Scanner) read(e *scanBuffers, f *facts) {
	if f.driver == "" || f.hidden || f.Size == 0 {
		return
	}
	file, err := s.openDirect(f)
	if err != nil {
		f.failedChecks = append(f.failedChecks, fmt.Sprintf("open it: %v", err))
		return
	}
	defer file.Close()
	size, err := file.Seek(0, io.SeekEnd)
	switch {
	case err != nil:
		f.failedChecks = append(f.failedChecks, fmt.Sprintf("read its size: %v", err))
		return
	case storage.Bytes(size) != f.Size:
		f.failedChecks = append(f.failedChecks, fmt.Sprintf("its size is inconsistent: sysfs reports %s, but the device reports %s",
			f.Size, storage.Bytes(size)))
	}
	e.reader.file, e.reader.size = file, size
	f.Contents, err = e.prober.Probe(&e.reader, size)
	if err != nil {
		f.failedChecks = append(f.failedChecks, strings.ReplaceAll(err.Error(), "\n", "; "))
	}
}

// probeExclusive detects users of the disk that no other check can see. It briefly opens the disk exclusively and locks it. The open fails
// while a file system, swap, md, LVM or another exclusive user holds the disk. Only disks that appear to be free are tested, so the probe
// never interferes with a daemon that is starting on its own disk.
func (s *Scanner) probeExclusive(f *facts) {
	file, err := s.open(f, unix.O_EXCL)
	if errors.Is(err, unix.EBUSY) {
		f.busy = "it is opened exclusively by a process or by a mount in another namespace"
		return
	}
	if err != nil {
		f.failedChecks = append(f.failedChecks, fmt.Sprintf("open it exclusively: %v", err))
		return
	}
	lock := filelock.Wrap(file)
	defer lock.Close()
	err = lock.TryLock(filelock.Shared)
	if errors.Is(err, fault.Busy) {
		f.busy = "another process has locked it (flock)"
	} else if err != nil {
		f.failedChecks = append(f.failedChecks, fmt.Sprintf("lock it: %v", err))
	}
}
