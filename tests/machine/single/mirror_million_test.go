package single

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// manyFilesScript uses libcephfs, which is several times faster than a mount. A folder has 1,000 files, and one in 100 has data.
const manyFilesScript = `
import cephfs, hashlib, os, sys
conf, root, verb, count = sys.argv[1], sys.argv[2].encode(), sys.argv[3], int(sys.argv[4])
fs = cephfs.LibCephFS(conffile=conf); fs.mount()
def put(i, data):
    fd = fs.open(b"%s/%d/%d" % (root, i // 1000, i), os.O_WRONLY | os.O_CREAT, 0o600 + i % 64)
    if data: fs.write(fd, data, 0)
    fs.close(fd)
def names(folder):
    with fs.opendir(folder) as d:
        return sorted(e.d_name for e in iter(d.readdir, None) if e.d_name not in (b".", b".."))
if verb == "fill":
    for i in range(count):
        if i % 1000 == 0: fs.mkdir(b"%s/%d" % (root, i // 1000), 0o755)
        put(i, os.urandom(1000) if i % 100 == 0 else b"")
elif verb == "change":
    for i in range(0, count, 10000):
        put(i, os.urandom(1000)); fs.unlink(b"%s/%d/%d" % (root, i // 1000, i + 1))
else:
    fs.chdir(root); total, files = hashlib.sha256(), 0
    for folder in names(b"."):
        for name in names(folder):
            path = folder + b"/" + name; s = fs.stat(path); files += 1
            total.update(repr((folder, name, s.st_mode, s.st_uid, s.st_size, s.st_mtime)).encode())
            if s.st_size:
                fd = fs.open(path, os.O_RDONLY); total.update(fs.read(fd, 0, s.st_size)); fs.close(fd)
    print(files, "files with the checksum", total.hexdigest())
fs.sync_fs(); fs.shutdown()
`

// TestMirrorOfAMillionFiles logs the times and the memory. HOLDFAST_MIRROR_FILES sets another number of files.
func TestMirrorOfAMillionFiles(t *testing.T) {
	tier.Long(t)
	count := cmp.Or(os.Getenv("HOLDFAST_MIRROR_FILES"), "1000000")
	a, b := newMirrorSite(t), newMirrorSite(t)
	a.mustConnect(b.invite("--space", "6GiB"))
	a.must("volume", "create", "files", "--type", "cephfs", "--size", "1GiB")
	run := func(s mirrorSite, verb, snapshot string) string {
		started := time.Now()
		out, err := s.commandWithin(time.Hour, "/usr/bin/python3", "-c", manyFilesScript, filepath.Join(s.dir, "ceph.conf"),
			s.pathOf("files", snapshot), verb, count).CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		t.Logf("%s took %.0f s %s", verb, time.Since(started).Seconds(), out)
		return string(out)
	}
	timed := func(what string, transfer func()) {
		started := time.Now()
		transfer()
		t.Logf("%s took %.0f s; the supervisors' peaks are %.0f and %.0f MiB", what, time.Since(started).Seconds(), a.peakMiB(), b.peakMiB())
	}
	run(a, "fill", "")
	timed("the first transfer", func() { a.sendFirstCopy("files") })
	run(a, "change", "")
	timed("the second transfer", func() {
		if out, err := a.commandWithin(time.Hour, a.holdfast, "mirror", "run", "files", "--data-dir", a.dir).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	})
	if sent := a.mirror("files").LastSent; sent > storage.MiB {
		t.Errorf("%s were sent", sent)
	}
	want, got := run(a, "list", ""), run(b, "list", b.mirror("files").Snapshot)
	if got != want || strings.HasPrefix(got, "0 ") {
		t.Error("the copy differs")
	}
}
