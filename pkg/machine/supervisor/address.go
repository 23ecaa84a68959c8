package supervisor

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
	"github.com/holdfast-storage/holdfast/pkg/machine/webpage"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// This file checks and records a change of the cluster's IP address. The startup step in address_move.go carries it out.

// checkStopped returns an error unless the daemons are stopped and the volumes detached. Either would keep using the old address.
func (l *loader) checkStopped() error {
	u, err := l.attachments.MountHost().Usage()
	if err == nil && (u.InUse() || slices.ContainsFunc(append(l.Daemons(), l.AgentOSDs()...), l.processes.IsRunning)) {
		return fault.New(fault.Busy, "the address cannot change while daemons run or volumes are mounted: run `%s`, then repeat this command",
			datadir.Command(l.Dir, "down"))
	}
	return err
}

// chooseAddress applies --ceph-addr to an existing cluster. An empty address keeps the current one.
func (l *loader) chooseAddress(ctx context.Context, to string) error {
	if to != "" && to != l.State.Address {
		if err := l.checkStopped(); err != nil {
			return err
		}
		if err := l.State.CheckNewAddress(to); err != nil {
			return err
		}
		// Once the move is recorded, the cluster cannot start without every monitor. Until then, a majority is enough.
		if err := daemon.CheckMonitorStores(ctx, l.Tools.Runner, l.Config); err != nil {
			return fault.New(fault.Precondition,
				"the address stays at %s, because a monitor's store cannot be read: %v; to repair the monitor and change the address, run `%s`",
				l.State.Address, err, datadir.Command(l.Dir, "rescue", "--ceph-addr", to))
		}
		l.State.SetAddress(to)
		l.Config.Address = to
	}
	if installation.IsAddressLost(l.State.Address) {
		return fault.New(fault.Precondition, "the cluster uses %s, which is not an address of this machine: %s",
			l.State.Address, verdict.Facts{Dir: l.Dir}.LostAddressAction())
	}
	if !l.State.Moving {
		return nil
	}
	return l.moveListeners()
}

// moveListeners saves the move, with the new address for the listeners whose address is lost. It runs only during a move: at a later
// start, a missing address may belong to an interface that is merely late.
func (l *loader) moveListeners() error {
	l.State.Listen = l.State.FollowAddress(l.State.Listen)
	if g := l.State.S3; g != nil {
		g.Listen = l.State.FollowAddress(g.Listen)
	}
	if err := l.State.Save(l.Dir); err != nil {
		return err
	}
	ui, _ := model.ReadPageSettings(l.Dir) // the page reports unreadable settings
	if address := l.State.FollowAddress(ui.Listen); address != ui.Listen {
		ui.Listen = address
		return webpage.SaveSettings(l.Dir, ui)
	}
	return nil
}
