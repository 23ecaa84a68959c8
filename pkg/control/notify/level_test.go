package notify

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

const backupFails, backupWorsens = "problem HF-BACKUP-FAILED", "worse HF-BACKUP-FAILED"

func failingBackups(volumes ...string) Source {
	found := health.Problems{}
	for _, name := range volumes {
		found.Add(codes.BackupFailed, "volume "+name, "the backup of %s has failed", name)
	}
	return Source{Name: ClusterSource, Checks: found.Checks()}
}

func TestNewSubjectOfAKnownProblemIsAnnouncedOnce(t *testing.T) {
	simulate(t, func(w *world) {
		announces := func(name string, volumes ...string) {
			t.Helper()
			w.run(while, failingBackups(volumes...))
			if m := w.got("a", backupWorsens)[0]; !strings.HasSuffix(m.Title, "also affects volume "+name) {
				t.Errorf("%+v", m)
			}
		}
		w.run(while, failingBackups("scratch"))
		w.got("a", backupFails)
		announces("ledger", "scratch", "ledger")
		w.restart()
		w.run(while, failingBackups("ledger", "scratch"))
		w.got("a")
		announces("mail", "scratch", "mail") // the number stays the same
		w.run(4*while, failingBackups("scratch"))
		w.got("a")
		announces("ledger", "scratch", "ledger")
	})
}

func TestSubjectsOfAProblemFromAnOlderVersionAreLearned(t *testing.T) {
	simulate(t, func(w *world) {
		w.run(while, cluster(codes.BackupFailed))
		w.run(while, failingBackups("scratch"))
		w.got("a", backupFails)
		w.run(while, failingBackups("ledger"))
		w.got("a", backupWorsens)
	})
}

func TestSubjectsBeyondTheLimitAndThoseOfCephAreCounted(t *testing.T) {
	simulate(t, func(w *world) {
		var volumes []string
		for i := range 2 * maxSubjects {
			volumes = append(volumes, fmt.Sprint(i))
		}
		w.run(4*while, failingBackups(volumes[1:]...))
		w.run(4*while, failingBackups(volumes...))
		w.got("a", backupFails, backupWorsens)
	})
	simulate(t, func(w *world) {
		for _, count := range []int{1, 2} {
			full := cluster(codes.PoolNearFull)
			full.Checks[0].Ceph, full.Checks[0].Count = "OSD_NEARFULL", count
			w.run(while, full)
		}
		w.got("a", "problem HF-POOL-NEARFULL", "worse HF-POOL-NEARFULL")
	})
}
