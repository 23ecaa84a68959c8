package standalone

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/obs"
)

// restartStuckMonitor restarts a monitor that would otherwise report a slow operation forever. It does so only under the conditions of an
// upgrade's restarts, and leaves the monitor to a pending upgrade. The status shows HF-OPS-SLOW meanwhile.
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
	installed, err := p.commonCeph(ctx)
	if err != nil {
		p.tools.Log.Debug("cannot restart the monitor with a stuck operation now", "monitor", id, obs.KeyError, err)
		return nil
	}
	all := p.upgradeCandidates(ctx, seen, installed)
	i := slices.IndexFunc(all, func(d fleet.Daemon) bool { return d.Name == "mon."+id })
	upgrades := slices.ContainsFunc(all, func(d fleet.Daemon) bool { return d.Image == outdatedImage })
	if i < 0 || upgrades || fleet.WhyNotRestart(all[i], installed, all, seen.State()) != "" {
		return nil
	}
	p.tools.Log.Warn("restarting a monitor with a stuck operation", "monitor", id, "node", all[i].Host)
	stuck.Restarting(time.Now())
	_, err = p.restartOn(ctx, all[i:i+1], false)
	return err
}
