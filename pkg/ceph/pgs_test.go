package ceph

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

func TestWhichPGsAreAtRest(t *testing.T) {
	for state, want := range map[string]bool{
		"active+clean":                                      true,
		"active+clean+scrubbing+deep+repair":                true,
		"active+clean+inconsistent":                         true,
		"active+clean+remapped":                             true,
		"active+undersized+degraded":                        true,
		"active+remapped":                                   false,
		"active+remapped+backfilling":                       false,
		"active+remapped+backfill_toofull":                  false,
		"active+recovery_wait+degraded":                     false,
		"active+recovery_unfound+degraded":                  false,
		"active+undersized+degraded+remapped+backfill_wait": false,
		"stale+active+clean":                                false,
		"activating":                                        false,
		"remapped+peering":                                  false,
		"down":                                              false,
		"unknown":                                           false,
		"active+forced_recovery+recovering+undersized+degraded": false,
	} {
		if got := pgstate.State(state).Settled(); got != want {
			t.Errorf("%s: %v", state, got)
		}
	}
}
