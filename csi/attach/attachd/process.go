package attachd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	processes "github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// process identifies a running program. The kernel reuses PIDs, so the struct also holds the start time (clock ticks since boot, proc(5)
// field 22) and the boot ID.
type process struct {
	PID   int    `json:"pid"`
	Start uint64 `json:"start"`
	Boot  string `json:"boot"`
	Name  string `json:"name"` // argv[0]
}

// launch starts argv in a new session, and appends its output to logPath. The child inherits the secrets as file descriptors from 3 on
// (keyPath, unlockPath). The child may outlive this process.
func launch(argv []string, secrets [][]byte, logPath string) (process, error) {
	var files []*os.File
	for _, content := range secrets {
		f, err := memfd(content)
		if err != nil {
			return process{}, err
		}
		defer f.Close()
		files = append(files, f)
	}
	log, err := os.OpenFile(logPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return process{}, fmt.Errorf("open log: %w", err)
	}
	defer log.Close()
	c := command.Cmd{Name: argv[0], Args: argv[1:], Dir: "/", Env: []string{"LC_ALL=C.UTF-8"}}
	child, err := command.Start(c, log, files...)
	if errors.Is(err, exec.ErrNotFound) {
		return process{}, fault.As(fault.Unsupported, err)
	}
	if err != nil {
		return process{}, err
	}
	p := process{PID: child.Pid, Name: argv[0], Boot: bootID()}
	p.Start, _, _ = processes.State(p.PID)
	// During execve(2) a process briefly has no arguments, even after Start has returned. A check of its arguments would then take it for
	// another program.
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = wait.Until(ctx, time.Millisecond, func() (bool, error) {
		_, state, err := processes.State(p.PID)
		return p.alive() || state == 'Z' || err != nil, nil
	})
	go func() { _, _ = child.Wait() }() // stops with the helper or with this process
	return p, nil
}

// keyPath is the path from which a helper reads its keyring, and unlockPath is the path of an encrypted image's passphrase.
const (
	keyPath    = "/proc/self/fd/3"
	unlockPath = "/proc/self/fd/4"
)

// memfd returns a sealed file in memory with the given content.
func memfd(content []byte) (*os.File, error) {
	fd, err := unix.MemfdCreate("keyring", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return nil, fmt.Errorf("create an in-memory file: %w", err)
	}
	f := os.NewFile(uintptr(fd), "keyring")
	if _, err := f.Write(content); err != nil {
		f.Close()
		return nil, fmt.Errorf("write an in-memory file: %w", err)
	}
	seals := unix.F_SEAL_WRITE | unix.F_SEAL_GROW | unix.F_SEAL_SHRINK | unix.F_SEAL_SEAL
	if _, err := unix.FcntlInt(f.Fd(), unix.F_ADD_SEALS, seals); err != nil {
		f.Close()
		return nil, fmt.Errorf("seal an in-memory file: %w", err)
	}
	return f, nil
}

// alive reports whether the process still runs; a zombie does not.
func (p process) alive() bool {
	if p.PID <= 1 {
		return false
	}
	now, err := processes.Identify(p.PID)
	return err == nil && now.Boot == p.Boot && now.Start == p.Start && now.Args[0] == p.Name
}

// wait returns when the process has exited or ctx is done.
func (p process) wait(ctx context.Context) error {
	return wait.Until(ctx, 20*time.Millisecond, func() (bool, error) {
		return !p.alive(), nil
	})
}

// stop signals the process and waits for its exit. If ctx is done first, the process keeps running.
func (p process) stop(ctx context.Context, signal syscall.Signal) error {
	if !p.alive() {
		return nil
	}
	if err := unix.Kill(p.PID, signal); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("signal %s (pid %d): %w", p.Name, p.PID, err)
	}
	if err := p.wait(ctx); err != nil { // no %w: the timeout must not be mistaken for a slow cluster
		return fault.New(fault.Busy, "%s (pid %d) did not exit: %v", p.Name, p.PID, err)
	}
	return nil
}

// bootID identifies the current boot. It returns "" if the kernel has no boot ID.
func bootID() string {
	boot, _ := processes.Boot()
	return boot
}

// find searches for a helper by its command line: name is argv[0], and dir appears in an argument. This handles a crash after a helper
// started and before its pid was recorded.
func find(name, dir string) (process, bool) {
	list, err := processes.All(dir, func(p processes.Process) bool {
		return p.Args[0] == name && slices.ContainsFunc(p.Args, func(arg string) bool { return strings.Contains(arg, dir+"/") })
	})
	if err != nil || len(list) == 0 {
		return process{}, false
	}
	return process{PID: list[0].PID, Start: list[0].Start, Boot: list[0].Boot, Name: name}, true
}
