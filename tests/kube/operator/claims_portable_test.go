package operator

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// TestClaimsMove uses RBD volumes of a Ceph cluster outside of Kubernetes as a cloud's disks.
func TestClaimsMove(t *testing.T) {
	tier.Long(t)
	start(t, cluster.Config{Nodes: 4}).tell(t, []chapter{
		{"installation", installPortable},
		{"a drained node's daemons move", withSameCRUSHMap(testDrainWithClaims)},
		{"a dead node's daemons wait for their volumes, and then move", withSameCRUSHMap(testDeadNodeWithClaims)},
		{"the driver expands the claims", func(t *testing.T, b bed) {
			before := b.usable(t)
			b.patchSet(t, sizeOfSet, `"20Gi"`)
			b.approveProposal(t, "expand-main")
			b.awaitLargerOSDs(t, before)
		}},
		{"two copies on one node are not safe", withSameCRUSHMap(testSharedNode)},
	})
}

const portableCluster = `
apiVersion: holdfast.io/v1alpha1
kind: CephCluster
metadata: {name: ceph, namespace: holdfast-system}
spec:
  toolbox: {enabled: true}
  cephConfig: {osd: {osd_mclock_skip_benchmark: "true"}} # its writes take minutes on volumes of a cluster that shares the processors
  mon:
    volumeClaimTemplate: {spec: {storageClassName: cloud, resources: {requests: {storage: 2Gi}}}}
  storage:
    storageClassDeviceSets:
      - name: main
        count: 3
        portable: true
        volumeClaimTemplates: [{spec: {storageClassName: cloud, volumeMode: Block, resources: {requests: {storage: 10Gi}}}}]
`

// applyClass applies the StorageClass of a driver in deploy/ for one of the two Ceph clusters.
func (b bed) applyClass(t *testing.T, driver, name, fsid string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(b.Repo, "deploy/csi", driver, "storageclass.yaml"))
	must(t, err)
	b.kubectl(t, "delete", "storageclass", name, "--ignore-not-found")
	b.apply(t, strings.NewReplacer(
		"{name: holdfast-"+driver+"}", "{name: "+name+"}", "\nparameters:\n", "\nparameters:\n  clusterID: "+fsid+"\n",
		"WaitForFirstConsumer\n", "Immediate\n", // the volumes are larger than the outer cluster
	).Replace(string(text)))
}

func installPortable(t *testing.T, b bed) {
	b.kubectl(t, "label", "nodes", "--all", "--overwrite", "topology.kubernetes.io/zone=one")
	must(t, b.Deploy(t.Context()))
	outer, err := b.Ceph(t.Context(), "ceph", "fsid")
	must(t, err)
	b.applyClass(t, "rbd", "cloud", strings.TrimSpace(string(outer)))
	must(t, b.StartOperator(t.Context()))
	b.apply(t, portableCluster)
	b.awaitBoundOSDs(t)
	must(t, b.ApplyFile(t.Context(), "filesystem.yaml"))
	b.kubectl(t, "wait", "cephfilesystem/cephfs", "--for=condition=Ready", "--timeout=10m")
	b.applyClass(t, "cephfs", "holdfast-cephfs", b.status(t, "fsid"))
	b.startWriters(t)
	b.awaitIdle(t)
}

// withSameCRUSHMap checks that a case changes neither the placement of the data nor the monitors, and that no writer fails.
func withSameCRUSHMap(run func(*testing.T, bed)) func(*testing.T, bed) {
	return func(t *testing.T, b bed) {
		layout := func() string {
			return b.ceph(t, "a", "osd", "crush", "dump") + b.ceph(t, "a", "mon", "dump") +
				fmt.Sprint(regexp.MustCompile(`pg_upmap.*|osd\.\d+ +\w+ +\w+`).FindAllString(b.ceph(t, "a", "osd", "dump"), -1))
		}
		before, synced := layout(), b.synced(t)
		run(t, b)
		must(t, b.AwaitOSDs(t.Context(), 3)) // a cluster is Ready only with all its monitors
		if now := layout(); now != before {
			t.Errorf("the layout has changed from\n%s\nto\n%s", before, now)
		}
		for node, restarts := range b.writerRestarts(t) {
			b.writesGoOn(t, node)
			if restarts > 0 {
				t.Errorf("the writer on %s has failed", node)
			}
		}
		b.nothingIsLost(t, synced)
	}
}

// nodeWithBoth returns a node that runs an OSD and a monitor.
func (b bed) nodeWithBoth(t *testing.T) string {
	t.Helper()
	monitors := b.column(t, "holdfast.io/kind=mon", "spec.nodeName")
	nodes := strings.Fields(b.column(t, "holdfast.io/kind=osd", "spec.nodeName"))
	return nodes[slices.IndexFunc(nodes, func(node string) bool { return strings.Contains(monitors, node) })]
}

func (b bed) awaitMoveFrom(t *testing.T, node string) {
	t.Helper()
	eventually(t, "six ready daemons on other nodes than "+node, func() (bool, string) {
		const daemons = "holdfast.io/kind in (osd, mon)"
		shown := b.column(t, daemons, "spec.nodeName") + " " + b.column(t, daemons, `status.conditions[?(@.type=="Ready")].status`)
		return !strings.Contains(shown, node) && strings.Count(shown, "True") == 6, shown + b.waits(t)
	})
	b.awaitHealth(t, "data-safe")
}

func testDrainWithClaims(t *testing.T, b bed) {
	node := b.nodeWithBoth(t)
	must(t, b.drain(t.Context(), node, 5*time.Minute))
	b.awaitMoveFrom(t, node)
	b.kubectl(t, "uncordon", node)
}

func testDeadNodeWithClaims(t *testing.T, b bed) {
	node := b.nodeWithBoth(t)
	must(t, b.KillNode(t.Context(), node))
	b.awaitStatusText(t, "task", "cannot move while it is attached to "+node)
	if osds := b.status(t, "osds"); osds != "2/3" {
		t.Errorf("%s OSDs are up", osds)
	}
	b.kubectl(t, "taint", "node", node, "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute")
	b.awaitMoveFrom(t, node)
	b.kubectl(t, "delete", "node", node)
}

func testSharedNode(t *testing.T, b bed) {
	node := b.nodeWithBoth(t)
	b.kubectl(t, "cordon", node)
	b.kubectl(t, "delete", "pod", "--selector=holdfast.io/kind=osd", "--field-selector=spec.nodeName="+node)
	b.awaitHealth(t, "HEALTH_WARN", "HF-COPIES-SHARE-NODE", "data-shared-node")
}
