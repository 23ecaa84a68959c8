package members

import (
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// A machine deletes its data directory when it has left.
func TestHasLeftOnlyAfterACompleteDeparture(t *testing.T) {
	for name, c := range map[string]struct {
		remove             func(*roster.Roster, *roster.Machine)
		hasLeft, isExposed bool
	}{
		"a departure":             {func(r *roster.Roster, m *roster.Machine) { recordDeparture(r, m, false) }, true, false},
		"the machine is off":      {func(r *roster.Roster, m *roster.Machine) { recordDeparture(r, m, true) }, true, true},
		"removed in the meantime": {(*roster.Roster).Remove, false, false},
	} {
		w := newWorld(t)
		r := w.member.Roster().Clone()
		m := r.Machine("m1")
		m.Stage = roster.Leaving
		c.remove(r, m)
		recordDeparture(r, m, false) // a pass that started earlier
		w.member.Use(r)
		if w.member.HasLeft(m.Key) != c.hasLeft || slices.Contains(r.ExposedTo(), "m1") != c.isExposed {
			t.Errorf("%s: left %v, exposed %v", name, r.Left, r.Exposed)
		}
	}
}
