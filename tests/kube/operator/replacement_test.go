package operator

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// TestTheOnlyDiskOfANodeIsReplaced uses three nodes with one disk each, so the new disks are the only place for the missing copies.
func TestTheOnlyDiskOfANodeIsReplaced(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	must(t, b.Tutorial(t.Context(), b.NodeNames(), t.Logf))
	replicas, err := b.RegistryAddresses(t.Context())
	must(t, err)
	pushed, err := replicas[0].Push(t.Context(), "kept/image", "1", bytes.Repeat([]byte("Holdfast "), 1<<20))
	must(t, err)
	b.awaitStatusText(t, "verdict.data", "safe")

	timeout := b.kubectl(t, "exec", "deployment/ceph-mon-a", "--container=mon", "--",
		"ceph", "daemon", "/ceph/run/mon.a.asok", "config", "get", "ms_connection_idle_timeout")
	if !strings.Contains(timeout, `"60"`) {
		t.Errorf("monitors keep their connections to a dead pod for too long: %s", timeout)
	}

	b.tell(t, []chapter{
		{"one disk", func(t *testing.T, b bed) { b.replaceDisks(t, cluster.NodeA) }},
		{"two disks, without which no PG is active", func(t *testing.T, b bed) { b.replaceDisks(t, cluster.NodeB, cluster.NodeC) }},
		{"the data is intact on three new disks", func(t *testing.T, b bed) {
			replicas, err := b.RegistryAddresses(t.Context())
			must(t, err)
			if pulled, _, err := replicas[0].Pull(t.Context(), "kept/image", "1"); err != nil || pulled != pushed {
				t.Errorf("pushed %s, pulled %s: %v", pushed, pulled, err)
			}
		}},
	})
}

// replaceDisks restarts each node with a blank disk in place of its own, and only then lets Ceph mark the dead OSDs out.
func (b bed) replaceDisks(t *testing.T, nodes ...string) {
	t.Helper()
	outAfter := func(duration string) {
		b.kubectl(t, "patch", "cephcluster", "ceph", "--type=merge", "--patch",
			fmt.Sprintf(`{"spec": {"disruptionManagement": {"osdOutAfter": %q}}}`, duration))
	}
	outAfter("1h")
	for i, node := range nodes {
		must(t, b.KillNode(t.Context(), node))
		b.awaitStatusText(t, "verdict.next", "node "+node+" is not ready")
		must(t, b.LoseDisk(node))
		must(t, b.AddDisks(t.Context(), []string{node}))
		must(t, b.TellDisks(t.Context()))
		must(t, b.StartNode(t.Context(), node))
		started := time.Now()
		b.awaitStatusText(t, "mons", "3/3")
		t.Logf("the monitor on %s has rejoined after %s", node, time.Since(started).Round(time.Second))
		b.awaitStatusText(t, "osds", fmt.Sprint("3/", 4+i))
		b.awaitStatusText(t, "task", "objects are degraded") // Ceph still waits for the dead OSD
	}
	outAfter("1m")
	b.awaitStatusText(t, "verdict.data", "safe") // without any approval
	for left := len(nodes); left > 0; left-- {
		var plans []v1alpha1.ProposedPlan
		must(t, json.Unmarshal([]byte(b.awaitStatusText(t, "plans", "remove osd.")), &plans))
		b.approvePlan(t, plans[0].ID)
		b.awaitStatusText(t, "osds", fmt.Sprint("3/", 2+left))
		eventually(t, "a status without the plan", func() (bool, string) {
			listed := b.status(t, "plans")
			return !strings.Contains(listed, plans[0].ID), listed
		})
	}
	b.awaitStatusText(t, "health", "HEALTH_OK")
}

// awaitStatusText returns a field of the CephCluster's status once it contains a text.
func (b bed) awaitStatusText(t *testing.T, field, want string) (got string) {
	t.Helper()
	eventually(t, want+" in status."+field, func() (bool, string) {
		got = b.status(t, field)
		return strings.Contains(got, want), got + "; " + b.status(t, "task")
	})
	t.Log(got)
	return got
}
