package osfile

import (
	"crypto/rand"
	"errors"
	"math"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/windows"
)

// NonBlock is 0, because Windows directories contain no FIFOs or devices that could block an open.
const NonBlock = 0

// MovesOpenFiles reports whether a file can be renamed or removed while it is open.
const MovesOpenFiles = false

// LockRange takes no lock and reports true: hypervisors on Windows deny write access when they open an image.
func LockRange(_ *os.File, _, _ int64) bool { return true }

// UnlockRange does nothing.
func UnlockRange(_ *os.File, _, _ int64) {}

// Extent reports whether a file has data or a hole at an offset, and where that ends. If the system cannot tell, everything is data.
func Extent(file *os.File, off int64) (data bool, end int64, err error) {
	type allocatedRange struct{ offset, length int64 }
	query, first := allocatedRange{off, math.MaxInt64 - off}, allocatedRange{}
	var returned uint32
	const size = uint32(unsafe.Sizeof(query))
	err = windows.DeviceIoControl(windows.Handle(file.Fd()), windows.FSCTL_QUERY_ALLOCATED_RANGES,
		(*byte)(unsafe.Pointer(&query)), size, (*byte)(unsafe.Pointer(&first)), size, &returned, nil)
	switch {
	case err == nil && returned == 0:
		return false, math.MaxInt64, nil
	case err != nil && !errors.Is(err, windows.ERROR_MORE_DATA), returned < size, first.offset+first.length <= off:
		return true, math.MaxInt64, nil
	case first.offset > off:
		return false, first.offset, nil
	}
	return true, first.offset + first.length, nil
}

// MakeSparse lets a file have holes, if its file system supports them.
func MakeSparse(file *os.File) {
	var returned uint32
	_ = windows.DeviceIoControl(windows.Handle(file.Fd()), windows.FSCTL_SET_SPARSE, nil, 0, nil, 0, &returned, nil)
}

// TempDir is the directory for large temporary files.
func TempDir() string { return os.TempDir() }

// CreateUnnamed creates a file that disappears when it is closed, or when the process dies.
func CreateUnnamed(dir string) (*os.File, error) {
	path := filepath.Join(dir, ".holdfast-unpack-"+rand.Text())
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL|windows.O_FILE_FLAG_DELETE_ON_CLOSE, 0o600)
	if err == nil {
		MakeSparse(file)
	}
	return file, err
}

// CanCreate returns an error if this user cannot create files in a directory.
func CanCreate(dir string) error {
	file, err := CreateUnnamed(dir)
	if err != nil {
		return err
	}
	return file.Close()
}

// IsFull reports whether a write failed for lack of space.
func IsFull(err error) bool {
	return errors.Is(err, windows.ERROR_DISK_FULL) || errors.Is(err, windows.ERROR_HANDLE_DISK_FULL)
}

// Usage returns 0, because the space that a file takes is not known.
func Usage(os.FileInfo) int64 { return 0 }

// FreeSpace returns the bytes that are available to this user in a directory.
func FreeSpace(dir string) (bytes int64, known bool) {
	var free uint64
	name, err := windows.UTF16PtrFromString(dir)
	if err != nil || windows.GetDiskFreeSpaceEx(name, &free, nil, nil) != nil {
		return 0, false
	}
	return int64(min(free, math.MaxInt64)), true
}

// RenameNew renames a closed file, and returns fs.ErrExist if the new name is taken.
func RenameNew(from, to string) error {
	old, err := windows.UTF16PtrFromString(from)
	if err != nil {
		return err
	}
	name, err := windows.UTF16PtrFromString(to)
	if err != nil {
		return err
	}
	return windows.MoveFileEx(old, name, windows.MOVEFILE_WRITE_THROUGH)
}

// Umask returns 0, because new files inherit their permissions from the directory.
func Umask() os.FileMode { return 0 }

// CopyOwner does nothing: a new file inherits the permissions of its folder.
func CopyOwner(*os.File, os.FileInfo) {}

// HasWriter reports whether a file is open for writing, also by this process. Windows then refuses a reader that shares only reading.
func HasWriter(path string) bool {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return false
	}
	const share = windows.FILE_SHARE_READ | windows.FILE_SHARE_DELETE
	handle, err := windows.CreateFile(name, windows.GENERIC_READ, share, nil, windows.OPEN_EXISTING, 0, 0)
	if err == nil {
		_ = windows.CloseHandle(handle)
	}
	return errors.Is(err, windows.ERROR_SHARING_VIOLATION)
}
