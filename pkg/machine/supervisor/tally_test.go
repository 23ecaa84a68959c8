package supervisor

import (
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

func TestIdleClusterCountsManyVolumesLessOften(t *testing.T) {
	now := time.Now()
	for volumes, pause := range map[int]time.Duration{0: installation.CountInterval, 300: installation.CountInterval, 10000: 5 * time.Minute} {
		tally := volumeTally{volumes: uncounted}
		if !tally.due(now, false) {
			t.Error("the first count is not due")
		}
		tally.record(statusapi.Volumes{RBD: volumes}, 0, false, now.Add(-10*time.Millisecond), now)
		if tally.due(now.Add(pause), false) || !tally.due(now.Add(pause+time.Second), false) || !tally.due(now.Add(2*time.Second), true) {
			t.Errorf("%d volumes: want a pause of %v, but none for a status request", volumes, pause)
		}
	}
}

func TestNumberOfVolumesSurvivesACountThatTimesOut(t *testing.T) {
	start, some := time.Now(), statusapi.Volumes{RBD: 10000}
	for name, c := range map[string]struct {
		last, want statusapi.Volumes
		timedOut   bool
		after      time.Duration
	}{
		"under load":           {some, some, true, 6 * time.Minute},
		"for too long":         {some, uncounted, true, time.Hour},
		"a service is down":    {some, uncounted, false, time.Minute},
		"the cluster had none": {statusapi.Volumes{}, uncounted, true, time.Minute},
	} {
		var tally volumeTally
		tally.record(c.last, 0, false, start, start)
		now := start.Add(c.after)
		tally.record(uncounted, 0, c.timedOut, now.Add(-installation.ObserveTimeout), now)
		if tally.volumes != c.want || !tally.due(now.Add(31*time.Second), false) {
			t.Errorf("%s: %+v, want %+v and a retry", name, tally, c.want)
		}
	}
}
