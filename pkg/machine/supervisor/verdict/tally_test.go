package verdict

import (
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestOnlyALaterSearchClearsALostVolume(t *testing.T) {
	for name, c := range map[string]struct {
		summary volumeapi.Summary
		err     error
		lost    int
	}{
		"the CSI services do not respond":     {err: fault.Unavailable, lost: 2},
		"they have restarted":                 {lost: 2},
		"one driver has found more":           {summary: volumeapi.Summary{Lost: 3}, lost: 3},
		"a search has found nothing":          {summary: volumeapi.Summary{At: time.Now(), LostKnown: true}},
		"it has not reached the cluster":      {summary: volumeapi.Summary{At: time.Now()}, lost: 2},
		"a partial search has cleared one":    {summary: volumeapi.Summary{LostResolved: 1}, lost: 1},
		"it has cleared more than were known": {summary: volumeapi.Summary{LostResolved: 3}},
	} {
		counts := OrphanCounts{All: 2, Lost: 2}
		counts.Update(c.summary, c.err, false) // the same summary is read until the next search
		counts.Update(c.summary, c.err, false)
		if counts.Lost != c.lost {
			t.Errorf("%s: got %d, want %d", name, counts.Lost, c.lost)
		}
	}
}
