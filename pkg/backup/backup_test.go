package backup

import (
	"bytes"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic/restictest"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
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

func newRepository(t *testing.T) restic.Repository {
	t.Helper()
	t.Parallel()
	repo := restic.Repository{Runner: command.Child{}, Location: t.TempDir(), Password: storage.NewSecret(restictest.Password)}
	restictest.Create(t, repo.Location)
	return repo
}

func volumeWith(t *testing.T, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range files {
		file := filepath.Join(dir, DataDir, name)
		must(t, os.MkdirAll(filepath.Dir(file), 0o755))
		must(t, os.WriteFile(file, []byte(name), 0o644))
	}
	return dir
}

func save(t *testing.T, repo restic.Repository, b Backup, source string) (Result, error) {
	t.Helper()
	return Save(t.Context(), repo, Request{Backup: b, Source: source})
}

func mustSave(t *testing.T, repo restic.Repository, request Request) Result {
	t.Helper()
	if request.Backup.Time.IsZero() { // restic stores whole seconds, and the order must be clear
		request.Backup.Time = time.Date(2026, 2, 1, 0, len(filesIn(t, repo, "snapshots/*")), 0, 0, time.UTC)
	}
	result, err := Save(t.Context(), repo, request)
	must(t, err)
	return result
}

// restored returns the directory with the restored files of a backup.
func restored(t *testing.T, repo restic.Repository, b Backup) string {
	t.Helper()
	into := t.TempDir()
	must(t, RestoreFiles(t.Context(), repo, b, into))
	return filepath.Join(into, DataDir)
}

func wantContent(t *testing.T, file, want string) {
	t.Helper()
	if got, err := os.ReadFile(file); string(got) != want {
		t.Errorf("%q has %q, want %q: %v", filepath.Base(file), got, want, err)
	}
}

func testAll(t *testing.T, repo restic.Repository) (Tested, error) {
	return Test(t.Context(), repo, TestRequest{Full: true, Progress: func(string) {}, Choose: func(all []Backup) ([]Backup, error) {
		return Selector{}.Newest(all, time.Now()), nil
	}})
}

func TestRetentionRemovesOnlyTheVolumesOwnScheduledBackups(t *testing.T) {
	repo, dir := newRepository(t), volumeWith(t, "a")
	volume := Volume{Cluster: "c", Name: "data", Type: "rbd", Backups: retention.Rule{Daily: 1}}
	other := volume
	other.Cluster = "another"
	var saved []Result
	for i, b := range []Backup{{Volume: volume, Scheduled: true}, {Volume: volume}, {Volume: other, Scheduled: true},
		{Volume: volume, Scheduled: true}} {
		b.Time = time.Date(2027, 1, 1+i, 0, 0, 0, 0, time.UTC)
		result, err := save(t, repo, b, dir)
		must(t, err)
		saved = append(saved, result)
	}
	list, err := List(t.Context(), repo)
	must(t, err)
	if !slices.EqualFunc(list, saved[1:], func(b Backup, r Result) bool { return b.ID == r.ID }) {
		t.Errorf("saved %+v, and these remain: %+v", saved, list)
	}
}

func TestAnEmptyBackupExpiresNoneThatHasFiles(t *testing.T) {
	repo, full, empty := newRepository(t), volumeWith(t, "a"), t.TempDir()
	must(t, os.Mkdir(filepath.Join(empty, DataDir), 0o755))
	b := Backup{Volume: Volume{Name: "data", Backups: retention.Rule{Daily: 2}}, Scheduled: true}
	for i, step := range []struct {
		dir     string
		removed int
	}{{full, 0}, {empty, 0}, {empty, 0}, {empty, 1}, {full, 1}, {full, 2}} { // the first backup goes last
		b.Time = time.Date(2027, 1, 1+i, 0, 0, 0, 0, time.UTC)
		result, err := save(t, repo, b, step.dir)
		if err != nil || result.Removed != step.removed || result.Wiped != (step.dir == empty) {
			t.Fatalf("backup %d: %+v, want %d removed: %v", i, result, step.removed, err)
		}
	}
}

func TestABackupByHandConfirmsThatAVolumeShouldBeEmpty(t *testing.T) {
	repo, device := newRepository(t), filepath.Join(t.TempDir(), "device")
	for i, step := range []struct {
		content                   string
		scheduled, emptied, wiped bool
	}{
		{"data", true, false, false}, {"\x00", true, true, true}, {"\x00", false, true, false}, {"\x00", true, true, false},
		{"data", true, false, false}, {"\x00", true, true, true},
	} {
		must(t, os.WriteFile(device, []byte(step.content), 0o600))
		b := Backup{Volume: Volume{Raw: true}, Scheduled: step.scheduled, Time: time.Date(2027, 1, 1+i, 0, 0, 0, 0, time.UTC)}
		if got := mustSave(t, repo, Request{Backup: b, Source: device}); got.Emptied != step.emptied || got.Wiped != step.wiped {
			t.Errorf("backup %d: %+v", i, got)
		}
	}
}

func TestADamagedBackupIsReportedAndResticRestoresItsOtherFiles(t *testing.T) {
	repo, source := newRepository(t), volumeWith(t, "intact")
	large := make([]byte, 256<<10)
	_, _ = rand.Read(large)
	must(t, os.WriteFile(filepath.Join(source, DataDir, "damaged"), large, 0o644))
	result, err := save(t, repo, Backup{Volume: Volume{Name: "data"}, Time: time.Now()}, source)
	must(t, err)
	packs, err := filepath.Glob(filepath.Join(repo.Location, "data", "*", "*"))
	must(t, err)
	for _, pack := range packs {
		data, err := os.ReadFile(pack)
		must(t, err)
		if len(data) > len(large) {
			data[len(large)/2]++
			must(t, errors.Join(os.Remove(pack), os.WriteFile(pack, data, 0o600)))
		}
	}
	into := t.TempDir()
	if err := RestoreFiles(t.Context(), repo, result.Backup, into); !errors.Is(err, restic.ErrDamaged) {
		t.Errorf("the restore returns %v", err)
	}
	if data, err := os.ReadFile(filepath.Join(into, DataDir, "intact")); string(data) != "intact" {
		t.Errorf("the intact file has %q: %v", data, err)
	}
}

func TestAPathIsRestoredByItsExactName(t *testing.T) {
	repo, into := newRepository(t), t.TempDir()
	name := `세금, 2027 [a]*\?.pdf`
	saved, err := save(t, repo, Backup{Time: time.Now()}, volumeWith(t, "docs/"+name, "docs/other"))
	must(t, err)
	if tested, err := testAll(t, repo); tested.Files != 2 || err != nil {
		t.Errorf("%d samples: %v", tested.Files, err)
	}
	result, err := RestorePath(t.Context(), repo, saved.Backup, "docs/"+name, into)
	must(t, err)
	if got, _ := os.ReadFile(filepath.Join(into, name)); string(got) != "docs/"+name {
		t.Errorf("%s has %q", result, got)
	}
	for path, want := range map[string]error{"docs/" + name: fault.Exists, "docs/*": fault.NotFound} {
		if _, err := RestorePath(t.Context(), repo, saved.Backup, path, into); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", path, err, want)
		}
	}
	if _, err := RestorePath(t.Context(), repo, saved.Backup, "docs/other", result); !errors.Is(err, fault.Invalid) {
		t.Errorf("a restore into a file: %v", err)
	}
	if entries, _ := os.ReadDir(into); len(entries) != 1 {
		t.Errorf("the directory has %v", entries)
	}
	saved.samples[0].sum = strings.Repeat("0", 24)
	if err := testSamples(t.Context(), repo, saved.Backup); !errors.Is(err, restic.ErrDamaged) {
		t.Errorf("a sample that differs: %v", err)
	}
}

