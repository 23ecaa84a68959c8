package vdisk

import (
	"errors"
	"io/fs"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func TestAnUnreadableImageDoesNotCountAsUnused(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Chmod(".", 0o755), os.WriteFile("vm.qcow2", nil, 0)); err != nil {
		t.Fatal(err)
	}
	result := make(chan error)
	go func() {
		runtime.LockOSThread()     // never unlocked, so the thread exits with the goroutine
		_ = unix.Setfsuid(1 << 16) // only root needs this, and only root can do it
		result <- checkNotUsedByQEMU("vm.qcow2")
	}()
	if err := <-result; !errors.Is(err, fs.ErrPermission) {
		t.Errorf("got %v", err)
	}
}
