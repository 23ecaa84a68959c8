package osd

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// draining is a fake cluster that copies data for a while and may then report an OSD as safe to destroy.
type draining struct {
	begun     time.Time
	copies    time.Duration
	safe      bool
	early     bool          // the OSD is called safe while the data is being copied
	electsFor time.Duration // how long no monitor responds; the outage starts after an hour
}

func (d draining) Mgr(context.Context, map[string]any, []byte) ([]byte, error) {
	if !d.safe || !d.early && time.Since(d.begun) < d.copies {
		return nil, fault.New(fault.Busy, "it has data")
	}
	return []byte(`{"safe_to_destroy": [3]}`), nil
}

func (d draining) Mon(context.Context, map[string]any, []byte) ([]byte, error) {
	switch since := time.Since(d.begun); {
	case since > time.Hour && since < time.Hour+d.electsFor:
		return nil, fault.New(fault.Unavailable, "no monitor answers")
	case since < d.copies:
		return statusWith("active+recovering+degraded", 7), nil
	}
	return statusWith("active+clean", 0), nil
}

func statusWith(state string, rate int) []byte {
	return fmt.Appendf(nil, `{"mgrmap": {"available": true},
		"pgmap": {"num_pgs": 1, "pgs_by_state": [{"state_name": %q, "count": 1}], "recovering_bytes_per_sec": %d}}`, state, rate)
}

func TestOSDIsWaitedForAsLongAsItsDataMoves(t *testing.T) {
	for what, c := range map[string]struct {
		cluster draining
		want    error
		after   time.Duration
	}{
		"a large disk":                     {draining{copies: 30 * time.Hour, safe: true}, nil, 30 * time.Hour},
		"a monitor is restarted meanwhile": {draining{copies: 3 * time.Hour, safe: true, electsFor: time.Minute}, nil, 3 * time.Hour},
		"recovery from the OSD's log":      {draining{copies: time.Hour, safe: true, early: true}, nil, time.Hour},
		"no room is left":                  {draining{copies: time.Hour}, fault.Precondition, time.Hour + 10*time.Minute},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c.cluster.begun = time.Now()
				err := (&Node{Cluster: c.cluster}).awaitDrained(t.Context(), 3)
				if took := time.Since(c.cluster.begun); !errors.Is(err, c.want) || took < c.after || took > c.after+time.Minute {
					t.Errorf("after %v: %v", took, err)
				}
			})
		})
	}
}
