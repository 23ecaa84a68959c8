package bucket

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic/restictest"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type content struct{ Data, Headers, Tags string }

// memory is a bucket that can change at chosen moments. tests/machine/s3 uses the real gateway.
type memory struct {
	mu      sync.Mutex
	objects map[string]content
	read    []string
	// onGet may replace the body, and has mu.
	onGet func(key string) io.Reader
}

func (m *memory) describe(key string) (s3.Object, error) {
	c, found := m.objects[key]
	if !found {
		return s3.Object{}, fault.New(fault.NotFound, "no object")
	}
	return s3.Object{ // all versions have the same time
		Key: key, ETag: fmt.Sprintf("%x", sha256.Sum256([]byte(c.Data))), Size: int64(len(c.Data)), Modified: time.Unix(1700000000, 0),
		Headers: c.Headers, Tags: c.Tags,
	}, nil
}

func (m *memory) List(_ context.Context, each func(s3.Object)) error {
	for _, key := range slices.Sorted(maps.Keys(m.objects)) {
		o, _ := m.describe(key)
		each(o)
	}
	return nil
}

func (m *memory) Head(_ context.Context, key string) (s3.Object, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.describe(key)
}

func (m *memory) Get(_ context.Context, key string) (s3.Object, io.ReadCloser, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var body io.Reader
	m.read = append(m.read, key)
	if m.onGet != nil {
		body = m.onGet(key)
	}
	if body == nil {
		body = strings.NewReader(m.objects[key].Data)
	}
	o, err := m.describe(key)
	return o, io.NopCloser(body), err
}

func (m *memory) Add(_ context.Context, o s3.Object, data io.Reader) error {
	all, err := io.ReadAll(data)
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, found := m.objects[o.Key]; found {
		return fault.New(fault.Exists, "it exists")
	}
	m.objects[o.Key] = content{string(all), o.Headers, o.Tags}
	return err
}

func (*memory) AbortLeftUploads(context.Context) error { return nil }

type bed struct {
	*memory

	repo  restic.Repository
	spool storage.Bytes
	runs  int
}

// withStages runs a test with FUSE, and with a spool that needs several runs of restic.
func withStages(t *testing.T, test func(*testing.T, *bed)) {
	t.Parallel()
	for name, spool := range map[string]storage.Bytes{"fuse": 0, "spool": 2 * storage.MiB} {
		t.Run(name, func(t *testing.T) {
			if spool == 0 {
				tier.NeedRoot(t)
			}
			t.Parallel()
			repo := restic.Repository{Runner: command.Child{}, Location: t.TempDir(), Password: storage.NewSecret(restictest.Password)}
			restictest.Create(t, repo.Location)
			test(t, &bed{memory: &memory{objects: map[string]content{}}, repo: repo, spool: spool})
		})
	}
}

func (b *bed) save(t *testing.T) (backup.Result, error) {
	t.Helper()
	b.runs, b.read = b.runs+1, nil
	source := Source{Objects: b.memory, Dir: t.TempDir(), Spool: b.spool}
	result, err := backup.Save(t.Context(), b.repo, backup.Request{Producer: source.Save, Backup: backup.Backup{
		Time: time.Date(2026, 2, b.runs, 0, 0, 0, 0, time.UTC), Volume: backup.Volume{Name: "photos", Type: backup.TypeBucket},
	}})
	if left, _ := os.ReadDir(source.Dir); len(left) > 0 {
		t.Errorf("the backup has left %v", left)
	}
	return result, err
}

func (b *bed) restore(t *testing.T, from backup.Backup, name string, into map[string]content) (existing int64) {
	t.Helper()
	selection, err := Select(t.Context(), b.repo, from, name, t.TempDir())
	must(t, err)
	defer selection.Close()
	existing, err = selection.Restore(t.Context(), &memory{objects: into}, func(backup.Progress) {})
	must(t, err)
	return existing
}

// saveAndCompare wants the backup to equal the bucket as it is afterwards.
func (b *bed) saveAndCompare(t *testing.T) backup.Result {
	t.Helper()
	result, err := b.save(t)
	must(t, err)
	got := map[string]content{}
	b.restore(t, result.Backup, "", got)
	if !maps.Equal(b.objects, got) || result.Files != int64(len(got)) {
		t.Fatalf("%d objects are reported, and the restore differs: %.2000s", result.Files, cmp.Diff(b.objects, got))
	}
	return result
}

func random(size int) string {
	data := make([]byte, size)
	_, _ = rand.Read(data)
	return string(data)
}

func oddKeys() []string {
	return []string{
		"a", "a/b", "a//b", "a.txt", "../x", "/root", "dir/", "dir/file", "./.", strings.Repeat("k", 1024), "line\nbreak", "한글 *[?]",
		strings.Repeat("d/", 511) + "ff", OddDir + "/x", OddDir, "nul\x00",
	}
}

