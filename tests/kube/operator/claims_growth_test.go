package operator

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// TestClaimsGrowAndRecover changes device sets while pods write, and then loses the monitors and Kubernetes.
func TestClaimsGrowAndRecover(t *testing.T) {
	tier.Long(t)
	newBed(t).tell(t, []chapter{
		{"installation", func(t *testing.T, b bed) { installOnClaims(t, b); b.startWriters(t) }},
		{"wrong specs change nothing", testWrongSets},
		{"larger claims", testLargerClaims},
		{"a second set with DB claims is added and removed", testSecondSet},
		{"an erased volume is not formatted again, and is replaced", testErasedVolume},
		{"all monitors are lost", testLostMonitorClaims},
		{"Kubernetes is lost", testRecreatedClaims},
	})
}

const sizeOfSet = "volumeClaimTemplates/0/spec/resources/requests/storage"

// approveProposal approves the plan in the status whose ID starts with a prefix, and kills the operator when it has started the plan.
func (b bed) approveProposal(t *testing.T, prefix string) v1alpha1.ProposedPlan {
	t.Helper()
	var plans []v1alpha1.ProposedPlan
	must(t, json.Unmarshal([]byte(b.awaitStatusText(t, "plans", `"id":"`+prefix)), &plans))
	plan := plans[slices.IndexFunc(plans, func(p v1alpha1.ProposedPlan) bool { return strings.HasPrefix(p.ID, prefix) })]
	b.kubectl(t, "annotate", "--overwrite", "cephcluster", "ceph", v1alpha1.Approve+"="+plan.Token)
	eventually(t, "the start of "+plan.ID, func() (bool, string) {
		return !strings.Contains(b.status(t, "plans"), plan.Token), b.status(t, "task")
	})
	b.killOperator(t)
	return plan
}

func testWrongSets(t *testing.T, b bed) {
	before := b.osdStarts(t)
	b.patchSpec(t, `{"storage": {"match": "size=1GB.."}}`) // from now on, agents see the claims' devices
	b.patchSet(t, sizeOfSet, `"5Gi"`)
	b.awaitWaits(t, "a volume cannot shrink")
	b.patchSet(t, sizeOfSet, `"10Gi"`)
	b.patchSet(t, "count", "2")
	b.awaitStatusText(t, "task", "is not possible now") // three copies need three OSDs
	b.patchSet(t, "count", "3")
	b.awaitIdle(t)
	agent := "daemonset/ceph-agent-" + cluster.NodeA
	b.kubectl(t, "rollout", "status", agent, "--timeout=110s")
	eventually(t, "the OSD in the agent's list", func() (bool, string) {
		list, err := b.Kubectl(t.Context(), "--namespace", b.namespace, "exec", agent, "--", "holdfast", "osd", "list", "--output=json")
		return strings.Contains(string(list), `"claim"`), fmt.Sprint(string(list), err)
	})
	if now := b.osdStarts(t); !maps.Equal(before, now) {
		t.Errorf("the OSDs were %v, and are %v", before, now)
	}
}

// testLargerClaims plays the resizer of a CSI driver.
func testLargerClaims(t *testing.T, b bed) {
	before := b.usable(t)
	b.patchSet(t, sizeOfSet, `"20Gi"`)
	if plan := b.approveProposal(t, "expand-main"); !strings.Contains(plan.Capacity, "then 60") {
		t.Errorf("the plan's capacity is %q", plan.Capacity)
	}
	names, nodes := b.claims(t, "metadata.name"), b.claims(t, `metadata.annotations.holdfast\.io/crush-host`)
	for done, node := range b.NodeNames() {
		i := slices.Index(nodes, node)
		eventually(t, "a larger request for the claim on "+node, func() (bool, string) {
			requests := b.claims(t, "spec.resources.requests.storage")
			if strings.Count(fmt.Sprint(requests), "20Gi") > done+1 {
				t.Fatalf("several failure domains grow at once: %v", requests)
			}
			return requests[i] == "20Gi", b.status(t, "task")
		})
		must(t, b.GrowDisk(t.Context(), node, 2*localSize))
		b.kubectl(t, "patch", "pvc", names[i], "--subresource=status", `--patch={"status": {"capacity": {"storage": "20Gi"}}}`)
	}
	b.awaitLargerOSDs(t, before)
}

func (b bed) awaitLargerOSDs(t *testing.T, before storage.Bytes) {
	t.Helper()
	eventually(t, "twice the capacity and the weights", func() (bool, string) {
		tree := b.tools(t, "ceph osd crush tree")
		return b.usable(t) > before*19/10 && strings.Contains(tree, "0.058"), b.status(t, "task") + tree
	})
	b.awaitIdle(t)
	b.nothingIsLost(t, nil)
}

func testSecondSet(t *testing.T, b bed) {
	b.addVolume(t, cluster.NodeB, "Block", localSize)
	db := b.addVolume(t, cluster.NodeB, "Block", 2*storage.GiB)
	const template = `{"metadata": {"name": %q}, "spec": {"storageClassName": "local", "volumeMode": "Block", ` +
		`"resources": {"requests": {"storage": %q}}}}`
	b.kubectl(t, "patch", "cephcluster/ceph", "--type=json", fmt.Sprintf(`--patch=[{"op": "add", `+
		`"path": "/spec/storage/storageClassDeviceSets/0", "value": {"name": "fast", "count": 1, "volumeClaimTemplates": [`+
		template+`, `+template+`]}}]`, "data", "10Gi", "metadata", "2Gi"))
	must(t, b.AwaitOSDs(t.Context(), 4))
	b.awaitTools(t, "ceph osd metadata 3", `"bluefs_db_size": "2147483648"`)
	b.awaitTools(t, "ceph pg ls-by-osd 3", "active+clean")
	b.awaitIdle(t)
	b.growDB(t, db)
	b.patchSet(t, "count", "0")
	b.approveProposal(t, "shrink-fast")
	eventually(t, "no object of the set", func() (bool, string) {
		left := b.kubectl(t, "get", "pvc,secrets,pods", "--selector=holdfast.io/device-set=fast", "--output=name")
		return left == "", left + b.status(t, "task")
	})
	must(t, b.AwaitOSDs(t.Context(), 3))
	b.nothingIsLost(t, nil)
}

