package process

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// Ceph's managers and metadata servers restart by executing themselves, for example after `ceph mgr fail`. During execve(2), /proc shows
// a zombie or an empty command line, although the process has not exited.

// execTimeout limits the wait for execve(2), because a process that hangs in the kernel after exit(0) looks the same.
const execTimeout = 2 * time.Second

// runs reports whether the process still runs with its command line. The only error is a shortage in this process.
func (p Process) runs() (runs bool, shortage error) {
	awaitExec(func() bool {
		now, err := Identify(p.PID)
		if isShortage(err) {
			shortage = err
			return true
		}
		runs = err == nil && now.Same(p)
		return err == nil && (now.Boot != p.Boot || now.Start != p.Start || !slices.Equal(now.Args, []string{""})) ||
			hasExited(p.PID) || isFailing(p.PID)
	})
	return runs, shortage
}

// runsWith is like runs, but also requires seesSameDir. That fails if an execve(2) has just started, so it is repeated.
func (p Process) runsWith(dir string) (same bool, err error) {
	tries := 0
	awaitExec(func() bool {
		if tries++; tries > 5 {
			return true
		}
		var runs bool
		if runs, err = p.runs(); !runs {
			return true
		}
		same, err = seesSameDir(p.PID, dir)
		return same || err != nil
	})
	return same, err
}

// awaitExec polls until the result is known, or execTimeout has passed.
func awaitExec(known func() bool) {
	ctx, cancel := context.WithTimeout(context.Background(), execTimeout)
	defer cancel()
	_ = wait.Until(ctx, time.Millisecond, func() (bool, error) { return known(), nil }) // after the timeout, the last result counts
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

// isFailing reports whether a process has been killed, has crashed or exits with an error. It may take any time to finish, for example if
// a thread hangs on a dead disk. The threads that an execve(2) removes have the exit code 0. A stopped process shows its signal there.
func isFailing(pid int) bool {
	const exitCode = 52 - 3 // proc(5)
	fields, err := statFields(pid)
	return err == nil && len(fields) > exitCode && fields[exitCode] != "0" && !strings.EqualFold(fields[0], "T")
}
