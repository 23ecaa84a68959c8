package backup

import (
	"errors"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic/restictest"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// saveBatch stores volumes at once. A volume without a directory fails.
func saveBatch(t *testing.T, repo restic.Repository, day int, dirs ...string) (results []Result, errs []error) {
	t.Helper()
	batch, err := Begin(t.Context(), repo)
	must(t, err)
	stored := make([]Stored, len(dirs))
	var workers sync.WaitGroup
	for i, dir := range dirs {
		b := daily(day)
		b.Volume.Name = strconv.Itoa(i)
		workers.Go(func() { stored[i] = batch.Store(t.Context(), Request{Backup: b, Source: dir}) })
	}
	workers.Wait()
	batch.Commit(t.Context(), func(Progress) {})
	for _, s := range stored {
		result, err := s.Result()
		results, errs = append(results, result), append(errs, err)
	}
	return results, errs
}

func TestBatchSharesTheRunsOfRestic(t *testing.T) {
	repo := newRepository(t)
	dirs := []string{volumeWith(t, "a"), volumeWith(t, "b", "cc"), t.TempDir(), volumeWith(t, "d"), volumeWith(t, "e")}
	saveBatch(t, repo, 1, dirs...)
	var mu sync.Mutex
	runs := map[string]int{}
	repo.Runner = runner(func(verb string, _ *command.Cmd) {
		mu.Lock()
		defer mu.Unlock()
		runs[verb]++
	})
	results, errs := saveBatch(t, repo, 2, dirs...)
	if runs["backup"] != 4 || runs["check"] != 1 || runs["tag"] != 2 || runs["forget"] != 1 {
		t.Errorf("the runs of restic were %v", runs)
	}
	for i, r := range results {
		if isGood := r.ID != "" && errs[i] == nil && r.Removed == 1; isGood != (i != 2) {
			t.Errorf("volume %d: %+v, %v", i, r, errs[i])
		}
	}
	if list, err := List(t.Context(), repo); len(list) != 4 || *results[1].FileCount != 2 || *results[1].FileBytes != 3 {
		t.Errorf("the backups are %+v: %v", list, err)
	}
	if tested, err := testAll(t, repo); tested.Files != 5 {
		t.Errorf("%+v: %v", tested, err)
	}
}

func TestBatchCompletesEachBackupOnAnAppendOnlyServer(t *testing.T) {
	repo := newRepository(t)
	repo.Location = "rest:http://" + restictest.Serve(t, repo.Location, "--append-only") + "/"
	results, errs := saveBatch(t, repo, 1, volumeWith(t, "a"), volumeWith(t, "b"), volumeWith(t, "c"))
	list, err := List(t.Context(), repo)
	if err = errors.Join(append(errs, err)...); err != nil || len(list) != 3 || !results[2].AppendOnly {
		t.Errorf("%+v: %v", list, err)
	}
}

func TestDownloadsHideNoNewFile(t *testing.T) {
	repo, dir := newRepository(t), volumeWith(t, "a")
	repo.CacheDir, repo.Downloads = t.TempDir(), &restic.Downloads{Dir: t.TempDir()}
	first := mustSave(t, repo, Request{Backup: daily(1), Source: dir})
	old, rotting := filesIn(t, repo, "index/*"), repo
	rotting.Runner = runner(func(verb string, _ *command.Cmd) {
		for _, file := range filesIn(t, repo, "index/*") {
			if verb == "check" && !slices.Contains(old, file) {
				rot(t, file)
				old = append(old, file)
			}
		}
	})
	if result, err := save(t, rotting, daily(2), volumeWith(t, "b")); result.ID != "" || !errors.Is(err, restic.ErrDamaged) {
		t.Errorf("with a damaged new index: %+v, %v", result, err)
	}
	wantContent(t, filepath.Join(restored(t, repo, first.Backup), "a"), "a")
}

func TestReceiptCorrectsAPredictedTag(t *testing.T) {
	c := sortOut([]restic.Snapshot{
		{ID: "a", Tags: []string{tagPending, "files=1", "size=1"}}, {ID: "r", Tags: []string{tagReceipt, tag(receiptFor, "a"), "size=2"}},
	})
	if *c.backups[0].FileBytes != 2 || !slices.Equal(c.mispredicted["a"], []string{"size=1"}) {
		t.Errorf("%+v", c)
	}
}
