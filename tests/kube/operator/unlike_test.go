package operator

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// newUnlikeBed is a bed whose nodes differ: see cluster.Config.Unlike.
func newUnlikeBed(t *testing.T) bed {
	t.Helper()
	return start(t, cluster.Config{NoCeph: true, Nodes: 3, Unlike: true})
}

// column returns a field of the selected pods.
func (b bed) column(t *testing.T, selector, field string) string {
	t.Helper()
	return b.kubectl(t, "get", "pods", "--selector="+selector, "--output", "jsonpath={.items[*]."+field+"}")
}

// testUnlikeNodes checks that every kind of node has its daemons.
func testUnlikeNodes(t *testing.T, b bed) {
	for kind, nodes := range map[string][]string{"mon": b.NodeNames(), "agent": b.NodeNames(), "osd": {cluster.NodeA, cluster.NodeB}} {
		for _, node := range nodes {
			if running := b.column(t, "holdfast.io/kind="+kind, "spec.nodeName"); !strings.Contains(running, node) {
				t.Errorf("no %s on %s, only on %s", kind, node, running)
			}
		}
	}
	if classes := b.column(t, "app.kubernetes.io/part-of=holdfast", "status.qosClass"); strings.Contains(classes, "BestEffort") {
		t.Errorf("some pods have no requests: %s", classes)
	}
	agent := b.kubectl(t, "get", "pods", "--selector=holdfast.io/kind=agent,holdfast.io/node="+cluster.NodeB, "--output=name")
	if out := b.kubectl(t, "exec", agent, "--", "sh", "-c", "mkdir /mnt/holdfast 2>&1 || true"); !strings.Contains(out, "Read-only") {
		t.Errorf("%s is not a node with a read-only root: %q", cluster.NodeB, out)
	}
	for metadata, want := range map[string]string{
		"name: ceph, namespace: default": "watches only its own namespace", "name: ceph.prod, namespace: holdfast-system": "no dots",
	} {
		object := "{apiVersion: holdfast.io/v1alpha1, kind: CephCluster, metadata: {" + metadata + "}}"
		_, err := b.KubectlInput(t.Context(), strings.NewReader(object), "create", "--dry-run=server", "--filename=-")
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", metadata, err, want)
		}
	}
}

// TestPodsUnderAdministratorsRules continues the tutorial by changing the namespace and the nodes in ways that administrators commonly do.
func TestPodsUnderAdministratorsRules(t *testing.T) {
	tier.Long(t)
	b := newUnlikeBed(t)
	b.tell(t, []chapter{
		{"the tutorial", testTutorial},
		{"the nodes differ", testUnlikeNodes},
		{"a claim binds with the parameters of Rook's chart", testRooksClass},
		{"a quota's refusal is in the status, and pods with default requests pass a quota", testQuota},
		{"an OSD returns to a tainted node, and fits a LimitRange", testTaintAndLimitRange},
		{"the agent of a deleted node is removed", testDeletedNode},
		{"the status quotes the failed pull of a wrong image, and no daemon gets it", testWrongImage},
		{"removing a node's label stops no OSD", testLabelRemoved},
		{"pull secrets reach every workload", testPullSecrets},
	})
}

const rooksClass = `
apiVersion: holdfast.io/v1alpha1
kind: CephBlockPool
metadata: {name: blocks, namespace: holdfast-system}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: blocks}
provisioner: rbd.csi.holdfast.io
parameters:
  pool: blocks
  imageFormat: "2"
  imageFeatures: layering
  csi.storage.k8s.io/fstype: ext4
  csi.storage.k8s.io/provisioner-secret-name: holdfast-csi-rbd-provisioner
  csi.storage.k8s.io/provisioner-secret-namespace: holdfast-system
  csi.storage.k8s.io/node-stage-secret-name: holdfast-csi-rbd-node
  csi.storage.k8s.io/node-stage-secret-namespace: holdfast-system
`

func testRooksClass(t *testing.T, b bed) {
	b.apply(t, rooksClass)
	b.kubectl(t, "wait", "cephblockpool/blocks", "--for=condition=Ready", "--timeout=5m")
	b.apply(t, strings.NewReplacer("NAME", "rooks", "CLASS", "blocks", cluster.NodeA, cluster.NodeB).Replace(both))
	b.stillWrites(t, "rooks")
}

func (b bed) awaitWaits(t *testing.T, text string) {
	t.Helper()
	eventually(t, "a status with "+text, func() (bool, string) { now := b.waits(t); return strings.Contains(now, text), now })
}

func testQuota(t *testing.T, b bed) {
	quota := func(memory string) {
		b.apply(t, "{apiVersion: v1, kind: ResourceQuota, metadata: {name: budget, namespace: holdfast-system}, "+
			"spec: {hard: {requests.cpu: '100', requests.memory: "+memory+"}}}")
		b.kubectl(t, "wait", "resourcequota/budget", `--for=jsonpath={.status.hard.requests\.memory}=`+memory, "--timeout=2m")
	}
	quota("1Mi")
	b.kubectl(t, "delete", "pod", "--selector=holdfast.io/daemon=mgr.b")
	b.awaitWaits(t, "exceeded quota: budget")
	quota("500Gi")
	b.awaitWaits(t, "nothing")
}

