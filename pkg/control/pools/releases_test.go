package pools

import (
	"context"
	"regexp"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest/recorded"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

func TestPoolsOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		w, err := read(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]State{
			"rbd":   {Size: 3, MinSize: 2, PGs: 16, Rule: "replicated_rule"},
			"coded": {Size: 3, MinSize: 2, PGs: 8, Rule: "coded"},
		} {
			if got := w.state(name); got != want {
				t.Errorf("pool %s is %+v, want %+v", name, got, want)
			}
			if domain, _ := w.spread(w.rule(w.pool(name))); domain != "osd" {
				t.Errorf("pool %s is spread by %q", name, domain)
			}
		}
		if lacks, err := degradedIn(t.Context(), c, "rbd"); err != nil || lacks != (degradedCount{}) {
			t.Errorf("all copies are there, got %+v, %v", lacks, err)
		}
		if isRecovering(t.Context(), c) {
			t.Error("nothing is copied")
		}
	})
	recorded.Each(t, "waiting", func(t *testing.T, c recorded.Cluster) {
		// in some releases, PGs that wait for backfill have all their copies
		want := len(regexp.MustCompile(`"state":"[^"]*(degraded|undersized)`).FindAll(c.Answer(t, "pg ls-by-pool"), -1))
		if lacks, err := degradedIn(t.Context(), c, "rbd"); err != nil || lacks.pgs != want || lacks.queued != (want > 0) ||
			lacks.objects > 0 != (want > 0) {
			t.Errorf("%d PGs lack copies, got %+v, %v", want, lacks, err)
		}
	})
	recorded.Each(t, "moving", func(t *testing.T, c recorded.Cluster) {
		if !isRecovering(t.Context(), c) {
			t.Error("data is copied")
		}
	})
}

// stalePGs is a manager that has no recent report on a pool's only PG.
type stalePGs struct{ ceph.Cluster }

func (stalePGs) Mgr(context.Context, map[string]any, []byte) ([]byte, error) {
	return []byte(`{"pg_stats": [{"state": "stale+active+clean"}]}`), nil
}

func TestAStalePGDoesNotCountAsComplete(t *testing.T) {
	if lacks, err := degradedIn(t.Context(), stalePGs{}, "rbd"); err != nil || lacks.pgs != 1 {
		t.Errorf("%+v, %v", lacks, err)
	}
}

func degradedIn(ctx context.Context, c ceph.Cluster, pool string) (degradedCount, error) {
	return queryDegraded(ctx, c, []string{pool}, pgstate.State.Complete)
}
