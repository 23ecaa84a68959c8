package membership

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

func TestDaemonRestartsOnceIfTwoConsecutiveChecksFindItDisconnected(t *testing.T) {
	a, b := config.OSDRef(0), config.OSDRef(1)
	type check struct {
		removal      bool // another removal precedes the check
		disconnected []config.Ref
		err          error
		stuck        []config.Ref
	}
	onlyA, onlyB := []config.Ref{a}, []config.Ref{b}
	first, second := check{disconnected: onlyA}, check{disconnected: onlyA, stuck: onlyA}
	for name, checks := range map[string][]check{
		"all are connected":       {{}},
		"one is late":             {first, {}},
		"one of two is late":      {{disconnected: []config.Ref{a, b}}, second, {}},
		"one disconnects later":   {{disconnected: onlyB}, first, second, {}},
		"no quorum between":       {first, {err: fault.Unavailable}, first, second, {}},
		"another removal between": {first, {removal: true, disconnected: onlyA}, second, {}},
		"a slow start":            {first, second, first, {removal: true, disconnected: onlyA}, first, {}},
		"stuck again later":       {first, second, {}, {removal: true, disconnected: onlyA}, second, {}},
	} {
		var w stuckWatch
		removal := time.Unix(1000, 0)
		now := removal
		for i, c := range checks {
			if c.removal {
				removal = now
			}
			now = now.Add(stuckCheckInterval)
			if w.isDue(removal, now.Add(-time.Second)) || !w.isDue(removal, now) {
				t.Errorf("%s: check %d is not due after one interval", name, i)
			}
			connected := map[config.Ref]bool{a: !slices.Contains(c.disconnected, a), b: !slices.Contains(c.disconnected, b)}
			if stuck := w.record(connected, c.err, now); !slices.Equal(stuck, c.stuck) {
				t.Errorf("%s: check %d restarts %v, want %v", name, i, stuck, c.stuck)
			}
		}
		if w.isDue(removal, now.Add(time.Hour)) {
			t.Errorf("%s: the checks continue", name)
		}
	}
}
