package standalone

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/supervisor/members"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/process"
)

// slowJoin is how long a new monitor normally needs at most to reach the others.
const slowJoin = 15 * time.Second

// watchConnections resets the monitors' stalled connections to the machines that respond, until ctx is done.
func watchConnections(ctx context.Context, s *Supervisor) {
	for hasWarned := false; sleep(ctx, peerInterval); {
		var responding []string
		for _, m := range s.otherMembers() {
			if state := s.member.peers.state(m); state.up() && state.err == nil {
				responding = append(responding, m.Address)
			}
		}
		reset, err := members.ResetStalledConnections(s.roster().Ceph.Monitors, responding)
		if len(reset) > 0 {
			s.tools.Log.Info("reset stalled connections of the monitors", "addresses", reset)
		}
		if err != nil && !hasWarned {
			s.tools.Log.Warn("a monitor may need two minutes to rejoin the quorum after an outage", obs.KeyError, err)
		}
		hasWarned = err != nil
	}
}

// tuningWatch keeps the options of this machine's daemons in line with the number of working machines.
type tuningWatch struct {
	s         *Supervisor
	tuning    members.Tuning
	witnesses members.Witnesses
	settled   map[daemon.Ref]bool // daemons other than monitors that have the options, or will read them at their start
}

func newTuningWatch(s *Supervisor) *tuningWatch {
	return &tuningWatch{s: s, tuning: members.Tuning{Paths: s.paths}, settled: map[daemon.Ref]bool{}}
}

// run tunes the daemons until ctx is done.
func (w *tuningWatch) run(ctx context.Context) {
	for sleep(ctx, peerInterval) {
		daemons := append(w.s.daemons(), w.s.agentOSDs()...)
		w.s.member.own.hasActiveOSD.Store(slices.ContainsFunc(daemons, func(r daemon.Ref) bool { return w.isActiveOSD(ctx, r) }))
		reporters := w.witnesses.Needed(w.machinesWithOSDs(), time.Now())
		for _, r := range daemons {
			if err := w.tune(ctx, r, reporters); err != nil && ctx.Err() == nil {
				w.s.tools.Log.Debug("could not change the options of a daemon", obs.KeyDaemon, r.Name(), obs.KeyError, err)
			}
		}
	}
}

func (w *tuningWatch) isActiveOSD(ctx context.Context, r daemon.Ref) bool {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	id, err := strconv.Atoi(r.ID)
	return r.Kind == daemon.OSD && err == nil && cephd.IsOSDActive(ctx, w.s.paths, id)
}

// machinesWithOSDs returns the machines that respond and have a working OSD.
func (w *tuningWatch) machinesWithOSDs() (names []string) {
	if w.s.member.own.hasActiveOSD.Load() {
		names = append(names, w.s.state.Member)
	}
	for _, m := range w.s.otherMembers() {
		if state := w.s.member.peers.state(m); state.up() && state.report.HasActiveOSD {
			names = append(names, m.Name)
		}
	}
	return names
}

func (w *tuningWatch) tune(ctx context.Context, r daemon.Ref, reporters int) error {
	if w.settled[r] || !w.s.hasRecord(r.Name()) && r.Kind == daemon.Mon {
		return nil
	}
	p, err := process.Find(w.s.recordOf(r.Name()), w.s.config.Command(r))
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, peerTimeout)
		defer cancel()
		joins := slices.ContainsFunc(w.s.roster().Ceph.Monitors, func(m cephd.Monitor) bool { return m.Joins && m.Daemon().Ref == r })
		err = w.tuning.Apply(ctx, r, members.Wanted{PID: p.PID, Reporters: reporters, Retrying: joins && p.Age() > slowJoin})
	}
	w.settled[r] = r.Kind != daemon.Mon && (err == nil || errors.Is(err, fault.NotFound))
	return err
}
