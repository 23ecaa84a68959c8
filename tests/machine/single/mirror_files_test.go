package single

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// TestMirroredFilesEqualTheirSource compares all files, through a mount of its own with ACLs, after each transfer.
func TestMirroredFilesEqualTheirSource(t *testing.T) {
	tellOfTwoSites(t, mirrorChapter{"owners, attributes, ACLs and links arrive", mirrorAllKindsOfFiles},
		mirrorChapter{"only changes are sent, whatever their times", mirrorChangedFiles},
		mirrorChapter{"a transfer resumes, and a promotion undoes it", interruptFiles},
		mirrorChapter{"the volume fails back, and is limited", failBackFiles})
}

// listFilesScript prints everything that a copy must have.
const listFilesScript = `
import hashlib, os, stat
first = {}
def show(name):
    s = os.lstat(name)
    line = [name, first.setdefault(s.st_ino, name), oct(s.st_mode), s.st_uid, s.st_gid, s.st_rdev]
    line += [(k, os.getxattr(name, k, follow_symlinks=False)) for k in sorted(os.listxattr(name, follow_symlinks=False))]
    line.append(os.readlink(name) if stat.S_ISLNK(s.st_mode) else s.st_mtime_ns)
    if stat.S_ISREG(s.st_mode):
        line.append(hashlib.file_digest(open(name, "rb"), "sha256").hexdigest())
    print(line)
    for child in sorted(os.listdir(name)) if stat.S_ISDIR(s.st_mode) else []:
        show(name + b"/" + child)
show(b".")
`

// pathOf returns the path of a volume, or of one of its snapshots, in the file system.
func (s mirrorSite) pathOf(volume, snapshot string) string {
	s.t.Helper()
	admin := volumeapi.NewClient(volumeapi.Socket(s.dir))
	found, err := admin.Lookup(s.t.Context(), volumeapi.Query{Kind: "volume", Name: volume})
	if err != nil || len(found) != 1 {
		s.t.Fatal(found, err)
	}
	dir := found[0].Context["subvolumePath"]
	if snapshot != "" {
		if found, err = admin.Lookup(s.t.Context(), volumeapi.Query{Kind: "snapshot", Name: snapshot}); err != nil || len(found) != 1 {
			s.t.Fatal(found, err)
		}
		dir = filepath.Join(filepath.Dir(dir), ".snap", filepath.Base(strings.ReplaceAll(found[0].Backend, "@", "/")), filepath.Base(dir))
	}
	return dir
}

