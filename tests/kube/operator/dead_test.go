package operator

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// TestLosses runs dependent cases, like TestCephOnKubernetes: a node dies and returns with one disk missing.
func TestLosses(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	b.tell(t, []chapter{
		{"a cluster with two disks on one node", func(t *testing.T, b bed) {
			must(t, b.Tutorial(t.Context(), []string{cluster.NodeA, cluster.NodeA, cluster.NodeB, cluster.NodeC}, t.Logf))
		}},
		{"a dead node loses its volumes without a person, and its taint when it is back", testOutOfService},
		{"an OSD whose disk did not come back is removed once a person approves the plan", testDeadDisk},
	})
}

// keeper is a pod with its own volume that starts on node-a.
const keeper = `apiVersion: apps/v1
kind: StatefulSet
metadata: {name: keeper}
spec:
  serviceName: keeper
  selector: {matchLabels: {app: keeper}}
  template:
    metadata: {labels: {app: keeper}}
    spec:
      terminationGracePeriodSeconds: 1
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [` + cluster.NodeA + `]}]}}
      containers:
        - name: keeper
          image: ` + cluster.BusyboxImage + `
          command: [sh, -ec, "echo $HOSTNAME >> /own/starts; sync /own/starts; exec sleep 1000000"]
          volumeMounts: [{name: own, mountPath: /own}]
  volumeClaimTemplates:
    - metadata: {name: own}
      spec: {accessModes: [ReadWriteOnce], storageClassName: holdfast-cephfs, resources: {requests: {storage: 100Mi}}}
`

// outOfService returns the value of a node's out-of-service taint, or "" if the node has no such taint.
func (b bed) outOfService(t *testing.T, node string) string {
	t.Helper()
	return b.kubectl(t, "get", "node", node, "--output", `jsonpath={.spec.taints[?(@.key=="node.kubernetes.io/out-of-service")].value}`)
}

func testOutOfService(t *testing.T, b bed) {
	_, err := b.KubectlInput(t.Context(), strings.NewReader(keeper), "apply", "--filename", "-")
	must(t, err)
	runsOn := func(want func(node string) bool) {
		t.Helper()
		eventually(t, "the pod with a volume of its own", func() (bool, string) {
			out, err := b.Kubectl(t.Context(), "get", "pods", "--selector=app=keeper", "--output",
				`jsonpath={range .items[*]}{.spec.nodeName} {.status.conditions[?(@.type=="Ready")].status}{end}`)
			must(t, err)
			node, ready, _ := strings.Cut(string(out), " ")
			return ready == "True" && want(node), string(out) + "; " + b.status(t, "task")
		})
	}
	runsOn(func(node string) bool { return node == cluster.NodeA })
	b.kubectl(t, "patch", "cephcluster", "ceph", "--type=merge", "--patch",
		`{"spec": {"disruptionManagement": {"taintOutOfServiceAfter": "1m"}}}`)
	must(t, b.KillNode(t.Context(), cluster.NodeA))
	runsOn(func(node string) bool { return node != cluster.NodeA })
	if value := b.outOfService(t, cluster.NodeA); value != "holdfast" {
		t.Errorf("the taint of the dead node is %q", value)
	}
	b.awaitEvent(t, cluster.NodeA, "OutOfService", "has not been ready for 1m0s")
	starts, err := b.Kubectl(t.Context(), "exec", "keeper-0", "--", "cat", "/own/starts")
	must(t, err)
	if n := strings.Count(string(starts), "\n"); n != 2 {
		t.Errorf("the volume tells of %d starts: %s", n, starts)
	}

	must(t, b.LoseDisk(cluster.NodeA))
	must(t, b.TellDisks(t.Context()))
	must(t, b.StartNode(t.Context(), cluster.NodeA))
	eventually(t, "the end of the taint", func() (bool, string) {
		value := b.outOfService(t, cluster.NodeA)
		return value == "", value
	})
}

func testDeadDisk(t *testing.T, b bed) {
	eventually(t, "all OSDs but one", func() (bool, string) {
		osds := b.status(t, "osds")
		return osds == "3/4", osds
	})
	b.kubectl(t, "patch", "cephcluster", "ceph", "--type=merge", "--patch", `{"spec": {"disruptionManagement": {"osdOutAfter": "1m"}}}`)
	var plans []v1alpha1.ProposedPlan
	eventually(t, "a plan for the OSD that has gone out", func() (bool, string) {
		return json.Unmarshal([]byte(b.status(t, "plans")), &plans) == nil && len(plans) > 0, b.status(t, "task")
	})
	if after := b.ceph(t, b.monitorOn(t, cluster.NodeB), "config", "get", "mon", "mon_osd_down_out_interval"); after != "60" {
		t.Errorf("OSDs go out after %s seconds", after)
	}
	p := plans[0]
	t.Logf("%+v", p)
	if p.Node != cluster.NodeA || !strings.Contains(p.What, "(107.4 GB) is not in the node any more") || p.Copies != "0 B" {
		t.Errorf("want the node, the disk, and no data left to move: %+v", p)
	}
	b.approvePlan(t, p.ID)
	must(t, b.AwaitOSDs(t.Context(), 3))
	eventually(t, "the end of the OSD's pod", func() (bool, string) {
		pods := b.osdStarts(t)
		return len(pods) == 3, fmt.Sprint(pods)
	})
}

// approvePlan approves a plan in the way that `kubectl holdfast` suggests.
func (b bed) approvePlan(t *testing.T, id string) {
	t.Helper()
	shown, err := b.plugin(t, "plan", "approve", id, "--dry-run")
	consent := regexp.MustCompile(`--token \S+|--yes`).FindString(fmt.Sprint(shown, err))
	if consent == "" {
		t.Fatalf("nothing says how to approve the plan: %s, %v", shown, err)
	}
	_, err = b.plugin(t, append([]string{"plan", "approve", id}, strings.Fields(consent)...)...)
	must(t, err)
}
