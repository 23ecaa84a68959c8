package process

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

const reexecVariable = "HOLDFAST_TEST_REEXEC"

func TestAProcessIsFoundWhileItExecutesItself(t *testing.T) {
	if os.Getenv(reexecVariable) != "" {
		runtime.LockOSThread() // often not the main thread, as in a manager
		t.Fatal(syscall.Exec("/proc/self/exe", os.Args, os.Environ()))
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), reexecVariable+"=1")
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = child.Wait() })
	p, err := Identify(child.Process.Pid)
	for deadline := time.Now().Add(time.Minute); err != nil && time.Now().Before(deadline); {
		p, err = Identify(child.Process.Pid)
	}
	p.Args = child.Args
	record, cmd := filepath.Join(t.TempDir(), "pid"), command.Cmd{Name: child.Args[0], Args: child.Args[1:]}
	if err := p.Record(record); err != nil {
		t.Fatal(err)
	}
	for i := range 2000 {
		if _, err := Find(record, cmd); err != nil {
			t.Fatalf("search %d: %v", i, err)
		}
		h, err := Open(p)
		if err != nil {
			t.Fatalf("open %d: %v", i, err)
		}
		h.Close()
	}
}

const idleVariable = "HOLDFAST_TEST_IDLE"

// startIdle starts a copy of the test that exits with the status 3 when input is closed. The copy does not return from startIdle.
func startIdle(t *testing.T) (child *exec.Cmd, p Process, input io.Closer) {
	t.Helper()
	if os.Getenv(idleVariable) != "" {
		fmt.Println("started")
		_, _ = io.Copy(io.Discard, os.Stdin)
		syscall.Exit(3)
	}
	child = exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), idleVariable+"=1")
	input, err := child.StdinPipe()
	must(t, err)
	output, err := child.StdoutPipe()
	must(t, err)
	must(t, child.Start())
	t.Cleanup(func() { _ = child.Wait() })
	_, err = output.Read(make([]byte, 1))
	must(t, err)
	p, err = Identify(child.Process.Pid)
	must(t, err)
	return child, p, input
}

func TestAKilledProcessThatHangsIsNotWaitedFor(t *testing.T) {
	child, p, _ := startIdle(t)
	requireNoWait(t, p, child.Process.Kill)
}

func TestAFailedProcessThatHangsIsNotWaitedFor(t *testing.T) {
	_, p, input := startIdle(t)
	requireNoWait(t, p, input.Close)
}

// requireNoWait traces a thread of the process. After the exit, that thread remains until the test reaps it, like one that hangs on a
// dead disk.
func requireNoWait(t *testing.T, p Process, exit func() error) {
	t.Helper()
	runtime.LockOSThread() // the tracer is a thread
	defer runtime.UnlockOSThread()
	thread := otherThread(t, p.PID)
	must(t, unix.PtraceSeize(thread))
	defer func() { _, _ = unix.Wait4(thread, nil, unix.WALL, nil) }()
	must(t, exit())
	must(t, wait.Until(t.Context(), time.Millisecond, func() (bool, error) {
		_, state, err := State(p.PID)
		return state == 'Z', err
	}))
	if hasExited(p.PID) {
		t.Fatal("the traced thread has not kept the process")
	}
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		if _, err := Open(p); !errors.Is(err, fault.NotFound) || time.Since(start) > 0 {
			t.Errorf("got %v after %s on the simulated clock", err, time.Since(start))
		}
	})
}

func TestALackOfFileDescriptorsDoesNotHideAProcess(t *testing.T) {
	child, p, _ := startIdle(t)
	cmd, dir := command.Cmd{Name: child.Args[0], Args: child.Args[1:]}, t.TempDir()
	must(t, p.Record(filepath.Join(dir, "recorded")))
	for free := range 4 {
		errs := map[string]error{}
		withFreeDescriptors(t, free, func() {
			_, errs["with a record"] = Find(filepath.Join(dir, "recorded"), cmd)
			_, errs["without a record"] = Find(filepath.Join(dir, "missing"), cmd)
			var h *Handle
			if h, errs["open"] = Open(p); h != nil {
				h.Close()
			}
		})
		for name, err := range errs {
			if err != nil && !errors.Is(err, unix.EMFILE) || free == 0 && err == nil || free == 3 && err != nil {
				t.Errorf("%s, %d free: %v", name, free, err)
			}
		}
	}
}

func withFreeDescriptors(t *testing.T, free int, f func()) {
	t.Helper()
	var limit unix.Rlimit
	must(t, unix.Getrlimit(unix.RLIMIT_NOFILE, &limit))
	must(t, unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 128, Max: limit.Max}))
	defer func() { must(t, unix.Setrlimit(unix.RLIMIT_NOFILE, &limit)) }()
	var taken []int
	for fd, err := unix.Dup(1); err == nil; fd, err = unix.Dup(1) {
		taken = append(taken, fd)
	}
	for i, fd := range taken {
		if i < free {
			unix.Close(fd)
		} else {
			defer unix.Close(fd)
		}
	}
	f()
}

// otherThread returns a thread of a process that is not its main thread.
func otherThread(t *testing.T, pid int) int {
	t.Helper()
	tasks, err := os.ReadDir(filepath.Join("/proc", strconv.Itoa(pid), "task"))
	must(t, err)
	for _, task := range tasks {
		if id, err := strconv.Atoi(task.Name()); err == nil && id != pid {
			return id
		}
	}
	t.Fatalf("process %d has one thread", pid)
	return 0
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
