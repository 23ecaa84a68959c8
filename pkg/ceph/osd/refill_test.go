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

// refilling is a cluster that copies data for a while, and then has PGs in the given state.
type refilling struct {
	keyStore
	start  time.Time
	copies time.Duration
	then   string
}

func (r refilling) Mon(context.Context, map[string]any, []byte) ([]byte, error) {
	state, rate := r.then, 0
	switch since := time.Since(r.start); {
	case since < 2*time.Second: // the statistics lag behind the start of the OSD
		state = "active+undersized+degraded"
	case since < r.copies:
		state, rate = "active+undersized+degraded+remapped+backfilling", 7
	case state == "":
		return nil, fault.Unavailable
	}
	return fmt.Appendf(nil, `{"mgrmap": {"available": true}, "pgmap": {"num_pgs": 8, "recovering_bytes_per_sec": %d,
		"pgs_by_state": [{"state_name": %q, "count": 8}]}}`, rate, state), nil
}

func TestReplacementEndsOnlyWithAllCopies(t *testing.T) {
	steps, err := (&Node{}).Prepare(Request{UUID: madeUUID, Disk: "D1", Replace: new(3)})
	if err != nil || steps[len(steps)-1].Kind != kindRefill {
		t.Fatalf("the steps of a replacement: %+v, %v", steps, err)
	}
	for what, c := range map[string]struct {
		then  string
		want  error
		after time.Duration
	}{
		"a large disk":          {"active+clean", nil, time.Hour},
		"a second disk is dead": {"active+undersized+degraded", fault.Precondition, time.Hour},
		"the new disk is full":  {"active+undersized+degraded+backfill_toofull", fault.Precondition, time.Hour + 9*time.Minute},
		"no monitor is left":    {"", fault.Unavailable, time.Hour + 9*time.Minute},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := refilling{start: time.Now(), copies: time.Hour, then: c.then}
				err := (&Node{Cluster: cluster}).creation().refillStep(3).Do(t.Context())
				if took := time.Since(cluster.start); !errors.Is(err, c.want) || took < c.after || took > c.after+2*time.Minute {
					t.Errorf("after %v: %v", took, err)
				}
			})
		})
	}
}
