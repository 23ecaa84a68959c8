package operator

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// TestPower runs dependent cases, like TestCephOnKubernetes: nodes lose power while pods write.
func TestPower(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	b.tell(t, []chapter{
		{"a cluster with two disks on one node", func(t *testing.T, b bed) {
			must(t, b.Tutorial(t.Context(), []string{cluster.NodeA, cluster.NodeA, cluster.NodeB, cluster.NodeC}, t.Logf))
			b.push(t, "before")
			b.startWriters(t)
		}},
		{"a node comes back with its disks under other names", testNodeLosesPower},
		{"all nodes lose their power at once", testAllLosePower},
	})
}

func testNodeLosesPower(t *testing.T, b bed) {
	before := b.synced(t)
	must(t, b.KillNode(t.Context(), cluster.NodeA))
	must(t, b.RenameDisks(t.Context(), cluster.NodeA))
	eventually(t, "the loss of two OSDs and a monitor in the status", func() (bool, string) {
		seen := b.status(t, "osds") + " OSDs, " + b.status(t, "mons") + " monitors"
		return seen == "2/4 OSDs, 2/3 monitors", seen
	})
	b.writesGoOn(t, cluster.NodeB, cluster.NodeC)

	must(t, b.TellDisks(t.Context()))
	must(t, b.StartNode(t.Context(), cluster.NodeA))
	must(t, b.AwaitOSDs(t.Context(), 4))
	b.writesGoOn(t, b.NodeNames()...)
	b.nothingIsLost(t, before)
	b.pull(t, "before")
	if restarts := b.writerRestarts(t); restarts[cluster.NodeB]+restarts[cluster.NodeC] > 0 {
		t.Errorf("writers on nodes that kept their power began again: %v", restarts)
	}
}

func testAllLosePower(t *testing.T, b bed) {
	before := b.synced(t)
	b.push(t, "between")
	b.onAllNodes(t, b.KillNode)
	b.onAllNodes(t, b.StartNode)
	b.writesGoOn(t, b.NodeNames()...)
	must(t, b.AwaitOSDs(t.Context(), 4))
	b.nothingIsLost(t, before)
	b.pull(t, "before")
	b.pull(t, "between")
	if mons := b.status(t, "mons"); mons != "3/3" {
		t.Errorf("%s monitors are in the quorum", mons)
	}
	if names := b.kubectl(t, "get", "cephfilesystem", "cephfs", "--output", "jsonpath={.status.active}"); !strings.HasPrefix(names, "1/") {
		t.Errorf("%s metadata servers are active", names)
	}
}

// onAllNodes does the same to all nodes at once.
func (b bed) onAllNodes(t *testing.T, do func(context.Context, string) error) {
	t.Helper()
	var group sync.WaitGroup
	for _, name := range b.NodeNames() {
		group.Go(func() {
			if err := do(t.Context(), name); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
	if t.Failed() {
		t.FailNow()
	}
}
