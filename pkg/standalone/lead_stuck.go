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
// HF-OPS-SLOW, and the log has the reason.
func (p *pass) restartStuckMonitor(ctx context.Context) error {
	l := &p.member.leader
	id, op, err := p.findStuckMonitor(ctx)
	var monitor fleet.Daemon
	var reason string
	switch {
	case err != nil:
		reason = err.Error()
	case id != "":
		monitor, reason = p.whyMonitorStays(ctx, id)
	}
	if reason != "" && reason != l.stuckReason && ctx.Err() == nil {
		p.tools.Log.Warn("a monitor has a stuck operation, but cannot be restarted now", "why", reason)
	}
	if l.stuckReason = reason; reason != "" || id == "" {
		return nil
	}
	p.tools.Log.Warn("restarting a monitor with a stuck operation", obs.KeyDaemon, monitor.Name, obs.KeyNode, monitor.Host,
		"operation", op.Description, "seconds", int(op.AgeSeconds))
	l.stuck.Restarting(id, time.Now())
	return p.restartOn(ctx, []fleet.Daemon{monitor})
}

func (p *pass) findStuckMonitor(ctx context.Context) (string, cephadmin.Op, error) {
	monitors, ok := p.ceph.(cephadmin.Teller)
	if !ok {
		return "", cephadmin.Op{}, fault.New(fault.Unsupported, "this connection to Ceph cannot query a single monitor")
	}
	ctx, cancel := context.WithTimeout(ctx, 2*observeTimeout)
	defer cancel()
	seen, _, _ := p.watch.snapshot()
	return p.member.leader.stuck.Find(ctx, monitors, seen.Status, time.Now())
}

// whyMonitorStays returns why a monitor must not restart now, or else the monitor. Ceph cannot know that another monitor is about to
// stop for a maintenance, an upgrade or `down`, so it also queries the machines.
func (p *pass) whyMonitorStays(ctx context.Context, id string) (monitor fleet.Daemon, reason string) {
	if err := p.watch.pollOnce(ctx, observeTimeout); err != nil {
		return monitor, err.Error()
	}
	seen, _, _ := p.watch.snapshot()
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
	case slices.ContainsFunc(p.roster().Machines, roster.Machine.InMaintenance):
		return monitor, "a machine is in maintenance"
	case slices.ContainsFunc(all, func(d fleet.Daemon) bool { return d.Image == outdatedImage }):
		return monitor, "an upgrade is pending"
	default:
		return all[i], fleet.WhyNotRestart(all[i], "", all, seen.State())
	}
}
