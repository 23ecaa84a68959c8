package coordinator_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/rawadmin"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// TestAPlanIsMadeAnewWhenAnOSDFails permanently stops an OSD during a throttled plan. The plan waits for recovery and is then superseded by
// a plan for the new cluster state. A policy approves the new plan, which must complete.
func TestAPlanIsMadeAnewWhenAnOSDFails(t *testing.T) {
	tier.Long(t)
	ceph := realceph.Own(t, scratch.Dir(t, "failure"), "--osds", "6", "--osd-size", "4GiB", "--no-csi")
	mixedHosts(t, ceph)
	ceph.Tool(t, "ceph", "config", "set", "osd", "osd_heartbeat_grace", "6")
	c := cephCluster(t, ceph)
	client := c.client(c.open("admin"))
	c.leader(client)
	certs := []string{"--certs", filepath.Join(c.dir, "init", "admin")}
	policy := filepath.Join(c.dir, "policy.yaml")
	if err := os.WriteFile(policy, []byte("cluster:\n  approves: [upmap-wave, crush-change]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.holdfast(append([]string{"policy", "apply", policy}, certs...)...)
	c.holdfast(append([]string{"coordinator", "throttle", "--rate", "8MiB/s"}, certs...)...)
	c.holdfast(append([]string{"coordinator", "rebalance", "--add-host", "h4=4:2TiB,5:3TiB", "-o", "json"}, certs...)...)
	first := c.plans(client)[0]
	for end := time.Now().Add(limit); ; time.Sleep(200 * time.Millisecond) {
		phase, s := c.statusOf(client, plan.ID(first.GetId()))
		if s.Step > 1 {
			break
		}
		if phase != string(plan.Approved) && phase != string(plan.Running) || time.Now().After(end) {
			t.Fatalf("the plan is %s: %s\n%s", phase, s, c.logs())
		}
	}
	stopOSD(t, ceph, 3)
	until(t, "osd.3 is down", func() bool { return strings.Contains(ceph.Tool(t, "ceph", "osd", "tree", "down"), "osd.3") })
	ceph.Tool(t, "ceph", "osd", "out", "3") // as the monitors do some minutes later
	t.Log("osd.3 is down and out")
	var second *coordinatorv1.Plan
	for end := time.Now().Add(5 * time.Minute); second == nil; time.Sleep(time.Second) {
		if time.Now().After(end) {
			t.Fatalf("no plan came after the failure: %v\n%s", c.plans(client), c.logs())
		}
		for _, p := range c.plans(client) {
			if p.GetId() != first.GetId() {
				second = p
			}
		}
	}
	if phase, s := c.statusOf(client, plan.ID(first.GetId())); phase != string(plan.Abandoned) {
		t.Errorf("the first plan is %s: %s", phase, s)
	}
	if !strings.HasPrefix(second.GetApprovedBy(), "policy ") {
		t.Errorf("the second plan is %s, approved by %q", second.GetPhase(), second.GetApprovedBy())
	}
	t.Log(c.holdfast(append([]string{"coordinator", "throttle", "--rate", "0"}, certs...)...))
	t.Log(c.holdfast(append([]string{"plan", "watch", second.GetId()}, certs...)...))
	rawadmin.Of(t, ceph).Settle(t)
	for id, p := range pgDump(t, ceph) {
		if slices.Contains(p.Up, 3) {
			t.Errorf("PG %s is on the OSD that failed: %v", id, p.Up)
		}
	}
}

// plans returns all plans, including finished ones.
func (c *cluster) plans(client *coordinatorapi.Client) []*coordinatorv1.Plan {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	list, err := coordinatorapi.Call(ctx, client,
		func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*coordinatorv1.ListPlansResponse, error) {
			return api.ListPlans(ctx, &coordinatorv1.ListPlansRequest{Over: true}, o...)
		})
	if err != nil {
		c.t.Fatal(err)
	}
	return list.GetPlans()
}

// stopOSD suspends an OSD's process, so that it is not restarted.
func stopOSD(t *testing.T, ceph realceph.Cluster, osd int) {
	t.Helper()
	pid := pidOf(t, ceph, "osd."+strconv.Itoa(osd))
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Kill(pid, syscall.SIGCONT) })
}

// pidOf returns the process ID of a Ceph daemon.
func pidOf(t *testing.T, ceph realceph.Cluster, name string) int {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(ceph.Dir, "run", name+".pid"))
	if err != nil {
		t.Fatal(err)
	}
	var process struct {
		PID int `json:"pid"`
	}
	if err := json.Unmarshal(data, &process); err != nil || process.PID < 2 {
		t.Fatalf("%v: %s", err, data)
	}
	return process.PID
}
