package membership

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// slowJoin is how long a new monitor normally needs at most to reach the others.
const slowJoin = 15 * time.Second

// TuningWatch keeps the options of this machine's daemons in line with the number of working machines.
type TuningWatch struct {
	*installation.Installation
	Own      *OwnReport
	Children *child.Table

	Tuning    members.Tuning
	witnesses members.Witnesses
	Settled   map[config.Ref]bool // daemons other than monitors that have the options, or will read them at their start
}

// WatchConnections resets the monitors' stalled connections to the machines that respond, until ctx is done.
func (w *TuningWatch) WatchConnections(ctx context.Context) {
	for hasWarned := false; wait.For(ctx, members.PeerInterval); {
		var responding []string
		for _, m := range w.Member.Others() {
			if state := w.Member.StateOf(ctx, m); state.IsUp() && state.Err == nil {
				responding = append(responding, m.Address)
			}
		}
		reset, err := members.ResetStalledConnections(w.Roster().Ceph.Monitors, responding)
		if len(reset) > 0 {
			w.Tools.Log.Info("reset stalled connections of the monitors", "addresses", reset)
		}
		if err != nil && !hasWarned {
			w.Tools.Log.Warn("a monitor may need two minutes to rejoin the quorum after an outage", logging.KeyError, err)
		}
		hasWarned = err != nil
	}
}

// WatchTuning tunes the daemons until ctx is done.
func (w *TuningWatch) WatchTuning(ctx context.Context) {
	for wait.For(ctx, members.PeerInterval) {
		daemons := append(w.Daemons(), w.AgentOSDs()...)
		w.Own.HasActiveOSD.Store(slices.ContainsFunc(daemons, func(r config.Ref) bool { return w.isActiveOSD(ctx, r) }))
		reporters := w.witnesses.Needed(w.machinesWithOSDs(ctx), time.Now())
		for _, r := range daemons {
			if err := w.tune(ctx, r, reporters); err != nil && ctx.Err() == nil {
				w.Tools.Log.Debug("could not change the options of a daemon", logging.KeyDaemon, r.Name(), logging.KeyError, err)
			}
		}
	}
}

func (w *TuningWatch) isActiveOSD(ctx context.Context, r config.Ref) bool {
	ctx, cancel := context.WithTimeout(ctx, members.PeerTimeout)
	defer cancel()
	id, err := strconv.Atoi(r.ID)
	return r.Kind == config.OSD && err == nil && daemon.IsOSDActive(ctx, w.Paths, id)
}

// machinesWithOSDs returns the machines that respond and have a working OSD.
func (w *TuningWatch) machinesWithOSDs(ctx context.Context) (names []string) {
	if w.Own.HasActiveOSD.Load() {
		names = append(names, w.State.Member)
	}
	for _, m := range w.Member.Others() {
		if state := w.Member.StateOf(ctx, m); state.IsUp() && state.Report.HasActiveOSD {
			names = append(names, m.Name)
		}
	}
	return names
}

func (w *TuningWatch) tune(ctx context.Context, r config.Ref, reporters int) error {
	if w.Settled[r] || !w.Children.HasRecord(r.Name()) && r.Kind == config.Mon {
		return nil
	}
	p, err := w.Children.Find(r.Name(), w.Config.Command(r))
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, members.PeerTimeout)
		defer cancel()
		joins := slices.ContainsFunc(w.Roster().Ceph.Monitors, func(m daemon.Monitor) bool { return m.Joins && m.Daemon().Ref == r })
		err = w.Tuning.Apply(ctx, r, members.Wanted{PID: p.PID, Reporters: reporters, Retrying: joins && p.Age() > slowJoin})
	}
	w.Settled[r] = r.Kind != config.Mon && (err == nil || errors.Is(err, fault.NotFound))
	return err
}
