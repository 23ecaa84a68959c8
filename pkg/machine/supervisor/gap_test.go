package supervisor

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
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

func TestAStoppedClusterIsNotResumed(t *testing.T) {
	o := Options{DataDir: t.TempDir(), Resume: true}
	if err := errors.Join(os.Mkdir(filepath.Join(o.DataDir, "run"), 0o755), datadir.RecordDuty(o.DataDir, false), o.checkResumable(),
		datadir.EndDuty(o.DataDir)); err != nil {
		t.Fatal(err)
	}
	if err := o.checkResumable(); !errors.Is(err, fault.Precondition) {
		t.Error(err)
	}
}
