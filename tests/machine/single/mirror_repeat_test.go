package single

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

func TestMirrorSurvivesAFailedReleaseAndARestore(t *testing.T) {
	tellOfTwoSites(t, mirrorChapter{"a release finishes an interrupted unmount", repeatARelease},
		mirrorChapter{"a restored volume is reported until the user decides", restoreAMirroredVolume})
}

// repeatARelease keeps the staged directory open, which stops the unmount where a kill could: after the mount point is gone.
func repeatARelease(a, b mirrorSite) {
	dir := a.t.TempDir()
	a.must("volume", "create", "files", "--type", "cephfs", "--size", "32MiB")
	a.must("volume", "mount", "files", dir)
	a.noError(os.WriteFile(filepath.Join(dir, "one"), []byte("one"), 0o600))
	a.must("volume", "protect", "files", "--mirror", "office")
	staged, _ := filepath.Glob(filepath.Join(a.dir, "mounts", "*", "stage"))
	if len(staged) != 1 {
		a.t.Fatalf("the staged volumes are %q", staged)
	}
	held, err := os.Open(staged[0])
	a.noError(err)
	a.refused([]string{"repeat the command"}, "mirror", "release", "files", "--yes")
	a.noError(held.Close())
	a.must("mirror", "release", "files", "--yes")
	b.must("mirror", "promote", "files", "--no-settings", "--yes")
	b.wantFiles("files", "", "one")
}

func (s mirrorSite) listenAddress() string {
	s.t.Helper()
	var all struct{ Peers []struct{ Listen string } }
	s.decode(&all, "mirror", "status")
	return all.Peers[0].Listen
}

func restoreAMirroredVolume(a, b mirrorSite) {
	isMissing := func(st *statusapi.Status) bool { return check(st, string(codes.MirrorMissing)) }
	restore := func() {
		_, token, _ := strings.Cut(a.must("volume", "delete", "books", "--dry-run"), "--token ")
		a.must("volume", "delete", "books", "--token", strings.Fields(token)[0])
		if out := a.must("backup", "restore", "books"); !strings.Contains(out, "--mirror office") {
			a.t.Errorf("the restore does not name the mirror: %s", out)
		}
		a.await("the status reports the missing mirror", isMissing)
	}
	a.must("backup", "target", "add", "usb", filepath.Join(a.t.TempDir(), "usb"))
	a.must("volume", "create", "books", "--size", "32MiB")
	a.wantFiles("books", "old", "old")
	a.must("volume", "protect", "books", "--mirror", "office")
	a.must("backup", "run", "books")
	a.wantFiles("books", "newer", "newer old")
	a.send("books", b)
	restore()
	a.must("volume", "protect", "books", "--mirror", "none")
	a.await("the user has declined the mirror", func(st *statusapi.Status) bool { return !isMissing(st) })
	restore()
	a.must("volume", "protect", "books", "--mirror", "office")
	a.must("mirror", "run", "books")
	a.await("the volume has a mirror", func(st *statusapi.Status) bool { return !isMissing(st) })
	for copied, want := range map[string]string{"books": "newer old", "home-books": "old"} {
		b.must("volume", "clone", "--from-snapshot", b.mirror(copied).Snapshot, "read-"+copied)
		b.wantFiles("read-"+copied, "", want)
	}
}

func (s mirrorSite) noError(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}
