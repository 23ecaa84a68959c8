package browse

import (
	"archive/zip"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic/restictest"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const oddName = "/docs/a[1]\xff\n.TXT"

// eachTree runs a test on a directory, and on its backup.
func eachTree(t *testing.T, test func(*testing.T, Tree)) {
	outside := t.TempDir()
	m := Mounted{Dir: t.TempDir(), Runner: command.System{}}
	must(t, errors.Join(os.MkdirAll(m.file("docs/sub"), 0o755), os.Chmod(m.file("docs"), 0o710),
		os.WriteFile(outside+"/secret", nil, 0o600), os.Symlink(outside, m.file("docs/link")), unix.Mkfifo(m.file("docs/pipe"), 0o600),
		os.WriteFile(m.file(oddName), []byte("odd"), 0o600), os.WriteFile(m.file("docs/sub/program"), []byte("code"), 0o755),
		os.Chmod(m.file("docs/sub/program"), 0o755|fs.ModeSetuid)))
	t.Run("snapshot", func(t *testing.T) { test(t, m) })
	t.Run("backup", func(t *testing.T) {
		repo := restic.Repository{Runner: command.Child{}, Location: t.TempDir(), Password: storage.NewSecret(restictest.Password)}
		restictest.Create(t, repo.Location)
		saved, err := repo.Backup(t.Context(), restic.Source{Dir: m.Dir, Name: backup.DataDir, Time: time.Now()}, func(restic.Progress) {})
		must(t, err)
		test(t, Backup{repo, backup.Backup{ID: saved.Snapshot}})
	})
}

func TestSnapshotsAndBackupsBehaveAlike(t *testing.T) {
	eachTree(t, func(t *testing.T, tree Tree) {
		checkLists(t, tree)
		checkDownloads(t, tree)
		checkRestore(t, tree)
		checkSelection(t, tree)
	})
}

func checkLists(t *testing.T, tree Tree) {
	for request, want := range map[Request][]string{
		{Path: "../.."}:                       {"/docs"},
		{Path: "docs/"}:                       {"/docs/sub", oddName, "/docs/link", "/docs/pipe"},
		{Path: "/docs", After: "f/docs/link"}: {"/docs/pipe"},
		{Search: "A[1"}:                       {oddName},
		{Search: "secret"}:                    nil,
		{Path: "/docs/sub", Search: "p*"}:     {"/docs/sub/program"},
	} {
		page, err := List(t.Context(), tree, request)
		var got []string
		for _, e := range page.Entries {
			got = append(got, e.Path)
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%+v: got %q, %v", request, got, err)
		}
	}
	if e, err := tree.Stat(t.Context(), "/docs/link/secret"); !errors.Is(err, fault.NotFound) {
		t.Errorf("a link was followed: %+v, %v", e, err)
	}
}

func checkDownloads(t *testing.T, tree Tree) {
	read := func(name string) string {
		var data strings.Builder
		e, err := tree.Stat(t.Context(), name)
		must(t, cmp.Or(err, tree.Write(t.Context(), e, &data)))
		return data.String()
	}
	if got := read(oddName); got != "odd" {
		t.Errorf("downloaded %q", got)
	}
	data := read("/")
	archive, err := zip.NewReader(strings.NewReader(data), int64(len(data)))
	must(t, err)
	file, err := archive.Open("data/docs/sub/program")
	must(t, err)
	if got, _ := io.ReadAll(file); string(got) != "code" || strings.Contains(data, "secret") {
		t.Errorf("the archive has %q, or a file from outside", got)
	}
}

func checkRestore(t *testing.T, tree Tree) {
	to, entry := Destination{Root: t.TempDir(), Folder: "Restored", Worker: "m1"}, Entry{Path: "/docs/sub", Type: Dir}
	private := to.Root + "/.holdfast-restore-m1"
	must(t, os.Symlink(t.TempDir(), private))
	if _, err := Restore(t.Context(), tree, []Entry{entry}, to); err == nil {
		t.Error("the restore has followed a link")
	}
	must(t, errors.Join(os.Remove(private), os.MkdirAll(private+"/holdfast-work/data/interrupted", 0o700)))
	reduced, err := Restore(t.Context(), tree, []Entry{entry}, to)
	must(t, err)
	if _, err := Restore(t.Context(), tree, []Entry{entry}, to); err == nil {
		t.Error("a folder was replaced")
	}
	var got []string
	must(t, filepath.Walk(to.Root, func(_ string, info fs.FileInfo, err error) error {
		got = append(got, info.Name()+" "+info.Mode().String())
		return err
	}))
	if reduced != 1 || len(got) != 5 || got[2] != "docs drwx--x---" || got[4] != "program -rwxr-xr-x" {
		t.Errorf("restored %q, and reduced %d", got, reduced)
	}
}

func TestAPageOfAMillionFilesHasTheFirstHundred(t *testing.T) {
	var p Page
	for i := range 1_000_000 {
		p.add(Entry{Path: strconv.Itoa(1_000_000 + i*7919%1_000_000)}, "")
	}
	if cap(p.Entries) > 3*pageSize || p.More != 999_900 || p.Entries[0].Path != "1000000" || p.Entries[99].Path != "1000099" {
		t.Errorf("got %+v", p)
	}
}

func TestARestoreThatDoesNotFitWritesNothing(t *testing.T) {
	m, to := Mounted{Dir: t.TempDir()}, Destination{Root: t.TempDir(), Folder: "Restored"}
	must(t, os.MkdirAll(m.file("disks"), 0o700))
	for i := range 200 {
		name := m.file(fmt.Sprint("disks/", i))
		must(t, errors.Join(os.WriteFile(name, nil, 0o600), os.Truncate(name, 1<<40)))
	}
	_, err := Restore(t.Context(), m, []Entry{{Path: "/", Type: Dir}}, to)
	if left, _ := os.ReadDir(to.Root); !errors.Is(err, fault.Exhausted) || len(left) > 0 {
		t.Errorf("got %v, and the files %v", err, left)
	}
}

func checkSelection(t *testing.T, tree Tree) {
	entries, err := Select(t.Context(), tree, []string{"/docs/sub/program", oddName, "docs/sub", oddName})
	must(t, err)
	var data bytes.Buffer
	must(t, WriteArchive(t.Context(), tree, entries, &data))
	archive, err := zip.NewReader(bytes.NewReader(data.Bytes()), int64(data.Len()))
	must(t, err)
	if len(entries) != 2 || archive.File[0].Name != backup.DataDir+oddName || !strings.HasPrefix(archive.File[1].Name, "data/docs/sub") ||
		!bytes.Contains(data.Bytes(), []byte("data/docs/sub/program")) {
		t.Errorf("the selection has %v, and its archive starts with %q", entries, archive.File[0].Name)
	}
	var total storage.Bytes
	to := Destination{Root: t.TempDir(), Folder: "Restored", Worker: "w", Progress: func(_, all storage.Bytes) { total = all }}
	_, err = Restore(t.Context(), tree, entries, to)
	must(t, err)
	for name, want := range map[string]bool{oddName: true, "/docs/sub/program": true, "/docs/link": false} {
		if _, err := os.Lstat(to.Root + "/Restored" + name); (err == nil) != want {
			t.Errorf("%q: %v", name, err)
		}
	}
	if total != storage.Bytes(len("odd")+len("code")) {
		t.Errorf("the progress has a total of %d bytes", total)
	}
}

func TestFilesAreSortedByEachColumnWithoutRegardToCaseAcrossPages(t *testing.T) {
	m, count := Mounted{Dir: t.TempDir()}, pageSize+30
	must(t, os.MkdirAll(m.file("zebra"), 0o755))
	var names []string
	for i := range count { // the later a name, the smaller and the newer its file
		name := fmt.Sprintf("/%c%03d", "aA"[i%2], i)
		names = append(names, name)
		must(t, errors.Join(os.WriteFile(m.file(name), make([]byte, count-i), 0o600),
			os.Chtimes(m.file(name), time.Time{}, time.Unix(int64(i-5), 0))))
	}
	for order, reversed := range map[Order]bool{"": false, "-name": true, "size": true, "-size": false, "modified": false,
		"-modified": true} {
		var got []string
		for request, more := (Request{Order: order}), true; more; {
			page, err := List(t.Context(), m, request)
			must(t, err)
			for _, e := range page.Entries {
				got, request.After = append(got, e.Path), order.Key(e)
			}
			more = page.More > 0
		}
		if reversed {
			slices.Reverse(got[1:])
		}
		if !slices.Equal(got, append([]string{"/zebra"}, names...)) {
			t.Errorf("%q: got %q", order, got)
		}
	}
}
