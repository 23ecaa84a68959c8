package process

import (
	"errors"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// Ceph's managers and metadata servers restart by executing themselves, for example after `ceph mgr fail`. During execve(2), /proc shows
// a zombie or an empty command line, although the process has not exited.

// execTimeout limits the wait for execve(2), because a killed process that hangs in the kernel looks the same.
const execTimeout = 2 * time.Second

// runs reports whether the process still runs with its command line.
func (p Process) runs() bool {
	for deadline := time.Now().Add(execTimeout); ; time.Sleep(time.Millisecond) {
		now, err := Identify(p.PID)
		if err == nil && (now.Boot != p.Boot || now.Start != p.Start || !slices.Equal(now.Args, []string{""})) {
			return now.Same(p)
		}
		if hasExited(p.PID) || time.Now().After(deadline) {
			return false
		}
	}
}

// runsWith is like runs, but also requires seesSameDir. That fails if an execve(2) has just begun, so it is repeated.
func (p Process) runsWith(dir string) bool {
	for try := 0; try < 5 && p.runs(); try++ {
		if seesSameDir(p.PID, dir) {
			return true
		}
		time.Sleep(time.Millisecond)
	}
	return false
}

// hasExited reports whether all threads of a process are known to have exited.
func hasExited(pid int) bool {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return errors.Is(err, unix.ESRCH)
	}
	defer unix.Close(fd)
	ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	return err == nil && ready > 0
}
