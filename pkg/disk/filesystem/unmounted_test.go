package filesystem_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
)

func run(t *testing.T, argv ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), argv[0], argv[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", argv, err, out)
	}
	return string(out)
}

// smallExt4 returns a file of the given size that starts with an ext4 of 100 MiB. Growing it far moves the blocks of its orphan file.
func smallExt4(t *testing.T, features string, size storage.Bytes) string {
	t.Helper()
	path := file(t, 100*storage.MiB)
	run(t, "mkfs.ext4", "-q", "-O", features, path)
	if err := os.Truncate(path, int64(size)); err != nil {
		t.Fatal(err)
	}
	run(t, "e2fsck", "-f", "-p", path)
	return path
}

func TestGrowUnmountedLeavesACleanFileSystemWithItsFeatures(t *testing.T) {
	for _, features := range []string{"orphan_file", "^orphan_file"} {
		const size = 40 * storage.GiB
		path := smallExt4(t, features, size)
		if err := (filesystem.Tool{Run: command.System{}}).GrowUnmounted(t.Context(), path); err != nil {
			t.Fatal(err)
		}
		run(t, "e2fsck", "-f", "-n", path)
		if info, err := filesystem.Probe(path); err != nil || info.Size != size {
			t.Errorf("%s: %+v, %v", features, info, err)
		}
		if has := strings.Contains(run(t, "dumpe2fs", "-h", path), "orphan_file"); has != (features == "orphan_file") {
			t.Errorf("%s: has an orphan file: %t", features, has)
		}
	}
}

// damagingResize is a resize2fs that leaves an error behind.
type damagingResize struct{ command.System }

func (d damagingResize) Run(ctx context.Context, c command.Cmd) (command.Result, error) {
	result, err := d.System.Run(ctx, c)
	if c.Name != "resize2fs" || err != nil {
		return result, err
	}
	return d.System.Run(ctx, command.Cmd{Name: "debugfs", Args: []string{"-w", "-R", "clri lost+found", c.Args[0]}})
}

func TestGrowUnmountedFailsOnDamageAndMarksIt(t *testing.T) {
	path := smallExt4(t, "^orphan_file", 200*storage.MiB)
	if err := (filesystem.Tool{Run: damagingResize{}}).GrowUnmounted(t.Context(), path); !errors.Is(err, fault.Precondition) {
		t.Fatalf("got %v", err)
	}
	if exec.CommandContext(t.Context(), "e2fsck", "-n", path).Run() == nil {
		t.Error("the check before the next mount takes the file system for clean")
	}
}
