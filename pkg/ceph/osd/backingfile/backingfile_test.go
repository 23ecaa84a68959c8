package backingfile

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// startOSD starts a process that has a file open as an OSD does. The file contains "live".
func startOSD(t *testing.T) (osd *exec.Cmd, path string) {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	path = filepath.Join(dir, "block")
	must(t, err, os.WriteFile(path, []byte("live"), 0o600))
	file, err := os.OpenFile(path, os.O_RDWR|unix.O_DIRECT, 0)
	must(t, err)
	osd = exec.CommandContext(t.Context(), "sleep", "600")
	osd.ExtraFiles = []*os.File{file}
	must(t, osd.Start(), file.Close())
	t.Cleanup(func() { _ = osd.Wait() })
	// Start returns before the kernel has set the arguments, which are part of a process's identity.
	must(t, wait.Until(t.Context(), time.Millisecond, func() (bool, error) {
		p, err := process.Identify(osd.Process.Pid)
		return err == nil && len(p.Args) == len(osd.Args), err
	}))
	return osd, path
}

func wantContent(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != want {
		t.Errorf("%s has %q, want %q: %v", path, got, want, err)
	}
}

func find(t *testing.T, osd *exec.Cmd, path string) *Stray {
	t.Helper()
	stray, err := Find(osd.Process.Pid, path)
	must(t, err)
	return stray
}

// wantRestored checks that the live file is at its path, and that the copy with the content "old" was kept.
func wantRestored(t *testing.T, path string, result Result) {
	t.Helper()
	wantContent(t, path, "live")
	if len(result.Outdated) == 0 {
		t.Fatal("the outdated copy is not listed")
	}
	wantContent(t, result.Outdated[0], "old")
	if files, _ := filepath.Glob(path + "*"); len(files) != 1+len(result.Outdated) {
		t.Errorf("files %q, of which %q are listed", files, result.Outdated)
	}
}

func TestLinkToTheMovedFileIsAccepted(t *testing.T) {
	osd, path := startOSD(t)
	must(t, os.Rename(path, path+".moved"), os.Symlink(path+".moved", path))
	if got := find(t, osd, path); got != nil {
		t.Errorf("%+v", got)
	}
}

func TestProcessThatHasExitedUsesNoFile(t *testing.T) {
	osd, path := startOSD(t)
	must(t, osd.Process.Kill())
	_ = osd.Wait()
	if uses, err := Uses(osd.Process.Pid, path); uses || err != nil || find(t, osd, path) != nil {
		t.Errorf("uses the file: %t: %v", uses, err)
	}
}

func TestMovedFileIsRenamedAndItsCopyKept(t *testing.T) {
	osd, path := startOSD(t)
	must(t, os.Rename(path, path+".moved"), os.WriteFile(path, []byte("old"), 0o600))
	if uses, err := Uses(osd.Process.Pid, path); uses || err != nil {
		t.Errorf("uses the copy: %t: %v", uses, err)
	}
	result, err := find(t, osd, path).Restore(t.Context(), command.System{}, path)
	if uses, _ := Uses(osd.Process.Pid, path); err != nil || result.Copied || !uses {
		t.Fatalf("%+v: %v", result, err)
	}
	wantRestored(t, path, result)
}

// hookedRunner calls a function before it runs a command.
type hookedRunner struct {
	command.System
	before func(c command.Cmd) error
}

func (r hookedRunner) Run(ctx context.Context, c command.Cmd) (command.Result, error) {
	if err := r.before(c); err != nil {
		return command.Result{}, err
	}
	return r.System.Run(ctx, c)
}

// startReplacedOSD starts an OSD whose file was replaced by a copy with the content "old".
func startReplacedOSD(t *testing.T) (osd *exec.Cmd, path string) {
	t.Helper()
	osd, path = startOSD(t)
	must(t, os.Remove(path), os.WriteFile(path, []byte("old"), 0o600))
	return osd, path
}