func TestBackupRestoresEveryKey(t *testing.T) {
	withStages(t, func(t *testing.T, b *bed) {
		for _, key := range oddKeys() {
			b.objects[key] = content{"data of " + key, "Content-Type=text%2Fplain", "a=b"}
		}
		b.objects["empty"], b.objects["dir/large"] = content{}, content{Data: random(3 << 20)}
		saved := b.saveAndCompare(t)
		var file bytes.Buffer
		must(t, b.repo.Dump(t.Context(), saved.ID, "/data/dir/file", &file))
		if file.String() != "data of dir/file" {
			t.Errorf("restic alone reads %q", &file)
		}
		for name, want := range map[string][]string{
			"dir": {"dir/", "dir/file", "dir/large"}, "/dir/large": {"dir/large"}, "../x": {"../x"}, "a/": {"a//b", "a/b"},
		} {
			got := map[string]content{}
			b.restore(t, saved.Backup, name, got)
			if !slices.Equal(slices.Sorted(maps.Keys(got)), want) {
				t.Errorf("the path %q restores %q", name, slices.Sorted(maps.Keys(got)))
			}
		}
		newer := map[string]content{"dir/file": {Data: "newer"}}
		if n := b.restore(t, saved.Backup, "dir/", newer); n != 1 || newer["dir/file"].Data != "newer" || len(newer) != 3 {
			t.Errorf("%d objects existed, and the bucket has %d", n, len(newer))
		}
		if _, err := Select(t.Context(), b.repo, saved.Backup, "di", t.TempDir()); !errors.Is(err, backup.ErrNoPath) {
			t.Errorf("a part of a name: %v", err)
		}
	})
}

func TestBackupReadsOnlyChangedObjects(t *testing.T) {
	withStages(t, func(t *testing.T, b *bed) {
		for i := range 40 {
			b.objects[fmt.Sprint("d/", i)] = content{Data: random(70 << 10)}
		}
		_, err := b.save(t)
		must(t, err)
		b.objects["d/1"] = content{Data: random(70 << 10)} // with the same size and time
		b.objects["d/2"] = content{b.objects["d/2"].Data, "X-Amz-Meta-New=1", "new=tag"}
		b.objects["d/3/below"] = content{Data: "turns d/3 into an odd key"}
		delete(b.objects, "d/4")
		saved := b.saveAndCompare(t)
		slices.Sort(b.read)
		if !slices.Equal(b.read, []string{"d/1", "d/3", "d/3/below"}) || saved.Unchanged != 37 || saved.ReadAll != "" {
			t.Errorf("read %q; %d unchanged; %s", b.read, saved.Unchanged, saved.ReadAll)
		}
		tested, err := backup.Test(t.Context(), b.repo, backup.TestRequest{
			Progress: func(string) {}, Choose: func(all []backup.Backup) ([]backup.Backup, error) { return all[1:], nil },
		})
		if snapshots, _ := b.repo.Snapshots(t.Context()); err != nil || tested.Files != 3 || len(snapshots) != 2 {
			t.Errorf("%d samples, %d snapshots: %v", tested.Files, len(snapshots), err)
		}
	})
}

func TestBackupStoresWholeVersionsOfChangingObjects(t *testing.T) {
	withStages(t, func(t *testing.T, b *bed) {
		for _, key := range []string{"broken", "deleted", "grown", "shrunk"} {
			b.objects[key] = content{Data: "the listed version"}
		}
		isBroken := false
		b.onGet = func(key string) io.Reader {
			switch {
			case key == "deleted":
				delete(b.objects, key)
			case key == "broken" && !isBroken:
				isBroken, b.objects[key] = true, content{Data: "the second version"}
				return io.MultiReader(strings.NewReader("the listed version"), iotest.ErrReader(fault.New(fault.Precondition, "replaced")))
			case key != "broken":
				b.objects[key] = content{Data: strings.Repeat("x", map[string]int{"grown": 3 << 20, "shrunk": 1}[key]), Tags: "new=1"}
			}
			return nil
		}
		b.saveAndCompare(t)
	})
}

// phantom lists an object that it does not have.
type phantom struct{ *memory }

func (p phantom) List(_ context.Context, each func(s3.Object)) error {
	each(s3.Object{Key: "lost", Size: 1, Modified: time.Unix(1, 0)})
	return nil
}

