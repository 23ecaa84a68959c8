package coordinator_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/rebalance"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/rawadmin"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// mixedHosts spreads six OSDs over simulated hosts of mixed sizes. Host h1 has two OSDs of 1 TiB, h2 has one of 2 TiB, and h3 has one of 3
// TiB. osd.4 and osd.5 are running but do not belong to a host yet. The pool holds data, with two copies on different hosts.
func mixedHosts(t *testing.T, ceph realceph.Cluster) {
	t.Helper()
	lines := []string{
		"balancer off",
		"osd set-require-min-compat-client luminous --yes-i-really-mean-it",
		"osd crush set osd.0 1 root=default host=h1",
		"osd crush set osd.1 1 root=default host=h1",
		"osd crush set osd.2 2 root=default host=h2",
		"osd crush set osd.3 3 root=default host=h3",
		"osd crush rm osd.4",
		"osd crush rm osd.5",
		"osd crush rule create-replicated hosts default host",
		"osd pool create mixed 64 64 replicated hosts --autoscale-mode=off",
		"osd pool set mixed size 2",
		"osd pool set mixed min_size 1",
	}
	for pool := range strings.FieldsSeq(ceph.Tool(t, "ceph", "osd", "pool", "ls")) {
		lines = append(lines, "osd pool set "+pool+" crush_rule hosts")
	}
	ceph.Commands(t, lines...)
	rawadmin.Of(t, ceph).Settle(t) // a write to a PG that is still peering can time out
	ceph.Tool(t, "rados", "-p", "mixed", "bench", "30", "write", "-b", "262144", "--max-objects", "1200", "--no-cleanup", "--run-name", "data")
	rawadmin.Of(t, ceph).Settle(t)
}

// clients starts clients that read at random and rewrite the same objects, so that the PGs keep their sizes.
//
// The clients check that data stays available, not how fast it is. They therefore get a long timeout, and
// pause between calls instead of keeping a processor busy.
func clients(t *testing.T, ceph realceph.Cluster) {
	t.Helper()
	rest := 500 * time.Millisecond
	if tier.IsLong() {
		rest = 100 * time.Millisecond
	}
	block := filepath.Join(t.TempDir(), "block")
	if err := os.WriteFile(block, make([]byte, 65536), 0o600); err != nil {
		t.Fatal(err)
	}
	write := func(i int) error {
		_, err := ceph.TryTool("rados", "--rados-osd-op-timeout=60", "-p", "mixed", "put", fmt.Sprint("client-", i%32), block)
		return err
	}
	for i := range 32 {
		if err := write(i); err != nil {
			t.Fatal(err)
		}
	}
	ctx, stop := context.WithCancel(context.Background())
	var wait sync.WaitGroup
	wait.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			if err := write(i); err != nil {
				t.Errorf("a client's write: %v", err)
				return
			}
			time.Sleep(rest)
		}
	})
	wait.Go(func() {
		for ctx.Err() == nil {
			_ = exec.CommandContext(ctx, "rados", "--conf", filepath.Join(ceph.Dir, "ceph.conf"), "-p", "mixed", "bench", "1", "rand", "-t", "1",
				"--run-name", "data").Run()
			time.Sleep(4 * rest)
		}
	})
	t.Cleanup(func() {
		stop()
		wait.Wait()
	})
}

// shards is a PG's entry in `ceph pg dump`.
type shards struct {
	Up    []int32 `json:"up"`
	Bytes int64
}

// pgDump returns the PGs' locations and sizes, once all PGs have reported.
func pgDump(t *testing.T, ceph realceph.Cluster) map[string]shards {
	t.Helper()
	var dump struct {
		Map struct {
			PGs []struct {
				shards

				ID  string `json:"pgid"`
				Sum struct {
					Bytes int64 `json:"num_bytes"`
				} `json:"stat_sum"`
			} `json:"pg_stats"`
		} `json:"pg_map"`
	}
	rawadmin.Of(t, ceph).Ask(t, &dump, "pg dump")
	pgs := map[string]shards{}
	for _, p := range dump.Map.PGs {
		p.shards.Bytes = p.Sum.Bytes
		pgs[p.ID] = p.shards
	}
	return pgs
}

