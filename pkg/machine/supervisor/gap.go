package supervisor

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

//holdfast:checks one-machine members

const (
	dutyInterval = 10 * time.Second
	// plannedGap is how long a supervisor that has exited on a signal may be absent without a report, as it is during an upgrade.
	plannedGap = time.Minute
)

// gap is a period in which the cluster should have had a supervisor, and had none.
type gap struct {
	from, until  time.Time
	title, cause string
}

// gapAfter returns the gap between the previous supervisor and this one, or nil.
func gapAfter(last datadir.Duty, now time.Time, log string) *gap {
	g := &gap{from: last.LastSeen, until: now, title: "The supervisor was not running, and has been restarted"}
	switch {
	case last.Rebooted:
		g.title = "The machine has restarted without stopping Holdfast"
		g.cause = "The usual causes are a power failure, a crash, or a shutdown without `holdfast down`"
	case !last.Exited:
		g.cause = "It crashed or was killed; see " + log
	case now.Sub(last.LastSeen) > plannedGap:
		g.cause = "It was stopped by a signal"
	default:
		return nil
	}
	return g
}

func (g *gap) String() string {
	return fmt.Sprintf("The supervisor was not running for up to %s, from %s UTC. No daemon was restarted and no problem was reported in "+
		"that time. %s.", max(0, g.until.Sub(g.from)).Round(time.Second), g.from.UTC().Format(time.DateTime), g.cause)
}

// events returns the gap's entries for the web page.
func (g *gap) events() []model.Event {
	if g == nil {
		return nil
	}
	return []model.Event{
		{At: g.from, Kind: model.EventRaised, Code: string(codes.SupervisorDown), Text: g.String()},
		{At: g.until, Kind: model.EventCleared, Code: string(codes.SupervisorDown), Text: g.title},
	}
}

// startDuty reports the gap since the previous supervisor, if there was one, and records that this one runs.
func (s *Supervisor) startDuty() {
	if s.gap != nil {
		s.in.Tools.Log.Warn("the cluster had no supervisor", "since", s.gap.from, "cause", s.gap.cause)
		s.notifier.ReportGap(s.gap.title, s.gap.String())
	}
	s.warnOfDuty(datadir.RecordDuty(s.in.Dir, false))
}

// renewDuty records signs of life until ctx is done.
func (s *Supervisor) renewDuty(ctx context.Context) {
	for wait.For(ctx, dutyInterval) {
		if datadir.RenewDuty(s.in.Dir) != nil { // the file system may have been full at the start
			s.warnOfDuty(datadir.RecordDuty(s.in.Dir, false))
		}
	}
}

func (s *Supervisor) warnOfDuty(err error) {
	if err != nil {
		s.in.Tools.Log.Warn("cannot record whether the cluster needs a supervisor", logging.KeyError, err)
	}
}
