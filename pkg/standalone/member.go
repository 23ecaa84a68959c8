package standalone

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/roster"
	"github.com/holdfast-storage/holdfast/pkg/internal/shell"
	"github.com/holdfast-storage/holdfast/pkg/internal/supervisor/members"
	"github.com/holdfast-storage/holdfast/pkg/internal/supervisor/mounts"
)

// A member is a machine of a cluster that spans several machines, or is ready to. This file has its stored state. DESIGN.md explains how
// the members work together.

// memberStateVersion is the version of a member's cluster.json. Older programs refuse it, because they would configure the machine as if
// it were alone.
const memberStateVersion = 3

// memberDir is the directory of the supervisor's certificate. All certificates of a member have the key in that directory, so that
// revoking one key revokes them all.
const memberDir = "member"

// rosterPath returns the path of the machine's copy of the roster.
func rosterPath(dir string) string { return filepath.Join(dir, "node.json") }

// membership is the state of a member's supervisor.
type membership struct {
	roster atomic.Pointer[roster.Roster]
	cert   *certs.Store
	peers  peerWatch
	own    ownReport
	leader leaderState

	replies   mounts.DurableReplies
	pageCache mounts.PageCache

	adopting       sync.Mutex                // serialises the writes of node.json
	monitorRemoved atomic.Pointer[time.Time] // when this process last adopted a roster that drops a monitor; nil for never

	converging sync.Mutex     // serialises the starts and stops of daemons
	started    bool           // startup has reached the daemons
	converged  roster.Version // the roster that the daemons match
	restored   string         // the rescue with which the coordinator was started
}

func (s *Supervisor) isMember() bool { return s.state.Member != "" }

// roster returns the newest known roster, which the caller must not change.
func (s *Supervisor) roster() *roster.Roster { return s.member.roster.Load() }

// self returns this machine's entry. It has the current address, even if the roster has not been updated yet.
func (s *Supervisor) self() roster.Machine {
	me := roster.Machine{Name: s.state.Member, Stage: roster.Removed}
	if listed := s.roster().Machine(s.state.Member); listed != nil {
		me = *listed
	}
	me.Address = s.state.Address
	return me
}

// loadMember reads the roster, and prepares the start unless the options only stop the machine.
func (s *Supervisor) loadMember(ctx context.Context, o Options) error {
	r, err := readRoster(s.dir)
	switch {
	case err != nil && o.Stop: // the daemons are also found by their process records
		r = &roster.Roster{}
	case errors.Is(err, fs.ErrNotExist) && !s.state.Formed:
		return fault.New(fault.Precondition, "the join of this machine was interrupted: repeat `%s`", facts{dir: s.dir}.command("join"))
	case err != nil:
		return fault.New(fault.Precondition, "%v: copy %s from another machine of the cluster", err, filepath.Base(rosterPath(s.dir)))
	case r.Ceph.FSID != s.state.FSID:
		return fault.New(fault.Precondition, "%s belongs to another cluster", rosterPath(s.dir))
	}
	s.member.roster.Store(r)
	s.probe.Object = s.state.Member
	s.configureOwnMonitors()
	if o.Stop {
		return nil
	}
	if s.state.Removed {
		return s.removedError()
	}
	if err := errors.Join(s.checkStartable(), s.checkUpgrade()); err != nil {
		return err
	}
	if s.hasAllMonitors() { // otherwise an outdated store catches up with the other monitors
		if !slices.ContainsFunc(s.roster().Ceph.Monitors, func(m cephd.Monitor) bool { return s.isCreated(m.Daemon().Ref) }) {
			return fault.New(fault.Precondition, "the store of the cluster's only monitor is missing from %s; nothing was changed. If it was "+
				"moved or its file system is not mounted, put it back. If it is lost, %s", s.dir, s.rebuildAdvice())
		}
		if err := s.checkMonitorsCurrent(ctx); err != nil {
			return err
		}
	}
	if err := s.chooseMemberAddress(ctx, o.CephAddr); err != nil {
		return err
	}
	if err := s.certify(time.Now()); err != nil {
		return err
	}
	if s.member.cert, err = certs.Open(s.coordinatorDir(memberDir)); err != nil {
		return err
	}
	if s.member.cert.KeyHash() != s.self().Key {
		return fault.New(fault.Precondition, "the key in %s is not the one with which this machine joined: restore that directory, or remove "+
			"the machine (`holdfast nodes remove %s` on another one) and join again", s.coordinatorDir(memberDir), shell.Quote(s.state.Member))
	}
	return s.checkEnvironment()
}

