package standalone

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/reconcile"
	"github.com/holdfast-storage/holdfast/pkg/internal/roster"
)

// restartStuckMonitor restarts a monitor that would otherwise report a slow operation forever. While it cannot, the status shows
// HF-OPS-SLOW.
func (p *pass) restartStuckMonitor(ctx context.Context) error {
	stuck := &p.member.leader.stuck
	if seen, _, _ := p.watch.snapshot(); !stuck.Suspects(seen.Status, time.Now()) || p.watch.pollOnce(ctx, observeTimeout) != nil {
		return nil //nolint:nilerr // the status reports a failed poll
	}
	seen, _, _ := p.watch.snapshot()
	id := stuck.Find(seen.Status, time.Now())
	if id == "" {
		return nil
	}
	monitor, reason := p.whyMonitorStays(ctx, id, seen)
	if reason != "" {
		p.tools.Log.Debug("cannot restart the monitor with a stuck operation now", "monitor", id, "why", reason)
		return nil
	}
	p.tools.Log.Warn("restarting a monitor with a stuck operation", "monitor", id, "node", monitor.Host)
	stuck.Restarting(id, time.Now())
	return p.restartOn(ctx, []fleet.Daemon{monitor})
}

// whyMonitorStays returns why a monitor must not restart now, or else the monitor. Ceph cannot know that another monitor is about to
// stop for a maintenance, an upgrade or `down`, so the machines are asked, too.
func (p *pass) whyMonitorStays(ctx context.Context, id string, seen observation) (monitor fleet.Daemon, reason string) {
	ctx, cancel := context.WithTimeout(ctx, 2*observeTimeout)
	defer cancel()
	if need := reconcile.WhyNeeded(ctx, p.ceph, nil, []string{id}); need.Reason != "" {
		return monitor, need.Reason
	}
	if err := p.askPeers(ctx, true); err != nil {
		return monitor, err.Error()
	}
	p.programs(ctx, true) // askPeers does not refresh this machine's list of outdated daemons
	all, absent := p.upgradeCandidates(ctx, seen, ""), p.absentMachines(ctx)
	i := slices.IndexFunc(all, func(d fleet.Daemon) bool { return d.Name == "mon."+id })
	switch {
	case i < 0:
		return monitor, "it does not belong to any machine"
	case len(absent) > 0:
		return monitor, "down or stopping: " + strings.Join(absent, ", ")
	case slices.ContainsFunc(p.roster().Machines, func(m roster.Machine) bool { return !m.Maintenance.Requested.IsZero() }):
		return monitor, "a machine is in maintenance"
	case slices.ContainsFunc(all, func(d fleet.Daemon) bool { return d.Image == outdatedImage }):
		return monitor, "an upgrade is pending"
	default:
		return all[i], fleet.WhyNotRestart(all[i], "", all, seen.State())
	}
}
