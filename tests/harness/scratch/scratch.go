// Package scratch gives tests directories for clusters and disks. Their paths are short enough for Unix sockets, and the next test run
// removes the directories that a killed or failed run has left.
package scratch

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Prefix is the start of the name of every directory that Dir creates.
const Prefix = "t."

// Root returns the state directory of the test runs.
func Root() string { return cmp.Or(os.Getenv("HOLDFAST_TEST_STATE"), "/var/tmp/hf-test") }

// Dir creates a directory below Root. The caller removes it. It is locked until the test has finished; see InUse.
func Dir(t testing.TB, name string) string {
	t.Helper()
	if err := os.MkdirAll(Root(), 0o755); err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp(Root(), Prefix+name)
	if err != nil {
		t.Fatal(err)
	}
	unlock, err := lock(dir, unix.LOCK_SH)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(unlock)
	return dir
}

// Failed returns the directory for the logs of a failed test or part. Later runs do not remove it.
func Failed(name string) string {
	return filepath.Join(Root(), "failed-"+strings.ReplaceAll(name, "/", "-"))
}

// KeepLogs replaces the directory kept with a copy of the logs in a cluster's data directory.
func KeepLogs(kept, dataDir string) error {
	return errors.Join(os.RemoveAll(kept), os.CopyFS(kept, os.DirFS(filepath.Join(dataDir, "log"))))
}

// InUse reports whether a directory belongs to a test that is still running.
func InUse(dir string) bool {
	unlock, err := TryLock(dir)
	if err == nil {
		unlock()
	}
	return errors.Is(err, unix.EWOULDBLOCK)
}

// TryLock locks a file or directory exclusively. It returns unix.EWOULDBLOCK if the path is already locked.
func TryLock(path string) (unlock func(), err error) { return lock(path, unix.LOCK_EX|unix.LOCK_NB) }

func lock(path string, how int) (unlock func(), err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	unlock = func() {
		_ = unix.Flock(int(file.Fd()), unix.LOCK_UN) // a forked child shares the lock until it calls exec
		_ = file.Close()
	}
	if err := unix.Flock(int(file.Fd()), how); err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
}
