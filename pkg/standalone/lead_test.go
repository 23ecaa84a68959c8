package standalone

import (
	"errors"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/roster"
)

func TestTheLeaderOfASecondClusterDoesNotChangeTheRescuedRoster(t *testing.T) {
	s := &Supervisor{dir: t.TempDir(), state: &State{}}
	p := &pass{Supervisor: s}
	s.member.roster.Store(&roster.Roster{Version: roster.Version{Rescues: 1, Rescued: 100}, Machines: []roster.Machine{{Name: "m1"}}})

	_, entered := machineMonitors{pass: p}.Rewrite(t.Context(), func(c *cephd.Cluster) {
		c.Monitors = append(c.Monitors, cephd.Monitor{ID: "a", Node: "m1"})
	})
	changed := p.changeMachine(t.Context(), "m1", "", func(*roster.Roster, *roster.Machine) error { return nil })
	for _, err := range []error{entered, changed} {
		if want := p.requireHistory(s.roster()); !errors.Is(err, fault.Precondition) || err.Error() != want.Error() {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
