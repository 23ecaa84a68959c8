package coordinator_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/rawadmin"
)

// goesOnAfter approves a plan for a cluster under load while the throttle demands an impossibly low commit latency. It then removes the
// throttle while the cluster's health is in an error state. The plan must report why it waits, and no data may move until both causes are
// gone.
func (c *cluster) goesOnAfter(t *testing.T, client *coordinatorapi.Client, ceph realceph.Cluster, p plan.Plan) {
	t.Helper()
	c.asAdmin("coordinator", "throttle", "--latency", "1ns")
	until(t, "the load's commits are measured", func() bool { return slowestCommit(t, ceph) > 0 })
	c.asAdmin("plan", "approve", string(p.ID), "--token", p.Token())
	until(t, "the plan says that commits are slow", func() bool {
		phase, s := c.statusOf(client, p.ID)
		return phase == string(plan.Running) && strings.Contains(s.String(), "delayed: an OSD has a commit latency")
	})
	_, s := c.statusOf(client, p.ID)
	t.Log(s)
	nothingMoves(t, ceph, "commits are slow", upmapsOf(t, ceph))

	var ratios struct {
		NearFull float64 `json:"nearfull_ratio"`
	}
	rawadmin.Of(t, ceph).Ask(t, &ratios, "osd dump")
	ceph.Tool(t, "ceph", "osd", "set-nearfull-ratio", "0.99") // above the backfillfull ratio
	until(t, "the plan is paused for the cluster's health", func() bool {
		m := c.planOf(client, p.ID)
		return m.GetPausedBy() == fsm.Coordinator && strings.Contains(m.GetPausedWhy(), "HEALTH_ERR: ") &&
			strings.Contains(m.GetPausedWhy(), "OSD_OUT_OF_ORDER_FULL")
	})
	t.Log(c.planOf(client, p.ID).GetPausedWhy())
	before := upmapsOf(t, ceph) // from here on, no data may move while the health is an error
	c.asAdmin("coordinator", "throttle", "--latency", "0")
	nothingMoves(t, ceph, "the cluster's health is an error", before)
	ceph.Tool(t, "ceph", "osd", "set-nearfull-ratio", fmt.Sprint(ratios.NearFull))
	until(t, "the plan goes on", func() bool {
		return c.planOf(client, p.ID).GetPausedBy() == "" && !maps.EqualFunc(upmapsOf(t, ceph), before, slices.Equal[[][2]int32])
	})
}

// nothingMoves fails the test if an upmap changes while the coordinators poll the cluster several times.
func nothingMoves(t *testing.T, ceph realceph.Cluster, while string, before map[string][][2]int32) {
	t.Helper()
	for range 3 {
		time.Sleep(time.Second) // the coordinators' poll interval
		if now := upmapsOf(t, ceph); !maps.EqualFunc(now, before, slices.Equal[[][2]int32]) {
			t.Fatalf("while %s, the upmaps changed from %v to %v", while, before, now)
		}
	}
}

// slowestCommit returns the highest commit latency of all OSDs, in milliseconds. It is 0 while nothing is written.
func slowestCommit(t *testing.T, ceph realceph.Cluster) (most int) {
	t.Helper()
	var perf struct {
		Stats struct {
			OSDs []struct {
				Stats struct {
					Commit int `json:"commit_latency_ms"`
				} `json:"perf_stats"`
			} `json:"osd_perf_infos"`
		} `json:"osdstats"`
	}
	rawadmin.Of(t, ceph).Ask(t, &perf, "osd perf")
	for _, osd := range perf.Stats.OSDs {
		most = max(most, osd.Stats.Commit)
	}
	return most
}
