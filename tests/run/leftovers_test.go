package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/harness/loop"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func TestOnlyLeftoversAreRemoved(t *testing.T) {
	root := t.TempDir()
	t.Setenv("HOLDFAST_TEST_STATE", filepath.Join(root, "state"))
	stays := []string{
		"cache/ceph/20", "cache/ceph/20.lock", "cache/kube-current", "state/failed-volumes", "state/kube", "state/mine",
		"state/" + filepath.Base(scratch.Dir(t, "running")),
	}
	goes := []string{
		"cache/ceph/20.Ab12Cd", "cache/image/root-1", "cache/kube-old", "cache/lint-old", "cache/released/build1",
		"state/c-volumes", "state/t.o1",
	}
	for _, name := range slices.Concat(stays, goes) {
		path := filepath.Join(root, name)
		must(t, os.MkdirAll(path, 0o755), os.Chtimes(path, time.Time{}, time.Now().Add(-2*unusedFor)))
	}
	for _, recent := range []string{"cache/kube-recent", "cache/lint-recent", "cache/released/build2"} {
		must(t, os.Mkdir(filepath.Join(root, recent), 0o755))
		stays = append(stays, recent)
	}
	must(t, os.Symlink(filepath.Join(root, "cache/kube-current"), filepath.Join(root, "state/kube/bin")))
	must(t, removeLeftovers(t.Context(), filepath.Join(root, "state"), filepath.Join(root, "cache")))
	for _, name := range slices.Concat(stays, goes) {
		if _, err := os.Stat(filepath.Join(root, name)); (err == nil) != slices.Contains(stays, name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestTheDisksOfAKilledRunAreRemovedButNoMountedFiles(t *testing.T) {
	tier.SystemAsRoot(t)
	state := t.TempDir()
	killed, mounted := filepath.Join(state, "t.killed"), filepath.Join(state, "t.running", "volume")
	must(t, os.MkdirAll(filepath.Join(killed, "point"), 0o755), os.MkdirAll(mounted, 0o755),
		os.WriteFile(filepath.Join(killed, "disk"), make([]byte, 1<<20), 0o600), unix.Mount("tmpfs", mounted, "tmpfs", 0, ""))
	t.Cleanup(func() { _ = unix.Unmount(mounted, unix.MNT_DETACH) })
	device, err := loop.Attach(filepath.Join(killed, "disk"))
	must(t, err, exec.Command("chattr", "+i", filepath.Join(killed, "point")).Run(), os.WriteFile(filepath.Join(mounted, "file"), nil, 0o600))

	if err := removeLeftovers(t.Context(), state, t.TempDir()); err == nil || !strings.Contains(err.Error(), mounted) {
		t.Errorf("the mount is not reported: %v", err)
	}
	for path, stays := range map[string]bool{killed: false, device: false, filepath.Join(mounted, "file"): true} {
		if _, err := os.Stat(path); (err == nil) != stays {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestAShortageOfSpaceSaysWhatToDelete(t *testing.T) {
	need := space{run: 10 * storage.GiB, caches: 20 * storage.GiB}
	for _, c := range []struct {
		free, cached storage.Bytes
		want         string
	}{{30, 0, ""}, {29, 0, "other files"}, {10, 20, ""}, {9, 20, "other files"}, {9, 40, "go clean -cache"}} {
		err := need.shortage("/state", c.free*storage.GiB, c.cached*storage.GiB, 0)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
