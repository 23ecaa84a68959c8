package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
)

// GroupByDisks groups the OSDs that have disks in common. It maps each OSD in such a group to the names of all the group's disks.
func GroupByDisks(disks map[int][]string) map[int]string {
	type group struct {
		osds  []int
		disks []string
	}
	var groups []group
	for osd, own := range disks {
		joined := group{[]int{osd}, slices.Clone(own)}
		groups = slices.DeleteFunc(groups, func(g group) bool {
			if !slices.ContainsFunc(g.disks, func(d string) bool { return slices.Contains(own, d) }) {
				return false
			}
			joined = group{append(joined.osds, g.osds...), append(joined.disks, g.disks...)}
			return true
		})
		groups = append(groups, joined)
	}
	shared := map[int]string{}
	for _, g := range groups {
		slices.Sort(g.disks)
		for _, osd := range g.osds {
			if len(g.osds) > 1 {
				shared[osd] = strings.Join(slices.Compact(slices.Clone(g.disks)), "+")
			}
		}
	}
	return shared
}

// reportedDisks finds the shared disks in the OSDs' own reports. These change only when an OSD starts.
type reportedDisks struct {
	starts string
	shared map[int]string
}

// get returns Snapshot.Disks. It ignores the OSDs that are down, because their disks may have other names by now.
func (r *reportedDisks) get(ctx context.Context, c cephadmin.Conn, osds []cephadmin.OSD) (map[int]string, error) {
	up := map[int]int{}
	for _, osd := range osds {
		if osd.Up == 1 {
			up[osd.ID] = osd.UpFrom
		}
	}
	if starts := fmt.Sprint(up); len(up) > 1 && starts != r.starts {
		reports, err := cephadmin.AllOSDDevices(ctx, c)
		if err != nil {
			return nil, err
		}
		disks := map[int][]string{}
		for _, report := range reports {
			if _, isUp := up[report.ID]; isUp && report.Devices != "" {
				for device := range strings.SplitSeq(report.Devices, ",") {
					disks[report.ID] = append(disks[report.ID], device+" of "+report.Host)
				}
			}
		}
		r.starts, r.shared = starts, GroupByDisks(disks)
	}
	return r.shared, nil
}
