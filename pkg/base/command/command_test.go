package command_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

func TestFailureCarriesExitCodeAndStderr(t *testing.T) {
	result, err := command.System{}.Run(t.Context(), command.Cmd{Name: "sh", Args: []string{"-c", "echo out; echo why >&2; exit 3"}})
	var exit *command.ExitError
	if !errors.As(err, &exit) || exit.Code != 3 || !strings.Contains(err.Error(), "why") || string(result.Stdout) != "out\n" {
		t.Fatalf("got %v, %q", err, result.Stdout)
	}
	if command.ExitCode(err) != 3 || command.ExitCode(nil) != 0 || command.ExitCode(errors.New("x")) != -1 {
		t.Error("exit codes are not told apart")
	}
}

func TestLocaleIsC(t *testing.T) {
	result, err := command.System{}.Run(t.Context(), command.Cmd{Name: "sh", Args: []string{"-c", "printf %s \"$LC_ALL\""}})
	if err != nil || string(result.Stdout) != "C" {
		t.Fatalf("got %q, %v", result.Stdout, err)
	}
}

func TestProgramEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err := command.System{}.Run(ctx, command.Cmd{Name: "sleep", Args: []string{"60"}})
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("got %v", err)
	}
}

func TestASteadyProgramGoesOnToItsEnd(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	created := filepath.Join(t.TempDir(), "made")
	time.AfterFunc(50*time.Millisecond, cancel)
	if _, err := (command.Steady{}).Run(ctx, command.Cmd{Name: "bash", Args: []string{"-c", "sleep 0.3; touch " + created}}); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(created); err != nil {
		t.Error(err)
	}
	if _, err := (command.Steady{}).Run(ctx, command.Cmd{Name: "true"}); !errors.Is(err, context.Canceled) {
		t.Errorf("begun after the end: %v", err)
	}
}

func TestADaemonMayOpenAllFilesThatTheHardLimitAllows(t *testing.T) {
	var own syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &own); err != nil {
		t.Fatal(err)
	}
	// A low soft limit, as set by a login shell or systemd.
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 256, Max: own.Max}); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &own) }()
	process, err := command.Start(command.Cmd{Name: "sleep", Args: []string{"60"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = process.Kill(); _, _ = process.Wait() }()
	limits, err := os.ReadFile(fmt.Sprintf("/proc/%d/limits", process.Pid))
	if want := fmt.Sprintf("Max open files            %d ", min(own.Max, 1<<20)); err != nil || !strings.Contains(string(limits), want) {
		t.Errorf("want %q, got %v\n%s", want, err, limits)
	}
}
