package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

const (
	// stuckAfter is the age at which a monitor's operation counts as stuck. It is three times the age at which Ceph reports it.
	stuckAfter = 90 * time.Second
	// stuckRestartPause is the minimum time between two restarts of one monitor, in case a restart does not help.
	stuckRestartPause = time.Hour
	// stuckRestartGap is the minimum time between the restarts of different monitors, in which the quorum settles.
	stuckRestartGap = time.Minute
	// opsTimeout limits the query of one monitor, so that a monitor that hangs does not hide the others.
	opsTimeout = 3 * time.Second
	// minStuckQuorum is the smallest quorum that can spare a monitor.
	minStuckQuorum = 3
	slowOpsCheck   = "SLOW_OPS"
)

// StuckMonitor finds a monitor that has to be restarted. A monitor tracks each request until it has sent the response, and Ceph drops some
// requests without a response, for example a log message that is forwarded while a monitor joins. The monitor then reports SLOW_OPS until
// it restarts, which hides real slow operations. The zero value is ready to use; calls must not overlap.
type StuckMonitor struct {
	last      time.Time            // the last restart of any monitor
	restarted map[string]time.Time // by monitor ID
}

// hasSlowOps reports whether Ceph warns about slow operations. Without that warning, Find finds nothing.
func hasSlowOps(s commands.Status) bool {
	_, warns := s.Health.Checks[slowOpsCheck]
	return warns
}

// Find returns the ID of the monitor to restart and its oldest operation, or "". The caller checks that the cluster tolerates a restart.
// Find queries each monitor that the status names, because the status lags behind and has only the age of the oldest operation of all.
// It returns an error if it found no stuck monitor and a query failed.
func (m *StuckMonitor) Find(ctx context.Context, c commands.Teller, s commands.Status, now time.Time) (string, commands.Op, error) {
	if now.Sub(m.last) < stuckRestartGap {
		return "", commands.Op{}, nil
	}
	var failed error
	for _, id := range suspectMonitors(s) {
		if now.Sub(m.restarted[id]) < stuckRestartPause {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, opsTimeout)
		ops, err := commands.MonOps(bounded, c, id)
		cancel()
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("list the operations of mon.%s: %w", id, err))
		}
		var oldest commands.Op
		for _, op := range ops {
			if op.AgeSeconds > oldest.AgeSeconds {
				oldest = op
			}
		}
		if oldest.AgeSeconds >= stuckAfter.Seconds() {
			return id, oldest, nil
		}
	}
	return "", commands.Op{}, failed
}

// Restarted records that the caller has restarted the monitor, or has tried to.
func (m *StuckMonitor) Restarted(id string, now time.Time) {
	if m.restarted == nil {
		m.restarted = map[string]time.Time{}
	}
	m.last, m.restarted[id] = now, now
}

// isSuspect reports whether the status allows the restart of a monitor that Find has returned for an earlier status.
func isSuspect(s commands.Status, id string) bool { return slices.Contains(suspectMonitors(s), id) }

// restartStuckMonitor restarts a monitor that would otherwise report a slow operation forever. While it cannot, the status shows
// HF-OPS-SLOW.
func (u *Upkeep) restartStuckMonitor(ctx context.Context, round Round) error {
	isNews := func(reason string) (changed bool) {
		changed, u.stuckReason = reason != u.stuckReason, reason
		return changed
	}
	if !hasSlowOps(round.Seen.Status) {
		u.stuckReason = ""
		return nil
	}
	id, op, err := u.stuck.Find(ctx, round.Ceph, round.Seen.Status, time.Now())
	if id == "" {
		if isNews(fmt.Sprint(err)) && err != nil {
			u.Log.Warn("cannot check whether a monitor has a stuck operation", logging.KeyError, err)
		}
		return nil
	}
	monitor, reason := whyMonitorStays(ctx, round, id)
	if reason == "" {
		if err = round.Runtime.RestartMonitor(ctx, monitor); errors.Is(err, ErrNotNow) {
			reason = err.Error()
		}
	}
	if isNews(id+reason) && reason != "" {
		u.Log.Warn("cannot restart the monitor with a stuck operation now", logging.KeyDaemon, "mon."+id, "why", reason)
	}
	if reason != "" {
		return nil
	}
	u.Log.Warn("restarted a monitor with a stuck operation", logging.KeyDaemon, monitor.Name, logging.KeyNode, monitor.Host,
		"operation", op.Description, "seconds", int(op.AgeSeconds))
	u.stuck.Restarted(id, time.Now())
	return err
}

// whyMonitorStays returns why a monitor must not restart now, or else the monitor. Ceph cannot know that another monitor is about to
// stop for a maintenance or an upgrade, so the runtime is queried too.
func whyMonitorStays(ctx context.Context, round Round, id string) (monitor decide.Daemon, reason string) {
	ctx, cancel := context.WithTimeout(ctx, dutyTimeout)
	defer cancel()
	r, err := round.Runtime.Rollout(ctx)
	if err != nil {
		return monitor, err.Error()
	}
	i := slices.IndexFunc(r.All, func(d decide.Daemon) bool { return d.Kind == decide.Mon && d.ID == id })
	switch status, err := commands.GetStatus(ctx, round.Ceph); { // the snapshot that Find used can be seconds old
	case err != nil:
		return monitor, err.Error()
	case !isSuspect(status, id):
		return monitor, "the warning about slow operations has changed"
	case i < 0:
		return monitor, "Holdfast does not run it"
	case len(r.Pending) > 0:
		return monitor, "an upgrade is pending"
	}
	r.Pending, r.AllowPause = r.All[i:i+1], false
	step, err := r.Next(ctx)
	if err != nil {
		return monitor, err.Error()
	}
	return r.All[i], step.Reason
}

// suspectMonitors returns the IDs of the monitors with slow operations if one is stuck and no other daemon has slow operations.
func suspectMonitors(s commands.Status) []string {
	check := s.Health.Checks[slowOpsCheck]
	ids, oldest := admin.SlowMonitors(check.Summary.Message)
	if check.Muted || len(s.Quorum) < minStuckQuorum || oldest < stuckAfter {
		return nil
	}
	if len(ids) >= len(s.Quorum) { // the monitors are probably overloaded, and a restart would add to that
		return nil
	}
	return ids
}
