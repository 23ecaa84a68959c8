package supervisor

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// A member is a machine of a cluster that spans several machines, or is ready to. This file has its stored state. DESIGN.md explains how
// the members work together.

// loadMember reads the roster, and prepares the start unless the options only stop the machine.
func (l *loader) loadMember(ctx context.Context, o installation.Options) error {
	r, err := members.ReadRoster(l.Dir)
	switch {
	case err != nil && o.Stop: // the daemons are also found by their process records
		r = &roster.Roster{}
	case errors.Is(err, fs.ErrNotExist) && !l.State.Formed:
		return fault.New(fault.Precondition, "the join of this machine was interrupted: repeat `%s`", datadir.Command(l.Dir, "join"))
	case errors.Is(err, fault.Unsupported):
		return err
	case err != nil:
		return fault.New(fault.Precondition, "%v: copy %s from another machine of the cluster", err, filepath.Base(members.RosterPath(l.Dir)))
	case r.Ceph.FSID != l.State.FSID:
		return fault.New(fault.Precondition, "%s belongs to another cluster", members.RosterPath(l.Dir))
	}
	l.Member.Use(r)
	l.configureOwnMonitors()
	if o.Stop {
		return nil
	}
	if l.State.Removed {
		return members.RemovedError(l.Dir)
	}
	if err := l.switchKeys(ctx); err != nil {
		return err
	}
	if err := errors.Join(l.CheckStartable(), l.checkUpgrade()); err != nil {
		return err
	}
	if l.HasAllMonitors() { // otherwise an outdated store catches up with the other monitors
		if !slices.ContainsFunc(l.Roster().Ceph.Monitors, func(m daemon.Monitor) bool { return l.IsCreated(m.Daemon().Ref) }) {
			return fault.New(fault.Precondition, "the store of the cluster's only monitor is missing from %s; nothing was changed. If it was "+
				"moved or its file system is not mounted, put it back. If it is lost, %s", l.Dir, l.RebuildAdvice())
		}
		if err := l.checkMonitorsCurrent(ctx); err != nil {
			return err
		}
	}
	if err := l.chooseMemberAddress(ctx, o.CephAddr); err != nil {
		return err
	}
	if err := l.issuer.Certify(time.Now()); err != nil {
		return err
	}
	if l.Member.Cert, err = pki.Open(l.CoordinatorDir(installation.MemberDir)); err != nil {
		return err
	}
	if !l.Self().HasKey(l.Member.Cert.KeyHash()) {
		return fault.New(fault.Precondition, "the key in %s is not the one with which this machine joined: restore that directory, or remove "+
			"the machine (`holdfast nodes remove %s` on another one) and join again", l.CoordinatorDir(installation.MemberDir),
			shell.Quote(l.State.Member))
	}
	return l.checkEnvironment()
}

// configureOwnMonitors limits the configuration to the monitors that this machine has at startup. clusterConfig has those of all machines.
func (l *loader) configureOwnMonitors() {
	l.Config.Machines, l.Config.Monitors = true, nil
	for _, m := range l.Roster().MonitorsOn(l.Self()) {
		l.Config.Monitors = append(l.Config.Monitors, m.Daemon())
	}
}

// chooseMemberAddress applies --ceph-addr. If other machines have monitors, this machine's monitor is replaced after it has announced
// its address. Otherwise the monitors move as on a single machine.
func (l *loader) chooseMemberAddress(ctx context.Context, to string) error {
	changes := to != "" && to != l.State.Address
	if ip, err := netip.ParseAddr(to); changes && err == nil && ip.IsLoopback() {
		return fault.New(fault.Invalid, "--ceph-addr %s: other machines cannot reach a loopback address", to)
	}
	if err := members.CheckNotACopy(ctx, l.Roster(), l.State.Member, cmp.Or(to, l.State.Address)); err != nil {
		return err
	}
	if changes && !l.HasAllMonitors() {
		if err := errors.Join(l.checkStopped(), l.State.CheckNewAddress(to)); err != nil {
			return err
		}
		l.State.Address, l.Config.Address = to, to
		if err := l.State.Save(l.Dir); err != nil {
			return err
		}
	}
	if err := l.chooseAddress(ctx, to); err != nil {
		return err
	}
	if r := l.Roster().Clone(); l.State.Moving && r.Move(l.State.Member, l.State.Address) {
		r.Rescues++ // no quorum has agreed to it
		if err := members.WriteRoster(l.Dir, r); err != nil {
			return err
		}
		l.Member.Use(r)
	}
	l.configureOwnMonitors()
	return nil
}
