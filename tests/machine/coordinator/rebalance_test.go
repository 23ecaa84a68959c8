package coordinator_test

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/rebalance"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/rawadmin"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// TestARebalanceSurvivesItsLeaders moves PGs in waves on a real cluster of mixed OSDs under load, delayed at first by the throttle and the
// cluster's health. Meanwhile the leader is killed twice, all coordinators are killed at once and recover from their disks, and Ceph's
// monitors lose their leader and elect another. In the end the upmaps must match the plan, and all PGs must be active+clean.
func TestARebalanceSurvivesItsLeaders(t *testing.T) {
	tier.Long(t)
	ceph := realceph.Own(t, scratch.Dir(t, "rebalance"), "--osds", "6", "--osd-size", "4GiB", "--mons", "3", "--no-csi")
	for osd, w := range []string{"1", "1", "2", "2", "3", "4"} {
		ceph.Tool(t, "ceph", "osd", "crush", "reweight", "osd."+strconv.Itoa(osd), w)
	}
	ceph.Tool(t, "ceph", "osd", "set-require-min-compat-client", "luminous", "--yes-i-really-mean-it")
	ceph.Tool(t, "ceph", "osd", "pool", "create", "mixed", "64", "64", "replicated", "--autoscale-mode=off")
	rawadmin.Of(t, ceph).Settle(t) // a write to a PG that is still peering can time out
	ceph.Tool(t, "rados", "-p", "mixed", "bench", "6", "write", "-b", "262144", "--no-cleanup")
	rawadmin.Of(t, ceph).Settle(t)
	c := cephCluster(t, ceph)
	client := c.client(c.open("admin"))
	c.leader(client)
	var proposed struct {
		Plan plan.Plan `json:"plan"`
	}
	read(t, c.asAdmin("coordinator", "rebalance", "--wave-backfills", "1", "-o", "json"), &proposed)
	p := proposed.Plan
	t.Logf("plan %s: %d waves, %s", p.ID, len(p.Steps), p.Sync)
	writes(t, ceph)
	c.goesOnAfter(t, client, ceph, p)
	elected := quorum(t, ceph).Epoch
	c.follow(t, client, p, []func(step int){c.killLeader(client), c.killLeader(client), c.killAll(client), killMonitor(t, ceph)})
	t.Log(c.asAdmin("plan", "watch", string(p.ID)))
	rawadmin.Of(t, ceph).Settle(t)
	if quorum(t, ceph).Epoch == elected {
		t.Error("the monitors have not elected anew")
	}
	var want rebalance.State
	if err := json.Unmarshal(p.State, &want); err != nil {
		t.Fatal(err)
	}
	if got := upmapsOf(t, ceph); !maps.EqualFunc(got, want.Upmaps, slices.Equal[[][2]int32]) {
		t.Errorf("the upmaps are %v, and the plan said %v", got, want.Upmaps)
	}
	var balancer struct {
		Active bool `json:"active"`
	}
	read(t, ceph.Tool(t, "ceph", "balancer", "status", "-f", "json"), &balancer)
	if balancer.Active {
		t.Error("the manager's balancer is on, and competes with the coordinators")
	}
}

// writes keeps a pool busy until the test ends. Each run removes its objects, so that the OSDs do not fill up.
func writes(t *testing.T, ceph realceph.Cluster) {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	var wait sync.WaitGroup
	wait.Go(func() {
		for ctx.Err() == nil {
			out, err := exec.CommandContext(ctx, "rados", "--conf", filepath.Join(ceph.Dir, "ceph.conf"), "--rados-osd-op-timeout=60",
				"-p", "mixed", "bench", "60", "write", "-b", "16384", "-t", "2", "--run-name", "load").CombinedOutput()
			if err != nil && ctx.Err() == nil {
				t.Errorf("the load did not last: %v: %s", err, out)
				return
			}
		}
	})
	t.Cleanup(func() {
		stop()
		wait.Wait()
	})
}

// killLeader kills the leading coordinator and restarts it once another one leads.
func (c *cluster) killLeader(client *coordinatorapi.Client) func(step int) {
	return func(step int) {
		leader := c.leader(client)
		c.end(leader, syscall.SIGKILL)
		c.t.Logf("killed %s in step %d", leader, step)
		c.leader(client, leader)
		c.run(leader)
	}
}

// killAll kills all coordinators before it restarts them, so that they must recover the plan from their disks.
func (c *cluster) killAll(client *coordinatorapi.Client) func(step int) {
	return func(step int) {
		for _, name := range c.names {
			c.signal(name, syscall.SIGKILL)
		}
		for _, name := range c.names {
			c.end(name, syscall.SIGKILL)
		}
		c.t.Logf("killed all coordinators in step %d", step)
		for _, name := range c.names {
			c.run(name)
		}
		c.leader(client)
	}
}

// killMonitor kills the monitor that leads the quorum; the supervisor restarts it.
func killMonitor(t *testing.T, ceph realceph.Cluster) func(step int) {
	return func(step int) {
		t.Helper()
		leader := quorum(t, ceph).Leader
		if err := syscall.Kill(pidOf(t, ceph, "mon."+leader), syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		t.Logf("killed mon.%s, which led the quorum, in step %d", leader, step)
	}
}

// monitors is Ceph's quorum status.
type monitors struct {
	Epoch  int    `json:"election_epoch"`
	Leader string `json:"quorum_leader_name"`
}

func quorum(t *testing.T, ceph realceph.Cluster) (m monitors) {
	t.Helper()
	rawadmin.Of(t, ceph).Ask(t, &m, "quorum_status")
	return m
}

// cephCluster starts three coordinators with a Ceph user of their own.
func cephCluster(t *testing.T, ceph realceph.Cluster) *cluster {
	t.Helper()
	args := []string{"ceph", "auth", "get-or-create-key", config.Coordinator}
	for service, caps := range config.CoordinatorCaps() {
		args = append(args, service, caps)
	}
	key := ceph.Tool(t, args...)
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, []byte(key), 0o600); err != nil {
		t.Fatal(err)
	}
	return start(t, 3, nil, "--ceph-monitors", strings.Join(ceph.Entry.Monitors, ","), "--ceph-key-file", file)
}

func read(t *testing.T, text string, into any) {
	t.Helper()
	_, rest, _ := strings.Cut(text, "{")
	if err := json.Unmarshal([]byte("{"+rest), into); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
}

func upmapsOf(t *testing.T, ceph realceph.Cluster) map[string][][2]int32 {
	t.Helper()
	var dump struct {
		Items []struct {
			PG       string `json:"pgid"`
			Mappings []struct {
				From int32 `json:"from"`
				To   int32 `json:"to"`
			} `json:"mappings"`
		} `json:"pg_upmap_items"`
	}
	rawadmin.Of(t, ceph).Ask(t, &dump, "osd dump")
	all := map[string][][2]int32{}
	for _, item := range dump.Items {
		for _, m := range item.Mappings {
			all[item.PG] = append(all[item.PG], [2]int32{m.From, m.To})
		}
	}
	return all
}
