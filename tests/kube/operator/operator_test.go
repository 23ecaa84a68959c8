package operator

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/rebalance"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// TestCephOnKubernetes runs dependent cases: each continues from the state that the previous one left.
func TestCephOnKubernetes(t *testing.T) {
	newUnlikeBed(t).tell(t, slices.Concat(installation(), dailyUse(), recreation()))
}

// TestGrowthOnKubernetes adds disks to a new cluster.
func TestGrowthOnKubernetes(t *testing.T) {
	newUnlikeBed(t).tell(t, slices.Concat(installation(), []chapter{{"the web page shows the first disks", testWebPage}}, growth()))
}

// TestGrowthOfAClusterInUse adds disks to a cluster that has buckets and whose operator was replaced, and then deletes the grown cluster.
func TestGrowthOfAClusterInUse(t *testing.T) {
	tier.Long(t)
	newUnlikeBed(t).tell(t, slices.Concat(installation(), dailyUse(), growth(), recreation()))
}

func installation() []chapter {
	return []chapter{
		{"the tutorial ends with a shared registry", testTutorial},
		{"the web page is enabled", enableWebPage}, // its pod starts during the next cases
	}
}

func dailyUse() []chapter {
	return []chapter{
		{"a tainted node, a read-only node and a node with a long name run their daemons", testUnlikeNodes},
		{"a pod writes into a bucket that it claims", testBuckets},
		{"the bucket is backed up, and restored into a new claim", testBucketBackup},
		{"Prometheus reads coordinators, agents and CSI services", testMetrics},
		{"kubectl holdfast shows the status, runs ceph and writes an archive without secrets", testPlugin},
		{"the web page logs in by a link, and shows disks, verdict and claims after the operator was replaced", testWebPage},
		{"what holds data is not deleted", testGuard},
		{"approvals need a right of their own", testApprovers},
		{"network policies let Ceph's ports through alone", testNetworkPolicies},
		{"OSDs go on without operator and agents, and the status stays true", testAlone},
	}
}

func growth() []chapter {
	return []chapter{
		{"the disk of a third node gives the pools a third copy", testThirdNode},
		{"three nodes get a second disk each", testGrowth},
		{"a change of a pool is a plan of the coordinators", testPoolPlan},
		{"the web page shows the new disks through a new leader, and is removed with its keys", testWebPageAfterGrowth},
	}
}

func recreation() []chapter {
	return []chapter{{"a cluster that was deleted comes back with its data", testBack}}
}

func testTutorial(t *testing.T, b bed) {
	start := time.Now()
	must(t, b.Tutorial(t.Context(), []string{cluster.NodeA, cluster.NodeB}, func(format string, arguments ...any) {
		t.Logf("%5.1fs "+format, append([]any{time.Since(start).Seconds()}, arguments...)...)
	}))
	replicas, err := b.RegistryAddresses(t.Context())
	must(t, err)
	pushed, err := replicas[0].Push(t.Context(), "tutorial/image", "1", bytes.Repeat([]byte("Holdfast "), 1<<20))
	must(t, err)
	for _, r := range replicas[1:] {
		if pulled, _, err := r.Pull(t.Context(), "tutorial/image", "1"); err != nil || pulled != pushed {
			t.Errorf("pushed %s, pulled %s: %v", pushed, pulled, err)
		}
	}
}

// testGuard checks that the API server refuses to delete the objects that hold the registry's volume or the cluster's keys.
func testGuard(t *testing.T, b bed) {
	eventually(t, "a note that the file system has a volume", func() (bool, string) {
		text := b.kubectl(t, "get", "cephcluster,cephfilesystem", "--output", `jsonpath={.items[*].metadata.annotations.holdfast\.io/holds}`)
		return strings.Count(text, "kube-registry/kube-registry") == 2, text
	})
	for object, message := range map[string]string{
		"cephfilesystem/cephfs": "the volume of kube-registry/kube-registry", "cephcluster/ceph": "the volume of kube-registry/kube-registry",
		"namespace/" + cluster.SystemNamespace: "the keys of the Ceph cluster ceph", "secret/ceph-identity": "the keys",
		"configmap/ceph-monitors": "where the monitors",
	} {
		_, err := b.Kubectl(t.Context(), "--namespace", cluster.SystemNamespace, "delete", object, "--wait=false")
		if err == nil || !strings.Contains(err.Error(), message) {
			t.Errorf("delete %s: want %q, got %v", object, message, err)
		}
	}
}

