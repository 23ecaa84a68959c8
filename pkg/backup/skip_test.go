package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/ceph/changes"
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

func inodeOf(t *testing.T, dir, name string) uint64 {
	t.Helper()
	var stat unix.Stat_t
	must(t, unix.Stat(filepath.Join(dir, DataDir, name), &stat))
	return stat.Ino & inodeBits
}

// after returns the request for a CephFS volume in which Ceph has seen writes to some files since a snapshot.
func after(t *testing.T, dir, since string, written ...string) Request {
	t.Helper()
	var inodes []uint64
	for _, name := range written {
		inodes = append(inodes, inodeOf(t, dir, name))
	}
	set := changes.Set{Since: since, Root: inodeOf(t, dir, ".")}
	for _, inode := range slices.Sorted(slices.Values(inodes)) {
		set.Ranges = set.Ranges.Add(inode, inode+1)
	}
	return Request{
		Backup: Backup{Volume: Volume{Type: TypeCephFS}}, Source: dir, Snapshot: since + "+",
		Changes: func(context.Context) (changes.Set, error) { return set, nil },
	}
}

func TestOnAnyDoubtAllFilesAreReadAndTheReasonIsGiven(t *testing.T) {
	reports := func(set changes.Set, err error) changes.Source {
		return func(context.Context) (changes.Set, error) { return set, err }
	}
	for reason, change := range map[string]func(first, second *Request){
		"not kept":          func(_, second *Request) { second.Changes = nil },
		"Ceph is down":      func(_, second *Request) { second.Changes = reports(changes.Set{}, errors.New("Ceph is down")) },
		"no longer in the":  func(first, _ *Request) { first.Snapshot = "" },
		"in the repository": func(first, _ *Request) { first.Snapshot = "another" },
		"inode numbers":     func(_, second *Request) { second.Changes = reports(changes.Set{Since: "+", Root: 1 << 40}, nil) },
		"is damaged":        func(_, second *Request) { second.Policy = func() Policy { return Policy{Damaged: true} } },
		"neither ext4":      func(first, second *Request) { first.Backup.Volume.Type, second.Backup.Volume.Type = TypeRBD, TypeRBD },
	} {
		t.Run(reason, func(t *testing.T) {
			repo, dir := newRepository(t), inMemory(t)
			file := mapped(t, dir, "table")
			first, second := after(t, dir, ""), after(t, dir, "+")
			change(&first, &second)
			if got := mustSave(t, repo, first).ReadAll; got != "" {
				t.Errorf("the first backup gives the reason %q", got)
			}
			copy(file, "new")
			saved := mustSave(t, repo, second)
			wantContent(t, filepath.Join(restored(t, repo, saved.Backup), "table"), "new")
			if !strings.Contains(saved.ReadAll, reason) {
				t.Errorf("the reason is %q", saved.ReadAll)
			}
		})
	}
}

func TestWrittenFilesAreReadAlthoughTheirTimesAreUnchanged(t *testing.T) {
	repo, dir := newRepository(t), inMemory(t)
	mapped(t, dir, "idle")
	names, files := []string{"db/table", " $HOME *[a]\\ ", "two\nlines", "#\xff\xfe", "!"}, [][]byte{}
	for _, name := range names {
		files = append(files, mapped(t, dir, name))
	}
	mustSave(t, repo, after(t, dir, ""))
	for _, file := range files {
		copy(file, "new")
	}
	second := mustSave(t, repo, after(t, dir, "+", names...))
	root := restored(t, repo, second.Backup)
	for _, name := range names {
		wantContent(t, filepath.Join(root, name), "new")
	}
	third := mustSave(t, repo, after(t, dir, "++"))
	if all, _ := repo.Snapshots(t.Context()); second.Unchanged != 1 || third.Unchanged != 6 || len(all) != 3 {
		t.Errorf("%d and %d files were skipped, and %d snapshots remain", second.Unchanged, third.Unchanged, len(all))
	}
	if left, _ := os.ReadDir(dir); third.Files != 6 || third.Size != 18 || len(left) != 1 {
		t.Errorf("the index counts as a file, or remains: %d files of %d bytes; %v", third.Files, third.Size, left)
	}
}

func TestAVolumeWithoutFilesIsEmptyDespiteItsIndex(t *testing.T) {
	repo, dir := newRepository(t), inMemory(t)
	must(t, os.Mkdir(filepath.Join(dir, DataDir), 0o755))
	if saved := mustSave(t, repo, after(t, dir, "")); !saved.Empty || saved.Size != 0 {
		t.Errorf("got %+v", saved)
	}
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
	mustSave(t, repo, after(t, dir, ""))
	copy(file, "new")
	mustSave(t, repo, after(t, dir, "+"))
	if _, err := testAll(t, repo); !errors.Is(err, restic.ErrDamaged) {
		t.Errorf("the test of the stale backup returns %v", err)
	}
	damaged := after(t, dir, "++")
	damaged.Policy = func() Policy { return Policy{Damaged: true} }
	mustSave(t, repo, damaged)
	if _, err := testAll(t, repo); err != nil {
		t.Errorf("the test of the next backup returns %v", err)
	}
}

func FuzzIndex(f *testing.F) {
	f.Add([]byte(indexHeader))
	f.Add(appendNumbers[uint64]([]byte(indexHeader), 7, 1, 3, 2))
	f.Fuzz(func(t *testing.T, data []byte) {
		x, _ := parseIndex(data)
		for _, e := range x {
			if found, ok := x.find(e.key); !ok || found.key != e.key {
				t.Errorf("%v is not found", e)
			}
		}
	})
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
