package operator

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
	"github.com/holdfast-storage/holdfast/tests/long"
)

// TestTheOnlyDiskOfANodeIsReplaced uses three nodes with one disk each, so the new disk is the only place for the missing copies.
func TestTheOnlyDiskOfANodeIsReplaced(t *testing.T) {
	long.Only(t)
	b := newBed(t)
	must(t, b.Tutorial(t.Context(), b.NodeNames(), t.Logf))
	replicas, err := b.RegistryAddresses(t.Context())
	must(t, err)
	pushed, err := replicas[0].Push(t.Context(), "kept/image", "1", bytes.Repeat([]byte("Holdfast "), 1<<20))
	must(t, err)
	await := func(field, want string) {
		t.Helper()
		eventually(t, want+" in status."+field, func() (bool, string) {
			got := b.status(t, field)
			return strings.Contains(got, want), got + "; " + b.status(t, "task")
		})
		t.Log(b.status(t, field))
	}
	await("verdict.data", "safe")

	must(t, b.KillNode(t.Context(), cluster.NodeA))
	await("verdict.next", "node "+cluster.NodeA+" is not ready")
	must(t, b.LoseDisk(cluster.NodeA))
	must(t, b.AddDisks(t.Context(), []string{cluster.NodeA}))
	must(t, b.TellDisks(t.Context()))
	must(t, b.StartNode(t.Context(), cluster.NodeA))
	await("osds", "3/4")
	await("task", "objects are degraded") // Ceph still waits for the dead OSD

	b.kubectl(t, "patch", "cephcluster", "ceph", "--type=merge", "--patch", `{"spec": {"disruptionManagement": {"osdOutAfter": "1m"}}}`)
	await("verdict.data", "safe") // without any approval
	await("plans", "remove osd.")
	var plans []v1alpha1.ProposedPlan
	must(t, json.Unmarshal([]byte(b.status(t, "plans")), &plans))
	b.approvePlan(t, plans[0].ID)
	await("osds", "3/3")
	await("health", "HEALTH_OK")
	replicas, err = b.RegistryAddresses(t.Context())
	must(t, err)
	if pulled, _, err := replicas[0].Pull(t.Context(), "kept/image", "1"); err != nil || pulled != pushed {
		t.Errorf("pushed %s, pulled %s: %v", pushed, pulled, err)
	}
}
