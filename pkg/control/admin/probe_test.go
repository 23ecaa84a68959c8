package admin

import (
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
)

func TestAProbeProvesWritesOnlyWhileItIsRecent(t *testing.T) {
	now := time.Now()
	ago := func(seconds time.Duration) time.Time { return now.Add(-seconds * time.Second) }
	for name, test := range map[string]struct {
		probe *WriteProbe
		full  bool
		want  health.Probe
	}{
		"never tried":             {&WriteProbe{}, false, health.ProbeMissing},
		"recent":                  {&WriteProbe{lastRead: ago(3), lastWrite: ago(3)}, false, health.ProbeWritten},
		"the machine was asleep":  {&WriteProbe{lastRead: ago(900), lastWrite: ago(900)}, false, health.ProbeMissing},
		"the OSDs hang":           {&WriteProbe{lastRead: ago(16), lastWrite: ago(16), pendingSince: ago(13)}, false, health.ProbeFailed},
		"only writes hang":        {&WriteProbe{lastRead: ago(2), lastWrite: ago(16), pendingSince: ago(13)}, false, health.ProbeRead},
		"full":                    {&WriteProbe{lastRead: ago(2), lastWrite: ago(900)}, true, health.ProbeRead},
		"full until a moment ago": {&WriteProbe{lastRead: ago(2), lastWrite: ago(900)}, false, health.ProbeMissing},
		"full, and the OSDs hang": {&WriteProbe{lastRead: ago(16), pendingSince: ago(13)}, true, health.ProbeFailed},
	} {
		if got := test.probe.result(now, test.full); got != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}
