package rebalance

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// finished reports whether the wave's data has moved. Call it once the PG summary shows that all PGs are settled.
func (w *wave) finished(ctx context.Context) (bool, error) {
	if exists, err := w.arrived(ctx); err != nil || !exists {
		return false, err
	}
	return w.reportedInPlace(ctx)
}

// reportedInPlace reports whether the manager shows each PG of the wave as settled on the OSDs that the maps assign to it. The manager's
// statistics lag by seconds, and by more after an election, so a summary that shows all PGs as settled may predate the wave.
func (w *wave) reportedInPlace(ctx context.Context) (bool, error) {
	var now placement.Cluster
	err := w.withRetry(ctx, func() (err error) {
		now, err = survey.ReadMaps(ctx, w.cluster)
		return err
	})
	if err != nil {
		return false, err
	}
	mapper, err := osdmap.NewMapper(now.OSDs, now.Crush)
	if err != nil {
		return false, err
	}
	var data []byte
	err = w.withRetry(ctx, func() (err error) {
		data, err = w.cluster.Mgr(ctx, map[string]any{"prefix": "pg dump", "dumpcontents": []string{"pgs_brief"}}, nil)
		return err
	})
	if err != nil {
		return false, err
	}
	var brief struct {
		PGs []struct {
			ID    string         `json:"pgid"`
			State pgstate.State  `json:"state"`
			Up    []crush.ItemID `json:"up"`
		} `json:"pg_stats"`
	}
	if err := json.Unmarshal(data, &brief); err != nil {
		return false, fmt.Errorf("parse the PG-to-OSD mappings in %.200q: %w", data, err)
	}
	moved := map[string]bool{}
	for _, u := range w.Upmaps {
		moved[u.PG] = true
	}
	for _, reported := range brief.PGs {
		pg, err := osdmap.ParsePG(reported.ID)
		if err != nil || !moved[reported.ID] {
			continue
		}
		mapped, err := mapper.Map(pg)
		if err != nil {
			continue // the PG's pool was deleted
		}
		if !reported.State.Settled() || !slices.Equal(slices.Sorted(slices.Values(reported.Up)), slices.Sorted(slices.Values(mapped.Up))) {
			return false, nil
		}
	}
	return len(brief.PGs) > 0, nil
}