func testTaintAndLimitRange(t *testing.T, b bed) {
	b.apply(t, "{apiVersion: v1, kind: LimitRange, metadata: {name: defaults, namespace: holdfast-system}, "+
		"spec: {limits: [{type: Container, default: {memory: 2000M}}]}}")
	b.kubectl(t, "taint", "node", cluster.NodeB, "reserved=true:NoSchedule")
	onNode := []string{"pod", "--selector=holdfast.io/kind=osd", "--field-selector=spec.nodeName=" + cluster.NodeB}
	osd := b.kubectl(t, append([]string{"get", `--output=jsonpath={.items[0].metadata.labels.holdfast\.io/daemon}`}, onNode...)...)
	b.kubectl(t, append([]string{"delete"}, onNode...)...)
	eventually(t, "the OSD's return with smaller caches", func() (bool, string) {
		out, err := b.plugin(t, "ceph", "--", "tell", osd, "config", "get", "osd_memory_target")
		return err == nil && strings.Contains(out, `"1600000000"`), fmt.Sprint(out, err)
	})
	b.kubectl(t, "delete", "limitrange/defaults")
	b.kubectl(t, "taint", "node", cluster.NodeB, "reserved-")
	b.awaitWaits(t, "nothing")
}

func testDeletedNode(t *testing.T, b bed) {
	b.apply(t, "{apiVersion: v1, kind: Node, metadata: {name: visitor}}")
	agents := func() string { return b.kubectl(t, "get", "daemonsets", "--output=name") }
	eventually(t, "an agent for the new node", func() (bool, string) { // the node has no kubelet, so Kubernetes soon marks it not ready
		b.kubectl(t, "patch", "node/visitor", "--subresource=status", `--patch={"status": {"conditions": [{"type": "Ready", "status": "True"}]}}`)
		return strings.Contains(agents(), "ceph-agent-visitor"), agents()
	})
	b.kubectl(t, "delete", "node/visitor")
	eventually(t, "the removal of its agent", func() (bool, string) { return !strings.Contains(agents(), "ceph-agent-visitor"), agents() })
}

func (b bed) patchSpec(t *testing.T, spec string) {
	t.Helper()
	b.kubectl(t, "patch", "cephcluster/ceph", "--type=merge", `--patch={"spec": `+spec+`}`)
}

func testWrongImage(t *testing.T, b bed) {
	const image = "127.0.0.1:5999/holdfast:typo" // a closed port of the test's node
	b.patchSpec(t, `{"cephVersion": {"image": "`+image+`"}}`)
	b.awaitWaits(t, image)
	if images := b.column(t, "holdfast.io/kind", "spec.containers[*].image"); strings.Contains(images, image) {
		t.Errorf("a daemon has the image: %s", images)
	}
	b.patchSpec(t, `{"cephVersion": null}`)
	b.awaitWaits(t, "nothing")
}

func testLabelRemoved(t *testing.T, b bed) {
	before := b.column(t, "holdfast.io/kind=osd", "metadata.uid")
	b.kubectl(t, "label", "nodes", "--all", "storage=true")
	b.patchSpec(t, `{"placement": {"osd": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": `+
		`{"nodeSelectorTerms": [{"matchExpressions": [{"key": "storage", "operator": "Exists"}]}]}}}}}`)
	b.kubectl(t, "label", "node", cluster.NodeB, "storage-")
	eventually(t, "the node in status.disksLeft", func() (bool, string) {
		left := b.status(t, "disksLeft")
		return strings.Contains(left, "does not match the nodeAffinity"), left
	})
	b.kubectl(t, "rollout", "status", "daemonset/ceph-agent-"+cluster.NodeB, "--timeout=5m")
	must(t, b.AwaitOSDs(t.Context(), 2))
	if now := b.column(t, "holdfast.io/kind=osd", "metadata.uid"); now != before {
		t.Errorf("the OSDs' pods were %s, and are %s", before, now)
	}
}

func testPullSecrets(t *testing.T, b bed) {
	b.kubectl(t, "patch", "deployment/holdfast-operator", `--patch={"spec": {"template": {"spec": {"imagePullSecrets": [{"name": "mine"}]}}}}`)
	eventually(t, "the pull secret in every workload", func() (bool, string) {
		list := b.kubectl(t, "get", "deployments,daemonsets", "--output",
			`jsonpath={range .items[*]}{.metadata.name}[{.spec.template.spec.imagePullSecrets[*].name}] {end}`)
		return !strings.Contains(list, "[]"), list
	})
	must(t, b.AwaitOSDs(t.Context(), 2))
}
