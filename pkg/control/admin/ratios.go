package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/headroom"
)

// Ratios are the fractions of an OSD's size at which Ceph warns, stops moving data to it, and stops writes. 0 means not set.
type Ratios struct {
	NearFull     float64 `json:"nearfull,omitempty"`
	BackfillFull float64 `json:"backfillfull,omitempty"`
	Full         float64 `json:"full,omitempty"`
}

// ratiosKey records the ratios that EnsureRatios has set.
const ratiosKey = "holdfast/wanted-ratios"

type recordedRatios struct {
	Ratios
	Unfinished bool `json:"unfinished,omitempty"`
}

// or returns the ratios, with the other's in place of those that are not set.
func (r Ratios) or(other Ratios) Ratios {
	return Ratios{cmp.Or(r.NearFull, other.NearFull), cmp.Or(r.BackfillFull, other.BackfillFull), cmp.Or(r.Full, other.Full)}
}

// complete takes the ratios that are not set from rest, and moves them as far as the order requires, because Ceph reports another order as
// an error. It never moves the full ratio.
func (r Ratios) complete(rest Ratios) (Ratios, error) {
	r.Full = cmp.Or(r.Full, rest.Full)
	r.BackfillFull = cmp.Or(r.BackfillFull, min(max(rest.BackfillFull, r.NearFull), r.Full))
	r.NearFull = cmp.Or(r.NearFull, min(rest.NearFull, r.BackfillFull))
	if r.NearFull > r.BackfillFull || r.BackfillFull > r.Full {
		return r, fault.New(fault.Invalid, "want nearfull <= backfillfull <= full, but the ratios would be %v, %v and %v",
			r.NearFull, r.BackfillFull, r.Full)
	}
	return r, nil
}

// EnsureRatios sets the ratios if they differ from those of the last call. A ratio that is no longer set gets Ceph's default back, and one
// that was never set keeps the value that an administrator may have given it. A change ends the reserve (ReserveKey).
func EnsureRatios(ctx context.Context, c commands.Conn, desired Ratios) error {
	var previous recordedRatios
	if err := loadJSON(ctx, c, ratiosKey, &previous); err != nil || previous == (recordedRatios{Ratios: desired}) {
		return err
	}
	if raised, err := headroom.IsRaised(ctx, headroomConn{c}); raised || err != nil { // its end would undo the change
		return cmp.Or(err, fault.New(fault.Busy, "`volume reclaim --full` has raised the full ratio for a while"))
	}
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return err
	}
	var reserve reserveRecord // its ratios count as set, and so give way to Ceph's defaults
	if value, err := commands.ConfigKeyGet(ctx, c, ReserveKey); err == nil && json.Unmarshal(value, &reserve) == nil &&
		reserve.explains(ratiosOf(m)) {
		previous.Ratios = previous.or(reserve.To)
	} else if err != nil && !errors.Is(err, fault.NotFound) {
		return err
	}
	remaining := func(wasSet, byDefault, now float64) float64 {
		if wasSet != 0 {
			return byDefault
		}
		return roundRatio(now)
	}
	all, err := desired.complete(Ratios{
		NearFull:     remaining(previous.NearFull, 0.85, m.NearFullRatio),
		BackfillFull: remaining(previous.BackfillFull, 0.9, m.BackfillFullRatio),
		Full:         remaining(previous.Full, 0.95, m.FullRatio),
	})
	if err != nil {
		return err
	}
	if err := storeJSON(ctx, c, ratiosKey, recordedRatios{desired.or(previous.Ratios), true}); err != nil {
		return err
	}
	if err := commands.ConfigKeyRemove(ctx, c, ReserveKey); err != nil {
		return err
	}
	if err := setRatios(ctx, c, m.FullRatio, all); err != nil {
		return err
	}
	return storeJSON(ctx, c, ratiosKey, recordedRatios{Ratios: desired})
}

// setRatios sets all three ratios. They stay in order meanwhile, because Ceph reports another order as an error.
func setRatios(ctx context.Context, c commands.Conn, formerFull float64, r Ratios) error {
	type named struct {
		name  string
		ratio float64
	}
	steps := []named{{"full", r.Full}, {"backfillfull", r.BackfillFull}, {"nearfull", r.NearFull}}
	if r.Full < roundRatio(formerFull) {
		slices.Reverse(steps)
	}
	for _, one := range steps {
		if err := commands.OSDSetRatio(ctx, c, one.name, one.ratio); err != nil {
			return fmt.Errorf("set the %s ratio: %w", one.name, err)
		}
	}
	return nil
}
