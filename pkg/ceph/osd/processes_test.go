package osd

import (
	"context"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

const standsIn = "HOLDFAST_TEST_STANDS_IN"

// TestMain lets this program stand in for a daemon until its input is closed.
func TestMain(m *testing.M) {
	if os.Getenv(standsIn) != "" {
		_, _ = io.Copy(io.Discard, os.Stdin)
		return
	}
	os.Exit(m.Run())
}

// A container on the same machine may run an OSD with the same id and the same directory name.
func TestOSDOfAContainerIsNotStopped(t *testing.T) {
	p := Processes{config.Paths{Dir: t.TempDir()}}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name  string
		flags uintptr
		own   bool
	}{{"of this machine", 0, true}, {"of a container", syscall.CLONE_NEWPID, false}} {
		t.Run(test.name, func(t *testing.T) {
			if test.flags != 0 {
				tier.NeedRoot(t)
			}
			wanted := p.command(3)
			cmd := exec.Command(program)
			cmd.Args, cmd.Env = append([]string{wanted.Name}, wanted.Args...), append(os.Environ(), standsIn+"=1")
			cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: test.flags}
			input, err := cmd.StdinPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				tier.Missing(t, "needs namespaces: "+err.Error())
			}
			done := make(chan error, 1)
			go func() { done <- cmd.Wait() }()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			err = wait.Until(ctx, 10*time.Millisecond, func() (bool, error) { // during execve(2) the process has no arguments
				now, err := process.Identify(cmd.Process.Pid)
				return len(now.Args) == len(cmd.Args), err
			})
			if err != nil {
				t.Fatal(err)
			}
			if runs, err := p.Running(3); err != nil || runs != test.own {
				t.Errorf("running: %t, %v", runs, err)
			}
			if err := p.Stop(t.Context(), 3); err != nil {
				t.Error(err)
			}
			if !test.own {
				if _, err := process.Identify(cmd.Process.Pid); err != nil {
					t.Errorf("it was stopped: %v", err)
				}
				_ = input.Close()
			}
			<-done
		})
	}
}
