package operator

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

const withKernelNames = `
apiVersion: holdfast.io/v1alpha1
kind: CephCluster
metadata: {name: ceph, namespace: holdfast-system}
spec:
  mon: {count: 1}
  toolbox: {enabled: true}
  storage:
    nodes:
      - {name: node-a, devices: [{name: %sp2}]}
      - {name: node-b, match: size=1GB.., config: {metadataDevice: %s, databaseSizeMB: "2048"}}
`

// TestKernelNames selects a partition and a DB device as Rook's users do. The selector of node-b also matches its DB device.
func TestKernelNames(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	for _, node := range []string{cluster.NodeA, cluster.NodeB, cluster.NodeB} {
		must(t, b.AddDisk(t.Context(), node, 20*storage.GiB))
	}
	partitioned := b.DevicesOf(cluster.NodeA)[0]
	for _, c := range []command.Cmd{
		{Name: "sfdisk", Args: []string{"--quiet", partitioned}, Stdin: strings.NewReader("label: gpt\nsize=8GiB\nsize=10GiB\n")},
		{Name: "partx", Args: []string{"--update", partitioned}},
	} {
		_, err := command.System{}.Run(t.Context(), c)
		must(t, err)
	}
	must(t, b.StartOperator(t.Context()))
	b.apply(t, fmt.Sprintf(withKernelNames, partitioned, b.DevicesOf(cluster.NodeB)[1]))
	eventually(t, "three devices that wait, and no OSD", func() (bool, string) {
		left := b.status(t, "disksLeft")
		return strings.Count(left, "approv") == 3 && b.status(t, "osds") == "0/0", left
	})
	b.approve(t, "2 blank disks")
	must(t, b.AwaitOSDs(t.Context(), 2))
	b.kubectl(t, "rollout", "status", "deployment/ceph-tools", "--timeout=5m")
	b.awaitTools(t, "ceph osd metadata "+b.osdOn(t, cluster.NodeA), `"bluestore_bdev_size": "10737418240"`)
	b.awaitTools(t, "ceph osd metadata "+b.osdOn(t, cluster.NodeB), `"bluefs_db_size": "2147483648"`)
}
