package holdfast

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

type savedBackup struct {
	ID               string
	Files, Unchanged int
}

// TestBackupsOfTheReleasedVersionAreKept stores a target, a rule and backups, and upgrades under a mount.
func TestBackupsOfTheReleasedVersionAreKept(t *testing.T) {
	tier.Long(t)
	c, mount := newCluster(t, released.Fourth), filepath.Join(t.TempDir(), "data")
	c.up(c.released, "--osds", "1", "--osd-size", "2GiB")
	c.holdfast(c.released, "backup", "target", "add", "usb", filepath.Join(t.TempDir(), "usb"))
	c.holdfast(c.released, "volume", "create", "data", "--size", "64MiB")
	c.holdfast(c.released, "volume", "mount", "data", mount)
	if err := os.WriteFile(filepath.Join(mount, "file"), content("data"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.holdfast(c.released, "volume", "protect", "data", "--snapshots", "yearly=2", "--backups", "yearly=3")
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	var before statusapi.Protected
	if err := wait.Until(ctx, time.Second, func() (bool, error) {
		before = read[[]statusapi.Protected](c, c.released, "backup", "status")[0]
		return !before.LastTest.IsZero() && !before.LastSnapshot.IsZero() && before.RunningOn == "", nil
	}); err != nil {
		t.Fatalf("the first backup was not tested: %+v", before)
	}
	old := read[[]savedBackup](c, c.released, "backup", "list")[0]
	c.holdfast(c.released, "down", "--force")

	c.up(c.today)
	after := read[[]statusapi.Protected](c, c.today, "backup", "status")[0]
	if after.Lineage == "" {
		t.Error("the volume has no lineage")
	}
	before.Lineage = after.Lineage // the released version does not print it
	if after != before {
		t.Errorf("the status is %+v, and was %+v", after, before)
	}
	c.holdfast(c.today, "backup", "test", "--full")
	for _, want := range []int{0, 1} { // the released version's backup may have stale files
		if saved := read[[]savedBackup](c, c.today, "backup", "run", "data")[0]; saved.Unchanged != want {
			t.Errorf("%d files were skipped, want %d", saved.Unchanged, want)
		}
	}
	c.holdfast(c.today, "volume", "umount", "data")
	c.holdfast(c.today, "volume", "delete", "data", "--yes")
	c.holdfast(c.today, "backup", "restore", "data", "--id", old.ID)
	c.holdfast(c.today, "volume", "mount", "data", mount)
	if got, err := os.ReadFile(filepath.Join(mount, "file")); err != nil || !bytes.Equal(got, content("data")) {
		t.Errorf("the restored file differs: %v", err)
	}
	c.holdfast(c.today, "volume", "umount", "data")
	if after := read[[]statusapi.Protected](c, c.today, "backup", "status")[0]; after.Backups != before.Backups || after.Target != "usb" {
		t.Errorf("the restored rule is %+v", after)
	}
}
