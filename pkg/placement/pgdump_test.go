package placement_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
	"github.com/holdfast-storage/holdfast/pkg/placement/placementtest"
)

func TestOmapsCountAsData(t *testing.T) {
	pgs, _, err := placement.ParsePGDump([]byte(`{"pg_map": {"pg_stats": [
		{"pgid": "7.0", "stat_sum": {"num_bytes": 0, "num_omap_bytes": 4096, "num_objects": 1}},
		{"pgid": "7.1", "stat_sum": {"num_bytes": 10, "num_objects": 2}}]}}`))
	if err != nil {
		t.Fatal(err)
	}
	index, data := pgs[osdmap.PG{Pool: 7, Seed: 0}], pgs[osdmap.PG{Pool: 7, Seed: 1}]
	if index.Bytes != 4096 || data.Bytes != 10 {
		t.Errorf("the PG of a bucket's index holds %d bytes, the other one %d", index.Bytes, data.Bytes)
	}
	if _, _, err := placement.ParsePGDump([]byte(`{"pg_stats": [{"pgid": "7.0", "stat_sum": {"num_omap_bytes": -1}}]}`)); !errors.Is(err,
		fault.Invalid) {
		t.Errorf("less than nothing: %v", err)
	}
}

func TestAPGWithoutASizeIsUnknownAndNotEmpty(t *testing.T) {
	pgs, _, err := placement.ParsePGDump([]byte(`{"pg_stats": [
		{"pgid": "7.0", "state": "active+clean", "up": [0, 1, 2]},
		{"pgid": "7.1", "state": "active+clean", "stat_sum": {"num_bytes": null}},
		{"pgid": "7.2", "state": "active+clean", "stat_sum": {"num_bytes": 0}}]}`))
	if _, known := pgs[osdmap.PG{Pool: 7, Seed: 2}]; err != nil || len(pgs) != 1 || !known {
		t.Errorf("got %v, %v; want only PG 7.2", pgs, err)
	}
}

// TestABucketIndexIsBalancedByItsOmaps starts with the same number of PGs on all OSDs, so the omap sizes are the only reason to move PGs.
func TestABucketIndexIsBalancedByItsOmaps(t *testing.T) {
	placementtest.NeedTools(t)
	const osds = 6
	im := placementtest.Case{
		Hosts: placementtest.Hosts(1, osds, 1, 1), Pools: []placementtest.Pool{{ID: 1, Type: crush.Replicated, Size: 3, PGs: 32, PGPs: 32}},
	}.Image(t)
	im = apply(im, evened(t, read(t, im), placement.BalanceOptions{}).Upmaps)
	omap := map[osdmap.PG]int64{}
	var stats []string
	for pg, m := range placementtest.Mappings(t, im.Write(t)) {
		omap[pg] = 1 << 30
		if slices.Contains(m.Up, 0) {
			omap[pg] = 4 << 30
		}
		stats = append(stats, fmt.Sprintf(`{"pgid": "%s", "stat_sum": {"num_bytes": 0, "num_omap_bytes": %d, "num_objects": 11}}`, pg, omap[pg]))
	}
	spread := func(im *placementtest.Image) float64 { // by osdmaptool's mappings
		load := make([]int64, osds)
		for pg, m := range placementtest.Mappings(t, im.Write(t)) {
			for _, osd := range m.Up {
				load[osd] += omap[pg]
			}
		}
		return float64(slices.Max(load)) / float64(slices.Min(load))
	}
	c := read(t, im)
	var err error
	if c.PGs, _, err = placement.ParsePGDump([]byte(`{"pg_stats": [` + strings.Join(stats, ",") + `]}`)); err != nil {
		t.Fatal(err)
	}
	plan := evened(t, c, placement.BalanceOptions{})
	if before, after := spread(im), spread(apply(im, plan.Upmaps)); before < 1.5 || after > 1.1 { // one large PG is a tenth of an OSD's share
		t.Errorf("the fullest OSD has %.2f times the bytes of the emptiest, and %.2f times after %d moves", before, after, plan.Moves)
	}
}

func FuzzParsePGDump(f *testing.F) {
	f.Add([]byte(`{"pg_map": {"pg_stats": [{"pgid": "7.1f", "state": "active", "stat_sum": {"num_bytes": 10, "num_omap_bytes": 1}}],
		"osd_stats": [{"osd": 0, "kb": 100, "kb_used": 10}]}}`))
	f.Add([]byte(`dumped all {"pg_stats": [{"pgid": "1.0", "stat_sum": {"num_bytes": null}}, {"pgid": "1.1", "state": "unknown"}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		pgs, _, _ := placement.ParsePGDump(data)
		for pg, stat := range pgs {
			if stat.Bytes < 0 {
				t.Errorf("PG %s has %d bytes", pg, stat.Bytes)
			}
		}
	})
}