func TestARawVolumeIsRestoredWithoutItsZeros(t *testing.T) {
	repo, from, to := newRepository(t), filepath.Join(t.TempDir(), "from"), filepath.Join(t.TempDir(), "to")
	content := make([]byte, deviceSampleSize+6*storage.MiB)
	_, _ = rand.Read(content[len(content)-5000:])
	must(t, os.WriteFile(from, content, 0o600))
	must(t, os.WriteFile(to, []byte("not zero"), 0o600))
	must(t, os.Truncate(to, int64(len(content))))
	saved, err := save(t, repo, Backup{Time: time.Now(), Volume: Volume{Raw: true, Bytes: storage.Bytes(len(content))}}, from)
	must(t, err)
	must(t, testSamples(t.Context(), repo, saved.Backup))
	must(t, RestoreDevice(t.Context(), repo, saved.Backup, to, false, func(storage.Bytes) {}))
	var stat syscall.Stat_t
	must(t, syscall.Stat(to, &stat))
	if got, _ := os.ReadFile(to); !bytes.Equal(got, content) || stat.Blocks*512 > int64(8*storage.MiB) {
		t.Errorf("equal: %v; %d bytes are allocated", bytes.Equal(got, content), stat.Blocks*512)
	}
}

func TestErrorsOfARepositoryHaveClasses(t *testing.T) {
	wrong := newRepository(t)
	missing := wrong
	wrong.Password, missing.Location = storage.NewSecret("wrong"), t.TempDir()
	for want, repo := range map[error]restic.Repository{fault.Denied: wrong, fault.NotFound: missing} {
		if _, err := List(t.Context(), repo); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
	}
}

