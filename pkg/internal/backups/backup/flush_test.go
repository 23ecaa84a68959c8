package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/internal/backups/restic"
)

// mapped creates a file whose content the test can change without changing its times. That is how a file looks in two snapshots if the
// first one was taken between the commit of its times and the writeback of its data.
func mapped(t *testing.T, dir, name string) []byte {
	t.Helper()
	path := filepath.Join(dir, DataDir, name)
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	file, err := os.Create(path)
	must(t, err)
	defer file.Close()
	must(t, file.Truncate(3))
	memory, err := unix.Mmap(int(file.Fd()), 0, 3, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	must(t, err)
	t.Cleanup(func() { _ = unix.Munmap(memory) })
	copy(memory, "old")
	return memory
}

// inMemory returns a volume on tmpfs, which never writes pages back, and so never renews the times of a mapped file.
func inMemory(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "holdfast-test-")
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func changeTime(t *testing.T, dir, name string) time.Time {
	t.Helper()
	var stat unix.Stat_t
	must(t, unix.Stat(filepath.Join(dir, DataDir, name), &stat))
	return time.Unix(stat.Ctim.Unix())
}

func flushAt(epoch string, from, to time.Time) *Flush {
	return &Flush{flushed: flushed{epoch, from, to}, writer: Writer{
		Epoch: func() string { return epoch }, Keep: func() (func(), error) { return func() {}, nil },
	}}
}

// settled is the evidence for a snapshot that was taken long after the last write.
func settled(epoch string) *Flush {
	return flushAt(epoch, time.Now().Add(time.Hour), time.Now().Add(time.Hour))
}

func TestWithoutEvidenceAllFilesAreRead(t *testing.T) {
	changing := settled("a")
	changing.writer.Epoch = func() string { return "b" }
	for name, c := range map[string]struct {
		first, second *Flush
		damaged       bool
	}{
		"on Kubernetes":                     {},
		"after an older version's backup":   {second: settled("a")},
		"mounted on another machine":        {first: settled("a")},
		"after a crash":                     {first: settled("a"), second: settled("b")},
		"after a crash during the backup":   {first: settled("a"), second: changing},
		"after a crash during the previous": {first: changing, second: settled("a")},
		"on a damaged target":               {first: settled("a"), second: settled("a"), damaged: true},
	} {
		t.Run(name, func(t *testing.T) {
			repo, dir := newRepository(t), inMemory(t)
			file := mapped(t, dir, "table")
			mustSave(t, repo, Request{Source: dir, Flush: c.first})
			copy(file, "new")
			second := mustSave(t, repo, Request{Source: dir, Flush: c.second, Policy: func() Policy { return Policy{Damaged: c.damaged} }})
			wantContent(t, filepath.Join(restored(t, repo, second.Backup), "table"), "new")
		})
	}
}

func TestFilesThatChangedDuringTheLastSnapshotAreReadAgain(t *testing.T) {
	repo, dir := newRepository(t), inMemory(t)
	mapped(t, dir, "idle")
	idle := changeTime(t, dir, "idle")
	for mapped(t, dir, "tick"); !changeTime(t, dir, "tick").After(idle); { // wait for the kernel's clock
		must(t, os.Chmod(filepath.Join(dir, DataDir, "tick"), 0o600))
	}
	names, files := []string{"db/table", " $HOME *[a]\\ ", "two\nlines", "#\xff\xfe", "!"}, [][]byte{}
	for _, name := range names {
		files = append(files, mapped(t, dir, name))
	}
	mustSave(t, repo, Request{Source: dir, Flush: flushAt("a", idle.Add(1), time.Now())})
	for _, file := range files {
		copy(file, "new")
	}
	second := mustSave(t, repo, Request{Source: dir, Flush: settled("a")})
	root := restored(t, repo, second.Backup)
	for _, name := range names {
		wantContent(t, filepath.Join(root, name), "new")
	}
	third := mustSave(t, repo, Request{Source: dir, Flush: settled("a")})
	if all, _ := repo.Snapshots(t.Context()); second.Unchanged != 1 || third.Unchanged != third.Files || len(all) != 3 {
		t.Errorf("%d and %d files were skipped, and %d snapshots remain", second.Unchanged, third.Unchanged, len(all))
	}
}

func TestAFileWhoseTimesAreMissingFromTheSnapshotIsRead(t *testing.T) {
	repo, dir, live := newRepository(t), inMemory(t), volumeWith(t, "table")
	file := mapped(t, dir, "table")
	mustSave(t, repo, Request{Source: dir, Flush: settled("a")})
	copy(file, "new")
	flush := settled("a")
	flush.writer.Mount = filepath.Join(live, DataDir)
	wantContent(t, filepath.Join(restored(t, repo, mustSave(t, repo, Request{Source: dir, Flush: flush}).Backup), "table"), "new")
}

func TestTheTestFindsAFileThatWasWronglySkipped(t *testing.T) {
	repo, dir := newRepository(t), inMemory(t)
	for i := range 300 {
		mapped(t, dir, fmt.Sprint(i))
	}
	file := mapped(t, dir, "table")
	for !changeTime(t, dir, "table").After(changeTime(t, dir, "299")) {
		must(t, os.Chmod(filepath.Join(dir, DataDir, "table"), 0o600))
	}
	mustSave(t, repo, Request{Source: dir, Flush: settled("a")})
	copy(file, "new")
	mustSave(t, repo, Request{Source: dir, Flush: settled("a")})
	if _, err := testAll(t, repo); !errors.Is(err, restic.ErrDamaged) {
		t.Errorf("the test of the stale backup returns %v", err)
	}
	mustSave(t, repo, Request{Source: dir, Flush: settled("a"), Policy: func() Policy { return Policy{Damaged: true} }})
	if _, err := testAll(t, repo); err != nil {
		t.Errorf("the test of the next backup returns %v", err)
	}
}

func TestAWriteThatMayBeInProgressCountsFromItsStart(t *testing.T) {
	dir := inMemory(t)
	mapped(t, dir, "mapped")
	open, err := os.Create(filepath.Join(dir, DataDir, "open"))
	must(t, err)
	defer open.Close()
	later := time.Now().Add(time.Minute)
	if got, err := oldestOpenWrite(dir, later); err != nil || got.After(changeTime(t, dir, "open")) {
		t.Errorf("with open files: %v, %v", got, err)
	}
	later = later.Add(2 * longestWrite)
	if got, err := oldestOpenWrite(dir, later); err != nil || !got.Equal(later) {
		t.Errorf("with files that were last written hours ago: %v, %v", got, err)
	}
	if BeginFlush(Writer{Epoch: func() string { return "" }}).End() != nil {
		t.Error("there is evidence without an epoch")
	}
}

func TestManyDoubtfulFilesAreCoveredByTheirDirectories(t *testing.T) {
	deep, flat := []string{"top"}, []string{}
	for i := range 10 {
		deep, flat = append(deep, fmt.Sprintf("a/%d/%d", i%2, i)), append(flat, fmt.Sprint(i))
	}
	if got := cover(deep, 5); !slices.Equal(got, []string{"a/0", "a/1", "top"}) || cover(flat, 5) != nil {
		t.Errorf("got %q and %d", got, len(cover(flat, 5)))
	}
}
