package supervisor

import (
	"context"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
)

// loader reads or creates the state of a data directory, and checks that its cluster can start. It starts no daemon.
type loader struct {
	*installation
	attachments *attachments
	processes   *processes
	life        *lifecycle
	access      *cephAccess
	issuer      *issuer
	children    *child.Table
}

func (l *loader) loadCluster(ctx context.Context, o Options, installed config.Version) error {
	if o.Join.Token != nil {
		if err := (&joiner{installation: l.installation, life: l.life, issuer: l.issuer}).join(ctx, &o, installed); err != nil {
			return err
		}
	}
	state, note, err := loadOrCreateState(ctx, o)
	if err != nil {
		return err
	}
	if o.Memory != "" {
		if err := sizing.SaveLimit(l.dir, o.Memory); err != nil {
			return err
		}
	}
	l.useState(state)
	l.listCluster()
	l.config.Ceph = installed
	switch {
	case l.isMember():
		err = l.loadMember(ctx, o)
	case !o.Stop:
		err = l.prepareStart(ctx, o.CephAddr)
	}
	ports := ""
	if first := l.firstPort(); first != 0 {
		ports = machineClusters.portBaseNote(state, first, o)
	}
	if err != nil {
		if ports != "" { // the user may have added the flag because of this error
			err = fmt.Errorf("%w; %s", err, ports)
		}
		return err
	}
	for _, text := range []string{note, ports} {
		if text != "" {
			l.life.notify(text)
		}
	}
	return nil
}

// firstPort returns the start of this machine's port range, or 0 if it is unknown.
func (l *loader) firstPort() int {
	switch {
	case l.isMember() && l.roster() != nil:
		return l.self().Ports.MonitorV2
	case !l.isMember() && len(l.state.Mons) > 0:
		return l.state.Mons[0].V2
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
	if err := l.checkStartable(); err != nil {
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
	for _, m := range l.config.Monitors {
		if l.processes.isRunning(m.Ref) {
			continue // the monitor is running and holds the ports itself
		}
		for _, port := range []int{m.V2, m.V1} {
			if err := listen.CheckPort(l.state.Address, port); err != nil {
				return fmt.Errorf("monitor %s: %w; the port of a monitor cannot change: %s, then run `holdfast up --data-dir %s` again",
					m.Ref.ID, err, machineClusters.howToFree(l.dir, port), shell.Quote(l.dir))
			}
		}
	}
	for _, c := range l.coordinators() {
		if _, err := l.children.Find(childCoordinator(c), l.processes.coordinatorCommand(c)); err == nil {
			continue
		}
		if err := listen.CheckPort(l.state.Address, c.Port); err != nil {
			err = fmt.Errorf("coordinator %s: %w; the port of a coordinator cannot change: %s", c.Name, err,
				machineClusters.howToFree(l.dir, c.Port))
			if !l.state.Formed {
				return err
			}
			l.life.notify(err.Error()) // Ceph serves data without the coordinator, whose start is retried
		}
	}
	return nil
}