func TestBackupFailsIfAListedObjectIsMissing(t *testing.T) {
	withStages(t, func(t *testing.T, b *bed) {
		source := Source{Objects: phantom{b.memory}, Dir: t.TempDir(), Spool: b.spool}
		request := backup.Request{Producer: source.Save, Backup: backup.Backup{Time: time.Now()}}
		_, err := backup.Save(t.Context(), b.repo, request)
		if list, _ := backup.List(t.Context(), b.repo); !errors.Is(err, fault.Precondition) || len(list) > 0 {
			t.Errorf("%d backups after: %v", len(list), err)
		}
		source.Dir, request.Backup.Volume.Options.Exclude = t.TempDir(), []string{"/lost"}
		request.Producer = source.Save
		if _, err := backup.Save(t.Context(), b.repo, request); err != nil {
			t.Errorf("with the key excluded: %v", err)
		}
	})
}

func TestBackupFailsWithABrokenDownload(t *testing.T) {
	withStages(t, func(t *testing.T, b *bed) {
		b.objects["cut"] = content{Data: "all of the data"}
		b.onGet = func(string) io.Reader {
			return io.MultiReader(strings.NewReader("all"), iotest.ErrReader(io.ErrUnexpectedEOF))
		}
		_, err := b.save(t)
		if list, _ := backup.List(t.Context(), b.repo); !errors.Is(err, io.ErrUnexpectedEOF) || len(list) > 0 {
			t.Errorf("%d backups after: %v", len(list), err)
		}
	})
}

// restic reads an unchanged file again if the repository has lost its data. A spool has only a hole there.
func TestBackupRepairsLostData(t *testing.T) {
	withStages(t, func(t *testing.T, b *bed) {
		b.objects["lost"] = content{Data: random(1 << 20)}
		_, err := b.save(t)
		must(t, err)
		packs, _ := filepath.Glob(filepath.Join(b.repo.Location, "data", "*", "*"))
		b.objects["later"] = content{Data: "gives the list of objects another pack"}
		_, err = b.save(t)
		must(t, err)
		size := func(name string) int64 { info, _ := os.Stat(name); return info.Size() }
		must(t, os.Remove(slices.MaxFunc(packs, func(a, b string) int { return int(size(a) - size(b)) })))
		_, err = command.Child{}.Run(t.Context(), command.Cmd{
			Name: "restic", Args: []string{"--no-cache", "--repo", b.repo.Location, "rebuild-index"},
			Env: []string{"RESTIC_PASSWORD=" + restictest.Password},
		})
		must(t, err)
		if saved := b.saveAndCompare(t); saved.Unchanged == saved.Files {
			t.Errorf("nothing was read: %+v", saved)
		}
	})
}

func TestPublicPolicyIsHeld(t *testing.T) {
	for policy, want := range map[string]bool{
		`{"Statement": [{"Effect": "Allow", "Principal": "*"}]}`:                                            true,
		`{"Statement": {"Effect": "Allow", "Principal": {"AWS": ["arn:aws:iam:::user/a", "\u002a"]}}}`:      true,
		`{"Statement": [{"Effect": "Allow", "NotPrincipal": {"AWS": "arn:aws:iam:::user/a"}}]}`:             true,
		`{"Statement": [{"Effect": "Allow", "Principal": "*", "Principal": "arn:aws:iam:::user/a"}]}`:       true,
		`{"Statement": [{"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam:::user/a"}, "Action": "*"}]}`: false,
		`{"Statement": {"Effect": "Deny", "Principal": "*"}}`:                                               false,
		`{"Statement": {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam:::root"}}}`:                    true,
		`no JSON`: true,
	} {
		if got := len(Settings{Documents: map[s3.Setting]string{s3.Policy: policy}}.Held()) > 0; got != want {
			t.Errorf("%s: held is %v", policy, got)
		}
	}
}

// FuzzAssignPaths wants a file of its own for each key, inside the directory.
func FuzzAssignPaths(f *testing.F) {
	for _, key := range oddKeys() {
		f.Add(key, "a", key+"/b")
	}
	f.Fuzz(func(t *testing.T, a, b, c string) {
		var objects []*object
		for _, key := range slices.Compact(slices.Sorted(slices.Values([]string{a, b, c}))) {
			objects = append(objects, &object{key: key})
		}
		assignPaths(objects)
		for _, o := range objects {
			collides := func(other *object) bool { return other != o && strings.HasPrefix(other.path+"/", o.path+"/") }
			if !filepath.IsLocal(o.path) || filepath.Clean(o.path) != o.path || len(filepath.Base(o.path)) > 255 ||
				slices.ContainsFunc(objects, collides) {
				t.Errorf("the key %q has the path %q", o.key, o.path)
			}
		}
	})
}

func FuzzDecodeList(f *testing.F) {
	f.Add(`{"key":"a","etag":"x","size":1,"modified":"2026-02-01T00:00:00Z"}` + "\n" + `{"key":"b","size":-1}`)
	f.Fuzz(func(t *testing.T, list string) {
		_ = decodeList(strings.NewReader(list), func(r record) error {
			if r.Key == "" || r.Size < 0 {
				t.Errorf("accepted %+v", r)
			}
			return nil
		})
	})
}
