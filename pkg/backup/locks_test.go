package backup

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic/restictest"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// alwaysLocks makes restic's tag command take its lock in any case, as it does from version 0.17 on.
func alwaysLocks(verb string, cmd *command.Cmd) {
	if verb == "tag" {
		cmd.Args = slices.DeleteFunc(cmd.Args, func(arg string) bool { return arg == "--no-lock" })
	}
}

// seenByOlderVersions counts the snapshots that they restore, and those that they delete.
func seenByOlderVersions(t *testing.T, repo restic.Repository) (trusted, deleted int) {
	t.Helper()
	all, err := repo.Snapshots(t.Context())
	must(t, err)
	for _, s := range all {
		if slices.Contains(s.Tags, "complete") {
			trusted++
		} else if slices.Contains(s.Tags, "holdfast=1") {
			deleted++
		}
	}
	return trusted, deleted
}

func TestASharedLockDelaysOnlyTheExpiry(t *testing.T) {
	for name, run := range map[string]command.Runner{"the installed restic": command.Child{}, "a new restic": runner(alwaysLocks)} {
		t.Run(name, func(t *testing.T) {
			repo := newRepository(t)
			repo.Runner, repo.LockWait = run, time.Hour
			mustSave(t, repo, Request{Backup: daily(1), Source: volumeWith(t, "a")})
			release := restictest.Lock(t, repo.Location)
			byHand := daily(2)
			byHand.Scheduled = false
			locked := mustSave(t, repo, Request{Backup: byHand, Source: volumeWith(t, "b")})
			third := mustSave(t, repo, Request{Backup: daily(3), Source: volumeWith(t, "c")})
			wantContent(t, filepath.Join(restored(t, repo, locked.Backup), "b"), "b")
			tested, err := testAll(t, repo)
			must(t, err)
			list, err := List(t.Context(), repo)
			if _, deleted := seenByOlderVersions(t, repo); err != nil || len(list) != 3 || *list[1].FileCount != 1 || tested.Files != 1 ||
				deleted > 0 || len(third.Warnings) == 0 {
				t.Fatalf("%d snapshots are at risk; tested %+v; saved %+v; listed %+v: %v", deleted, tested, third, list, err)
			}
			if ran, err := Prune(t.Context(), repo); ran || err != nil {
				t.Errorf("prune: %v, %v", ran, err)
			}
			release()
			mustSave(t, repo, Request{Backup: daily(4), Source: volumeWith(t, "d")})
			list, err = List(t.Context(), repo)
			must(t, err)
			all, _ := repo.Snapshots(t.Context())
			all = slices.DeleteFunc(all, func(s restic.Snapshot) bool { return len(s.Tags) == 0 }) // of the other restic
			if trusted, _ := seenByOlderVersions(t, repo); trusted != 2 || len(all) != 2 || !(Selector{ID: locked.ID}).Matches(list[0]) ||
				len(list[0].samples) != 1 {
				t.Errorf("without the lock, these snapshots remain: %+v", all)
			}
		})
	}
}

func TestAFailedBackupIsNeverTaggedComplete(t *testing.T) {
	repo, dir := newRepository(t), volumeWith(t, "a")
	restictest.Lock(t, repo.Location) // so its snapshot cannot be removed
	repo.Runner = runner(func(verb string, _ *command.Cmd) {
		if data := filepath.Join(dir, DataDir); verb == "backup" { // as if the volume's snapshot were unmounted
			must(t, errors.Join(os.Rename(data, data+"-gone"), os.Mkdir(data, 0o755)))
		}
	})
	_, failure := save(t, repo, daily(1), dir)
	all, _ := repo.Snapshots(t.Context())
	list, err := List(t.Context(), repo)
	if trusted, _ := seenByOlderVersions(t, repo); failure == nil || err != nil || len(all) != 1 || len(list)+trusted > 0 {
		t.Errorf("the backup returns %v, and leaves %+v: %v", failure, all, err)
	}
}

func TestAnAppendOnlyServerKeepsAllBackups(t *testing.T) {
	repo := newRepository(t)
	repo.Location = "rest:http://user:secret@" + restictest.Serve(t, repo.Location, "--append-only", "--user=user", "--pass=secret") + "/"
	for day := 1; day <= 2; day++ {
		if result := mustSave(t, repo, Request{Backup: daily(day), Source: volumeWith(t, "a")}); !result.AppendOnly || result.Removed > 0 {
			t.Errorf("day %d: %+v", day, result)
		}
	}
	list, err := List(t.Context(), repo)
	must(t, err)
	tested, err := testAll(t, repo)
	if trusted, deleted := seenByOlderVersions(t, repo); err != nil || len(list) != 2 || trusted != 2 || deleted > 0 || !tested.AppendOnly {
		t.Fatalf("tested %+v, and listed %+v: %v", tested, list, err)
	}
	if err := Delete(t.Context(), repo, list[0]); !errors.Is(err, restic.ErrAppendOnly) || !errors.Is(err, fault.Denied) {
		t.Errorf("the deletion returns %v", err)
	}
	wantContent(t, filepath.Join(restored(t, repo, list[0]), "a"), "a")
}
