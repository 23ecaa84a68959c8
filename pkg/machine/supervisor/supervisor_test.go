package supervisor

import (
	"log/slog"

	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// supervisorOf returns the supervisor of a directory with the given state. It has started nothing.
func supervisorOf(dir string, state *installation.State) *Supervisor {
	s := newSupervisor(dir, installation.Tools{Log: slog.New(slog.DiscardHandler)})
	s.in.UseState(state)
	s.assemble()
	return s
}
