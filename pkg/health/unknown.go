package health

import (
	"fmt"
	"slices"
	"strings"
)

const hostUnknownText = "it is unknown whether the failure of a whole host can lose data"

// osdsWithUnknownDisk returns the OSDs that may have data on a disk that could not be determined.
func (f Facts) osdsWithUnknownDisk() (ids []int) {
	for _, osd := range f.OSDs {
		if osd.DiskUnknown && (osd.Up || osd.In) {
			ids = append(ids, osd.ID)
		}
	}
	return ids
}

// withWorstDisks returns the facts as they would be if each OSD with an unknown disk shared the disk that has the most copies. Only the
// copies on one host can share a disk.
func (f Facts) withWorstDisks() Facts {
	unknown := len(f.osdsWithUnknownDisk())
	f.Pools = slices.Clone(f.Pools)
	for i, p := range f.Pools {
		limit := min(p.Size, len(f.OSDs))
		if p.OnHost > 0 {
			limit = p.OnHost
		}
		f.Pools[i].OnDisk = max(p.OnDisk, min(limit, max(1, p.OnDisk)+unknown))
	}
	return f
}

func (f Facts) unknownDisksFinding() Finding {
	found := Finding{Key: DataUnknown, Args: Args{DiskUnknown: f.osdsWithUnknownDisk()}}
	var names []string
	for _, id := range found.Args.DiskUnknown {
		names = append(names, fmt.Sprint("osd.", id))
	}
	found.Text = "unknown: all copies may be on one disk, because the disk of " + strings.Join(names, ", ") + " cannot be determined"
	return found
}
