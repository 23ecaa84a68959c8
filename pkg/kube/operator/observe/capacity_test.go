package observe

import (
	"os"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

func TestUsableSpaceIsWhatThePlacementHolds(t *testing.T) {
	const dir = "../../../placement/testdata/clusters/expansion/" // three hosts with one OSD each
	var c placement.Cluster
	data, err := os.ReadFile(dir + "osd.json")
	if err == nil {
		c.OSDs, err = osdmap.Parse(data)
	}
	if err == nil {
		data, err = os.ReadFile(dir + "crush.txt")
	}
	if err == nil {
		c.Crush, err = crush.Parse(data)
	}
	if err != nil {
		t.Fatal(err)
	}
	f, err := c.Footprint()
	if err != nil {
		t.Fatal(err)
	}
	usage := map[int]survey.Usage{0: {KB: 300 << 20}, 1: {KB: 100 << 20}, 2: {KB: 100 << 20}}
	for name, test := range map[string]struct {
		pools []ceph.PoolInfo
		nodes map[int]string
		want  string
	}{
		"a pool":               {[]ceph.PoolInfo{{ID: 1, Name: "rbd", PGs: 32, MaxAvail: 158 * storage.GiB}}, nil, "95 GiB"},
		"no pool, three nodes": {nil, map[int]string{0: "a", 1: "b", 2: "c"}, "95 GiB"},
		"no pool, two disks":   {nil, map[int]string{0: "a", 1: "b"}, "95 GiB"},
		"no pool, one disk":    {[]ceph.PoolInfo{{ID: 9, Name: ".mgr", PGs: 1}}, map[int]string{0: "a"}, "285 GiB"},
	} {
		survey.Correct(test.pools, f, usage)
		if usable, _ := capacity(f, test.pools, usage, test.nodes); usable.String() != test.want {
			t.Errorf("%s: %s, want %s", name, usable, test.want)
		}
	}
}
