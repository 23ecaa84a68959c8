// Package process finds, opens and stops the processes of daemons. It is the only package that searches for processes by their command
// lines. Invariant: a process counts as a daemon only if the daemon's directory path resolves to the same directory in that process as in
// this one. This matters because a process in a container may have the same command line but belong to another cluster.
package process

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Process identifies a process by boot, start time and command line, because the kernel reuses pids.
type Process struct {
	PID   int      `json:"pid"`
	Boot  string   `json:"boot"`
	Start uint64   `json:"start_ticks"` // clock ticks since boot (proc(5), stat field 22)
	Args  []string `json:"args"`
}

// State returns a process's start time, as in Process.Start, and its state ('Z' for a zombie). It returns fault.NotFound if the process is
// gone.
func State(pid int) (start uint64, state byte, err error) {
	fields, err := statFields(pid)
	if err != nil {
		return 0, 0, err
	}
	if start, err = strconv.ParseUint(fields[19], 10, 64); err != nil {
		return 0, 0, fmt.Errorf("read start time of process %d: %w", pid, err)
	}
	return start, fields[0][0], nil
}

// statFields returns at least 20 fields of /proc/PID/stat, starting with the third.
func statFields(pid int) ([]string, error) {
	stat, err := readProc(pid, "stat")
	if err != nil {
		return nil, err
	}
	// The second field is the name in parentheses, which may contain any character. So count the fields from the last closing parenthesis.
	end := bytes.LastIndexByte(stat, ')')
	fields := strings.Fields(string(stat[end+1:]))
	if end < 0 || len(fields) < 20 {
		return nil, fmt.Errorf("read state of process %d: %q does not match proc(5)", pid, stat)
	}
	return fields, nil
}

// readProc reads a file of a process. It returns fault.NotFound if the process is gone or hidden.
func readProc(pid int, name string) ([]byte, error) {
	data, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), name))
	switch {
	case isShortage(err):
		return nil, fmt.Errorf("inspect process %d: %w", pid, err)
	case err != nil:
		return nil, fault.New(fault.NotFound, "process %d no longer exists", pid)
	}
	return data, nil
}

// isShortage reports whether an error is a lack of file descriptors or memory, which is unrelated to the inspected process.
func isShortage(err error) bool {
	return errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) || errors.Is(err, unix.ENOMEM)
}

// Boot returns the ID of the current boot (random(4)).
func Boot() (string, error) {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", fmt.Errorf("read boot id: %w", err)
	}
	return strings.TrimSpace(string(boot)), nil
}

// Identify reads a process's identity from /proc. It returns fault.NotFound if the process has exited or is a zombie.
func Identify(pid int) (Process, error) {
	start, state, err := State(pid)
	if err != nil {
		return Process{}, err
	}
	cmdline, err := readProc(pid, "cmdline")
	if err != nil {
		return Process{}, err
	}
	if state == 'Z' || state == 'X' {
		return Process{}, fault.New(fault.NotFound, "process %d no longer exists", pid)
	}
	boot, err := Boot()
	if err != nil {
		return Process{}, err
	}
	args := strings.Split(strings.TrimSuffix(string(cmdline), "\x00"), "\x00")
	return Process{PID: pid, Boot: boot, Start: start, Args: args}, nil
}

// Program returns the file that the process was started from, and whether that file has been removed or replaced since. The path is empty
// if the process has exited.
func (p Process) Program() (path string, replaced bool) {
	link := filepath.Join("/proc", strconv.Itoa(p.PID), "exe")
	path, err := os.Readlink(link)
	if err != nil {
		return "", false
	}
	path = strings.TrimSuffix(path, deletedSuffix)
	runs, err := os.Stat(link) // reaches the running file even if it was unlinked
	if err != nil {
		return "", false
	}
	now, err := os.Stat(path)
	return path, err != nil || !os.SameFile(runs, now)
}

// deletedSuffix is what the kernel appends to the path of a file that is gone; proc(5), /proc/pid/exe.
const deletedSuffix = " (deleted)"

