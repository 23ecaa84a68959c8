package cluster

import (
	"cmp"
	"context"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/headroom"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
)

// Ratios are the fractions of an OSD's size at which Ceph warns, stops moving data to it, and stops writes. 0 means the default.
type Ratios struct {
	NearFull     float64 `json:"nearfull,omitempty"`
	BackfillFull float64 `json:"backfillfull,omitempty"`
	Full         float64 `json:"full,omitempty"`
}

// ratiosKey records the ratios that EnsureRatios has set.
const ratiosKey = "holdfast/wanted-ratios"

// Complete fills in Ceph's defaults, and moves them as far as the given ratios require. Ceph reports ratios that are out of order as an
// error. The full ratio is never raised unless it is given.
func (r Ratios) Complete() (Ratios, error) {
	r.Full = cmp.Or(r.Full, 0.95)
	r.BackfillFull = cmp.Or(r.BackfillFull, min(max(0.90, r.NearFull), r.Full))
	r.NearFull = cmp.Or(r.NearFull, min(0.85, r.BackfillFull))
	if r.NearFull <= 0 || r.NearFull > r.BackfillFull || r.BackfillFull > r.Full || r.Full > headroom.Limit {
		return r, fault.New(fault.Invalid, "want 0 < nearfull <= backfillfull <= full <= %v, but the ratios are %v, %v and %v",
			headroom.Limit, r.NearFull, r.BackfillFull, r.Full)
	}
	return r, nil
}

// EnsureRatios sets the ratios if they differ from those of the last call. So a ratio that an administrator or `volume reclaim --full` has
// changed since then stays.
func EnsureRatios(ctx context.Context, c cephadmin.Conn, desired Ratios) error {
	var previous Ratios
	if err := loadJSON(ctx, c, ratiosKey, &previous); err != nil || previous == desired {
		return err
	}
	all, err := desired.Complete()
	if err != nil {
		return err
	}
	if err := storeJSON(ctx, c, ratiosKey, Ratios{Full: -1}); err != nil { // an interrupted change is repeated, whatever is wanted then
		return err
	}
	for _, one := range []struct {
		name  string
		ratio float64
	}{{"full", all.Full}, {"backfillfull", all.BackfillFull}, {"nearfull", all.NearFull}} {
		if err := cephadmin.OSDSetRatio(ctx, c, one.name, one.ratio); err != nil {
			return fmt.Errorf("set the %s ratio: %w", one.name, err)
		}
	}
	return storeJSON(ctx, c, ratiosKey, desired)
}
