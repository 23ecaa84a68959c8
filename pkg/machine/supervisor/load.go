package supervisor

import (
	"context"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/membership"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
)

// loader reads or creates the state of a data directory, and checks that its cluster can start. It starts no daemon.
type loader struct {
	*installation.Installation
	attachments *services.Attachments
	processes   *services.Processes
	life        *installation.Lifecycle
	access      *installation.CephAccess
	issuer      *installation.Issuer
	children    *child.Table
}

func (l *loader) loadCluster(ctx context.Context, o installation.Options, installed config.Version) error {
	if o.Join.Token != nil {
		if err := (&membership.Joiner{Installation: l.Installation, Life: l.life, Issuer: l.issuer}).Join(ctx, &o, installed); err != nil {
			return err
		}
	}
	state, note, err := loadOrCreateState(ctx, o)
	if err != nil {
		return err
	}
	if o.Memory != "" {
		if err := sizing.SaveLimit(l.Dir, o.Memory); err != nil {
			return err
		}
	}
	l.UseState(state)
	l.ListCluster()
	l.Config.Ceph = installed
	switch {
	case l.IsMember():
		err = l.loadMember(ctx, o)
	case !o.Stop:
		err = l.prepareStart(ctx, o.CephAddr)
	}
	ports := ""
	if first := l.firstPort(); first != 0 {
		ports = installation.MachineClusters.PortBaseNote(state, first, o)
	}
	if err != nil {
		if ports != "" { // the user may have added the flag because of this error
			err = fmt.Errorf("%w; %s", err, ports)
		}
		return err
	}
	for _, text := range []string{note, ports} {
		if text != "" {
			l.life.Notify(text)
		}
	}
	return nil
}

// firstPort returns the start of this machine's port range, or 0 if it is unknown.
func (l *loader) firstPort() int {
	switch {
	case l.IsMember() && l.Roster() != nil:
		return l.Self().Ports.MonitorV2
	case !l.IsMember() && len(l.State.Mons) > 0:
		return l.State.Mons[0].V2
	default:
		return 0
	}
}

// prepareStart checks that the cluster can start, and moves it to the requested IP address if that has changed.
func (l *loader) prepareStart(ctx context.Context, address string) error {
	if err := l.switchKeys(ctx); err != nil {
		return err
	}
	if err := l.checkUpgrade(); err != nil {
		return err
	}
	if err := l.CheckStartable(); err != nil {
		return err
	}
	if err := l.checkMonitorsCurrent(ctx); err != nil {
		return err
	}
	if err := l.chooseAddress(ctx, address); err != nil {
		return err
	}
	return l.checkEnvironment()
}

// checkEnvironment refuses to start if another process uses the cluster's ports.
func (l *loader) checkEnvironment() error {
	for _, m := range l.Config.Monitors {
		if l.processes.IsRunning(m.Ref) {
			continue // the monitor is running and holds the ports itself
		}
		for _, port := range []int{m.V2, m.V1} {
			if err := listen.CheckPort(l.State.Address, port); err != nil {
				return fmt.Errorf("monitor %s: %w; the port of a monitor cannot change: %s, then run `holdfast up --data-dir %s` again",
					m.Ref.ID, err, installation.MachineClusters.HowToFree(l.Dir, port), shell.Quote(l.Dir))
			}
		}
	}
	for _, c := range l.Coordinators() {
		if _, err := l.children.Find(services.ChildCoordinator(c), l.processes.CoordinatorCommand(c)); err == nil {
			continue
		}
		if err := listen.CheckPort(l.State.Address, c.Port); err != nil {
			err = fmt.Errorf("coordinator %s: %w; the port of a coordinator cannot change: %s", c.Name, err,
				installation.MachineClusters.HowToFree(l.Dir, c.Port))
			if !l.State.Formed {
				return err
			}
			l.life.Notify(err.Error()) // Ceph serves data without the coordinator, whose start is retried
		}
	}
	return nil
}