// Same reports whether both values identify the same process.
func (p Process) Same(other Process) bool {
	return p.PID == other.PID && p.Boot == other.Boot && p.Start == other.Start && slices.Equal(p.Args, other.Args)
}

// Age returns for how long the process has been running; clock ticks are 1/100 s on
// every Linux that Go runs on (sysconf(_SC_CLK_TCK)).
func (p Process) Age() time.Duration {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &now); err != nil {
		return 0
	}
	return time.Duration(now.Nano()) - time.Duration(p.Start)*10*time.Millisecond
}

// Find returns the running process of a daemon. It prefers the process that Record saved. Otherwise it searches for a process with exactly
// the daemon's command line, because the parent may have died before calling Record. Find returns fault.NotFound if there is no such
// process.
func Find(record string, cmd command.Cmd) (Process, error) {
	dir := filepath.Dir(record)
	data, err := os.ReadFile(record)
	if err == nil {
		var recorded Process
		if json.Unmarshal(data, &recorded) == nil && recorded.PID > 0 {
			if runs, err := recorded.runsWith(dir); err != nil {
				return Process{}, err
			} else if runs {
				return recorded, nil
			}
		}
	} else if !errors.Is(err, os.ErrNotExist) {
		return Process{}, fmt.Errorf("read process record: %w", err)
	}
	list, err := Running(dir, cmd)
	if err != nil {
		return Process{}, err
	}
	if len(list) == 0 {
		return Process{}, fault.New(fault.NotFound, "no such process")
	}
	return list[0], nil
}

// Running returns the processes that have exactly this command line, and for which the path dir resolves to the same directory as it does
// for the calling process.
func Running(dir string, cmd command.Cmd) ([]Process, error) {
	want := append([]string{cmd.Name}, cmd.Args...)
	return All(dir, func(p Process) bool { return slices.Equal(p.Args, want) })
}

// All returns the processes for which match returns true. It omits any process for which the path dir resolves to a different directory
// than it does for the calling process.
func All(dir string, match func(Process) bool) ([]Process, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, fmt.Errorf("list processes: %w", err)
	}
	var list []Process
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		p, err := Identify(pid)
		same := false
		if err == nil && match(p) {
			same, err = seesSameDir(pid, dir)
		}
		if isShortage(err) {
			return nil, err
		}
		if same {
			list = append(list, p)
		}
	}
	return list, nil
}

// seesSameDir reports whether the path dir resolves to the same directory in the given process as in this process. A process in a container
// may have the same command line but belong to another cluster. Comparing mount namespaces is not enough, because each `ip netns exec`
// creates a new mount namespace in which dir is still the same directory. The result is false for a process that cannot be inspected.
// The only error is a shortage in this process.
func seesSameDir(pid int, dir string) (bool, error) {
	same, err := compareDirs(pid, dir)
	if isShortage(err) {
		return false, fmt.Errorf("inspect process %d: %w", pid, err)
	}
	return same, nil
}

func compareDirs(pid int, dir string) (same bool, _ error) {
	proc := filepath.Join("/proc", strconv.Itoa(pid))
	here, err := os.Readlink("/proc/self/ns/pid")
	if err != nil {
		return false, err
	}
	if existing, err := os.Readlink(filepath.Join(proc, "ns/pid")); err != nil || existing != here {
		return false, err
	}
	var ours, theirs unix.Stat_t
	if err := unix.Stat(dir, &ours); err != nil {
		return false, err
	}
	root, err := unix.Open(filepath.Join(proc, "root"), unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false, err
	}
	defer unix.Close(root)
	// Symlinks must be resolved in that process's root.
	fd, err := unix.Openat2(root, dir, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT})
	if err != nil {
		return false, err
	}
	defer unix.Close(fd)
	err = unix.Fstat(fd, &theirs)
	return err == nil && theirs.Dev == ours.Dev && theirs.Ino == ours.Ino, err
}

// Record saves the process's identity at path, for Find.
func (p Process) Record(path string) error {
	data, err := json.Marshal(p)
	if err != nil {
		return fmt.Errorf("encode process record: %w", err)
	}
	return durable.WriteFile(path, append(data, '\n'), 0o644)
}
