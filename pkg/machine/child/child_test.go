package child

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func TestADaemonIsSupervisedAlthoughItsRecordCannotBeWritten(t *testing.T) {
	paths := config.Paths{Dir: t.TempDir()}
	for _, dir := range []string{paths.Run(), paths.Log()} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	c := newChild(paths, "sleeper", command.Cmd{Name: "sleep", Args: []string{"1.0123"}}, slog.New(slog.DiscardHandler))
	c.record = "/proc/sleeper.pid"
	if exit, err := c.runOnce(t.Context()); err != nil || exit != "exit status 0" {
		t.Errorf("got %q, %v", exit, err)
	}
}

func TestAProcessIsFoundByRecordAndByCommandLine(t *testing.T) {
	cmd := command.Cmd{Name: "sleep", Args: []string{"61.0417"}}
	record := filepath.Join(t.TempDir(), "pid")
	proc, err := command.Start(cmd, nil)
	if err != nil {
		t.Fatal(err)
	}
	p, err := identifyStarted(t.Context(), proc.Pid, []string{"sleep", "61.0417"})
	if err != nil {
		t.Fatal(err)
	}
	if found, err := process.Find(record, cmd); err != nil || !found.Same(p) {
		t.Errorf("by command line: %+v, %v", found, err)
	}
	if err := p.Record(record); err != nil {
		t.Fatal(err)
	}
	renamed := command.Cmd{Name: "sleep", Args: []string{"other"}} // as after an upgrade
	if found, err := process.Find(record, renamed); err != nil || !found.Same(p) {
		t.Errorf("by record: %+v, %v", found, err)
	}
	recycled := p
	recycled.Start++
	if _, err := process.Open(recycled); !errors.Is(err, fault.NotFound) {
		t.Errorf("a recycled pid was taken for the process: %v", err)
	}
	h, err := process.Open(p)
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	short, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := h.Wait(short); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("wait for a living process: %v", err)
	}
	if err := h.Signal(unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if err := h.Wait(t.Context()); err != nil {
		t.Errorf("wait for its end: %v", err)
	}
	if _, err := process.Find(record, cmd); !errors.Is(err, fault.NotFound) {
		t.Errorf("a zombie was found: %v", err)
	}
	if _, err := proc.Wait(); err != nil {
		t.Error(err)
	}
}

func TestADaemonThatIsStoppedWhileItStartsIsStillIdentified(t *testing.T) {
	proc, err := command.Start(command.Cmd{Name: "sleep", Args: []string{"61.0418"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = proc.Kill(); _, _ = proc.Wait() }()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 20 {
		if p, err := identifyStarted(ctx, proc.Pid, []string{"sleep", "61.0418"}); err != nil || p.PID != proc.Pid {
			t.Fatalf("got %+v, %v", p, err)
		}
	}
}

// TestAContainersProcessIsNotOurs starts the same command line in namespaces of its own.
func TestAContainersProcessIsNotOurs(t *testing.T) {
	tier.NeedRoot(t)
	dir := t.TempDir()
	const mark = "61.0418"
	cases := []struct {
		name  string
		argv  []string
		flags uintptr
		ours  bool
	}{
		{"in this world", []string{"sleep", mark}, 0, true},
		{"in another mount namespace that has the same directory, as below ip netns exec", []string{"sleep", mark}, syscall.CLONE_NEWNS, true},
		{"in another mount namespace that has another directory there", []string{
			"sh", "-c", "mount -t tmpfs none " + dir + " && exec sleep " + mark,
		}, syscall.CLONE_NEWNS, false},
		{"in another pid namespace", []string{"sleep", mark}, syscall.CLONE_NEWPID, false},
	}
	for _, test := range cases {
		t.Run(test.name, func(t *testing.T) {
			cmd := exec.Command(test.argv[0], test.argv[1:]...)
			cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: test.flags}
			if test.flags&syscall.CLONE_NEWNS != 0 { // keeps its mounts private
				cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: test.flags}
			}
			if err := cmd.Start(); err != nil {
				tier.Missing(t, "needs namespaces: "+err.Error())
			}
			t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
			for end := time.Now().Add(time.Minute); ; { // a shell mounts first
				p, err := identifyStarted(t.Context(), cmd.Process.Pid, []string{"sleep", mark})
				if slices.Equal(p.Args, []string{"sleep", mark}) {
					break
				}
				if err != nil || time.Now().After(end) {
					t.Fatalf("it is %v, %v", p, err)
				}
			}
			list, err := process.All(dir, func(p process.Process) bool { return p.PID == cmd.Process.Pid })
			if err != nil || (len(list) == 1) != test.ours {
				t.Errorf("found %v, %v; ours: %v", list, err, test.ours)
			}
		})
	}
}

func TestLogsHaveABound(t *testing.T) {
	const limit = 1000
	dir := t.TempDir()
	path := filepath.Join(dir, "osd.0.log")
	writer, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	for round := range 10 {
		fmt.Fprintf(writer, "%sround %d\n", bytes.Repeat([]byte("x"), 50*limit), round)
		if err := rotateLogs(limit, filepath.Join(dir, "*.log")); err != nil {
			t.Fatal(err)
		}
	}
	fmt.Fprint(writer, "after")
	if now, _ := os.ReadFile(path); string(now) != "after" {
		t.Errorf("the log has %d bytes", len(now))
	}
	if files, _ := os.ReadDir(dir); len(files) != 1+oldLogs {
		t.Errorf("files: %v", files)
	}
	data, _ := os.ReadFile(path + ".1.gz")
	old, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	if text, err := io.ReadAll(old); err != nil || len(text) != 2*limit || !bytes.HasSuffix(text, []byte("round 9\n")) {
		t.Errorf("the newest old log has %d bytes, %v", len(text), err)
	}
	if info, _ := os.Stat(path + ".1.gz"); info.Mode().Perm() != 0o600 {
		t.Errorf("its mode is %v", info.Mode())
	}
}
