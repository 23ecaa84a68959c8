package cli

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// fileSteps are the system calls that rename, remove, truncate or sync files.
var fileSteps = map[uint64]bool{
	unix.SYS_RENAMEAT: true, unix.SYS_RENAMEAT2: true, unix.SYS_UNLINKAT: true, unix.SYS_FTRUNCATE: true, unix.SYS_FSYNC: true,
}

// runKilled runs a command and sends it SIGKILL just before the given step, counted from 1. It returns false if the command exited earlier.
func runKilled(t *testing.T, cmd *exec.Cmd, step int) (killed bool) {
	t.Helper()
	runtime.LockOSThread() // ptrace calls must all come from one thread
	defer runtime.UnlockOSThread()
	var logged bytes.Buffer
	output, err := os.CreateTemp(t.TempDir(), "said")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = output.Close() }()
	cmd.Stdout, cmd.Stderr = output, output
	tracee := startTraced(t, cmd)
	var status unix.WaitStatus
	for {
		thread, err := unix.Wait4(-tracee, &status, unix.WALL, nil)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			t.Fatal(err)
		case thread == tracee && (status.Exited() || status.Signaled()):
			if _, err := output.Seek(0, 0); err == nil {
				_, _ = logged.ReadFrom(output)
			}
			if !killed && status.ExitStatus() != 0 {
				t.Fatalf("it failed: %s", logged.String())
			}
			return killed
		case !status.Stopped():
			continue // another thread has exited
		}
		signal := int(status.StopSignal())
		switch {
		case signal == int(unix.SIGTRAP)|0x80: // system call entry or exit
			signal = 0
			if fileSteps[enters(thread)] {
				step--
			}
		case signal == int(unix.SIGTRAP) || signal == int(unix.SIGSTOP): // a new thread
			signal = 0
		}
		if step == 0 && !killed {
			killed = true
			if err := unix.Kill(tracee, unix.SIGKILL); err != nil {
				t.Fatal(err)
			}
			continue
		}
		_ = unix.PtraceSyscall(thread, signal) // the thread may have exited
	}
}

func startTraced(t *testing.T, cmd *exec.Cmd) (pid int) {
	t.Helper()
	cmd.SysProcAttr = &syscall.SysProcAttr{Ptrace: true, Setpgid: true}
	if err := cmd.Start(); err != nil {
		tier.Missing(t, "needs ptrace: "+err.Error())
	}
	tracee := cmd.Process.Pid
	var status unix.WaitStatus
	if _, err := unix.Wait4(tracee, &status, 0, nil); err != nil {
		t.Fatal(err)
	}
	if err := unix.PtraceSetOptions(tracee, unix.PTRACE_O_TRACESYSGOOD|unix.PTRACE_O_TRACECLONE|unix.PTRACE_O_EXITKILL); err != nil {
		t.Fatal(err)
	}
	_ = unix.PtraceSyscall(tracee, 0)
	return tracee
}

// enters returns the system call that a thread is entering, or an invalid number if the thread is returning from one.
func enters(thread int) uint64 {
	const getSyscallInfo, entry = 0x420e, 1 // ptrace(2), PTRACE_GET_SYSCALL_INFO
	var info struct {
		op      uint8
		_       [3]uint8
		_       uint32
		_, _    uint64
		number  uint64
		_       [6]uint64
		_, _, _ uint64
	}
	_, _, failed := unix.Syscall6(unix.SYS_PTRACE, getSyscallInfo, uintptr(thread), unsafe.Sizeof(info), uintptr(unsafe.Pointer(&info)), 0, 0)
	if failed != 0 || info.op != entry {
		return 1 << 63
	}
	return info.number
}
