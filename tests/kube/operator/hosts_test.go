package operator

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// ofTwoNodes is a cluster on the host network that selects all blank disks of two nodes.
const ofTwoNodes = `
apiVersion: holdfast.io/v1alpha1
kind: CephCluster
metadata: {name: ceph, namespace: ` + cluster.SystemNamespace + `}
spec:
  network: {provider: host}
  storage: {useAllDevices: true, nodes: [{name: ` + cluster.NodeA + `}, {name: ` + cluster.NodeB + `}]}
`

// TestOnTheHostsNetwork tests a cluster whose disks an administrator approves.
func TestOnTheHostsNetwork(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	must(t, b.AddDisks(t.Context(), b.NodeNames()))
	must(t, b.StartOperator(t.Context()))
	_, err := b.KubectlInput(t.Context(), strings.NewReader(ofTwoNodes), "create", "--filename=-")
	must(t, err)
	b.tell(t, []chapter{
		{"blank disks wait for one approval", testApproval},
		{"clients reach the nodes' addresses", testHostAddresses},
		{"a disk that grew is used once a person approves the plan", testGrownDisk},
	})
}

// approvals matches the approval command that the status shows.
var approvals = regexp.MustCompile(`kubectl (-n \S+ annotate --overwrite cephclusters.holdfast.io ceph \S+=\w+)`)

// approve waits until the cluster's status shows a task that starts with the given text, and runs the task's approval command.
func (b bed) approve(t *testing.T, begins string) {
	t.Helper()
	var command []string
	eventually(t, "a question that begins with "+begins, func() (bool, string) {
		task := b.status(t, "task")
		if found := approvals.FindStringSubmatch(task); found != nil && strings.HasPrefix(task, begins) {
			command = strings.Fields(found[1])
		}
		return command != nil, task + "; " + b.status(t, "conditions")
	})
	_, err := b.Kubectl(t.Context(), command...)
	must(t, err)
}

func testApproval(t *testing.T, b bed) {
	b.approve(t, "2 blank disks are waiting for your approval")
	must(t, b.AwaitOSDs(t.Context(), 2))
	if osds := b.osdStarts(t); len(osds) != 2 {
		t.Errorf("there are OSDs of more than two nodes: %v", osds)
	}
}

func testHostAddresses(t *testing.T, b bed) {
	must(t, b.ApplyFile(t.Context(), "filesystem.yaml"))
	b.kubectl(t, "wait", "cephfilesystem/cephfs", "--for=condition=Ready", "--timeout=500s")
	must(t, b.ApplyFile(t.Context(), "csi/cephfs/storageclass.yaml"))
	b.push(t, "hosts")
	b.pull(t, "hosts")
	nodes := strings.Fields(b.kubectl(t, "get", "nodes", "--output", `jsonpath={.items[*].status.addresses[?(@.type=="InternalIP")].address}`))
	for pod := range strings.FieldsSeq(b.kubectl(t, "get", "pods", "--selector=holdfast.io/cluster=ceph", "--output",
		"jsonpath={.items[*].status.podIP}")) {
		if !strings.Contains(" "+strings.Join(nodes, " ")+" ", " "+pod+" ") {
			t.Errorf("a pod has the address %s, and the nodes have %v", pod, nodes)
		}
	}
}

func testGrownDisk(t *testing.T, b bed) {
	before := b.status(t, "usable")
	for _, node := range []string{cluster.NodeA, cluster.NodeB} {
		must(t, b.GrowDisk(t.Context(), node, 300*storage.GiB))
	}
	waiting := func(want int) {
		eventually(t, fmt.Sprintf("%d plans that wait for an approval", want), func() (bool, string) {
			plans := b.status(t, "plans")
			return strings.Count(plans, `"id"`) == want, plans
		})
	}
	waiting(2)
	if capacity := b.status(t, "plans[0].capacity"); !strings.Contains(capacity, ", then 300") {
		t.Errorf("the plan's capacity is %q", capacity)
	}
	for left := 1; left >= 0; left-- {
		b.approve(t, "your approval of plan ")
		waiting(left)
	}
	eventually(t, "the space that the disks have grown by", func() (bool, string) {
		now := b.status(t, "usable")
		return b.usable(t) > 200*storage.GiB, fmt.Sprintf("%s before, %s after", before, now)
	})
}