// growDB expands the DB of the first set's only OSD, and plays the resizer.
func (b bed) growDB(t *testing.T, device string) {
	t.Helper()
	b.patchSet(t, "volumeClaimTemplates/1/spec/resources/requests/storage", `"4Gi"`)
	claim := b.approveProposal(t, "expand-fast").Disks[0] + "-db"
	b.kubectl(t, "wait", "pvc/"+claim, "--for=jsonpath={.spec.resources.requests.storage}=4Gi", "--timeout=5m")
	run(t, "truncate", "--size=4G", strings.TrimSpace(run(t, "losetup", "--noheadings", "--output=BACK-FILE", device)))
	run(t, "losetup", "--set-capacity", device)
	b.kubectl(t, "patch", "pvc", claim, "--subresource=status", `--patch={"status": {"capacity": {"storage": "4Gi"}}}`)
	b.awaitTools(t, "ceph osd df osd.3", "14 GiB")
	b.awaitIdle(t)
}

func testErasedVolume(t *testing.T, b bed) {
	i := slices.Index(b.claims(t, `metadata.annotations.holdfast\.io/crush-host`), cluster.NodeC)
	claim := b.claims(t, "metadata.name")[i]
	run(t, "dd", "if=/dev/zero", "of="+b.DevicesOf(cluster.NodeC)[0], "bs=4M", "count=1", "conv=fsync")
	b.kubectl(t, "delete", "pod", "--selector=holdfast.io/kind=osd", "--field-selector=spec.nodeName="+cluster.NodeC)
	b.awaitWaits(t, "is never formatted again")
	b.addVolume(t, cluster.NodeC, "Block", 2*localSize)
	b.kubectl(t, "annotate", "pvc", claim, "holdfast.io/remove=yes")
	b.approveProposal(t, "remove-"+claim)
	b.kubectl(t, "wait", "--for=delete", "pvc/"+claim, "--timeout=5m")
	must(t, b.AwaitOSDs(t.Context(), 3))
	b.awaitIdle(t)
	b.nothingIsLost(t, nil)
}

func testLostMonitorClaims(t *testing.T, b bed) {
	before := b.synced(t)
	for _, id := range []string{"a", "b", "c"} {
		b.kubectl(t, "exec", "deployment/ceph-mon-"+id, "--container=mon", "--", "sh", "-c", "cd /ceph/mon.* && rm -r holdfast-made store.db")
	}
	b.kubectl(t, "delete", "pod", "--selector=holdfast.io/kind=mon", "--grace-period=1")
	for _, node := range b.NodeNames() { // for the new monitors
		b.addVolume(t, node, "Filesystem", localSize)
	}
	b.awaitWaits(t, "holdfast.io/restore=monitors")
	b.restoreMonitors(t, "rebuilt from the OSDs")
	b.mountAnew(t)
	b.isBack(t)
	b.nothingIsLost(t, before)
}

const recreatedClaim = `---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: found-%[1]s, namespace: holdfast-system, labels: {holdfast.io/cluster: ceph, %[2]s}}
spec: {volumeName: %[1]s, storageClassName: local, volumeMode: %[3]s, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
`

// testRecreatedClaims follows the manual with claims of other names, of which it knows only the devices.
func testRecreatedClaims(t *testing.T, b bed) {
	before, fsid, tree := b.synced(t), b.status(t, "fsid"), b.tools(t, "ceph osd crush tree")
	volumes := b.kubectl(t, "get", "pvc", "--output", `jsonpath={range .items[*]}{.spec.volumeName} {.spec.volumeMode}{"\n"}{end}`)
	must(t, b.ReplaceKubernetes(t.Context()))
	must(t, b.StartOperator(t.Context()))
	b.apply(t, localClass)
	for line := range strings.Lines(volumes) {
		name, mode, _ := strings.Cut(strings.TrimSpace(line), " ")
		label := map[string]string{"Block": "holdfast.io/device-set: main", "Filesystem": "holdfast.io/kind: mon"}[mode]
		i := slices.IndexFunc(b.NodeNames(), func(node string) bool { return slices.Contains(b.DevicesOf(node), "/dev/"+name) })
		b.apply(t, fmt.Sprintf(localVolume, name, int64(localSize), mode, "/dev/"+name, b.NodeNames()[i])+
			fmt.Sprintf(recreatedClaim, name, label, mode))
	}
	for _, node := range b.NodeNames() {
		b.addVolume(t, node, "Filesystem", localSize)
	}
	b.apply(t, strings.Replace(b.clusterOnClaims(t), "\nspec:\n", "\nspec:\n  adopt: "+fsid+"\n", 1))
	b.hasMonitors(t)
	b.volumesAreBack(t, before)
	if now, claims := b.tools(t, "ceph osd crush tree"), b.claims(t, "metadata.name"); now != tree || len(claims) != 3 {
		t.Errorf("the claims are %v, and the CRUSH map has changed from\n%s\nto\n%s", claims, tree, now)
	}
}