func readRoster(dir string) (*roster.Roster, error) {
	data, err := os.ReadFile(rosterPath(dir))
	if err != nil {
		return nil, fmt.Errorf("read the list of machines: %w", err)
	}
	return roster.Parse(data)
}

func writeRoster(dir string, r *roster.Roster) error {
	return writeIfChanged(rosterPath(dir), r.Encode(), 0o644)
}

// configureOwnMonitors limits s.config to the monitors that this machine has at startup. clusterConfig has those of all machines.
func (s *Supervisor) configureOwnMonitors() {
	s.config.Machines, s.config.Monitors = true, nil
	for _, m := range s.roster().MonitorsOn(s.self()) {
		s.config.Monitors = append(s.config.Monitors, m.Daemon())
	}
}

// clusterConfig returns the configuration with the monitors of all machines.
func (s *Supervisor) clusterConfig() daemon.Config {
	config := s.config
	if s.isMember() {
		config.Monitors = nil
		for _, m := range s.roster().Ceph.Monitors {
			config.Monitors = append(config.Monitors, m.Daemon())
		}
	}
	return config
}

// monitorAddresses returns the addresses that clients should use.
func (s *Supervisor) monitorAddresses() []string {
	if s.isMember() {
		return s.roster().Ceph.Endpoints()
	}
	return s.config.MonitorAddresses()
}

func (s *Supervisor) hasAllMonitors() bool {
	return !slices.ContainsFunc(s.roster().Ceph.Monitors, func(m cephd.Monitor) bool { return m.Node != s.state.Member })
}

// otherMembers returns the members except this machine.
func (s *Supervisor) otherMembers() []roster.Machine {
	return slices.DeleteFunc(s.roster().Members(), func(m roster.Machine) bool { return m.Name == s.state.Member })
}

// memberDaemons lists the Ceph daemons that the roster assigns to a machine, without its OSDs.
func memberDaemons(r *roster.Roster, m roster.Machine) (list []daemon.Ref) {
	for _, mon := range r.MonitorsOn(m) {
		list = append(list, mon.Daemon().Ref)
	}
	if slices.Contains(r.Managers, m.Name) {
		list = append(list, m.Manager())
	}
	if slices.Contains(r.MetadataServers, m.Name) {
		list = append(list, m.MetadataServer())
	}
	return list
}

// chooseMemberAddress applies --ceph-addr. If other machines have monitors, this machine's monitor is replaced after it has announced
// its address. Otherwise the monitors move as on a single machine.
func (s *Supervisor) chooseMemberAddress(ctx context.Context, to string) error {
	changes := to != "" && to != s.state.Address
	if ip, err := netip.ParseAddr(to); changes && err == nil && ip.IsLoopback() {
		return fault.New(fault.Invalid, "--ceph-addr %s: other machines cannot reach a loopback address", to)
	}
	if err := members.CheckNotACopy(ctx, s.roster(), s.state.Member, cmp.Or(to, s.state.Address)); err != nil {
		return err
	}
	if changes && !s.hasAllMonitors() {
		if err := errors.Join(s.checkStopped(), s.state.checkNewAddress(to)); err != nil {
			return err
		}
		s.state.Address, s.config.Address = to, to
		if err := s.state.save(s.dir); err != nil {
			return err
		}
	}
	if err := s.chooseAddress(ctx, to); err != nil {
		return err
	}
	if r := s.roster().Clone(); s.state.Moving && r.Move(s.state.Member, s.state.Address) {
		r.Rescues++ // no quorum has agreed to it
		if err := writeRoster(s.dir, r); err != nil {
			return err
		}
		s.member.roster.Store(r)
	}
	s.configureOwnMonitors()
	return nil
}

func (s *Supervisor) removedError() error {
	f := facts{dir: s.dir}
	return fault.New(fault.Precondition, "this machine is no longer a member of the cluster. Delete its files with `%s`; after that, `%s` "+
		"can add it again", f.command("down", "--wipe"), f.command("join"))
}

// manager returns the manager that this machine runs, or would run.
func (s *Supervisor) manager() daemon.Ref {
	if s.isMember() {
		return s.self().Manager()
	}
	return mgrRef()
}
