package verdict

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/osdhold"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

//holdfast:checks members

// holdChecks reports the OSDs that are kept stopped. A comparison that is still in progress is not a problem.
func (f Facts) holdChecks() (list []health.Check) {
	for _, id := range slices.Sorted(maps.Keys(f.Holds)) {
		hold := f.Holds[id]
		check := health.Check{Code: string(codes.OSDDiverged), Severity: health.Warn, Message: fmt.Sprintf("osd.%d %s", id, hold)}
		check.Subjects = []string{fmt.Sprint("osd.", id)}
		switch pgs := f.Observed.Status.PGMap; {
		case hold.State != osdhold.Unverified && !pgs.All(pgstate.State.Serving):
			check.Action = fmt.Sprintf("keep its disk, which may have the only copy of data that is unavailable; see `%s`",
				f.Command("explain", string(codes.OSDDiverged)))
		case hold.State == osdhold.Diverged:
			check.Action = fmt.Sprintf("if the data that was written there is not needed, run `%s` with its token, and add the disk again; see `%s`",
				f.Command("osd", "remove", strconv.Itoa(id)), f.Command("explain", string(codes.OSDDiverged)))
		case hold.State == osdhold.Foreign:
			check.Action = fmt.Sprintf("if its data is not needed, delete %s and wipe its disk; do not remove osd.%d from the cluster",
				config.Paths{Dir: f.Dir}.Data(config.OSDRef(id)), id)
		case hold.Detail == "":
			continue
		default:
			check.Action = "check that the OSD's disk is connected; the comparison is repeated automatically"
		}
		list = append(list, check)
	}
	return list
}