// testNetworkPolicies checks that every daemon has its NetworkPolicy. The test cluster's network plug-in does not enforce the policies.
func testNetworkPolicies(t *testing.T, b bed) {
	must(t, b.ApplyFile(t.Context(), "network-policies.yaml"))
	for policy, kinds := range map[string][]string{
		"monitors": {"mon"}, "daemons": {"mgr", "mds", "osd"}, "gateways": {"rgw"}, "others": {""},
	} {
		var applied struct {
			Spec struct {
				PodSelector metav1.LabelSelector `json:"podSelector"`
			} `json:"spec"`
		}
		must(t, json.Unmarshal([]byte(b.kubectl(t, "get", "networkpolicy", "holdfast-"+policy, "--output=json")), &applied))
		selected := b.kubectl(t, "get", "pods", "--selector", metav1.FormatLabelSelector(&applied.Spec.PodSelector), "--output",
			`jsonpath={range .items[*]}[{.metadata.labels.holdfast\.io/kind}]{end}`)
		for _, kind := range kinds {
			if !strings.Contains(selected, "["+kind+"]") {
				t.Errorf("the policy for %s selects no %q, but %s", policy, kind, selected)
			}
			selected = strings.ReplaceAll(selected, "["+kind+"]", "")
		}
		if selected != "" {
			t.Errorf("the policy for %s also selects %s", policy, selected)
		}
	}
}

// testAlone stops the operator and deletes the agents' pods, and checks that the OSDs keep running. It then starts the operator again.
func testAlone(t *testing.T, b bed) {
	before, starting := b.osdStarts(t), b.events(t, "MonitorsStarting")
	b.kubectl(t, "scale", "deployment", "holdfast-operator", "--replicas=0", "--timeout=60s")
	b.kubectl(t, "delete", "pod", "--selector=holdfast.io/cluster=ceph,holdfast.io/kind=agent", "--timeout=110s")
	b.kubectl(t, "wait", "pod", "--for=condition=Ready", "--selector=holdfast.io/cluster=ceph,holdfast.io/kind=agent", "--timeout=110s")
	if now := b.osdStarts(t); !maps.Equal(now, before) {
		t.Errorf("an OSD ended with its agent or the operator: %q, then %q", before, now)
	}
	b.kubectl(t, "scale", "deployment", "holdfast-operator", "--replicas=2", "--timeout=60s")
	testVerdict(t, b) // only the new operator can report this
	if now := b.events(t, "MonitorsStarting"); len(now) > len(starting) {
		t.Errorf("the operator's restart made the cluster not ready: Events %q, then %q", starting, now)
	}
}

const idleVolume = `
apiVersion: v1
kind: PersistentVolume
metadata: {name: idle}
spec:
  {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, volumeMode: Block, storageClassName: local, local: {path: %s},
   nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%s]}]}]}}}
`

// testThirdNode adds a disk to the node that has none, and another that belongs to a PersistentVolume.
func testThirdNode(t *testing.T, b bed) {
	for i := range storage.Bytes(4) { // layers of one size would be stored once
		b.write(t, (15+i)*storage.MiB)
	}
	must(t, b.AddDisks(t.Context(), []string{cluster.LongNode, cluster.NodeB}))
	b.apply(t, fmt.Sprintf(idleVolume, b.DevicesOf(cluster.NodeB)[1], cluster.NodeB))
	must(t, b.TellDisks(t.Context()))
	must(t, b.AwaitOSDs(t.Context(), 3))
	eventually(t, "three copies, without an approval", func() (bool, string) {
		task, data := b.status(t, "task"), b.status(t, "verdict.data")
		return task == "" && strings.Contains(data, "has 3 copies"), data + "; " + task
	})
	b.awaitStatusText(t, "disksLeft", "belongs to the PersistentVolume idle")
}

