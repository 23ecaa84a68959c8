package admin

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
	"github.com/holdfast-storage/holdfast/pkg/placement/placementtest"
)

func TestHostsShareADomainOnlyIfItHasAtMostOneCopyOfEachPG(t *testing.T) {
	// h0 and h1 are in r0, and h2 is alone in r1. Each host has one OSD.
	text := placementtest.Text([]placementtest.Host{{Disks: []int{1}}, {Disks: []int{1}}, {Disks: []int{1}, Rack: 1}}, 2)
	for name, c := range map[string]struct {
		domain string
		up     int // the state of osd.1
		want   map[string]string
	}{
		"spread over racks":                   {"rack", 1, map[string]string{"h0": "rack r0", "h1": "rack r0"}},
		"spread over hosts":                   {"host", 1, nil},
		"spread over hosts, with a host down": {"host", 0, nil},
	} {
		crushMap, err := crush.Parse([]byte(strings.ReplaceAll(text, "0 type host", "0 type "+c.domain)))
		if err != nil {
			t.Fatal(err)
		}
		osds, err := osdmap.Parse(fmt.Appendf(nil, `{"max_osd": 3,
			"pools": [{"pool": 1, "pool_name": "p", "type": 1, "size": 2, "min_size": 1, "pg_num": 32, "pg_placement_num": 32}],
			"osds": [{"osd": 0, "up": 1, "weight": 1}, {"osd": 1, "up": %d, "weight": 1}, {"osd": 2, "up": 1, "weight": 1}]}`, c.up))
		if err != nil {
			t.Fatal(err)
		}
		got, err := sharedDomains(placement.Cluster{OSDs: osds, Crush: crushMap}, map[int]string{0: "h0", 1: "h1", 2: "h2"})
		if err != nil || !maps.Equal(got, c.want) {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, c.want)
		}
	}
}
