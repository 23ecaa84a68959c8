package osdfile

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/process"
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
	return osd, path
}

func wantContent(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != want {
		t.Errorf("%s has %q, want %q: %v", path, got, want, err)
	}
}

func TestALinkToTheMovedFileIsAccepted(t *testing.T) {
	osd, path := startOSD(t)
	must(t, os.Rename(path, path+".moved"), os.Symlink(path+".moved", path))
	if got := Find(osd.Process.Pid, path); got != nil {
		t.Errorf("%+v", got)
	}
}

func TestAMovedFileIsRenamedAndItsCopyKept(t *testing.T) {
	osd, path := startOSD(t)
	must(t, os.Rename(path, path+".moved"), os.WriteFile(path, []byte("old"), 0o600))
	result, err := Find(osd.Process.Pid, path).Restore(t.Context(), command.System{}, path)
	if err != nil || result.Copied || Find(osd.Process.Pid, path) != nil {
		t.Fatalf("%+v: %v", result, err)
	}
	wantContent(t, path, "live")
	wantContent(t, result.Outdated, "old")
}

type failingRunner struct{ command.System }

func (failingRunner) Run(_ context.Context, c command.Cmd) (command.Result, error) {
	return command.Result{}, errors.Join(os.WriteFile(c.Args[len(c.Args)-1], nil, 0o600), unix.ENOSPC)
}

func TestTheOSDOfADeletedFileIsKilledOnlyAfterACompleteCopy(t *testing.T) {
	osd, path := startOSD(t)
	must(t, os.Remove(path), os.WriteFile(path, []byte("old"), 0o600))
	stray := Find(osd.Process.Pid, path)
	if _, err := stray.Restore(t.Context(), failingRunner{}, path); !errors.Is(err, unix.ENOSPC) {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(path + "*")
	if _, state, err := process.State(osd.Process.Pid); err != nil || state == 'T' || state == 'Z' || len(files) != 1 {
		t.Fatalf("after a failed copy: state %c, files %q: %v", state, files, err)
	}
	wantContent(t, path, "old")

	must(t, osd.Process.Signal(unix.SIGSTOP), os.WriteFile(path+".partial", []byte("l"), 0o600)) // as after a run that was killed
	result, err := stray.Restore(t.Context(), command.System{}, path)
	if err != nil || !result.Copied {
		t.Fatalf("%+v: %v", result, err)
	}
	if err := osd.Wait(); err == nil {
		t.Error("the OSD was not killed")
	}
	wantContent(t, path, "live")
	wantContent(t, result.Outdated, "old")
}