// testGrowth kills the leading coordinator and the operator while data moves, and writes meanwhile.
func testGrowth(t *testing.T, b bed) {
	before := b.usable(t)
	must(t, b.AddDisks(t.Context(), []string{cluster.NodeA, cluster.LongNode, cluster.NodeB}))
	must(t, b.TellDisks(t.Context()))
	eventually(t, "a job for the new OSDs", func() (bool, string) {
		jobs := b.status(t, "verdict.jobs")
		return strings.Contains(jobs, `"stage":"balancing"`), jobs + b.status(t, "task")
	})
	t.Log(b.status(t, "task"))
	b.write(t, 10*storage.MiB)
	b.kubectl(t, "delete", "pod", "--selector=holdfast.io/daemon=mon."+b.leader(t), "--grace-period=0", "--force")
	b.kubectl(t, "delete", "pod", "--selector=app.kubernetes.io/name=holdfast-operator")
	b.write(t, 11*storage.MiB)
	must(t, b.AwaitOSDs(t.Context(), 6))
	eventually(t, "the end of all plans, and twice the space", func() (bool, string) {
		task, now := b.status(t, "task")+b.status(t, "verdict.jobs"), b.usable(t)
		return task == "" && now > before*17/10, fmt.Sprintf("%s, %s", now, task)
	})
	if list, err := b.plugin(t, "plan", "list", "--all"); err != nil || !strings.Contains(list, rebalance.Subject) {
		t.Errorf("the plans are %s: %v", list, err)
	}
}

func testPoolPlan(t *testing.T, b bed) {
	const pool = `{apiVersion: holdfast.io/v1alpha1, kind: CephBlockPool, metadata: {name: two, namespace: %s},
  spec: {replicated: {size: %d}, policy: {bytes: 1GB}}}`
	for _, size := range []int{2, 3} {
		b.apply(t, fmt.Sprintf(pool, cluster.SystemNamespace, size))
		eventually(t, fmt.Sprint("a pool of size ", size), func() (bool, string) {
			got := b.kubectl(t, "get", "cephblockpool", "two", "--output",
				`jsonpath={.status.pool.size} {.status.conditions[?(@.type=="Ready")].status} {.status.conditions[*].message}`)
			return strings.HasPrefix(got, fmt.Sprint(size, " True")), got
		})
	}
	if list, err := b.plugin(t, "plan", "list", "--all"); err != nil || !regexp.MustCompile(`completed +pool two`).MatchString(list) {
		t.Errorf("the plans are %s: %v", list, err)
	}
}

// leader names the coordinator that leads.
func (b bed) leader(t *testing.T) string {
	t.Helper()
	var status struct {
		Leader string `json:"leader"`
	}
	eventually(t, "a coordinator that says who leads", func() (bool, string) { // a coordinator that has just restarted does not respond
		out, err := b.Kubectl(t.Context(), "--namespace", cluster.SystemNamespace, "exec", "deployment/ceph-mon-a", "--container=coordinator",
			"--", "holdfast", "coordinator", "status", "--output=json")
		if err == nil {
			err = json.Unmarshal(out, &status)
		}
		return err == nil && status.Leader != "", fmt.Sprintf("%s, %v", out, err)
	})
	return status.Leader
}

func (b bed) usable(t *testing.T) storage.Bytes {
	t.Helper()
	size, err := storage.ParseBytes(strings.ReplaceAll(b.status(t, "usable"), " ", ""))
	must(t, err)
	return size
}

// write puts data on the shared file system.
func (b bed) write(t *testing.T, size storage.Bytes) {
	t.Helper()
	replicas, err := b.RegistryAddresses(t.Context())
	must(t, err)
	data := make([]byte, size)
	for i := range data {
		data[i] = byte(i * i >> 8)
	}
	_, err = replicas[0].Push(t.Context(), "growth/image", "1", data)
	must(t, err)
}

// testBack deletes the cluster while it still has a volume, and then applies the cluster's manifest again.
func testBack(t *testing.T, b bed) {
	fsid := b.status(t, "fsid")
	var up, osds int
	_, err := fmt.Sscanf(b.status(t, "osds"), "%d/%d", &up, &osds)
	must(t, err)
	b.kubectl(t, "annotate", "cephcluster", "ceph", "holdfast.io/delete=yes")
	b.kubectl(t, "delete", "cephcluster", "ceph", "--timeout=60s")
	b.kubectl(t, "wait", "pod", "--for=delete", "--selector=holdfast.io/cluster=ceph,holdfast.io/kind=osd", "--timeout=110s")
	must(t, b.ApplyFile(t.Context(), "cluster.yaml"))
	must(t, b.AwaitOSDs(t.Context(), osds))
	if again := b.status(t, "fsid"); again != fsid {
		t.Errorf("the cluster was %s and is %s", fsid, again)
	}
	replicas, err := b.RegistryAddresses(t.Context())
	must(t, err)
	if _, _, err := replicas[1].Pull(t.Context(), "tutorial/image", "1"); err != nil {
		t.Error(err)
	}
}
