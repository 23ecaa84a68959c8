// Package osdfile finds and restores the file of a running OSD after it was moved, deleted or replaced by a copy. The OSD keeps writing to
// the file that it has opened, so those writes would be gone when it next starts.
//
// Invariant: Restore deletes no file of the user, and stops the OSD only after a complete copy is at the OSD's path.
//
// It imports no service.
package osdfile

import (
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

// Find checks the store of a process: the regular file that it has opened for direct I/O, as BlueStore always does. It returns nil if that
// file is at the given path, or if the process has no such file.
func Find(pid int, path string) *Stray {
	dir := filepath.Join("/proc", strconv.Itoa(pid))
	open, _ := os.ReadDir(filepath.Join(dir, "fd")) // the process may have exited
	for _, fd := range open {
		link := filepath.Join(dir, "fd", fd.Name())
		info, err := os.Stat(link)
		if err != nil || !info.Mode().IsRegular() || !isDirectIO(filepath.Join(dir, "fdinfo", fd.Name())) {
			continue
		}
		stray := &Stray{owner: pid, descriptor: link, info: info}
		if stray.isAt(path) {
			return nil
		}
		if name, err := os.Readlink(link); err == nil && stray.isAt(name) {
			stray.MovedTo = name
		}
		return stray
	}
	return nil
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
