package commands_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest/recorded"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

func TestStatusOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		s, err := commands.GetStatus(t.Context(), c)
		if err != nil || !slices.Equal(s.Quorum, []string{"a"}) || !s.MgrMap.Available || !s.HasActiveMDS() || !s.RanksServe() ||
			s.PGMap.Count(pgstate.State.Clean) != s.PGMap.PGs || s.PGMap.PGs == 0 || s.PGMap.Used+s.PGMap.Avail != s.PGMap.Total {
			t.Errorf("%+v, %v", s, err)
		}
	})
	recorded.Each(t, "waiting", func(t *testing.T, c recorded.Cluster) {
		s, err := commands.GetStatus(t.Context(), c)
		if flags := s.Health.Checks["OSDMAP_FLAGS"]; err != nil || s.PGMap.All(pgstate.State.Clean) || !flags.Muted ||
			flags.Summary.Message == "" {
			t.Errorf("%+v, %v", s, err)
		}
		pgs, err := commands.PoolPGs(t.Context(), c, "rbd")
		if err != nil || !slices.ContainsFunc(pgs, func(pg commands.PG) bool { return pg.State.Queued() && pg.ID != "" && len(pg.Acting) > 0 }) {
			t.Errorf("%+v, %v", pgs, err)
		}
	})
	recorded.Each(t, "moving", func(t *testing.T, c recorded.Cluster) {
		s, err := commands.GetStatus(t.Context(), c)
		if err != nil || s.PGMap.RecoveringObjects+s.PGMap.RecoveringBytes == 0 {
			t.Errorf("%+v, %v", s.PGMap, err)
		}
		if rate, err := commands.RecoveryRate(t.Context(), c); err != nil || rate == 0 {
			t.Errorf("%d objects a second, %v", rate, err)
		}
	})
}

// cannedMonitor responds to each monitor command with the text for its prefix.
type cannedMonitor struct {
	commands.Conn

	responses map[string]string
}

func (c cannedMonitor) Mon(_ context.Context, command map[string]any, _ []byte) ([]byte, error) {
	return []byte(c.responses[fmt.Sprint(command["prefix"])]), nil
}

func TestAnEmptyPGReportIsCurrentOnlyWithoutPools(t *testing.T) {
	const clean, pool = `{"num_pgs": 1, "pgs_by_state": [{"state_name": "active+clean", "count": 1}]}`, `{"pool": 1, "pool_name": "a"}`
	for name, c := range map[string]struct {
		manager         bool
		pgs, pools      string
		known, allClean bool
	}{
		"a report":      {true, clean, pool, true, true},
		"no manager":    {false, clean, pool, false, false},
		"a new manager": {true, `{"num_pgs": 0}`, pool, false, false},
		"no pools":      {true, `{"num_pgs": 0}`, "", true, false},
	} {
		pgs, known, err := commands.CurrentPGs(t.Context(), cannedMonitor{responses: map[string]string{
			"status":   fmt.Sprintf(`{"mgrmap": {"available": %t}, "pgmap": %s}`, c.manager, c.pgs),
			"osd dump": `{"epoch": 1, "pools": [` + c.pools + `]}`,
		}})
		if err != nil || known != c.known || pgs.All(pgstate.State.Clean) != c.allClean {
			t.Errorf("%s: got %+v, %t, %v", name, pgs, known, err)
		}
	}
}

func TestOSDsOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		m, err := commands.OSDDump(t.Context(), c)
		out, _ := m.OSD(4)
		rbd, _ := m.Pool("rbd")
		if err != nil || len(m.OSDs) != 5 || out.Up != 1 || out.In != 0 || out.Destroyed() || out.Addresses.IP() != "127.0.0.1" ||
			rbd.Size != 3 || rbd.Applications["rbd"] == nil || m.FullRatio < 0.9 || m.RequireOSDRelease == "" {
			t.Errorf("%+v, %v", m, err)
		}
		usage, err := commands.OSDDF(t.Context(), c)
		if err != nil || len(usage) != 5 || !slices.ContainsFunc(usage, func(u commands.OSDUsage) bool {
			return u.Name == "osd.0" && u.KB == 4<<20 && u.UsedKB > 0 && u.Utilization > 0
		}) {
			t.Errorf("%+v, %v", usage, err)
		}
		tree, err := commands.OSDTree(t.Context(), c)
		if err != nil || !slices.ContainsFunc(tree.Nodes, func(n commands.TreeNode) bool {
			return n.ID == 0 && n.Type == "osd" && n.Status == "up" && n.Class != "" && n.Weight > 0
		}) {
			t.Errorf("%+v, %v", tree, err)
		}
		if root := tree.Nodes[0]; root.Name != "default" || len(root.Children) == 0 {
			t.Errorf("the root is %+v", root)
		}
		if ok, err := commands.OSDsOKToStop(t.Context(), c, []string{"4"}); err != nil || !ok.Given {
			t.Errorf("osd.4 may not stop: %v", err)
		}
		if safe, err := commands.OSDSafeToDestroy(t.Context(), c, 4); err != nil || !safe.Given {
			t.Errorf("osd.4 is not safe to destroy: %v", err)
		}
	})
}

func TestQuorumOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		q, err := commands.QuorumStatus(t.Context(), c)
		if err != nil || !slices.Equal(q.Members, []string{"a"}) || len(q.Map.Monitors) != 1 ||
			q.Map.Monitors[0].ID != "a" || q.Map.Monitors[0].Addresses.IP() != "127.0.0.1" {
			t.Errorf("%+v, %v", q, err)
		}
	})
}

func TestMonitorOperationsOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		ops, err := commands.MonOps(t.Context(), c, "a")
		if err != nil || !slices.ContainsFunc(ops, func(op commands.Op) bool {
			return strings.HasPrefix(op.Description, "log(") && op.AgeSeconds > 0 && op.AgeSeconds < 10
		}) {
			t.Errorf("%+v, %v", ops, err)
		}
	})
}

func TestThePGListHasRequestCounters(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		pgs, err := commands.LaggyPGs(t.Context(), c) // the recording has the PGs in all states
		if err != nil || !slices.ContainsFunc(pgs, func(pg commands.PG) bool { return pg.Sum.Reads > 0 && pg.Sum.Writes > 0 }) {
			t.Errorf("%+v, %v", pgs, err)
		}
	})
}
