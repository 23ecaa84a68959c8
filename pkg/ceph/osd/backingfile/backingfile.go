// Package backingfile finds and restores the file of a running OSD after it was moved, deleted or replaced by a copy. The OSD keeps writing
// to the file that it has opened, so those writes would be gone when it next starts. It also enlarges the file of an OSD that
// has no space left.
//
// Invariants: Restore deletes no file of the user, and stops the OSD only after a complete copy is at the OSD's path. During the copy that
// path is empty, so an OSD that dies cannot restart on an outdated file.
//
// It imports no service.
package backingfile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"

	"golang.org/x/sys/unix"
)

// Stray is the file to which a running OSD writes, if that file is no longer at the OSD's path.
type Stray struct {
	MovedTo string // "" if the file was deleted

	owner      int
	descriptor string // below /proc
	info       os.FileInfo
}

// Find returns the store of a process if it is not at the given path. It returns nil if the store is there, or if the process has none.
func Find(pid int, path string) (*Stray, error) {
	store, err := storeOf(pid)
	if store == nil || store.isAt(path) {
		return nil, err
	}
	if name, err := os.Readlink(store.descriptor); err == nil && store.isAt(name) {
		store.MovedTo = name
	}
	return store, nil
}

// Uses reports whether a process has opened the file at the given path as its store.
func Uses(pid int, path string) (bool, error) {
	store, err := storeOf(pid)
	return store != nil && store.isAt(path), err
}

// storeOf returns the regular file that a process has opened for direct I/O, as BlueStore always does, or nil.
func storeOf(pid int) (*Stray, error) {
	dir := filepath.Join("/proc", strconv.Itoa(pid))
	open, err := os.ReadDir(filepath.Join(dir, "fd"))
	if err != nil {
		return nil, ignoreGone(err)
	}
	var unknown error
	for _, fd := range open {
		link := filepath.Join(dir, "fd", fd.Name())
		info, err := os.Stat(link)
		if err != nil {
			unknown = cmp.Or(unknown, ignoreGone(err))
		} else if info.Mode().IsRegular() && isDirectIO(filepath.Join(dir, "fdinfo", fd.Name())) {
			return &Stray{owner: pid, descriptor: link, info: info}, nil
		}
	}
	return nil, unknown
}

// ignoreGone returns nil if the process has exited or closed the file.
func ignoreGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESRCH) {
		return nil
	}
	return fmt.Errorf("list the OSD's open files: %w", err)
}

func (s *Stray) isAt(path string) bool {
	info, err := os.Stat(path)
	return err == nil && os.SameFile(s.info, info)
}

var openFlags = regexp.MustCompile(`(?m)^flags:\s*([0-7]+)$`) // proc_pid_fdinfo(5)

func isDirectIO(fdinfo string) bool {
	data, _ := os.ReadFile(fdinfo) // the file may have been closed
	match := openFlags.FindSubmatch(data)
	if match == nil {
		return false
	}
	flags, err := strconv.ParseInt(string(match[1]), 8, 64)
	return err == nil && flags&unix.O_DIRECT != 0
}
