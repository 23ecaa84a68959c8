package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// runner lets a test act before each run of restic.
type runner func(verb string, cmd *command.Cmd)

func (r runner) Run(ctx context.Context, cmd command.Cmd) (command.Result, error) {
	r(cmd.Args[1], &cmd)
	return command.Child{}.Run(ctx, cmd)
}

func filesIn(t *testing.T, repo restic.Repository, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(repo.Location, pattern))
	must(t, err)
	return files
}

func rot(t *testing.T, file string) {
	t.Helper()
	data, err := os.ReadFile(file)
	must(t, err)
	for i := 0; i < len(data); i += 20 {
		data[i]++
	}
	must(t, errors.Join(os.Remove(file), os.WriteFile(file, data, 0o600)))
}

func daily(day int) Backup {
	return Backup{Volume: Volume{Name: "data", Backups: retention.Rule{Daily: 1}}, Scheduled: true,
		Time: time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC)}
}

func TestAnUnreadableSnapshotFileIsReportedAndStopsTheExpiry(t *testing.T) {
	repo, dir := newRepository(t), volumeWith(t, "a")
	mustSave(t, repo, Request{Backup: daily(1), Source: dir})
	other := mustSave(t, repo, Request{Backup: Backup{Volume: Volume{Name: "other"}}, Source: dir})
	rot(t, filepath.Join(repo.Location, "snapshots", other.ID))
	if list, err := List(t.Context(), repo); len(list) != 1 || !errors.Is(err, restic.ErrDamaged) {
		t.Errorf("%d backups are listed: %v", len(list), err)
	}
	if _, _, err := Lookup(t.Context(), repo, other.Backup, "/"); !errors.Is(err, restic.ErrDamaged) {
		t.Errorf("its files are listed: %v", err)
	}
	result := mustSave(t, repo, Request{Backup: daily(2), Source: dir})
	if list, _ := List(t.Context(), repo); len(list) != 2 || !errors.Is(result.Damage, restic.ErrDamaged) {
		t.Errorf("%d backups remain after %+v", len(list), result)
	}
	wantContent(t, filepath.Join(restored(t, repo, result.Backup), "a"), "a")
}

func TestEveryCommandReportsTheDamageThatItMeets(t *testing.T) {
	remove := func(t *testing.T, file string) { must(t, os.Remove(file)) }
	for name, c := range map[string]struct {
		files  string
		damage func(*testing.T, string)
	}{"a changed index": {"index/*", rot}, "a missing index": {"index/*", remove}, "changed packs": {"data/*/*", rot}} {
		t.Run(name, func(t *testing.T) {
			repo := newRepository(t)
			b := mustSave(t, repo, Request{Source: volumeWith(t, "a")}).Backup
			for _, file := range filesIn(t, repo, c.files) {
				c.damage(t, file)
			}
			errs := map[string]error{"restore": RestoreFiles(t.Context(), repo, b, t.TempDir()), "samples": testSamples(t.Context(), repo, b)}
			_, errs["restore a path"] = RestorePath(t.Context(), repo, b, "a", t.TempDir())
			_, _, errs["find"] = Search(t.Context(), repo, []Backup{b}, "a", 1)
			_, errs["test"] = testAll(t, repo)
			_, errs["prune"] = Prune(t.Context(), repo)
			result, err := save(t, repo, daily(1), volumeWith(t, "a"))
			errs["back up"] = errors.Join(err, result.Damage)
			for action, err := range errs {
				if !errors.Is(err, restic.ErrDamaged) {
					t.Errorf("%s: %v", action, err)
				}
			}
		})
	}
}

