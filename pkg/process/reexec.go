package process

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/poll"
)

// Ceph's managers and metadata servers restart by executing themselves, for example after `ceph mgr fail`. During execve(2), /proc shows
// a zombie or an empty command line, although the process has not exited.

// execTimeout limits the wait for execve(2), because a process that hangs in the kernel while it exits looks the same.
const execTimeout = 2 * time.Second

// runs reports whether the process still runs with its command line.
func (p Process) runs() (runs bool) {
	awaitExec(func() bool {
		now, err := Identify(p.PID)
		runs = err == nil && now.Same(p)
		return err == nil && (now.Boot != p.Boot || now.Start != p.Start || !slices.Equal(now.Args, []string{""})) ||
			hasExited(p.PID) || wasKilled(p.PID)
	})
	return runs
}

// runsWith is like runs, but also requires seesSameDir. That fails if an execve(2) has just started, so it is repeated.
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

// wasKilled reports whether SIGKILL was sent to a process. The signal stays pending for the whole process (proc(5), ShdPnd) until its last
// thread is gone. An execve(2) kills the other threads too, but signals each of them separately.
func wasKilled(pid int) bool {
	status, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "status"))
	if err != nil {
		return false
	}
	for line := range strings.Lines(string(status)) {
		if mask, ok := strings.CutPrefix(line, "ShdPnd:"); ok {
			pending, err := strconv.ParseUint(strings.TrimSpace(mask), 16, 64)
			return err == nil && pending&(1<<(unix.SIGKILL-1)) != 0
		}
	}
	return false
}
