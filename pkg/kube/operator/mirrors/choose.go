package mirrors

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

const adviceOnDeletedClaim = "If only the peer has a copy, force its promotion there; the peer then sends it back"

// choose selects the mirror of a restore among those of its namespace. The choice is final once the restore has named its volume.
//
// An application that starts before the restore gets an empty claim of the same name, which is then mirrored too. Such a volume never wins
// against a copy, and the user must choose.
func choose(r *v1alpha1.VolumeRestore, found []mirrorapi.Details) (mirrorapi.Details, error) {
	from, isFinal := r.Spec.FromMirror, r.Status.VolumeName != ""
	name, id := cmp.Or(from.ClaimName, r.Spec.Claim.Name), from.ID
	if isFinal {
		id = r.Status.Backup.ID
	}
	found = slices.DeleteFunc(found, func(d mirrorapi.Details) bool {
		return id == "" && d.Of.Name != name || id != "" && d.ID != id || isFinal && !from.Clone && d.Volume != r.Status.MirrorSource
	})
	prefer := func(winner, loser func(mirrorapi.Details) bool) {
		if slices.ContainsFunc(found, winner) {
			found = slices.DeleteFunc(found, loser)
		}
	}
	prefer(func(d mirrorapi.Details) bool { return !isAbandoned(d) && !d.WasNeverACopy }, isAbandoned)
	prefer(func(d mirrorapi.Details) bool { return !isAbandoned(d) },
		func(d mirrorapi.Details) bool { return isAbandoned(d) && d.WasNeverACopy })
	slices.SortStableFunc(found, func(a, b mirrorapi.Details) int { return b.Complete.Compare(a.Complete) })
	found = slices.CompactFunc(found, func(a, b mirrorapi.Details) bool { return a.ID == b.ID }) // a peer under two names
	switch len(found) {
	case 0:
		return mirrorapi.Details{}, fault.New(fault.NotFound, "the namespace has no standby copy of %s. %s", name, adviceOnDeletedClaim)
	case 1:
		return found[0], nil
	}
	var choices []string
	for _, d := range found {
		choices = append(choices, d.ID+" is "+describeChoice(d))
	}
	return mirrorapi.Details{}, fault.New(fault.Invalid, "several volumes match, so create another VolumeRestore with spec.fromMirror.id: %s",
		strings.Join(choices, "; "))
}

func isAbandoned(d mirrorapi.Details) bool { return d.IsStopped || d.Note != "" }

func describeChoice(d mirrorapi.Details) string {
	if d.WasNeverACopy {
		return "not a copy, but the volume of this cluster's own claim"
	}
	text := fmt.Sprintf("the copy from %s, with the data of %s", d.Peer, d.Complete.Format(time.RFC3339))
	if isAbandoned(d) {
		text += ", which is no longer updated"
	}
	return text
}
