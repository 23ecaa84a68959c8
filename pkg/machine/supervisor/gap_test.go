package supervisor

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
)

func TestEveryGapIsReportedExceptAShortPlannedOne(t *testing.T) {
	now := time.Now()
	for want, last := range map[string]datadir.Duty{
		"":              {LastSeen: now.Add(-time.Second), Exited: true},
		"by a signal":   {LastSeen: now.Add(-time.Hour), Exited: true},
		"was killed":    {LastSeen: now.Add(-time.Second)},
		"power failure": {LastSeen: now.Add(time.Hour), Rebooted: true}, // the clock is not set yet
	} {
		if g := gapAfter(last, now, "LOG"); (g == nil) != (want == "") || g != nil && !strings.Contains(g.String(), want) {
			t.Errorf("want %q, got %v", want, g)
		}
	}
}
