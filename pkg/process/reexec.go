package process

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/poll"
)

// Ceph's managers and metadata servers restart by executing themselves, for example after `ceph mgr fail`. During execve(2), /proc shows
// a zombie or an empty command line, although the process has not exited.

// execTimeout limits the wait for execve(2), because a killed process that hangs in the kernel looks the same.
const execTimeout = 2 * time.Second

// runs reports whether the process still runs with its command line.
func (p Process) runs() (runs bool) {
	awaitExec(func() bool {
		now, err := Identify(p.PID)
		runs = err == nil && now.Same(p)
		return err == nil && (now.Boot != p.Boot || now.Start != p.Start || !slices.Equal(now.Args, []string{""})) || hasExited(p.PID)
	})
	return runs
}

// runsWith is like runs, but also requires seesSameDir. That fails if an execve(2) has just begun, so it is repeated.
func (p Process) runsWith(dir string) (same bool) {
	tries := 0
	awaitExec(func() bool {
		if tries++; tries > 5 || !p.runs() {
			return true
		}
		same = seesSameDir(p.PID, dir)
		return same
	})
	return same
}

// awaitExec polls until the result is known, or execTimeout has passed.
func awaitExec(known func() bool) {
	ctx, cancel := context.WithTimeout(context.Background(), execTimeout)
	defer cancel()
	_ = poll.Until(ctx, time.Millisecond, func() (bool, error) { return known(), nil }) // after the timeout, the last result counts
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
