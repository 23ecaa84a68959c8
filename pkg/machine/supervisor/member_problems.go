package supervisor

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
)

// problemsInterval is how often a member checks itself for the other members.
const problemsInterval = 10 * time.Second

// watchProblems keeps the problems in this machine's report current until ctx is done. A report must not wait for a hung disk, so it
// has the last result.
func (s *Supervisor) watchProblems(ctx context.Context) {
	for wait.For(ctx, problemsInterval) {
		s.own.Problems.Store(new(s.findProblems(ctx)))
	}
}

func (s *Supervisor) findProblems(ctx context.Context) members.Problems {
	seen, _, _ := s.observer.snapshot()
	if s.in.Roster().Ceph.Encrypted {
		_, _ = s.network.Inspect(ctx) // another check reports a daemon that hangs
	}
	f := verdict.Facts{Observed: s.observer.withFreeSpace(seen), Dir: s.in.Dir}
	s.readMachine(ctx, &f)
	return members.Problems{
		Causes: f.MachineChecks(), Effects: slices.Concat(f.VolumeChecks(), f.Undelivered),
		Agent: members.AgentChecks(ctx, s.in.Dir),
	}
}
