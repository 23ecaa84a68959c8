package mirrors

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

func TestTheChoiceAmongTheVolumesOfOneName(t *testing.T) {
	of := &mirrorapi.Claim{Name: "db"}
	live := mirrorapi.Details{ID: "live", Of: of, Mirror: statusapi.Mirror{Volume: "new", Peer: "nas"}}
	old := mirrorapi.Details{ID: "old", Of: of, Mirror: statusapi.Mirror{Peer: "nas", Note: "its peer no longer mirrors it"}}
	empty := mirrorapi.Details{ID: "empty", Of: of, WasNeverACopy: true}
	deleted := mirrorapi.Details{ID: "deleted", Of: of, WasNeverACopy: true, IsStopped: true}
	waiting := v1alpha1.VolumeRestoreStatus{MirrorSource: "gone", Backup: &v1alpha1.FoundBackup{ID: "live"}}
	final := waiting
	final.VolumeName = "pv"
	for name, c := range map[string]struct {
		found  []mirrorapi.Details
		status v1alpha1.VolumeRestoreStatus
		want   string
	}{
		"an updated copy wins":                 {found: []mirrorapi.Details{old, live, deleted}, want: "chose live"},
		"a new claim does not win":             {found: []mirrorapi.Details{empty, live}, want: "empty is not a copy"},
		"not even against an old copy":         {found: []mirrorapi.Details{empty, old}, want: "which is no longer updated"},
		"a primary wins against a deleted one": {found: []mirrorapi.Details{deleted, empty}, want: "chose empty"},
		"a waiting restore follows the copy":   {found: []mirrorapi.Details{live}, status: waiting, want: "chose live"},
		"a started restore keeps its volume":   {found: []mirrorapi.Details{live}, status: final, want: "no standby copy"},
	} {
		r := &v1alpha1.VolumeRestore{Status: c.status}
		r.Spec.FromMirror, r.Spec.Claim.Name = &v1alpha1.FromMirror{}, "db"
		if d, err := choose(r, c.found); !strings.Contains(fmt.Sprint("chose ", d.ID, " ", err), c.want) {
			t.Errorf("%s: chose %q: %v", name, d.ID, err)
		}
	}
}
