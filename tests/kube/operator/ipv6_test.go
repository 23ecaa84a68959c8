package operator

import (
	"encoding/json"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

const onFourNodes = `
apiVersion: holdfast.io/v1alpha1
kind: CephCluster
metadata: {name: ceph, namespace: holdfast-system}
spec:
  network: {ipFamily: IPv4}
  csi: {readAffinity: {enabled: true}}
  toolbox: {enabled: true}
  storage:
    match: size=1GB..
    nodes: [{name: node-a}, {name: node-b}, {name: node-c}, {name: node-d, config: {metadataDevice: SSD, databaseSizeMB: "2048"}}]
`

// TestIPv6OnFourNodes runs a cluster from a private registry on four nodes that have only IPv6 addresses. Two nodes share zone c, and one
// of them has a DB device.
func TestIPv6OnFourNodes(t *testing.T) {
	tier.Long(t)
	b := start(t, cluster.Config{NoCeph: true, Nodes: 4, IPv6: true})
	b.kubectl(t, "label", "--overwrite", "node", cluster.NodeD, "topology.kubernetes.io/zone=c")
	must(t, b.AddDisks(t.Context(), b.NodeNames()))
	must(t, b.AddDisk(t.Context(), cluster.NodeD, 8*storage.GiB))
	must(t, b.StartOperator(t.Context()))
	b.tell(t, []chapter{
		{"the operator comes from a registry that requires a password", testPrivateRegistry},
		{"the wrong IP family is refused, and the right one works", testIPv6},
		{"an OSD has its DB on the metadata device", testMetadataDevice},
		{"volumes work, and nodes know their location", testVolumesOnIPv6},
		{"the OSDs of a zone restart together", testZoneRestart},
		{"the nodes of a zone are drained together, and another zone waits", testZoneDrain},
		{"a node that has lost its OSD's directory starts the OSD again", testReinstalledNode},
	})
}

func testPrivateRegistry(t *testing.T, b bed) {
	image, err := b.StartPrivateRegistry(t.Context())
	must(t, err)
	b.kubectl(t, "set", "image", "deployment/holdfast-operator", "operator="+image)
	eventually(t, "a refused pull", func() (bool, string) {
		events := b.kubectl(t, "get", "events", "--field-selector=reason=Failed", "--output=jsonpath={.items[*].message}")
		return strings.Contains(events, "401 Unauthorized"), events
	})
	b.kubectl(t, "create", "secret", "docker-registry", "mine", "--docker-server="+cluster.PrivateRegistry,
		"--docker-username="+cluster.RegistryUser, "--docker-password="+cluster.RegistryPassword)
	b.kubectl(t, "patch", "deployment/holdfast-operator", `--patch={"spec": {"template": {"spec": {"imagePullSecrets": [{"name": "mine"}]}}}}`)
	b.kubectl(t, "rollout", "status", "deployment/holdfast-operator", "--timeout=5m")
}

func testIPv6(t *testing.T, b bed) {
	b.apply(t, strings.Replace(onFourNodes, "SSD", filepath.Join(b.Dir, "disks", cluster.NodeD+"-4"), 1)) // a loop device's serial number
	b.awaitWaits(t, "ipFamily is IPv4, but the daemons use IPv6")
	b.patchSpec(t, `{"network": {"ipFamily": "IPv6"}}`)
	must(t, b.AwaitOSDs(t.Context(), 4))
	b.kubectl(t, "rollout", "status", "deployment/ceph-tools", "--timeout=5m")
	if out := b.tools(t, "ceph osd dump"); strings.Count(out, "v2:[fd10:244:") != 8 {
		t.Errorf("want two IPv6 addresses for each OSD:\n%s", out)
	}
	if images := b.kubectl(t, "get", "pods", "--output=jsonpath={..image}"); strings.Contains(images, " holdfast:dev") {
		t.Errorf("some pods do not use the private image: %s", images)
	}
}

// osdOn returns the ID of a node's only OSD.
func (b bed) osdOn(t *testing.T, node string) string {
	t.Helper()
	return b.tools(t, "ceph osd ls-tree "+node)
}

func testMetadataDevice(t *testing.T, b bed) {
	b.awaitTools(t, "ceph osd metadata "+b.osdOn(t, cluster.NodeD), `"bluefs_db_size": "2147483648"`)
	b.awaitTools(t, "ceph osd metadata "+b.osdOn(t, cluster.NodeC), `"bluefs_dedicated_db": "0"`)
	if left := b.status(t, "disksLeft"); strings.Contains(left, "OSDs of this cluster use") {
		t.Errorf("the DB device is listed as unused: %s", left)
	}
}

func testVolumesOnIPv6(t *testing.T, b bed) {
	b.apply(t, strings.NewReplacer("deviceClass: NAME, ", "", "NAME", "blocks").Replace(poolOfClass))
	b.apply(t, `
apiVersion: holdfast.io/v1alpha1
kind: CephFilesystem
metadata: {name: cephfs, namespace: holdfast-system}
spec:
  metadataPool: {failureDomain: zone, replicated: {size: 3}}
  dataPools: [{failureDomain: zone, replicated: {size: 3}}]
  metadataServer: {activeCount: 1}
`)
	b.kubectl(t, "wait", "cephblockpool/blocks", "cephfilesystem/cephfs", "--for=condition=Ready", "--timeout=5m")
	must(t, b.ApplyFile(t.Context(), "csi/cephfs/storageclass.yaml"))
	_, class, _ := strings.Cut(rooksClass, "---")
	b.apply(t, class)
	b.use(t, "writer", "blocks")
	config := b.kubectl(t, "get", "configmaps", "--output=jsonpath={.items[*].data.config\\.json}")
	if want := `"node-d": "host:node-d|zone:c"`; !strings.Contains(config, want) {
		t.Errorf("the cluster map lacks %s:\n%s", want, config)
	}
	for _, pool := range []string{".holdfast", ".mgr"} {
		b.awaitTools(t, "ceph osd pool get "+pool+" crush_rule", "holdfast-zones")
	}
	b.awaitPluginStatus(t, " safe", "!not safe")
}

func testZoneRestart(t *testing.T, b bed) {
	type osd struct {
		ID   int `json:"osd"`
		Down int `json:"down_at"`
		Up   int `json:"up_from"`
	}
	var dump struct{ OSDs []osd }
	b.patchSpec(t, `{"annotations": {"osd": {"restart": "1"}}}`)
	eventually(t, "the restart of all OSDs", func() (bool, string) {
		must(t, json.Unmarshal([]byte(b.tools(t, "ceph osd dump --format=json")), &dump))
		restarted := b.column(t, "holdfast.io/kind=osd", "metadata.annotations.restart")
		for _, o := range dump.OSDs {
			if o.Up <= o.Down {
				return false, fmt.Sprint(dump)
			}
		}
		return strings.Count(restarted, "1") == 4 && b.status(t, "task") == "", restarted + b.status(t, "task")
	})
	zone, lastDown, firstUp := b.osdOn(t, cluster.NodeC)+b.osdOn(t, cluster.NodeD), 0, math.MaxInt
	for _, o := range dump.OSDs {
		if strings.Contains(zone, fmt.Sprint(o.ID)) {
			lastDown, firstUp = max(lastDown, o.Down), min(firstUp, o.Up)
		}
	}
	if lastDown >= firstUp {
		t.Errorf("the OSDs %s of zone c were not down at the same time: %+v", zone, dump)
	}
	b.stillWrites(t, "writer")
}

func testZoneDrain(t *testing.T, b bed) {
	must(t, b.drain(t.Context(), cluster.NodeC, 4*time.Minute))
	must(t, b.drain(t.Context(), cluster.NodeD, 4*time.Minute))
	b.kubectl(t, "cordon", cluster.NodeB)
	b.awaitEvent(t, cluster.NodeB, "DrainWaits", "is being drained")
	b.stillWrites(t, "writer")
	b.kubectl(t, "uncordon", cluster.NodeB, cluster.NodeC, cluster.NodeD)
	must(t, b.AwaitOSDs(t.Context(), 4))
}

func testReinstalledNode(t *testing.T, b bed) {
	b.kubectl(t, "rollout", "status", "deployment/ceph-tools", "--timeout=5m")
	id := b.osdOn(t, cluster.NodeD)
	b.kubectl(t, "exec", "daemonset/ceph-agent-"+cluster.NodeD, "--", "sh", "-c", `rm -r "$HOLDFAST_DATA_DIR/osd.`+id+`" && sync`)
	must(t, b.KillNode(t.Context(), cluster.NodeD))
	eventually(t, "an OSD down", func() (bool, string) { osds := b.status(t, "osds"); return osds == "3/4", osds })
	must(t, b.RenameDisks(t.Context(), cluster.NodeD))
	must(t, b.StartNode(t.Context(), cluster.NodeD))
	must(t, b.TellDisks(t.Context()))
	must(t, b.AwaitOSDs(t.Context(), 4))
	b.stillWrites(t, "writer")
}
