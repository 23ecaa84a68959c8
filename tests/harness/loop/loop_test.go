package loop

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func TestADetachedDeviceIsRemoved(t *testing.T) {
	tier.SystemAsRoot(t)
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	first, second := filepath.Join(dir, "first"), filepath.Join(dir, "second")
	must(t, errors.Join(os.WriteFile(first, make([]byte, 1<<20), 0o600), os.WriteFile(second, make([]byte, 1<<20), 0o600)))
	other, otherFile := Disk(t, 1<<20)
	for _, detach := range []func(string) error{Detach, func(string) error { return DetachBelow(dir, func() {}) }} {
		device, err := Attach(first)
		must(t, err)
		must(t, Replace(device, second))
		if got := backingFile(device); got != second {
			t.Errorf("%s is backed by %q", device, got)
		}
		must(t, detach(device))
		if _, err := os.Stat(device); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s still exists: %v", device, err)
		}
	}
	if backingFile(other) == "" {
		t.Errorf("the device of %s, outside of the directory, was detached", otherFile)
	}
}

func backingFile(device string) string {
	return readAttribute(filepath.Join("/sys/block", filepath.Base(device)), "loop/backing_file")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