// moved sums the bytes of the shards that are on a new OSD.
func moved(before, after map[string]shards) (bytes int64) {
	for id, p := range after {
		for _, osd := range p.Up {
			if !slices.Contains(before[id].Up, osd) {
				bytes += before[id].Bytes
			}
		}
	}
	return bytes
}

// TestChangesOfTheClusterReachTheirPlannedBalance uses coordinator plans to add a host to a real cluster, give two OSDs larger disks, and
// drain a host, with clients running throughout. During the first plan the leader is killed, then all coordinators at once, and Ceph's
// monitors lose their leader. The throttle and the cluster's health delay the last plan. Each plan must move the predicted bytes and leave
// every PG where predicted.
func TestChangesOfTheClusterReachTheirPlannedBalance(t *testing.T) {
	ceph := realceph.Own(t, scratch.Dir(t, "change"), "--osds", "6", "--osd-size", "4GiB", "--mons", "3", "--no-csi")
	mixedHosts(t, ceph)
	c := cephCluster(t, ceph)
	client := c.client(c.open("admin"))
	c.leader(client)
	c.slowly()
	clients(t, ceph)
	elected := quorum(t, ceph).Epoch
	c.carryOut(t, client, ceph, c.approve, []func(int){c.killLeader(client), c.killAll(client), killMonitor(t, ceph)}, "coordinator",
		"rebalance", "--add-host", "h4=4:2TiB,5:3TiB")
	if quorum(t, ceph).Epoch == elected {
		t.Error("the monitors have not elected anew")
	}
	if tier.IsLong() {
		c.carryOut(t, client, ceph, c.approve, []func(int){c.killLeader(client)}, "coordinator", "rebalance", "--replace", "0=2TiB",
			"--replace", "1=3TiB")
	}
	c.carryOut(t, client, ceph, func(p plan.Plan) { c.goesOnAfter(t, client, ceph, p) }, nil, "nodes", "drain", "h2")
	for id, p := range pgDump(t, ceph) {
		if slices.Contains(p.Up, 2) {
			t.Errorf("PG %s is on the drained osd.2: %v", id, p.Up)
		}
	}
}

// waveBackfills returns the number of backfills per wave for the test's plans. A low number results in many small waves, which take
// minutes.
func waveBackfills() string {
	if n := os.Getenv("HOLDFAST_WAVE_BACKFILLS"); n != "" {
		return n
	}
	return "8"
}

// slowly limits the data movement to HOLDFAST_WAVE_RATE, such as 4MiB/s. The duration of a small plan then depends on its bytes, as for a
// large plan.
func (c *cluster) slowly() {
	if rate := os.Getenv("HOLDFAST_WAVE_RATE"); rate != "" {
		c.holdfast("coordinator", "throttle", "--rate", rate, "--certs", filepath.Join(c.dir, "init", "admin"))
	}
}

func (c *cluster) approve(p plan.Plan) {
	c.asAdmin("plan", "approve", string(p.ID), "--token", p.Token())
}

