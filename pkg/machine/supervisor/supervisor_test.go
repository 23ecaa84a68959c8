package supervisor

import (
	"log/slog"
)

// supervisorOf returns the supervisor of a directory with the given state. It has started nothing.
func supervisorOf(dir string, state *State) *Supervisor {
	s := newSupervisor(dir, Tools{Log: slog.New(slog.DiscardHandler)})
	s.useState(state)
	s.assemble()
	return s
}
