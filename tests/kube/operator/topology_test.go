package operator

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

const (
	publicPrefix, clusterPrefix = "10.198.0.", "10.197.0."

	withStorageNetworks = `
apiVersion: holdfast.io/v1alpha1
kind: CephCluster
metadata: {name: ceph, namespace: holdfast-system}
spec:
  network:
    provider: host
    addressRanges: {public: [` + publicPrefix + `0/24], cluster: [` + clusterPrefix + `0/24]}
    connections: {requireMsgr2: true}
  mgr: {modules: [{name: stats, enabled: true}, {name: nonesuch, enabled: true}]}
  toolbox: {enabled: true}
  dashboard: {enabled: true, ssl: false}
  cephConfig: {osd: {osd_class_update_on_start: "false"}}
  storage:
    config: {deviceClass: fast}
    nodes:
`
	poolOfClass = `
apiVersion: holdfast.io/v1alpha1
kind: CephBlockPool
metadata: {name: NAME, namespace: holdfast-system}
spec: {failureDomain: zone, deviceClass: NAME, replicated: {size: 3}}
`
)

// TestZonesClassesAndNetworks runs a cluster on three nodes in three zones. Each node has two disks and two networks for Ceph.
func TestZonesClassesAndNetworks(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	must(t, b.AddDisks(t.Context(), slices.Concat(b.NodeNames(), b.NodeNames())))
	must(t, b.StartOperator(t.Context()))
	manifest := withStorageNetworks
	for _, node := range b.NodeNames() {
		device := regexp.MustCompile(node + `=([^,]+)`).FindStringSubmatch(b.DisksFlag())[1]
		manifest += fmt.Sprintf("      - {name: %s, match: size=100GB.., devices: [{name: %s, config: {deviceClass: bulk}}]}\n", node, device)
	}
	b.apply(t, manifest)
	b.tell(t, []chapter{
		{"daemons use the address ranges and only msgr2", testAddressRanges},
		{"the toolbox runs ceph, and modules are enabled or reported", testToolboxAndModules},
		{"pools of two classes share no OSD, and have a copy in each zone", testZonesAndClasses},
		{"volumes work, and their copies cross the cluster network", testClusterNetwork},
		{"a changed label waits for approval, and too few zones are refused", testChangedLabel},
		{"a host keeps its place after a power cut", testPlaceAfterPowerCut},
		{"an OSD without an address in the range is reported", testMissingAddress},
		{"the toolbox is removed with its key", testToolboxRemoved},
	})
}

// addStorageNetworks connects a node to both networks, and returns its public address.
func (b bed) addStorageNetworks(t *testing.T, node string) string {
	t.Helper()
	_, err := b.AddNetwork(t.Context(), node, "copies", clusterPrefix)
	must(t, err)
	address, err := b.AddNetwork(t.Context(), node, "clients", publicPrefix)
	must(t, err)
	return address
}

// tools runs a command in the toolbox.
func (b bed) tools(t *testing.T, command string) string {
	t.Helper()
	return b.kubectl(t, append([]string{"exec", "deployment/ceph-tools", "--"}, strings.Fields(command)...)...)
}

func (b bed) awaitTools(t *testing.T, command, want string) {
	t.Helper()
	eventually(t, command+" with "+want, func() (bool, string) { out := b.tools(t, command); return strings.Contains(out, want), out })
}

func (b bed) awaitWarning(t *testing.T, text string) (warnings string) {
	t.Helper()
	eventually(t, "a warning with "+text, func() (bool, string) {
		warnings = b.status(t, "warnings")
		return strings.Contains(warnings, text), warnings + b.status(t, "task")
	})
	return warnings
}

func testAddressRanges(t *testing.T, b bed) {
	b.awaitWaits(t, "network.rook.io/mon-ip=ADDRESS")
	for _, node := range b.NodeNames() {
		b.kubectl(t, "annotate", "node", node, "network.rook.io/mon-ip="+b.addStorageNetworks(t, node))
	}
	must(t, b.AwaitOSDs(t.Context(), 6))
	b.kubectl(t, "rollout", "status", "deployment/ceph-tools", "--timeout=5m")
	for command, want := range map[string]map[string]int{
		"ceph mon dump": {"v2:" + publicPrefix: 3, "v1:": 0},
		"ceph osd dump": {"v2:" + publicPrefix: 6, "v2:" + clusterPrefix: 6, "v1:": 0},
	} {
		out := b.tools(t, command)
		for text, n := range want {
			if strings.Count(out, text) != n {
				t.Errorf("%s: want %d times %q:\n%s", command, n, text, out)
			}
		}
	}
	b.awaitTools(t, "ceph mgr dump", `"active_addr": "`+publicPrefix)
}

func testToolboxAndModules(t *testing.T, b bed) {
	b.awaitPluginStatus(t, "the image has no module nonesuch", "spec.dashboard.ssl is ignored")
	var manager struct{ Modules []string }
	must(t, json.Unmarshal([]byte(b.tools(t, "ceph mgr dump")), &manager))
	if !slices.Contains(manager.Modules, "stats") {
		t.Errorf("the enabled modules are %v", manager.Modules)
	}
	b.patchSpec(t, `{"mgr": {"modules": null}, "dashboard": null}`)
	b.awaitPluginStatus(t, "!warning:")
}

func testZonesAndClasses(t *testing.T, b bed) {
	for _, class := range []string{"fast", "bulk"} {
		b.apply(t, strings.ReplaceAll(poolOfClass, "NAME", class))
		b.kubectl(t, "wait", "cephblockpool/"+class, "--for=condition=Ready", "--timeout=5m")
		b.awaitTools(t, "ceph pg ls-by-pool "+class, "active")
		b.requireCopies(t, class, class)
	}
	for _, pool := range []string{".holdfast", ".mgr"} {
		b.awaitTools(t, "ceph osd pool get "+pool+" crush_rule", "holdfast-zones")
	}
}