func TestOtherFailuresAreNotDamage(t *testing.T) {
	repo := newRepository(t)
	b := mustSave(t, repo, Request{Source: volumeWith(t, "a")}).Backup
	missing, file := repo, filepath.Join(volumeWith(t, "a"), DataDir, "a")
	missing.Location = t.TempDir()
	for name, err := range map[string]error{
		"no repository": missing.Check(t.Context(), 100), "a target that is a file": RestoreFiles(t.Context(), repo, b, file),
	} {
		if err == nil || errors.Is(err, restic.ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAListingThatFailedIsNotEmpty(t *testing.T) {
	repo := newRepository(t)
	mustSave(t, repo, Request{Source: volumeWith(t, "a")})
	repo.Runner = runner(func(verb string, cmd *command.Cmd) {
		if verb == "snapshots" { // as restic does if the storage fails
			cmd.Name, cmd.Args = "sh", []string{"-c", "echo could not load snapshots: input/output error >&2; echo '[]'"}
		}
	})
	if _, err := List(t.Context(), repo); err == nil {
		t.Error("the repository has no backups")
	}
}

// The storage loses the data that restic has just written, as a server does whose disk is unmounted for a moment.
func TestABackupWhoseDataIsMissingDoesNotCount(t *testing.T) {
	repo, dir := newRepository(t), volumeWith(t, "a")
	first := mustSave(t, repo, Request{Backup: daily(1), Source: dir})
	before, losing := filesIn(t, repo, "data/*/*"), repo
	losing.CacheDir = t.TempDir()
	losing.Runner = runner(func(verb string, _ *command.Cmd) {
		for _, pack := range filesIn(t, repo, "data/*/*") {
			if verb == "check" && !slices.Contains(before, pack) {
				must(t, errors.Join(os.Remove(pack), os.WriteFile(pack, make([]byte, 9000), 0o600))) // restic waits a minute for a missing file
			}
		}
	})
	result, err := save(t, losing, daily(2), volumeWith(t, "b"))
	if list, _ := List(t.Context(), repo); result.ID != "" || !errors.Is(err, restic.ErrDamaged) || len(list) != 1 || list[0].ID != first.ID {
		t.Errorf("the backup returns %v, and these are listed: %+v", err, list)
	}
}

func TestTheCacheHidesNoDamageFromABackup(t *testing.T) {
	for _, files := range []string{"index/*", "snapshots/*"} {
		t.Run(files, func(t *testing.T) {
			repo, dir := newRepository(t), volumeWith(t, "a")
			repo.CacheDir = t.TempDir()
			mustSave(t, repo, Request{Backup: daily(1), Source: dir})
			rot(t, filesIn(t, repo, files)[0])
			if result, err := save(t, repo, daily(2), dir); !errors.Is(errors.Join(err, result.Damage), restic.ErrDamaged) || result.Removed > 0 {
				t.Errorf("%+v: %v", result, err)
			}
		})
	}
}

func TestABackupThatSharesKnownDamageFails(t *testing.T) {
	repo, dir, other := newRepository(t), volumeWith(t, "a"), volumeWith(t, "b")
	large := make([]byte, 256<<10)
	_, _ = rand.Read(large)
	must(t, os.WriteFile(filepath.Join(dir, DataDir, "a"), large, 0o600))
	mustSave(t, repo, Request{Source: dir})
	for _, pack := range filesIn(t, repo, "data/*/*") {
		if info, _ := os.Stat(pack); info.Size() > int64(len(large)) {
			rot(t, pack)
		}
	}
	damaged := func() Policy { return Policy{Damaged: true} }
	if result, err := Save(t.Context(), repo, Request{Source: dir, Policy: damaged}); result.ID != "" || !errors.Is(err, restic.ErrDamaged) {
		t.Errorf("%+v: %v", result, err)
	}
	must(t, unix.Setxattr(filepath.Join(other, DataDir, "b"), "user.a=b", nil, 0)) // tar has no form for this name
	intact := mustSave(t, repo, Request{Source: other, Policy: damaged})
	if list, err := Unrestorable(t.Context(), repo, func(string) {}); err != nil || len(list) != 1 || list[0].ID == intact.ID {
		t.Errorf("these backups cannot be restored: %+v, %v", list, err)
	}
	if _, err := testAll(t, repo); err == nil || strings.Contains(err.Error(), "--forget") {
		t.Errorf("the test returns %v", err)
	}
}

func TestADeletedBackupOrOneFailureIsNotDamage(t *testing.T) {
	repo, failures := newRepository(t), 1
	b := mustSave(t, repo, Request{Source: volumeWith(t, "a")}).Backup
	flaky := repo
	flaky.Runner = runner(func(_ string, cmd *command.Cmd) {
		if failures--; failures == 0 {
			cmd.Name, cmd.Args = "sh", []string{"-c", "echo TLS handshake timeout >&2; exit 1"}
		}
	})
	if _, err := List(t.Context(), flaky); !errors.Is(err, fault.Unavailable) || errors.Is(err, restic.ErrDamaged) {
		t.Errorf("after one failure: %v", err)
	}
	must(t, Delete(t.Context(), repo, b))
	_, _, listed := Lookup(t.Context(), repo, b, "/")
	for _, err := range []error{listed, testSamples(t.Context(), repo, b)} {
		if !errors.Is(err, restic.ErrGone) || errors.Is(err, restic.ErrDamaged) {
			t.Errorf("after the deletion: %v", err)
		}
	}
}

func TestAPinnedRepositoryIsNotReplacedByTheDirectoryBelowIt(t *testing.T) {
	repo := newRepository(t)
	pinned, release := repo.Pin()
	defer release()
	disk := filepath.Join(t.TempDir(), "disk")
	must(t, errors.Join(os.Rename(repo.Location, disk), os.Mkdir(repo.Location, 0o700)))
	mustSave(t, pinned, Request{Backup: Backup{Volume: Volume{Options: Options{Exclude: []string{"b"}}}}, Source: volumeWith(t, "a", "b")})
	if stray := filesIn(t, repo, "*"); len(stray) > 0 {
		t.Errorf("restic has written %q", stray)
	}
	repo.Location = disk
	if tested, err := testAll(t, repo); err != nil || tested.Files != 1 {
		t.Errorf("%+v: %v", tested, err)
	}
}

func TestAMissingLastBackupIsDamage(t *testing.T) {
	list := []Backup{daily(2)}
	for day, want := range map[int]bool{1: false, 2: false, 3: true} {
		if err := Require(list, list[0].Volume, daily(day).Time); errors.Is(err, restic.ErrDamaged) != want {
			t.Errorf("day %d: %v", day, err)
		}
	}
}
