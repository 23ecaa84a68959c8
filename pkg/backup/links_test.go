package backup

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func wantLink(t *testing.T, file, want string) {
	t.Helper()
	if got, err := os.Readlink(file); got != want {
		t.Errorf("the link %q leads to %q, want %q: %v", filepath.Base(file), got, want, err)
	}
}

func TestLinksComeBackExactly(t *testing.T) {
	repo, dir := newRepository(t), volumeWith(t, "closed/file", "closed2/file")
	root, then := filepath.Join(dir, DataDir), time.Date(2020, 1, 2, 3, 4, 5, 6, time.UTC)
	targets := map[string]string{"closed/latin": "caf\xe9", "closed/\xff": "/\xfe\n", "closed2/marked": "file", "plain": "closed"}
	for name, target := range targets {
		must(t, os.Symlink(target, filepath.Join(root, name)))
	}
	latin, moment := filepath.Join(root, "closed/latin"), unix.NsecToTimespec(then.UnixNano())
	isRoot := os.Geteuid() == 0 // nobody else can give a link an owner or an attribute
	if isRoot {
		must(t, os.Lchown(latin, 12, 34))
		must(t, unix.Lsetxattr(filepath.Join(root, "closed2/marked"), "trusted.mark", []byte("\x00\xff"), 0))
	}
	must(t, unix.UtimesNanoAt(unix.AT_FDCWD, latin, []unix.Timespec{moment, moment}, unix.AT_SYMLINK_NOFOLLOW))
	must(t, os.Chtimes(filepath.Dir(latin), then, then))
	must(t, os.Chmod(filepath.Dir(latin), 0o555))
	mustSave(t, repo, after(t, dir, ""))
	saved := mustSave(t, repo, after(t, dir, "+"))
	version, err := repo.Version(t.Context())
	must(t, err)
	if saved.Files != 2 || saved.Unchanged != 2 || saved.Size != 23 || len(saved.Warnings)+len(saved.Limits(version)) > 0 {
		t.Errorf("%+v has the limits %q", saved, saved.Limits(version))
	}
	got := restored(t, repo, saved.Backup)
	for name, target := range targets {
		wantLink(t, filepath.Join(got, name), target)
	}
	var link, parent unix.Stat_t
	must(t, unix.Lstat(filepath.Join(got, "closed/latin"), &link))
	must(t, unix.Lstat(filepath.Join(got, "closed"), &parent))
	if link.Mtim != moment || parent.Mtim != moment || parent.Mode&0o777 != 0o555 || isRoot && (link.Uid != 12 || link.Gid != 34) {
		t.Errorf("the link has %+v, and its directory %+v", link, parent)
	}
	l, err := readLink(filepath.Join(got, "closed2/marked"), "")
	if isRoot && (!l.isSpecial() || string(l.Attributes[0].Value) != "\x00\xff") {
		t.Errorf("the attributes are %q: %v", l.Attributes, err)
	}
	folder, err := RestorePath(t.Context(), repo, saved.Backup, "closed2", t.TempDir())
	must(t, err)
	wantLink(t, filepath.Join(folder, "marked"), "file")
	for _, closed := range []string{root, got} {
		must(t, os.Chmod(filepath.Join(closed, "closed"), 0o755))
	}
}

func TestLinkIsRestoredByItsPath(t *testing.T) {
	repo, dir := newRepository(t), volumeWith(t, "a/file")
	must(t, os.Symlink("\xff", filepath.Join(dir, DataDir, "a/link")))
	single, err := RestorePath(t.Context(), repo, mustSave(t, repo, Request{Source: dir}).Backup, "a/link", t.TempDir())
	must(t, err)
	wantLink(t, single, "\xff")
}

func TestForgedListOfLinksChangesOnlyLinksInTheVolume(t *testing.T) {
	into, outside := volumeWith(t, "file"), t.TempDir()
	must(t, os.Symlink("old", filepath.Join(outside, "link")))
	must(t, os.Symlink(outside, filepath.Join(into, DataDir, "out")))
	for _, stored := range []string{"/data/out/link", "/data/file", "/data/missing"} {
		if err := (link{Target: []byte("new")}).restore(into, stored); err == nil {
			t.Errorf("%s was accepted", stored)
		}
	}
	wantLink(t, filepath.Join(outside, "link"), "old")
	wantContent(t, filepath.Join(into, DataDir, "file"), "file")
}
