package cluster

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const commandLimit = 5 * time.Minute

// job is a process on a machine. It exits at the latest when the machine loses power.
type job struct {
	cmd            *exec.Cmd
	stdout, stderr output
	exited         chan struct{}
	err            error // valid when exited is closed
}

// output is a buffer that can be read while a process writes to it.
type output struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// run runs a program on the machine, for at most commandLimit.
func (m *machine) run(args ...string) (stdout, stderr string, err error) {
	return m.runInput("", args...)
}

func (m *machine) runInput(stdin string, args ...string) (stdout, stderr string, err error) {
	return m.start(stdin, args...).wait()
}

// start runs a program in the background. If the program cannot start, wait returns the error.
func (m *machine) start(stdin string, args ...string) *job {
	return m.startWith(stdin, io.Discard, args)
}

// startWith also copies the program's standard output to the observer.
func (m *machine) startWith(stdin string, observer io.Writer, args []string) *job {
	j, boot := &job{exited: make(chan struct{})}, m.boot
	if boot == nil {
		j.err = fmt.Errorf("%s is off", m.name)
		close(j.exited)
		return j
	}
	j.cmd = exec.Command("nsenter", append([]string{"--target", boot.pid(), "--net", "--mount", "--uts", "--"}, args...)...)
	j.cmd.Env = append(os.Environ(), "HOLDFAST_DATA_DIR="+m.dir, "CEPH_CONF="+filepath.Join(m.dir, "ceph.conf"),
		"PATH="+m.bin+":"+m.lab.programs+":"+os.Getenv("PATH"))
	j.cmd.Stdin, j.cmd.Stdout, j.cmd.Stderr = strings.NewReader(stdin), io.MultiWriter(&j.stdout, observer), &j.stderr
	j.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	j.cmd.WaitDelay = 5 * time.Second // for children that inherit the pipes
	started := make(chan struct{})
	go func() {
		defer close(j.exited)
		j.err = startInPIDNamespace(j.cmd, boot)
		close(started)
		if j.err == nil {
			j.err = j.cmd.Wait()
		}
	}()
	<-started
	return j
}

// startInPIDNamespace starts the command as a direct child of the test. With `nsenter --pid`, a signal would reach only nsenter. The
// calling goroutine stays locked to its thread, so that the runtime discards the thread afterwards.
func startInPIDNamespace(cmd *exec.Cmd, boot *holder) error {
	runtime.LockOSThread()
	namespace, err := os.Open("/proc/" + boot.pid() + "/ns/pid")
	if err != nil {
		return err
	}
	defer namespace.Close()
	if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWPID); err != nil {
		return fmt.Errorf("enter the PID namespace: %w", err)
	}
	return cmd.Start()
}

func (j *job) hasExited() bool {
	select {
	case <-j.exited:
		return true
	default:
		return false
	}
}

// kill sends SIGKILL to the job's process group. Daemons that have started their own session keep running.
func (j *job) kill() {
	if !j.hasExited() && j.cmd.Process != nil {
		_ = unix.Kill(-j.cmd.Process.Pid, unix.SIGKILL)
	}
}

// wait returns the job's output when it has exited. After commandLimit, wait kills the job and returns an error.
func (j *job) wait() (stdout, stderr string, err error) {
	select {
	case <-j.exited:
		if !errors.Is(j.err, exec.ErrWaitDelay) {
			err = j.err
		}
	case <-time.After(commandLimit):
		j.kill()
		err = fmt.Errorf("timed out after %s", commandLimit)
	}
	return j.stdout.String(), j.stderr.String(), err
}
