package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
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

// disks returns the value for Snapshot.OSDDisks.
func (o *Observer) disks(ctx context.Context, c commands.Conn, osds []commands.OSD) (map[int][]string, error) {
	all := map[int][]string{}
	if o.OwnDisks != nil {
		maps.Copy(all, o.OwnDisks(osds))
	}
	others := slices.DeleteFunc(slices.Clone(osds), func(osd commands.OSD) bool { _, own := all[osd.ID]; return own })
	reported, err := o.reported.get(ctx, c, others, len(all))
	maps.Copy(all, reported)
	return all, err
}

// reportedDisks finds the disks in the OSDs' own reports. The reports change only when an OSD starts.
type reportedDisks struct {
	starts string
	disks  map[int][]string
}

// get returns the disks of the OSDs; more counts the cluster's other OSDs. It returns nothing for a cluster's only OSD, which shares no
// disk. For an OSD that is down, the last report is used until the OSD is marked out, because the OSD still has its copies.
func (r *reportedDisks) get(ctx context.Context, c commands.Conn, osds []commands.OSD, more int) (map[int][]string, error) {
	isUp, upFrom := map[int]bool{}, map[int]int{}
	for _, osd := range osds {
		if osd.Up == 1 || osd.In == 1 && !osd.Destroyed() {
			isUp[osd.ID], upFrom[osd.ID] = osd.Up == 1, osd.UpFrom
		}
	}
	starts := fmt.Sprint(isUp, upFrom, more)
	if starts == r.starts {
		return r.disks, nil
	}
	var disks map[int][]string
	if len(isUp) > 0 && len(isUp)+more > 1 {
		reports, err := commands.AllOSDDevices(ctx, c)
		if err != nil {
			return nil, err
		}
		disks = disksOfOSDs(reports, isUp)
	}
	r.starts, r.disks = starts, disks
	return disks, nil
}

// disksOfOSDs returns the disk names of each OSD in isUp. If an OSD is down, the kernel name in its report may belong to another disk by
// now, so its disk is identified by the device ID. If there is no ID, the kernel name is used, which may wrongly report a shared disk.
func disksOfOSDs(reports []commands.OSDDevices, isUp map[int]bool) map[int][]string {
	current := map[[2]string]string{} // kernel names, by host and ID
	for _, report := range reports {
		for name, id := range deviceIDs(report) {
			if key := [2]string{report.Host, id}; isUp[report.ID] {
				current[key] = max(current[key], name) // USB enclosures may give several disks the same ID, so the choice must be deterministic
			}
		}
	}
	disks := map[int][]string{}
	for id := range isUp {
		disks[id] = nil
	}
	for _, report := range reports {
		up, counts := isUp[report.ID]
		if !counts || report.Devices == "" {
			continue
		}
		ids := deviceIDs(report)
		for name := range strings.SplitSeq(report.Devices, ",") {
			if id := ids[name]; !up && id != "" {
				name = cmp.Or(current[[2]string{report.Host, id}], id)
			}
			disks[report.ID] = append(disks[report.ID], name+" of "+report.Host)
		}
	}
	return disks
}

// deviceIDs returns the IDs of an OSD's disks, by kernel name.
func deviceIDs(report commands.OSDDevices) map[string]string {
	ids := map[string]string{}
	for pair := range strings.SplitSeq(report.DeviceIDs, ",") {
		if name, id, _ := strings.Cut(pair, "="); id != "" {
			ids[name] = id
		}
	}
	return ids
}
