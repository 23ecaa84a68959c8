package command

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// Start starts a program that outlives its parent. The program runs in its own session with no stdin. Its stdout and stderr go to output,
// which may be nil. It inherits the given files as descriptors 3 and up. The caller must call Wait, so that the program is reaped if it
// exits first.
//
// The working directory is / unless c.Dir is set, so the program keeps no file system busy and does not depend on the caller's directory.
// The environment is this process's plus c.Env. Inherited CEPH_* variables are removed, because a user's CEPH_CONF or CEPH_ARGS would point
// a daemon at the wrong configuration.
func Start(c Cmd, output *os.File, files ...*os.File) (*os.Process, error) {
	cmd := exec.Command(c.Name, c.Args...) //nolint:noctx // the program must outlive the context
	cmd.Dir = cmp.Or(c.Dir, "/")
	cmd.Env = append(withoutCeph(os.Environ()), c.Env...)
	if output != nil {
		cmd.Stdout, cmd.Stderr = output, output
	}
	cmd.ExtraFiles = files
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", c, err)
	}
	raiseOpenFileLimit(cmd.Process.Pid)
	awaitCommandLine(cmd.Process.Pid)
	return cmd.Process, nil
}

// awaitCommandLine waits until a new child has its command line, or has exited. The parent learns of a successful execve(2) before the
// kernel has set that line, so a search for the daemon would miss it, and a stop would leave it running.
func awaitCommandLine(pid int) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second) // the program's disk may hang
	defer cancel()
	_ = wait.Until(ctx, time.Millisecond, func() (bool, error) {
		if line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); err != nil || len(line) > 0 {
			return true, err
		}
		var exit unix.Siginfo
		err := unix.Waitid(unix.P_PID, pid, &exit, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
		return exit.Signo != 0, err
	})
}

// openFiles is a daemon's limit of open files, as in Ceph's systemd units. It is not higher because some programs iterate over all possible
// descriptors.
const openFiles = 1 << 20

// raiseOpenFileLimit lets a process open as many files as its hard limit allows. Login shells and systemd set a soft limit of 1024, which
// an OSD with many clients exhausts.
func raiseOpenFileLimit(pid int) {
	var limit unix.Rlimit
	if unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &limit) != nil || limit.Cur >= min(limit.Max, openFiles) {
		return
	}
	limit.Cur = min(limit.Max, openFiles)
	_ = unix.Prlimit(pid, unix.RLIMIT_NOFILE, &limit, nil) // the process may have exited
}

func withoutCeph(environ []string) []string {
	var kept []string
	for _, pair := range environ {
		if !strings.HasPrefix(pair, "CEPH_") {
			kept = append(kept, pair)
		}
	}
	return kept
}

// Become replaces this process with a program. As in Start, the program gets a daemon's environment and open file limit. Become returns
// only on failure.
func Become(c Cmd) error {
	path, err := exec.LookPath(c.Name)
	if err != nil {
		return fmt.Errorf("start %s: %w", c, err)
	}
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err == nil {
		limit.Cur = min(limit.Max, openFiles)
		_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit) // never above the hard limit
	}
	argv := append([]string{c.Name}, c.Args...)
	return fmt.Errorf("start %s: %w", c, syscall.Exec(path, argv, append(withoutCeph(os.Environ()), c.Env...)))
}
