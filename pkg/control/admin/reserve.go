package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

//holdfast:checks one-machine members kubernetes

// ReserveKey is set in the monitors' key-value store if the full ratios follow the cluster's size. Its value is a reserveRecord,
// or ReserveOn, which takes the ratios over whatever they are.
const (
	ReserveKey = "holdfast/reserve"
	ReserveOn  = "on"
)

// reserveRecord has the ratios before and after the last change, which may have been interrupted. Any other ratio is an administrator's,
// or that of `volume reclaim --full`.
type reserveRecord struct {
	From Ratios `json:"from"`
	To   Ratios `json:"to"`
}

func (r reserveRecord) explains(now Ratios) bool {
	is := func(value float64, known ...float64) bool { return slices.Contains(known, value) }
	return is(now.Full, r.From.Full, r.To.Full) && is(now.BackfillFull, r.From.BackfillFull, r.To.BackfillFull) &&
		is(now.NearFull, r.From.NearFull, r.To.NearFull)
}

func ratiosFor(capacity storage.Bytes) Ratios { return ratiosBelow(placement.FullRatioFor(capacity)) }

// ratiosBelow keeps Ceph's distances between the ratios.
func ratiosBelow(full float64) Ratios {
	return Ratios{NearFull: roundRatio(full - 0.1), BackfillFull: roundRatio(full - 0.05), Full: full}
}

// roundRatio removes the error of Ceph's 32 bits.
func roundRatio(ratio float64) float64 { return math.Round(ratio*1e6) / 1e6 }

func ratiosOf(m commands.OSDMap) Ratios {
	return Ratios{roundRatio(m.NearFullRatio), roundRatio(m.BackfillFullRatio), roundRatio(m.FullRatio)}
}

// WantedRatios returns the ratios for the cluster's size, and the used fraction of its fullest OSD. ok is false while a size is unknown.
func (s Snapshot) WantedRatios() (wanted Ratios, fullest float64, ok bool) {
	var sizes []storage.Bytes
	for _, osd := range s.OSDMap.OSDs {
		if osd.In == 0 || slices.Contains(s.Copies.Weightless, osd.ID) {
			continue
		}
		usage := s.Usage[osd.ID]
		if usage.KB == 0 {
			return wanted, 0, false
		}
		sizes, fullest = append(sizes, storage.Bytes(usage.KB)*storage.KiB), max(fullest, float64(usage.Used)/float64(usage.KB))
	}
	if len(s.Pools) == 0 {
		return wanted, 0, false
	}
	largest := slices.MaxFunc(s.Pools, func(a, b ceph.PoolInfo) int { return cmp.Compare(a.Stored, b.Stored) })
	capacity := placement.RawCapacity(sizes, min(largest.Size, len(sizes)))
	return ratiosFor(capacity), fullest, capacity > 0
}

// StartReserve gives a new cluster the ratios for its capacity, and lets them follow its size from then on.
func StartReserve(ctx context.Context, c commands.Conn, capacity storage.Bytes) error {
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return err
	}
	return changeReserve(ctx, c, ratiosOf(m), ratiosFor(capacity))
}

// EnableReserve lets the ratios of a cluster that has no OSDs yet follow its size. An administrator's later ratios stay.
func EnableReserve(ctx context.Context, c commands.Conn) error {
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return err
	}
	return changeReserve(ctx, c, ratiosOf(m), ratiosOf(m))
}

// ReserveChecks reports a small cluster that still has Ceph's full ratio. The function returns the next step.
func (s Snapshot) ReserveChecks(nextStep func(wanted Ratios) string) []health.Check {
	wanted, _, ok := s.WantedRatios()
	if !ok || wanted.Full == placement.DefaultFullRatio || s.OSDMap.FullRatio < placement.DefaultFullRatio-0.001 {
		return nil
	}
	action := nextStep(wanted)
	return []health.Check{{
		Code: string(codes.ReserveLow), Severity: health.Info, Action: action,
		Message: fmt.Sprintf("writes stop only at %.0f %%, so one fast copy can overrun OSDs this small; to stop them at %.0f %%, %s",
			100*s.OSDMap.FullRatio, 100*wanted.Full, action),
	}}
}

// ResumeReserve restores ReserveKey after the monitors were rebuilt, if the OSD map has ratios that look like the reserve's.
func ResumeReserve(ctx context.Context, c commands.Conn) error {
	m, err := commands.OSDDump(ctx, c)
	if now := ratiosOf(m); err == nil && now == ratiosBelow(now.Full) && now.Full < placement.DefaultFullRatio {
		err = changeReserve(ctx, c, now, now)
	}
	return err
}

// FollowReserve fits the ratios to the cluster's size, and returns the new full ratio or 0. It lowers them only while no OSD would then be
// nearly full, so that it never stops writes.
func FollowReserve(ctx context.Context, c commands.Conn, s Snapshot) (float64, error) {
	wanted, fullest, ok := s.WantedRatios()
	if now := ratiosOf(s.OSDMap); !ok || wanted == now || wanted.Full < now.Full && fullest >= wanted.NearFull {
		return 0, nil
	}
	value, err := commands.ConfigKeyGet(ctx, c, ReserveKey)
	if errors.Is(err, fault.NotFound) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	m, err := commands.OSDDump(ctx, c) // the snapshot may be a minute old
	if err != nil || ratiosOf(m) == wanted {
		return 0, err
	}
	if string(value) != ReserveOn {
		var last reserveRecord
		if err := loadJSON(ctx, c, ReserveKey, &last); err != nil || !last.explains(ratiosOf(m)) {
			return 0, err
		}
	}
	return wanted.Full, changeReserve(ctx, c, ratiosOf(m), wanted)
}

func changeReserve(ctx context.Context, c commands.Conn, from, to Ratios) error {
	if from != to {
		if err := storeJSON(ctx, c, ReserveKey, reserveRecord{from, to}); err != nil {
			return err
		}
		if err := setRatios(ctx, c, from.Full, to); err != nil {
			return fmt.Errorf("reserve space: %w", err)
		}
	}
	return storeJSON(ctx, c, ReserveKey, reserveRecord{to, to})
}