func TestABackupFromAWrongClockIsNotTheNewest(t *testing.T) {
	now := time.Now()
	list := []Backup{{ID: "old", Time: now.Add(-2 * time.Hour)}, {ID: "good", Time: now.Add(-time.Hour)},
		{ID: "future", Time: now.AddDate(9, 0, 0)}}
	for want, s := range map[string]Selector{"good": {}, "old": {At: now.Add(-90 * time.Minute)}, "future": {ID: "fut"}} {
		if got := s.Newest(list, now); len(got) != 1 || got[0].ID != want {
			t.Errorf("%+v chooses %+v, want %s", s, got, want)
		}
	}
}

// Backups outlive every cluster, so later versions must read these tags.
func TestTheStoredTagsAreRead(t *testing.T) {
	got := parse(restic.Snapshot{Tags: strings.Fields("holdfast=1 volume=my+data%2C1 type=rbd bytes=1048576 cluster=c raw fs=xfs scheduled " +
		"snapshots=hourly=24+daily=7 backups=daily=30 parameter.encrypted=true complete sample=ab:3:/data/a+b:c unknown " +
		"target=usb target.repository=0a at=02:30 bandwidth=65536 exclude=%2Fa+b commands claim.request=1G claim.mode=ReadWriteOnce " +
		"claim.label=example.org%2Fbackup%3Dyes claim.label=empty%3D " +
		"files=2 size=3 empty flushed=4+5+e snapshot=s holes=6 links.special=7 links.changed=8 links.listed mirror=home")})
	want := Backup{
		Scheduled: true, samples: []sample{{"/data/a b:c", 3, "ab"}}, FileCount: new(int64(2)), FileBytes: new(storage.Bytes(3)), Empty: true,
		snapshot: "s", traits: traits{6, 7, 8, true},
		Volume: Volume{
			Cluster: "c", Name: "my data,1", Type: "rbd", Bytes: storage.MiB, Raw: true, Filesystem: "xfs",
			Parameters: map[string]string{"encrypted": "true"}, Snapshots: retention.Rule{Hourly: 24, Daily: 7}, Backups: retention.Rule{Daily: 30},
			Target: RuleTarget{"usb", "0a"}, Options: Options{150, []string{"/a b"}, 65536}, Commands: true, Mirror: "home",
			Claim: Claim{"1G", []string{"ReadWriteOnce"}, map[string]string{"example.org/backup": "yes", "empty": ""}},
		},
	}
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(Backup{}, sample{}, traits{})); diff != "" {
		t.Error(diff)
	}
}

func FuzzTags(f *testing.F) {
	f.Add("데이터, 1=2", "a=b,c", "%2F+ :")
	f.Fuzz(func(t *testing.T, name, key, value string) {
		want := Volume{Name: name, Parameters: map[string]string{key: value}, Options: Options{Exclude: []string{value}}}
		tags := strings.Split(strings.Join(Backup{Volume: want}.tags(), ","), ",") // as restic splits them
		if diff := cmp.Diff(want, parse(restic.Snapshot{Tags: tags}).Volume); diff != "" {
			t.Error(diff)
		}
		parse(restic.Snapshot{Tags: []string{name, "sample=" + value, "flushed=" + value, "at=" + value}})
	})
}
