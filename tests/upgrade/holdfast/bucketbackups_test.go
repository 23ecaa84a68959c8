package holdfast

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// TestBackupsOfTheLatestReleaseAreContinued backs a bucket and a volume up before and after the upgrade, and restores both states.
func TestBackupsOfTheLatestReleaseAreContinued(t *testing.T) {
	tier.Long(t)
	c, mount := newCluster(t, released.Latest), filepath.Join(t.TempDir(), "data")
	c.up(c.released, "--osds", "1", "--osd-size", "2GiB", "--s3")
	c.holdfast(c.released, "backup", "target", "add", "usb", filepath.Join(t.TempDir(), "usb"))
	user := read[s3User](c, c.released, "bucket", "user", "create", "ann")
	c.holdfast(c.released, "bucket", "create", "letters", "--versions")
	c.holdfast(c.released, "volume", "create", "data", "--size", "64MiB")
	c.holdfast(c.released, "volume", "mount", "data", mount)
	store := func(v version, name string, wantUnchanged int) {
		user.rclone(t, name, "rcat", ":s3:letters/"+name)
		if err := os.WriteFile(filepath.Join(mount, name), []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, subject := range []string{"letters", "data"} {
			if saved := read[[]savedBackup](c, v, "backup", "run", subject)[0]; saved.Unchanged != wantUnchanged {
				t.Errorf("the %s backup of %s has skipped %d files, want %d", v.name, subject, saved.Unchanged, wantUnchanged)
			}
		}
	}
	store(c.released, "old", 0)
	c.killSupervisor()
	c.holdfast(c.today, "up")
	store(c.today, "new", 1)
	c.holdfast(c.today, "backup", "test", "--full")

	letters, data := read[[]savedBackup](c, c.today, "backup", "list", "letters"), read[[]savedBackup](c, c.today, "backup", "list", "data")
	if len(letters) != 2 || len(data) != 2 {
		t.Fatalf("the backups are %+v and %+v", letters, data)
	}
	for i, name := range []string{"old", "new"} {
		c.holdfast(c.today, "backup", "restore", "letters", "--id", letters[i].ID, "--as", "letters-"+name)
		c.holdfast(c.today, "backup", "restore", "data", "--id", data[i].ID, "--as", name)
		into := filepath.Join(t.TempDir(), name)
		c.holdfast(c.today, "volume", "mount", name, into)
		file, err := os.ReadFile(filepath.Join(into, name))
		if object := user.rclone(t, "", "cat", ":s3:letters-"+name+"/"+name); object != name || string(file) != name {
			t.Errorf("the %s backups have the object %q and the file %q: %v", name, object, file, err)
		}
		c.holdfast(c.today, "volume", "umount", name)
	}
	c.holdfast(c.today, "volume", "umount", "data")
}
