package native

import (
	"path"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
)

// Leftovers of a dead process in the staging area are removed, however incomplete. Entries that may be in use remain.
func TestTheStagingAreaIsCleared(t *testing.T) {
	cluster := realceph.Need(t)
	dialer := NewDialer()
	t.Cleanup(dialer.Close)
	c, err := dialer.Dial(t.Context(), cluster.Entry.Endpoint(), cluster.Credentials)
	if err != nil {
		t.Fatal(err)
	}
	fs, err := c.Subvolumes("cephfs", "csi").(*subvolumes).mount()
	if err != nil {
		t.Fatal(err)
	}
	defer unmount(fs)
	if err := clearStaging(fs, time.Time{}); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"bare", "dir", "dir/dir", "notes", "notes/notes"} {
		if err := fs.MakeDir(path.Join(stagingArea, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := writeFile(fs, path.Join(stagingArea, "notes", metaFile), metaOf("/x")); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		before time.Time
		left   int
	}{{time.Now().Add(-time.Hour), 3}, {time.Now().Add(time.Hour), 0}} {
		if err := clearStaging(fs, step.before); err != nil {
			t.Fatal(err)
		}
		if names, err := readDir(fs, stagingArea); err != nil || len(names) != step.left {
			t.Fatalf("there is %v (%v), want %d of them", names, err, step.left)
		}
	}
}