// carryOut plans a change, has the plan approved, injects faults while it runs, and compares the outcome with the plan.
func (c *cluster) carryOut(
	t *testing.T, client *coordinatorapi.Client, ceph realceph.Cluster, approve func(plan.Plan), harms []func(step int), change ...string,
) {
	t.Helper()
	rawadmin.Of(t, ceph).Settle(t)
	before := pgDump(t, ceph)
	var proposed struct {
		Plan plan.Plan `json:"plan"`
	}
	read(t, c.asAdmin(slices.Concat(change, []string{"--wave-backfills", waveBackfills(), "-o", "json"})...), &proposed)
	p := proposed.Plan
	t.Logf("%v: plan %s: %d steps, %s; %v", change, p.ID, len(p.Steps), p.Sync, p.Notes)
	approve(p)
	f := c.follow(t, client, p, harms)
	rawadmin.Of(t, ceph).Settle(t)
	if f.likely > 0 {
		t.Logf("forecast %v at %.0f %% of the bytes; it took %v more: %+.0f %%",
			f.likely, 100*f.part, f.took, 100*(f.likely.Seconds()/f.took.Seconds()-1))
	}
	var want rebalance.State
	if err := json.Unmarshal(p.State, &want); err != nil {
		t.Fatal(err)
	}
	if got := upmapsOf(t, ceph); !maps.EqualFunc(got, want.Upmaps, slices.Equal[[][2]int32]) {
		t.Errorf("the upmaps are %v, and the plan said %v", got, want.Upmaps)
	}
	after := pgDump(t, ceph)
	bytes := moved(before, after)
	t.Logf("moved %d bytes by pg dump, %d by the plan", bytes, p.Sync)
	if off := math.Abs(float64(bytes-int64(p.Sync))) / float64(p.Sync); off > 0.02 {
		t.Errorf("%d bytes have moved by pg dump, and the plan said %d", bytes, p.Sync)
	}
}

// forecast is a plan's predicted duration, recorded once the plan has moved a tenth of its bytes.
type forecast struct {
	part         float64
	likely, took time.Duration
}

// follow waits for a plan to finish and injects each fault in a different step.
func (c *cluster) follow(t *testing.T, client *coordinatorapi.Client, p plan.Plan, harms []func(step int)) (f forecast) {
	t.Helper()
	var since time.Time
	last, moved := executor.Status{}, time.Now()
	for at := 1; ; time.Sleep(200 * time.Millisecond) {
		phase, s := c.statusOf(client, p.ID)
		if s.Step != last.Step || s.Progress.Done != last.Progress.Done {
			last, moved = s, time.Now()
		}
		switch {
		case time.Since(moved) > limit:
			t.Fatalf("nothing has moved for %v: %s\n%s", limit, s, c.logs())
		case phase == string(plan.Completed):
			if !since.IsZero() {
				f.took = time.Since(since)
			}
			if len(harms) > 0 {
				t.Errorf("the plan was over with %d harms to come", len(harms))
			}
			return f
		case phase != string(plan.Approved) && phase != string(plan.Running):
			t.Fatalf("the plan is %s: %s\n%s", phase, s, c.logs())
		case since.IsZero() && s.Ahead != nil && 10*s.Ahead.Left <= 9*p.Sync:
			since = time.Now()
			f.likely, f.part = time.Duration(s.Ahead.Likely)*time.Second, 1-float64(s.Ahead.Left)/float64(p.Sync)
			t.Log(s)
		case len(harms) > 0 && s.Step >= at:
			harms[0](s.Step + 1)
			harms, at = harms[1:], s.Step+1
		}
	}
}

// statusOf returns a plan's phase and status.
func (c *cluster) statusOf(client *coordinatorapi.Client, id plan.ID) (string, executor.Status) {
	c.t.Helper()
	m := c.planOf(client, id)
	var status executor.Status
	if err := json.Unmarshal(m.GetStatus(), &status); err != nil {
		c.t.Fatal(err)
	}
	return m.GetPhase(), status
}

// planOf returns a plan as the coordinators store it.
func (c *cluster) planOf(client *coordinatorapi.Client, id plan.ID) *coordinatorv1.Plan {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	m, err := coordinatorapi.Call(ctx, client,
		func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*coordinatorv1.Plan, error) {
			return api.GetPlan(ctx, &coordinatorv1.GetPlanRequest{Id: string(id)}, o...)
		})
	if err != nil {
		c.t.Fatalf("%v\n%s", err, c.logs())
	}
	return m
}
