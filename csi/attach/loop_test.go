package attach

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func TestTheLoopDeviceOfAnotherNodeIsIgnored(t *testing.T) {
	tier.SystemAsRoot(t)
	dir, id := t.TempDir(), rand.Text()
	export := filepath.Join(dir, id)
	if err := os.WriteFile(export, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	device, err := loopAttach(t.Context(), export, tagPrefix+id, false)
	if err != nil {
		t.Fatal(err)
	}
	expect := func(what string, want int) {
		t.Helper()
		if list, err := taggedLoops(id); err != nil || len(list) != want {
			t.Errorf("%s: got %v, %v", what, list, err)
		}
	}
	expect("this node's export", 1)
	err = unix.Mount("tmpfs", dir, "tmpfs", 0, "") // hides the export, as another mount namespace does
	expect("an export whose path does not exist here", 0)
	err = errors.Join(err, os.WriteFile(export, nil, 0o600))
	expect("an export whose mount point exists here", 0)
	if err := errors.Join(err, unix.Unmount(dir, 0), loopDetach(context.WithoutCancel(t.Context()), device, tagPrefix+id)); err != nil {
		t.Fatal(err)
	}
}