// inFiles runs Python in a volume, or in one of its snapshots. It bypasses Holdfast, so it also works on a copy.
func (s mirrorSite) inFiles(volume, snapshot, script string) string {
	s.t.Helper()
	dir := s.pathOf(volume, snapshot)
	const inMount = `ceph-fuse -c "$1" --client_acl_type=posix_acl --fuse_default_permissions=false "$2" 2> /dev/null
		trap 'cd /; umount "$2"' EXIT; cd "$2$3"; /usr/bin/python3 -c "$4"; sync -f .`
	out, err := s.command("bash", "-ec", inMount, "-", filepath.Join(s.dir, "ceph.conf"), s.t.TempDir(), dir, script).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

func (s mirrorSite) wantListing(snapshot, want string) {
	s.t.Helper()
	if diff := cmp.Diff(strings.Split(want, "\n"), strings.Split(s.inFiles("files", snapshot, listFilesScript), "\n")); diff != "" {
		s.t.Fatalf("the files differ: %s", diff)
	}
}

func (s mirrorSite) sendFiles(to mirrorSite) (m statusapi.Mirror) {
	s.t.Helper()
	started := time.Now()
	s.decode(&m, "mirror", "run", "files")
	s.t.Logf("%s were sent in %s", m.LastSent, time.Since(started))
	to.wantListing(to.mirror("files").Snapshot, s.inFiles("files", "", listFilesScript))
	return m
}

const filesPreamble = `
import os, shutil, struct
def put(name, data, at=0):
    with open(os.open(name, os.O_RDWR | os.O_CREAT), "r+b") as f:
        f.seek(at); f.write(data)
def acl(user):
    entries = [(1, 7, -1), (2, 6, user), (4, 5, -1), (16, 7, -1), (32, 0, -1)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *e) for e in entries)
`

func mirrorAllKindsOfFiles(a, b mirrorSite) {
	a.must("volume", "create", "files", "--type", "cephfs", "--size", "512MiB")
	a.inFiles("files", "", filesPreamble+`
os.makedirs("dir/deep/er"); os.mkdir("many"); os.mkdir("empty")
for i in range(700): put(f"many/{i}", os.urandom(i))
put("big", os.urandom(48 << 20)); put("sparse", b"end", 200 << 20); put(b"dir/\xff \n", b"name"); put("dir/plain", b"no ACL")
os.link("big", "dir/deep/link"); os.symlink("/etc/passwd", "out"); os.symlink("..", "dir/up"); os.mkfifo("pipe"); os.link("pipe", "pipe2")
os.mknod("whiteout", 0o20000, 0); os.lchown("out", 7, 8); os.chown("big", 1000, 20000); os.chmod("big", 0o6750); os.chmod("dir", 0o3775)
os.setxattr("big", "user.DosStream.x:$DATA", os.urandom(40000)); os.setxattr("dir", "user.empty", b""); os.setxattr(".", "trusted.x", b"1")
os.setxattr("dir", "system.posix_acl_default", acl(5)); os.setxattr("sparse", "system.posix_acl_access", acl(6)); put("dir/inherits", b"1")
os.utime("many/1", ns=(0, 1234567891234567891))`)
	a.must("volume", "protect", "files", "--mirror", "office")
	a.sendFiles(b)
	if listing := b.inFiles("files", "", listFilesScript); strings.Count(listing, "system.posix_acl") != 3 {
		b.t.Errorf("the comparison has missed the ACLs: %s", listing)
	}
	newest := b.mirror("files")
	if newest.Used < 48*storage.MiB || newest.Used > 64*storage.MiB || newest.Type != "cephfs" {
		b.t.Errorf("%+v", newest)
	}
	b.refused([]string{"standby copy"}, "volume", "mount", "files", b.t.TempDir())
	b.refused([]string{"newest complete"}, "volume", "snapshot", "delete", newest.Snapshot, "--yes")
	b.must("volume", "clone", "--from-snapshot", newest.Snapshot, "drill", "--read-only") // it stays, so the snapshot cannot expire
	dir := b.t.TempDir()
	b.must("volume", "mount", "drill", dir, "--read-only")
	defer b.must("volume", "umount", "drill")
	b.shell(`test "$2/big" -ef "$2/dir/deep/link" && test -p "$2/pipe" && grep -q "no ACL" "$2/dir/plain"`, dir)
}

func mirrorChangedFiles(a, b mirrorSite) {
	a.inFiles("files", "", filesPreamble+`
for name, at in ("big", 30 << 20), ("many/600", 5):
    was = os.stat(name); put(name, b"changed", at); os.utime(name, ns=(was.st_atime_ns, was.st_mtime_ns))
os.truncate("many/500", 0); os.truncate("many/500", 500); os.truncate("many/400", 9 << 20); os.rename("many/3", "dir/three")
os.link("many/9", "a-new-first-name"); os.remove("dir/deep/link"); os.rmdir("empty"); os.symlink("dir", "empty"); os.remove("out")
os.mkdir("out"); put("out/passwd", b"inside"); put("dir/late", b"2"); os.removexattr("dir/late", "system.posix_acl_access")
os.removexattr("dir", "user.empty"); os.chown("many/7", 3, 3); os.setxattr("sparse", "system.posix_acl_access", acl(9))`)
	a.must("volume", "expand", "files", "1GiB")
	b.inFiles("files", "", filesPreamble+`
was = os.stat("many/50"); put("many/50", b"stray"); os.utime("many/50", ns=(0, was.st_mtime_ns)); put("stray", b"1"); shutil.rmtree("dir/deep")`)
	if m := a.sendFiles(b); m.LastSent > 256*storage.KiB {
		a.t.Errorf("%s were sent", m.LastSent)
	}
	if m := a.sendFiles(b); m.LastSent > storage.KiB {
		a.t.Errorf("without a change, %s were sent", m.LastSent)
	}
	a.must("volume", "snapshot", "create", "files", "before")
	a.inFiles("files", "", filesPreamble+`put("undone", b"1")`)
	_, token, _ := strings.Cut(a.must("volume", "rollback", "files", "--to", "before", "--dry-run"), "--token ")
	a.must("volume", "rollback", "files", "--to", "before", "--token", strings.Fields(token)[0])
	a.sendFiles(b)
}

func interruptFiles(a, b mirrorSite) {
	complete := a.inFiles("files", "", listFilesScript)
	a.inFiles("files", "", filesPreamble+`put("a-large", os.urandom(400 << 20)); put("big", b"again"); shutil.rmtree("many")`)
	a.must("mirror", "set", "office", "--bandwidth-limit", "2MiB/s")
	run := a.command(a.holdfast, "mirror", "run", "files", "--data-dir", a.dir)
	if err := run.Start(); err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() { _ = run.Wait() })
	reached := 0
	for _, killed := range []*mirrorSite{&b, &a, nil} {
		reached = *b.awaitMirror("files", "the transfer advances", func(m statusapi.Mirror) bool {
			if m.Percent != nil && *m.Percent < reached {
				a.t.Fatalf("the transfer went back from %d%% to %d%%", reached, *m.Percent)
			}
			return m.Percent != nil && *m.Percent > reached
		}).Percent
		if killed != nil {
			killed.kill(func(line string) bool { return strings.Contains(line, "holdfastd standalone") })
			killed.must("up")
		}
	}
	b.wantListing(b.mirror("files").Snapshot, complete)
	a.must("mirror", "set", "office", "--bandwidth-limit", "none")
	a.sendFiles(b)

	complete = a.inFiles("files", "", listFilesScript)
	a.inFiles("files", "", filesPreamble+`os.remove("a-large"); put("big", os.urandom(40 << 20))`)
	unsent := a.inFiles("files", "", listFilesScript)
	a.must("mirror", "set", "office", "--bandwidth-limit", "1MiB/s")
	second := a.command(a.holdfast, "mirror", "run", "files", "--data-dir", a.dir)
	if err := second.Start(); err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() { _ = second.Wait() })
	b.awaitMirror("files", "the transfer advances", func(m statusapi.Mirror) bool { return m.Percent != nil && *m.Percent > 0 })
	b.must("mirror", "promote", "files", "--force", "--yes")
	b.wantListing("", complete)
	old := a.awaitMirror("files", "the old primary is the copy", func(m statusapi.Mirror) bool { return m.Role == statusapi.MirrorCopy })
	a.wantListing(old.Unsent, unsent)
}