func TestFailedCopyLeavesTheOSDRunning(t *testing.T) {
	osd, path := startReplacedOSD(t)
	full := hookedRunner{before: func(c command.Cmd) error {
		return errors.Join(os.WriteFile(c.Args[len(c.Args)-1], nil, 0o600), unix.ENOSPC)
	}}
	result, err := find(t, osd, path).Restore(t.Context(), full, path)
	if !errors.Is(err, unix.ENOSPC) {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(path + "*")
	if _, state, err := process.State(osd.Process.Pid); err != nil || state == 'T' || state == 'Z' || !slices.Equal(files, result.Outdated) {
		t.Fatalf("state %c, files %q: %v", state, files, err)
	}
	wantContent(t, result.Outdated[0], "old")
}

func TestOSDThatDiesDuringTheCopyFindsNoOutdatedFile(t *testing.T) {
	osd, path := startReplacedOSD(t)
	dying := hookedRunner{before: func(command.Cmd) error {
		must(t, osd.Process.Kill())
		_ = osd.Wait()
		if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("a restarted OSD would open the outdated file: %v", err)
		}
		return nil
	}}
	result, err := find(t, osd, path).Restore(t.Context(), dying, path)
	must(t, err)
	wantRestored(t, path, result)
}

func TestRestoreCanBeRepeatedAfterEachStep(t *testing.T) {
	steps := []func(osd *exec.Cmd, path string) error{
		func(_ *exec.Cmd, path string) error { return setAside(path) },
		func(osd *exec.Cmd, _ string) error { return osd.Process.Signal(unix.SIGSTOP) },
		func(_ *exec.Cmd, path string) error { return os.WriteFile(path+".partial", []byte("l"), 0o600) },
		func(_ *exec.Cmd, path string) error { return os.WriteFile(path+".partial", []byte("live"), 0o600) },
		func(_ *exec.Cmd, path string) error { return rename(path+".partial", path) },
	}
	for done := range len(steps) + 1 {
		t.Run(strconv.Itoa(done), func(t *testing.T) {
			osd, path := startReplacedOSD(t)
			for _, step := range steps[:done] {
				must(t, step(osd, path))
			}
			result, err := find(t, osd, path).Restore(t.Context(), command.System{}, path)
			if err != nil || !result.Copied {
				t.Fatalf("%+v: %v", result, err)
			}
			if err := osd.Wait(); err == nil {
				t.Error("the OSD was not killed")
			}
			wantRestored(t, path, result)
		})
	}
}

func TestCopyDuringWhichTheOSDRanIsDiscarded(t *testing.T) {
	osd, path := startReplacedOSD(t)
	resuming := hookedRunner{before: func(command.Cmd) error { return osd.Process.Signal(unix.SIGCONT) }}
	result, err := find(t, osd, path).Restore(t.Context(), resuming, path)
	if files, _ := filepath.Glob(path + "*"); !errors.Is(err, fault.Aborted) || !slices.Equal(files, result.Outdated) {
		t.Errorf("files %q: %v", files, err)
	}
}

func TestFileThatAppearsDuringTheCopyIsNotReplaced(t *testing.T) {
	osd, path := startReplacedOSD(t)
	user := hookedRunner{before: func(command.Cmd) error { return os.WriteFile(path, []byte("other"), 0o600) }}
	result, err := find(t, osd, path).Restore(t.Context(), user, path)
	if !errors.Is(err, fault.Precondition) {
		t.Error(err)
	}
	wantContent(t, path, "other")
	wantContent(t, result.Stranded, "live")
}

func TestLinkToSomethingOtherThanAFileIsRefused(t *testing.T) {
	osd, path := startOSD(t)
	pipe := filepath.Join(t.TempDir(), "pipe")
	must(t, unix.Mkfifo(pipe, 0o600), os.Remove(path), os.Symlink(pipe, path))
	if err := find(t, osd, path).Check(path); !errors.Is(err, fault.Precondition) {
		t.Errorf("the check: %v", err)
	}
	_, err := find(t, osd, path).Restore(t.Context(), command.System{}, path)
	if info, _ := os.Stat(pipe); !errors.Is(err, fault.Precondition) || info == nil || info.Mode().IsRegular() {
		t.Errorf("%v: %v", info, err)
	}
}

func TestSecondRunChangesNothing(t *testing.T) {
	osd, path := startOSD(t)
	must(t, os.Rename(path, path+".moved"))
	stray := find(t, osd, path)
	for range 2 {
		if result, err := stray.Restore(t.Context(), command.System{}, path); err != nil || result.Copied || len(result.Outdated) > 0 {
			t.Errorf("%+v: %v", result, err)
		}
	}
}