// requireCopies checks that each PG of a pool has one OSD of the class in each zone.
func (b bed) requireCopies(t *testing.T, pool, class string) {
	t.Helper()
	ofClass, zoneOf := strings.Fields(b.tools(t, "ceph osd crush class ls-osd "+class)), map[string]string{}
	for _, zone := range []string{"a", "b", "c"} {
		for osd := range strings.FieldsSeq(b.tools(t, "ceph osd ls-tree "+zone)) {
			zoneOf[osd] = zone
		}
	}
	var list struct {
		PGs []struct{ Up []int } `json:"pg_stats"`
	}
	must(t, json.Unmarshal([]byte(b.tools(t, "ceph pg ls-by-pool "+pool+" --format=json")), &list))
	if len(ofClass) != 3 || len(list.PGs) == 0 {
		t.Fatalf("class %s has the OSDs %v, and its pool %d PGs", class, ofClass, len(list.PGs))
	}
	for _, pg := range list.PGs {
		var zones []string
		for _, osd := range pg.Up {
			if id := strconv.Itoa(osd); slices.Contains(ofClass, id) {
				zones = append(zones, zoneOf[id])
			}
		}
		slices.Sort(zones)
		if len(pg.Up) > 0 && !slices.Equal(zones, []string{"a", "b", "c"}) { // a PG that has not reported has no OSDs
			t.Errorf("a PG of %s is on %v; class %s has %v, and the zones are %v", pool, pg.Up, class, ofClass, zoneOf)
		}
	}
}

func testClusterNetwork(t *testing.T, b bed) {
	must(t, b.ApplyFile(t.Context(), "filesystem.yaml"))
	must(t, b.ApplyFile(t.Context(), "csi/cephfs/storageclass.yaml"))
	_, class, _ := strings.Cut(rooksClass, "---")
	b.apply(t, strings.Replace(class, "pool: blocks", "pool: fast", 1))
	b.use(t, "writer", "blocks")
	received := func() (total int) {
		for _, id := range []string{"a", "b", "c"} {
			n, err := strconv.Atoi(b.kubectl(t, "exec", "deployment/ceph-mon-"+id, "--container=mon", "--",
				"cat", "/sys/class/net/copies/statistics/rx_bytes"))
			must(t, err)
			total += n
		}
		return total
	}
	const size = 32 << 20
	before := received()
	b.tools(t, fmt.Sprint("truncate --size=", size, " zeros"))
	b.tools(t, "rados --pool=bulk put zeros zeros")
	if crossed := received() - before; crossed < 2*size {
		t.Errorf("%d bytes crossed the cluster network for two more copies of %d bytes", crossed, size)
	}
}

func testChangedLabel(t *testing.T, b bed) {
	b.kubectl(t, "label", "--overwrite", "node", cluster.NodeC, "topology.kubernetes.io/zone=b")
	t.Log(b.awaitWarning(t, "too few failure domains"))
	b.kubectl(t, "label", "--overwrite", "node", cluster.NodeC, "topology.kubernetes.io/zone=c", "topology.rook.io/rack=r1")
	warnings := b.awaitWarning(t, "host node-c into rack r1 (total: ")
	t.Log(warnings)
	if osds := b.tools(t, "ceph osd ls-tree r1"); osds != "" {
		t.Errorf("rack r1 has the OSDs %s without an approval", osds)
	}
	_, err := b.Kubectl(t.Context(), strings.Fields(approvals.FindStringSubmatch(warnings)[1])...)
	must(t, err)
	eventually(t, "the end of the plan", func() (bool, string) {
		osds, task := strings.Fields(b.tools(t, "ceph osd ls-tree r1")), b.status(t, "task")+b.status(t, "warnings")
		return len(osds) == 2 && !strings.Contains(task, "plan"), fmt.Sprint(osds, task)
	})
	b.requireCopies(t, "fast", "fast")
	b.stillWrites(t, "writer")
}

func testPlaceAfterPowerCut(t *testing.T, b bed) {
	before := b.tools(t, "ceph osd crush tree")
	must(t, b.KillNode(t.Context(), cluster.NodeC))
	eventually(t, "two OSDs down", func() (bool, string) { osds := b.status(t, "osds"); return osds == "4/6", osds })
	b.stillWrites(t, "writer")
	must(t, b.StartNode(t.Context(), cluster.NodeC))
	b.addStorageNetworks(t, cluster.NodeC)
	must(t, b.AwaitOSDs(t.Context(), 6))
	b.kubectl(t, "rollout", "status", "deployment/ceph-tools", "--timeout=5m")
	if now := b.tools(t, "ceph osd crush tree"); now != before {
		t.Errorf("the CRUSH map was:\n%s\nand is:\n%s", before, now)
	}
}

func testMissingAddress(t *testing.T, b bed) {
	b.patchSpec(t, `{"network": {"addressRanges": {"cluster": ["10.196.0.0/24"]}}}`)
	b.awaitWaits(t, "this node has no address in 10.196.0.0/24")
	b.stillWrites(t, "writer")
	b.patchSpec(t, `{"network": {"addressRanges": {"cluster": ["`+clusterPrefix+`0/24"]}}}`)
	must(t, b.AwaitOSDs(t.Context(), 6))
}

func testToolboxRemoved(t *testing.T, b bed) {
	b.patchSpec(t, `{"toolbox": null}`)
	b.kubectl(t, "wait", "--for=delete", "deployment/ceph-tools", "secret/ceph-tools", "--timeout=2m")
}