func failBackFiles(a, b mirrorSite) {
	a.must("mirror", "set", "office", "--bandwidth-limit", "none")
	if m := b.awaitMirror("files", "the failback has run", func(m statusapi.Mirror) bool { return m.LastSent > 0 }); m.LastSent > storage.MiB {
		a.t.Errorf("the failback has sent %s", m.LastSent)
	}
	b.files("files", "office")
	b.sendFiles(a)
	b.files("files", "last")
	last := b.inFiles("files", "", listFilesScript)
	a.must("mirror", "promote", "files", "--yes")
	a.wantListing("", last)
	a.inFiles("files", "", `import os; assert os.getxattr(".", "ceph.quota.max_bytes") == b"1073741824"`)

	limit := b.mirror("files").Used + 10*storage.MiB
	b.must("mirror", "set", "home", "--space", fmt.Sprint(int64(limit), "B"))
	a.inFiles("files", "", filesPreamble+`put("too-much", os.urandom(30 << 20)); os.mknod("disk", 0o60600, os.makedev(259, 0))`)
	a.refused([]string{"--space"}, "mirror", "run", "files")
	if m := b.mirror("files"); m.Used > limit {
		b.t.Errorf("the copy uses %s of %s", m.Used, limit)
	}
	b.must("mirror", "set", "home", "--space", "3GiB")
	if out := a.must("mirror", "run", "files"); !strings.Contains(out, "device files (1)") {
		a.t.Errorf("the missing device is not reported: %s", out)
	}
}
