package health

import (
	"fmt"
	"math"

	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

// HostTolerance is the number of further hosts that can fail now. It does not consider the monitors.
type HostTolerance struct {
	// Known is false if there is no evidence, or no pool. The other fields are then empty.
	Known bool
	// Data counts the hosts that can fail while all data keeps a copy on the others. Writes counts those that can fail while writes
	// continue.
	Data, Writes int
	// Why names the limiting cause if Writes is 0.
	Why string
}

// HostTolerance returns how many hosts can fail. During recovery it returns 0, because the maps do not show which copies are complete.
func (f Facts) HostTolerance() HostTolerance {
	if !f.Known || len(f.Pools) == 0 || f.whyUnreliable() != "" {
		return HostTolerance{}
	}
	t, weakest := HostTolerance{Known: true, Data: math.MaxInt, Writes: math.MaxInt}, f.Pools[0]
	for _, p := range f.Pools {
		if p.HostSpare.Copies == 0 { // the placement is unknown, or the PG states are outdated
			return HostTolerance{}
		}
		if s, w := p.HostSpare, weakest.HostSpare; s.Writes < w.Writes || s.Writes == w.Writes && s.Data < w.Data {
			weakest = p
		}
		t.Data, t.Writes = min(t.Data, p.HostSpare.Data), min(t.Writes, p.HostSpare.Writes)
	}
	if t.Writes == 0 {
		t.Why = weakest.whyNoHostMayFail()
	}
	if why := f.whyCopiesAreDoubtful(); why != "" && t.Data > 0 {
		return HostTolerance{Known: true, Why: why}
	}
	return t
}

// whyCopiesAreDoubtful returns why an OSD in an acting set may lack data, or "".
func (f Facts) whyCopiesAreDoubtful() string {
	damaged, all := f.count(pgstate.State.Damaged)
	serving, _ := f.count(pgstate.State.Serving)
	whole, _ := f.count(pgstate.State.SelfSufficient)
	switch {
	case damaged > 0:
		return "some copies are damaged"
	case serving < all:
		return "some placement groups are not active"
	case whole < all:
		return "Ceph is still copying data"
	}
	return ""
}

func (p Pool) whyNoHostMayFail() string {
	s, unit := p.HostSpare, "copies"
	if p.Data > 1 {
		unit = "shards"
	}
	switch {
	case p.Size == 1:
		return "the data has one copy"
	case s.Copies == 1 && p.Data == 1:
		return "some data has only one copy that is up"
	case s.Hosts == 1:
		return fmt.Sprintf("all %s of some data are on one machine", unit)
	case s.Copies < p.MinSize:
		return fmt.Sprintf("writes need %d %s, but only %d are up", p.MinSize, unit, s.Copies)
	case s.Copies == p.MinSize:
		return fmt.Sprintf("writes need %d of the %d %s that are up", p.MinSize, s.Copies, unit)
	}
	return fmt.Sprintf("writes need %d of the %d %s, and one machine has several of them", p.MinSize, s.Copies, unit)
}
