package fsm

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
)

// Restored prepares a state that was read from a backup for use. Plans that were running at the time of the backup may have been completed,
// cancelled or abandoned since. So every approved or partly executed plan is paused until a user resumes it, and all leases are revoked.
// Join tokens may have been used since, so they are revoked too. New leases get terms larger than the given term.
func (s *State) Restored(at time.Time, who string, after uint64) {
	s.Term, s.Tokens = max(s.Term, after), nil
	if at.After(s.Clock) {
		s.Clock = at
	}
	for _, id := range slices.Sorted(maps.Keys(s.Plans)) {
		e := s.Plans[id]
		e.Lease = nil
		if e.Phase == plan.Approved || e.Phase == plan.Running || e.Phase == plan.Stopped {
			e.Pause = &Pause{By: who, Why: "restored from a backup: look at what it has done since, then resume or abandon it", At: s.Clock}
		}
	}
	s.recordEvent(Command{Who: who, At: s.Clock}, "coordinators", "restored from a backup")
}
