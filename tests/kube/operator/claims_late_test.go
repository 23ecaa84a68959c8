package operator

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// TestClaimsAreLate runs a cluster whose claims bind late or never, and whose edits are undone.
func TestClaimsAreLate(t *testing.T) {
	tier.Long(t)
	newBed(t).tell(t, []chapter{
		{"a pool waits for the third claim", testLateClaim},
		{"concurrent evictions stop one failure domain", testConcurrentEvictions},
		{"an unbound claim blocks nothing", testUnboundClaim},
		{"a set is renamed and back with the keys of its encrypted OSDs", testRenamedSet},
		{"a larger size is undone", testUndoneExpansion},
		{"a reapplied cluster becomes Ready once", testReadyOnce},
	})
}

// TestClaimsInZones runs portable OSDs in three zones, and cuts the power.
func TestClaimsInZones(t *testing.T) {
	tier.Long(t)
	newBed(t).tell(t, []chapter{
		{"pools spread over the zones", installInZones},
		{"one node loses its power", testNodeWithClaimsRestarts},
		{"all nodes lose their power", func(t *testing.T, b bed) {
			before, tree := b.synced(t), b.tools(t, "ceph osd crush tree")
			b.onAllNodes(t, b.KillNode)
			b.onAllNodes(t, b.StartNode)
			b.writesGoOn(t, b.NodeNames()...)
			must(t, b.AwaitOSDs(t.Context(), 3))
			b.nothingIsLost(t, before)
			b.awaitTools(t, "ceph osd crush tree", tree)
		}},
	})
}

func blockPool(name string) string {
	return "{apiVersion: holdfast.io/v1alpha1, kind: CephBlockPool, metadata: {name: " + name + ", namespace: holdfast-system}, spec: {}}"
}

// condition returns the status, reason and message of one of the CephCluster's conditions.
func (b bed) condition(t *testing.T, kind string) string {
	t.Helper()
	return b.status(t, `conditions[?(@.type=="`+kind+`")]['status', 'reason', 'message']`)
}

func (b bed) awaitCondition(t *testing.T, kind string, texts ...string) {
	t.Helper()
	eventually(t, fmt.Sprint(kind, texts), func() (bool, string) {
		shown := b.condition(t, kind)
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(shown, text) }), shown
	})
}

func testLateClaim(t *testing.T, b bed) {
	b.apply(t, localClass)
	for _, node := range b.NodeNames() {
		b.addVolume(t, node, "Filesystem", localSize)
	}
	must(t, b.StartOperator(t.Context()))
	b.apply(t, b.clusterOnClaims(t))
	b.apply(t, blockPool("rbd"))
	for i, node := range []string{cluster.NodeA, cluster.NodeB} {
		b.addVolume(t, node, "Block", localSize)
		b.awaitStatusText(t, "osds", fmt.Sprint(i+1, "/3"))
		if shown := b.status(t, "health") + b.status(t, "checks"); !strings.Contains(shown, "HF-OSD-PENDING") {
			t.Errorf("with %d OSDs: %s", i+1, shown)
		}
	}
	pool := func() string { return b.kubectl(t, "get", "cephblockpool/rbd", "--output=jsonpath={.status}") }
	eventually(t, "the end of the wait for slow nodes", func() (bool, string) {
		shown := pool()
		if strings.Contains(shown, `"size"`) {
			t.Fatalf("the pool was created: %s", shown)
		}
		return strings.Contains(shown, "because it would now get the size"), shown
	})
	b.addVolume(t, cluster.NodeC, "Block", localSize)
	b.kubectl(t, "wait", "cephblockpool/rbd", "--for=condition=Ready", "--timeout=10m")
	if shown := pool(); !strings.Contains(shown, `"size":3`) || !strings.Contains(shown, `"minSize":2`) {
		t.Errorf("the pool is %s", shown)
	}
	b.awaitIdle(t)
}

func (b bed) awaitOneEviction(t *testing.T) {
	t.Helper()
	eventually(t, "a budget that allows one eviction", func() (bool, string) {
		shown := b.kubectl(t, "get", "pdb/ceph-storage", "--output=jsonpath={.spec.minAvailable} {.status.disruptionsAllowed}")
		return shown == "5 1", shown + " " + b.status(t, "task")
	})
}

