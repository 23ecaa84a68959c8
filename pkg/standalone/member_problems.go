package standalone

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/supervisor/members"
	"github.com/holdfast-storage/holdfast/pkg/preflight"
)

// problemsInterval is how often a member checks itself for the other members.
const problemsInterval = 10 * time.Second

// problemWatch keeps the problems in this machine's report current. A report must not wait for a hung disk, so it has the last result.
type problemWatch struct{ s *Supervisor }

// run checks the machine until ctx is done.
func (w problemWatch) run(ctx context.Context) {
	for sleep(ctx, problemsInterval) {
		w.s.member.own.problems.Store(new(w.check(ctx)))
	}
}

func (w problemWatch) check(ctx context.Context) members.Problems {
	seen, _, _ := w.s.watch.snapshot()
	if free, err := preflight.FreeSpace(w.s.dir); err == nil { // the observation of an idle cluster is a minute old
		seen.hostFree = free
	}
	f := facts{observed: seen, dir: w.s.dir}
	f.readMachine(ctx, w.s)
	return members.Problems{
		Causes: f.machineChecks(), Effects: slices.Concat(f.volumeChecks(), f.undelivered),
		Agent: members.AgentChecks(ctx, w.s.dir),
	}
}

// problemsOfOthers returns the problems that the responding members have reported.
func problemsOfOthers(s *Supervisor) (all members.Problems) {
	for _, m := range s.otherMembers() {
		if state := s.member.peers.state(m); state.up() {
			p := state.report.Problems.On(m.Name)
			all.Causes, all.Effects = append(all.Causes, p.Causes...), append(all.Effects, p.Effects...)
		}
	}
	return all
}
