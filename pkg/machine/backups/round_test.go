package backups

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func volumesNamed(names string) (list []volumeState) {
	for name := range strings.FieldsSeq(names) {
		list = append(list, volumeState{Name: name})
	}
	return list
}

func namesOf(turns []*turn) string {
	var names []string
	for _, one := range turns {
		names = append(names, one.volume.Name)
	}
	return strings.Join(names, " ")
}

func TestBatchReadsTheRuleOnlyWhenAWorkerIsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release, result := make(chan struct{}), make(chan string)
		var isStopped atomic.Bool
		go func() {
			turns, _ := fillBatch(volumesNamed("a b secret c"), 2, func(v volumeState) *turn {
				if v.Name == "secret" && isStopped.Load() {
					return nil
				}
				return &turn{volume: v}
			}, func(*turn, int) func() bool { return func() bool { <-release; return true } })
			result <- namesOf(turns)
		}()
		synctest.Wait()
		isStopped.Store(true)
		close(release)
		if got := <-result; got != "a b c" {
			t.Errorf("the batch had %s", got)
		}
	})
}

func TestBatchEndsAtALargeVolumeAndAfterAFailure(t *testing.T) {
	var batches []string
	for waiting := volumesNamed("a b large c failing d"); len(waiting) > 0; {
		var turns []*turn
		turns, waiting = fillBatch(waiting, 1, func(v volumeState) *turn { return &turn{volume: v, isLarge: v.Name == "large"} },
			func(one *turn, _ int) func() bool { return func() bool { return one.volume.Name != "failing" } })
		batches = append(batches, namesOf(turns))
	}
	if got := strings.Join(batches, "; "); got != "a b; large; c failing; d" {
		t.Errorf("the batches were %s", got)
	}
}
