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
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// A member is a machine of a cluster that spans several machines, or is ready to. This file has its stored state. DESIGN.md explains how
// the members work together.

// memberStateVersion is the version of a member's cluster.json. Older programs refuse it, because they would configure the machine as if
// it were alone.
const memberStateVersion = 3

// memberDir is the directory of the supervisor's certificate. All certificates of a member have the key in that directory, so that
// revoking one key revokes them all.
const memberDir = "member"

func (in *installation) isMember() bool { return in.state.Member != "" }

// roster returns the newest known roster, which the caller must not change.
func (in *installation) roster() *roster.Roster { return in.member.Roster() }

func (in *installation) self() roster.Machine { return in.member.Self() }

// loadMember reads the roster, and prepares the start unless the options only stop the machine.
func (l *loader) loadMember(ctx context.Context, o Options) error {
	r, err := members.ReadRoster(l.dir)
	switch {
	case err != nil && o.Stop: // the daemons are also found by their process records
		r = &roster.Roster{}
	case errors.Is(err, fs.ErrNotExist) && !l.state.Formed:
		return fault.New(fault.Precondition, "the join of this machine was interrupted: repeat `%s`", datadir.Command(l.dir, "join"))
	case err != nil:
		return fault.New(fault.Precondition, "%v: copy %s from another machine of the cluster", err, filepath.Base(members.RosterPath(l.dir)))
	case r.Ceph.FSID != l.state.FSID:
		return fault.New(fault.Precondition, "%s belongs to another cluster", members.RosterPath(l.dir))
	}
	l.member.Use(r)
	l.configureOwnMonitors()
	if o.Stop {
		return nil
	}
	if l.state.Removed {
		return members.RemovedError(l.dir)
	}
	if err := l.switchKeys(ctx); err != nil {
		return err
	}
	if err := errors.Join(l.checkStartable(), l.checkUpgrade()); err != nil {
		return err
	}
	if l.hasAllMonitors() { // otherwise an outdated store catches up with the other monitors
		if !slices.ContainsFunc(l.roster().Ceph.Monitors, func(m daemon.Monitor) bool { return l.isCreated(m.Daemon().Ref) }) {
			return fault.New(fault.Precondition, "the store of the cluster's only monitor is missing from %s; nothing was changed. If it was "+
				"moved or its file system is not mounted, put it back. If it is lost, %s", l.dir, l.rebuildAdvice())
		}
		if err := l.checkMonitorsCurrent(ctx); err != nil {
			return err
		}
	}
	if err := l.chooseMemberAddress(ctx, o.CephAddr); err != nil {
		return err
	}
	if err := l.issuer.certify(time.Now()); err != nil {
		return err
	}
	if l.member.Cert, err = pki.Open(l.coordinatorDir(memberDir)); err != nil {
		return err
	}
	if !l.self().HasKey(l.member.Cert.KeyHash()) {
		return fault.New(fault.Precondition, "the key in %s is not the one with which this machine joined: restore that directory, or remove "+
			"the machine (`holdfast nodes remove %s` on another one) and join again", l.coordinatorDir(memberDir), shell.Quote(l.state.Member))
	}
	return l.checkEnvironment()
}

// configureOwnMonitors limits the configuration to the monitors that this machine has at startup. clusterConfig has those of all machines.
func (l *loader) configureOwnMonitors() {
	l.config.Machines, l.config.Monitors = true, nil
	for _, m := range l.roster().MonitorsOn(l.self()) {
		l.config.Monitors = append(l.config.Monitors, m.Daemon())
	}
}

// clusterConfig returns the configuration with the monitors of all machines.
func (in *installation) clusterConfig() config.Config {
	config := in.config
	config.Encrypted = in.state.encryptsNetwork()
	if in.isMember() {
		config.Monitors, config.Encrypted = nil, in.roster().Ceph.Encrypted
		for _, m := range in.roster().Ceph.Monitors {
			config.Monitors = append(config.Monitors, m.Daemon())
		}
	}
	return config
}

// monitorAddresses returns the addresses that clients should use.
func (in *installation) monitorAddresses() []string {
	if in.isMember() {
		return in.roster().Ceph.Endpoints()
	}
	return in.clusterConfig().MonitorAddresses()
}

func (in *installation) hasAllMonitors() bool {
	return !slices.ContainsFunc(in.roster().Ceph.Monitors, func(m daemon.Monitor) bool { return m.Node != in.state.Member })
}

// chooseMemberAddress applies --ceph-addr. If other machines have monitors, this machine's monitor is replaced after it has announced
// its address. Otherwise the monitors move as on a single machine.
func (l *loader) chooseMemberAddress(ctx context.Context, to string) error {
	changes := to != "" && to != l.state.Address
	if ip, err := netip.ParseAddr(to); changes && err == nil && ip.IsLoopback() {
		return fault.New(fault.Invalid, "--ceph-addr %s: other machines cannot reach a loopback address", to)
	}
	if err := members.CheckNotACopy(ctx, l.roster(), l.state.Member, cmp.Or(to, l.state.Address)); err != nil {
		return err
	}
	if changes && !l.hasAllMonitors() {
		if err := errors.Join(l.checkStopped(), l.state.checkNewAddress(to)); err != nil {
			return err
		}
		l.state.Address, l.config.Address = to, to
		if err := l.state.save(l.dir); err != nil {
			return err
		}
	}
	if err := l.chooseAddress(ctx, to); err != nil {
		return err
	}
	if r := l.roster().Clone(); l.state.Moving && r.Move(l.state.Member, l.state.Address) {
		r.Rescues++ // no quorum has agreed to it
		if err := members.WriteRoster(l.dir, r); err != nil {
			return err
		}
		l.member.Use(r)
	}
	l.configureOwnMonitors()
	return nil
}

// manager returns the manager that this machine runs, or would run.
func (in *installation) manager() config.Ref {
	if in.isMember() {
		return in.self().Manager()
	}
	return mgrRef()
}