// evictAll requests the eviction of all OSDs and monitors at once, and returns the nodes of those that were admitted.
func (b bed) evictAll(t *testing.T) (nodes []string) {
	t.Helper()
	var group sync.WaitGroup
	var mu sync.Mutex
	list := b.kubectl(t, "get", "pods", "--selector=holdfast.io/kind in (osd, mon)", "--field-selector=status.phase=Running",
		`--output=jsonpath={range .items[*]}{.metadata.name}={.spec.nodeName} {end}`)
	for entry := range strings.FieldsSeq(list) {
		pod, node, _ := strings.Cut(entry, "=")
		group.Go(func() {
			body := fmt.Sprintf(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`, pod)
			path := "/api/v1/namespaces/" + b.namespace + "/pods/" + pod + "/eviction"
			_, err := b.KubectlInput(t.Context(), strings.NewReader(body), "create", "--raw", path, "--filename=-")
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				nodes = append(nodes, node)
			} else if text := err.Error(); !strings.Contains(text, "TooManyRequests") && !strings.Contains(text, "NotFound") {
				t.Errorf("a drain would not retry this: %v", err)
			}
		})
	}
	group.Wait()
	return nodes
}

func testConcurrentEvictions(t *testing.T, b bed) {
	b.awaitOneEviction(t)
	if nodes := b.evictAll(t); len(nodes) != 1 {
		t.Fatalf("in a healthy cluster, pods were evicted from %v", nodes)
	}
	b.awaitIdle(t)
	b.awaitOneEviction(t)
	const taint = "karpenter.sh/disrupted:NoSchedule"
	b.kubectl(t, append(append([]string{"taint", "nodes"}, b.NodeNames()...), taint)...)
	b.awaitStatusText(t, "task", "an autoscaler would delete the node")
	if nodes := b.evictAll(t); len(nodes) > 0 {
		t.Fatalf("an autoscaler could evict pods with local data from %v", nodes)
	}
	b.kubectl(t, append([]string{"cordon"}, b.NodeNames()...)...)
	b.kubectl(t, append(append([]string{"taint", "nodes"}, b.NodeNames()...), taint+"-")...)
	evicted := map[string]bool{}
	evict := func() {
		for _, node := range b.evictAll(t) {
			evicted[node] = true
		}
		if len(evicted) > 1 {
			t.Fatalf("pods were evicted from %v", evicted)
		}
	}
	eventually(t, "one drained node", func() (bool, string) {
		evict()
		shown := b.status(t, "osds") + " " + b.status(t, "mons")
		return shown == "2/3 2/3", shown + " " + b.status(t, "task")
	})
	for range 10 {
		evict()
	}
	b.kubectl(t, append([]string{"uncordon"}, b.NodeNames()...)...)
	b.awaitIdle(t)
	b.awaitOneEviction(t)
}

func testUnboundClaim(t *testing.T, b bed) {
	b.patchSet(t, "count", "4")
	b.awaitStatusText(t, "osds", "3/4")
	b.apply(t, blockPool("second"))
	b.kubectl(t, "wait", "cephblockpool/second", "--for=condition=Ready", "--timeout=2m")
	b.patchSpec(t, `{"resources": {"osd": {"requests": {"cpu": "20m"}}}}`)
	eventually(t, "the restart of all OSDs", func() (bool, string) {
		return strings.Count(b.column(t, "holdfast.io/kind=osd", "spec.containers[0].resources.requests.cpu"), "20m") == 4, b.status(t, "task")
	})
	if !strings.Contains(b.tools(t, "ceph osd stat"), "4 in") {
		t.Error("the restarts have waited until Ceph marked the new OSD out")
	}
	b.patchSet(t, "count", "3")
	b.awaitThreeClaims(t)
}

func (b bed) awaitThreeClaims(t *testing.T) {
	t.Helper()
	eventually(t, "only the three bound claims", func() (bool, string) {
		phases := strings.Join(b.claims(t, "status.phase"), " ")
		return phases == "Bound Bound Bound", phases + "; " + b.status(t, "task")
	})
	must(t, b.AwaitOSDs(t.Context(), 3))
	b.awaitIdle(t)
}

func testRenamedSet(t *testing.T, b bed) {
	const set = `{"op": "add", "path": "/spec/storage/storageClassDeviceSets/0/%s", "value": %#v}`
	rename := func(name string, isEncrypted bool) {
		patch := fmt.Sprintf("["+set+", "+set+"]", "name", name, "encrypted", isEncrypted)
		b.kubectl(t, "patch", "cephcluster/ceph", "--type=json", "--patch="+patch)
	}
	rename("data", true)
	b.awaitStatusText(t, "checks", "the keys of 3 encrypted OSDs")
	eventually(t, "a Secret for each claim", func() (bool, string) {
		list := b.kubectl(t, "get", "secrets", "--selector=holdfast.io/device-set=data", "--output=name")
		return len(strings.Fields(list)) == 3, list
	})
	file := filepath.Join(t.TempDir(), "keys.json")
	if out, err := b.pluginOutput(t, "", "keys", "export", file); err != nil {
		t.Fatal(out, err)
	}
	var export struct{ Items []json.RawMessage }
	content, err := os.ReadFile(file)
	must(t, err)
	must(t, json.Unmarshal(content, &export))
	if len(export.Items) != 5 {
		t.Errorf("the export has %d Secrets, want the identity, the OSDs' keys, and one for each claim", len(export.Items))
	}
	b.kubectl(t, "apply", "--dry-run=server", "--filename="+file)
	eventually(t, "the end of the reminder", func() (bool, string) {
		checks := b.status(t, "checks")
		return !strings.Contains(checks, "HF-KEYS-NOT-EXPORTED"), checks
	})
	rename("main", false)
	b.awaitThreeClaims(t)
	eventually(t, "no key of a removed OSD", func() (bool, string) {
		return b.kubectl(t, "get", "secret/ceph-osd-keys", "--output=jsonpath={.data}") == "", "the Secret has keys"
	})
}

func testUndoneExpansion(t *testing.T, b bed) {
	b.patchSet(t, sizeOfSet, `"20Gi"`)
	b.awaitCondition(t, v1alpha1.Reconciling, "True", "is waiting for approval")
	b.approveProposal(t, "expand-main")
	b.awaitCondition(t, v1alpha1.Reconciling, "True", "OSDs are expanded")
	b.patchSet(t, sizeOfSet, `"10Gi"`)
	requests := b.claims(t, "spec.resources.requests.storage")
	enlarged := b.claims(t, "metadata.name")[slices.Index(requests, "20Gi")]
	b.kubectl(t, "patch", "pvc", enlarged, "--subresource=status", `--patch={"status": {"capacity": {"storage": "20Gi"}}}`)
	b.awaitWarning(t, "they request more than the template")
	b.awaitCondition(t, v1alpha1.Reconciling, "False")
	b.awaitIdle(t)
	if now := b.claims(t, "spec.resources.requests.storage"); !slices.Equal(now, requests) {
		t.Errorf("the claims requested %v, and now %v", requests, now)
	}
}

func testReadyOnce(t *testing.T, b bed) {
	b.kubectl(t, "annotate", "cephcluster", "ceph", "holdfast.io/delete=yes")
	b.kubectl(t, "delete", "cephcluster", "ceph", "--timeout=60s")
	b.kubectl(t, "wait", "pod", "--for=delete", "--selector=holdfast.io/kind in (osd, mon)", "--timeout=110s")
	b.apply(t, b.clusterOnClaims(t))
	b.kubectl(t, "wait", "cephcluster/ceph", "--for=condition=Ready", "--timeout=10m")
	if ready := b.column(t, "holdfast.io/kind=osd", "status.containerStatuses[0].ready"); strings.Count(ready, "true") != 3 {
		t.Errorf("the cluster is Ready, but its OSDs' pods are: %s", ready)
	}
	eventually(t, "a healthy cluster", func() (bool, string) {
		if ready := b.condition(t, v1alpha1.Ready); !strings.HasPrefix(ready, "True") {
			t.Fatalf("Ready is %s", ready)
		}
		return b.status(t, "health") == "HEALTH_OK", b.status(t, "checks")
	})
}

func installInZones(t *testing.T, b bed) {
	b.apply(t, localClass)
	for _, node := range b.NodeNames() {
		b.addVolume(t, node, "Block", localSize)
		b.addVolume(t, node, "Filesystem", localSize)
	}
	must(t, b.StartOperator(t.Context()))
	b.apply(t, strings.Replace(b.clusterOnClaims(t), "portable: false", "portable: true", 1))
	must(t, b.ApplyFile(t.Context(), "filesystem.yaml"))
	b.kubectl(t, "wait", "cephfilesystem/cephfs", "--for=condition=Ready", "--timeout=10m")
	if domains := b.kubectl(t, "get", "cephfilesystem/cephfs", "--output=jsonpath={.status.pools[*].failureDomain}"); domains != "zone zone" {
		t.Errorf("the pools have the failure domains %q", domains)
	}
	must(t, b.ApplyFile(t.Context(), "csi/cephfs/storageclass.yaml"))
	b.startWriters(t)
	b.awaitIdle(t)
}

// testNodeWithClaimsRestarts logs how long the other monitors' stale connections keep the node's monitor out of the quorum.
func testNodeWithClaimsRestarts(t *testing.T, b bed) {
	before := b.synced(t)
	must(t, b.KillNode(t.Context(), cluster.NodeC))
	b.awaitStatusText(t, "mons", "2/3") // before the start, after which the monitor may return sooner than the operator notices
	must(t, b.StartNode(t.Context(), cluster.NodeC))
	b.awaitStatusText(t, "mons", "3/3")
	started, err := time.Parse(time.RFC3339, b.kubectl(t, "get", "pods", "--selector=holdfast.io/kind=mon",
		"--field-selector=spec.nodeName="+cluster.NodeC,
		`--output=jsonpath={.items[0].status.containerStatuses[?(@.name=="mon")]..running.startedAt}`))
	must(t, err)
	t.Logf("the monitor was in the quorum %s after its container had started", time.Since(started).Round(time.Second))
	must(t, b.AwaitOSDs(t.Context(), 3))
	b.writesGoOn(t, b.NodeNames()...)
	b.nothingIsLost(t, before)
}
