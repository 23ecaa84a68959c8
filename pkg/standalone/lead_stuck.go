package standalone

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/reconcile"
	"github.com/holdfast-storage/holdfast/pkg/internal/roster"
	"github.com/holdfast-storage/holdfast/pkg/obs"
)

// restartStuckMonitor restarts a monitor that would otherwise report a slow operation forever. While it cannot, the status shows
// HF-OPS-SLOW.
func (p *pass) restartStuckMonitor(ctx context.Context) error {
	l := &p.member.leader
	seen, _, failed := p.watch.snapshot()
	if failed != nil || !reconcile.HasSlowOps(seen.Status) {
		l.stuckReason = ""
		return nil //nolint:nilerr // the status reports a failed poll
	}
	monitors, ok := p.ceph.(cephadmin.Teller)
	if !ok {
		return fault.New(fault.Unsupported, "this connection to Ceph cannot query a single monitor")
	}
	id, op, err := l.stuck.Find(ctx, monitors, seen.Status, time.Now())
	if err != nil {
		if l.recordStuckReason(err.Error()) {
			p.tools.Log.Warn("cannot check whether a monitor has a stuck operation", obs.KeyError, err)
		}
		return nil
	}
	var monitor fleet.Daemon
	var reason string
	if id != "" {
		monitor, reason = p.whyMonitorStays(ctx, id)
	}
	if l.recordStuckReason(id+reason) && reason != "" {
		p.tools.Log.Warn("cannot restart the monitor with a stuck operation now", obs.KeyDaemon, "mon."+id, "why", reason)
	}
	if id == "" || reason != "" {
		return nil
	}
	p.tools.Log.Warn("restarting a monitor with a stuck operation", obs.KeyDaemon, monitor.Name, obs.KeyNode, monitor.Host,
		"operation", op.Description, "seconds", int(op.AgeSeconds))
	err = p.restartOn(ctx, []fleet.Daemon{monitor})
	l.stuck.Restarted(id, time.Now())
	return err
}

// recordStuckReason records why a pass has not restarted a monitor, and reports whether the reason has changed.
func (l *leaderState) recordStuckReason(reason string) (changed bool) {
	changed, l.stuckReason = reason != l.stuckReason, reason
	return changed
}

// whyMonitorStays returns why a monitor must not restart now, or else the monitor. Ceph cannot know that another monitor is about to
// stop for a maintenance, an upgrade or `down`, so it also queries the machines.
func (p *pass) whyMonitorStays(ctx context.Context, id string) (monitor fleet.Daemon, reason string) {
	if err := p.watch.pollOnce(ctx, observeTimeout); err != nil { // the snapshot that Find used can be seconds old
		return monitor, err.Error()
	}
	seen, _, _ := p.watch.snapshot()
	if !reconcile.IsSuspect(seen.Status, id) {
		return monitor, "the warning about slow operations has changed"
	}
	ctx, cancel := context.WithTimeout(ctx, 2*observeTimeout)
	defer cancel()
	if need := reconcile.WhyNeeded(ctx, p.ceph, nil, []string{id}); need.Reason != "" {
		return monitor, need.Reason
	}
	if err := p.askPeers(ctx, true); err != nil {
		return monitor, err.Error()
	}
	p.programs(ctx, true) // askPeers does not refresh this machine's list of outdated daemons
	all, absent := p.allDaemons(ctx, p.ceph, seen, ""), p.absentMachines(ctx)
	i := slices.IndexFunc(all, func(d fleet.Daemon) bool { return d.Name == "mon."+id })
	switch {
	case i < 0:
		return monitor, "it does not belong to any machine"
	case len(absent) > 0:
		return monitor, "down or stopping: " + strings.Join(absent, ", ")
	case slices.ContainsFunc(p.roster().Machines, roster.Machine.InMaintenance):
		return monitor, "a machine is in maintenance"
	case slices.ContainsFunc(all, func(d fleet.Daemon) bool { return d.Image == outdatedImage }):
		return monitor, "an upgrade is pending"
	default:
		return all[i], fleet.WhyNotRestart(all[i], "", all, seen.State())
	}
}
