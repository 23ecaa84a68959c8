// Package members has what the machines of a cluster do together: the roster and its changes, the reports about each other, the work of the
// leading machine, and the rules for machines that return. It must not import the supervisor, which passes values and two interfaces.
package members

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// cephTimeout limits a few commands to Ceph.
const cephTimeout = 5 * time.Second

// Config describes the machine.
type Config struct {
	Dir, FSID string
	Name      string // of this machine in the roster
	HasCSI    bool
	Runner    command.Runner
	Log       *slog.Logger
	Upkeep    *rollout.Upkeep // the leader runs it
}

// Machine is the part of the supervisor that runs this machine's daemons.
type Machine interface {
	// Address returns the machine's current address, which the roster may not have yet.
	Address() string
	// Describe returns the machine's report, without the roster and the leader's work. If fresh is set, it checks the programs now.
	Describe(ctx context.Context, fresh bool) Report
	// Restart restarts daemons of this machine, and waits until they work again.
	Restart(ctx context.Context, refs []config.Ref) error
	// CheckInstalled returns the installed version of Ceph, or an error if the cluster cannot change to it.
	CheckInstalled(ctx context.Context) (config.Version, error)
	// RecordRemoval records that the cluster has removed this machine, which then stops. It is idempotent.
	RecordRemoval() error
}

// Cluster is this machine's access to Ceph and to the coordinators.
type Cluster interface {
	// Connect returns the administrator's connection, which is shared.
	Connect(ctx context.Context) (ceph.Cluster, error)
	// CheckQuorum returns nil if the monitors respond now.
	CheckQuorum(ctx context.Context) error
	// Observe returns the last snapshot, and the error of the last poll. If fresh is set, it polls first.
	Observe(ctx context.Context, fresh bool) (admin.Snapshot, error)
	// EnsureUsers gives Holdfast's Ceph users the caps that this version needs.
	EnsureUsers(ctx context.Context) error
	// DialCoordinators returns a client of all coordinators, which the caller must close.
	DialCoordinators() (Coordinators, error)
}

// Member is one machine's view of its cluster: the roster, the other machines, and the leader's work while this machine leads.
type Member struct {
	Config
	// Cert identifies this machine to the others. The caller sets it before the first call between machines.
	Cert *pki.Store

	machine Machine
	cluster Cluster
	peers   peerWatch
	leader  leaderState

	current        atomic.Pointer[roster.Roster]
	adopting       sync.Mutex                // serialises the writes of node.json
	monitorRemoved atomic.Pointer[time.Time] // when this process last adopted a roster that drops a monitor; nil for never

	hasLeft atomic.Bool // another machine has reported it
}

// New returns a Member without a roster.
func New(config Config, machine Machine, cluster Cluster) *Member {
	return &Member{Config: config, machine: machine, cluster: cluster}
}

// Roster returns the newest known roster, which the caller must not change. It is nil before the first Use.
func (s *Member) Roster() *roster.Roster { return s.current.Load() }

// Use sets the roster that the machine starts with.
func (s *Member) Use(r *roster.Roster) { s.current.Store(r) }

// LastMonitorRemoval returns when this process last adopted a roster that drops a monitor, or nil.
func (s *Member) LastMonitorRemoval() *time.Time { return s.monitorRemoved.Load() }

// Self returns this machine's entry. It has the current address, even if the roster has not been updated yet.
func (s *Member) Self() roster.Machine {
	me := roster.Machine{Name: s.Name, Stage: roster.Removed}
	if listed := s.Roster().Machine(s.Name); listed != nil {
		me = *listed
	}
	me.Address = s.machine.Address()
	return me
}

// Others returns the members except this machine.
func (s *Member) Others() []roster.Machine {
	return slices.DeleteFunc(s.Roster().Members(), func(m roster.Machine) bool { return m.Name == s.Name })
}

// DaemonsOf lists the Ceph daemons that the roster assigns to a machine, without its OSDs.
func DaemonsOf(r *roster.Roster, m roster.Machine) (list []config.Ref) {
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

// OSDsOn lists the OSDs of a machine.
func OSDsOn(seen admin.Snapshot, machine string) (list []config.Ref) {
	for _, osd := range seen.OSDMap.OSDs {
		if seen.Copies.Hosts[osd.ID] == machine {
			list = append(list, config.OSDRef(osd.ID))
		}
	}
	return list
}

// RemovedError gives the next step for a removed machine.
func RemovedError(dir string) error {
	return fault.New(fault.Precondition, "this machine is no longer a member of the cluster. Delete its files with `%s`; after that, `%s` "+
		"can add it again", datadir.Command(dir, "down", "--wipe"), datadir.Command(dir, "join"))
}
