//go:build unix

package filelock

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func open(t *testing.T, path string) *File {
	t.Helper()
	file, err := Open(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return file
}

func locked(t *testing.T, path string, mode Mode) *File {
	t.Helper()
	file := open(t, path)
	if err := file.TryLock(mode); err != nil {
		t.Fatal(err)
	}
	return file
}

// share keeps the file's description open until the test ends, as a forked child does until it calls exec.
func share(t *testing.T, file *File) {
	t.Helper()
	fd, err := syscall.Dup(int(file.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(fd) })
}

func TestOnlySharedLocksCoexist(t *testing.T) {
	for _, first := range []Mode{Exclusive, Shared} {
		for _, second := range []Mode{Exclusive, Shared} {
			path := filepath.Join(t.TempDir(), "lock")
			locked(t, path, first)
			err := open(t, path).TryLock(second)
			if coexist := first == Shared && second == Shared; coexist && err != nil || !coexist && !errors.Is(err, fault.Busy) {
				t.Errorf("mode %d after mode %d: %v", second, first, err)
			}
		}
	}
}

func TestCloseFreesALockThatAForkedChildShares(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	first := locked(t, path, Exclusive)
	share(t, first)
	waiting, done := open(t, path), make(chan error)
	go func() { done <- waiting.Lock(Exclusive) }()
	if err := errors.Join(first.Close(), <-done); err != nil {
		t.Fatal(err)
	}
	if err := first.Close(); !errors.Is(err, os.ErrClosed) {
		t.Errorf("the second Close: %v", err)
	}
	if err := open(t, path).TryLock(Shared); !errors.Is(err, fault.Busy) {
		t.Errorf("Lock has returned without the lock: %v", err)
	}
}

func TestAnInheritedLockStaysWithTheChild(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	file := locked(t, path, Exclusive)
	share(t, file)
	if err := file.CloseInherited(); err != nil {
		t.Fatal(err)
	}
	_ = file.Close() // as a deferred call would
	if err := open(t, path).TryLock(Shared); !errors.Is(err, fault.Busy) {
		t.Errorf("the child has lost its lock: %v", err)
	}
}

func TestABusyDeviceIsRetriedBriefly(t *testing.T) {
	for _, test := range []struct {
		name           string
		failure, want  error
		lasts, returns time.Duration
	}{
		{"shared with a child", syscall.EBUSY, nil, 4 * deviceInterval, 4 * deviceInterval},
		{"mounted", syscall.EBUSY, syscall.EBUSY, time.Hour, deviceTimeout},
		{"missing", syscall.ENOENT, syscall.ENOENT, time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			_, err := retryWhileBusy(func() (*os.File, error) {
				if time.Since(start) < test.lasts {
					return nil, &os.PathError{Op: "open", Err: test.failure}
				}
				return nil, nil
			})
			if !errors.Is(err, test.want) || time.Since(start) != test.returns {
				t.Errorf("%s: %v after %s", test.name, err, time.Since(start))
			}
		})
	}
}
