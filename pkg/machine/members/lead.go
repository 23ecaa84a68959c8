package members

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// The supervisor of the machine whose coordinator leads decides which daemons run where. It only changes the roster and Ceph; each
// machine then starts and stops its own daemons.

const (
	leadInterval = time.Second
	// idleLeadInterval is the pause between passes while nothing changes.
	idleLeadInterval = 15 * time.Second
	// LeadTimeout limits one pass.
	LeadTimeout = 2 * time.Minute
	// monitorLostAfter is how long a monitor may be out of the quorum before another machine gets one.
	monitorLostAfter = 10 * time.Minute
	// MaintenanceLimit is how long the cluster waits for a machine in maintenance before it restores its copies elsewhere.
	MaintenanceLimit = 2 * time.Hour
	// standbyLostAfter is how long a machine may be down before another one gets its manager and MDS.
	standbyLostAfter = 2 * time.Minute
	// standbyCount is the number of managers, and of metadata servers.
	standbyCount = 2
)

// leaderState is what the leader keeps between passes. None of it must survive a restart.
type leaderState struct {
	leads    atomic.Bool
	absences rollout.Absences
	version  atomic.Pointer[clusterversion.State] // the coordinators' last response

	// Only the lead loop uses these fields.
	capsSet bool
	resumed map[string]time.Time // when each machine was last seen in maintenance

	mu   sync.Mutex
	work []string
}

func (l *leaderState) currentWork() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.work
}

func (l *leaderState) setWork(work []string) (changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	changed, l.work = !slices.Equal(l.work, work), work
	return changed
}

// Lead follows this machine's coordinators, and runs passes while one of them is the leader, until ctx is done.
func (s *Member) Lead(ctx context.Context) {
	store, err := pki.Open(filepath.Join(supervisorapi.CoordinatorDir(s.Dir), supervisorapi.AdminDir))
	if err != nil {
		s.Log.Error("this machine cannot lead the cluster", logging.KeyError, err)
		return
	}
	l, last, situation := &s.leader, time.Time{}, ""
	api := coordinatorapi.New(store, nil)
	defer api.Close()
	for wait.For(ctx, leadInterval) {
		rescued := s.Roster().Rescued
		l.leads.Store(s.readOwnCoordinators(ctx, api))
		if !l.leads.Load() {
			l.setWork(nil)
			l.absences.Reset()
			situation = ""
			_ = store.Reload() // the certificate may have expired; after an error, the old one stays in use
			continue
		}
		seen, _ := s.cluster.Observe(ctx, false)
		now := fmt.Sprint(s.Roster().Version, s.SilentMachines(ctx), seen.OSDMap.Epoch)
		if now == situation && len(l.currentWork()) == 0 && time.Since(last) < idleLeadInterval {
			continue
		}
		work := s.leadOnce(ctx, rescued)
		if l.setWork(work) && len(work) > 0 && ctx.Err() == nil {
			s.Log.Info("the cluster is changing", "work", strings.Join(work, "; "))
		}
		last, situation = time.Now(), now
	}
}

// Leads reports whether this machine does the leader's work.
func (s *Member) Leads() bool { return s.leader.leads.Load() }

func (s *Member) isUp(ctx context.Context) bool {
	return s.machine.Describe(ctx, false).Phase == statusapi.StateUp
}

// readOwnCoordinators adopts the roster of this machine's coordinators, and reports whether one of them leads.
func (s *Member) readOwnCoordinators(ctx context.Context, api *coordinatorapi.Client) (leads bool) {
	ctx, cancel := context.WithTimeout(ctx, PeerTimeout)
	defer cancel()
	for _, c := range s.Roster().CoordinatorsOn(s.Self()) {
		stored, isLeader, err := api.LocalRoster(ctx, c.Address)
		if err == nil && stored.Revision > 0 {
			err = s.adoptEncoded(stored.Data)
		}
		if err != nil {
			s.Log.Debug("could not read the list of machines from a coordinator", logging.KeyError, err)
		}
		leads = leads || err == nil && isLeader
	}
	return leads
}

// pass is one round of the leader's work.
type pass struct {
	*Member

	ceph ceph.Cluster
	api  Coordinators
	osds map[int]string // each OSD's machine
	// rescued identifies the cluster's history in which this machine was found to lead.
	rescued int64
	// isSettled is set once the pass has found that no daemon is being moved or stopped.
	isSettled bool
}

// requireHistory fails if this machine has adopted the roster of a rescue since it was found to lead. What the pass knows is then true only
// for a second copy of the cluster: it would enter that copy's monitors into the rescued roster.
func (p *pass) requireHistory(r *roster.Roster) error {
	if r.Rescued != p.rescued {
		return fault.New(fault.Precondition, "the cluster was rescued, so this machine no longer leads it")
	}
	return nil
}

// ChangeRoster is the Member's ChangeRoster within the history of the pass. Both this machine's copy of the roster and the
// coordinators' must belong to that history: the copy selects the coordinators, and either can change during the pass.
func (p *pass) ChangeRoster(ctx context.Context, action string, change func(*roster.Roster) error) error {
	if err := p.requireHistory(p.Roster()); err != nil {
		return err
	}
	return p.Member.ChangeRoster(ctx, action, func(r *roster.Roster) error {
		if err := p.requireHistory(r); err != nil {
			return err
		}
		return change(r)
	})
}

// ChangeMachine is the Member's ChangeMachine within the history of the pass.
func (p *pass) ChangeMachine(ctx context.Context, name, action string, change func(*roster.Roster, *roster.Machine) error) error {
	return p.ChangeRoster(ctx, action, ofMachine(name, change))
}

// leadOnce runs a pass, and returns what is in progress or has failed.
func (s *Member) leadOnce(ctx context.Context, rescued int64) (work []string) {
	ctx, cancel := context.WithTimeout(ctx, LeadTimeout)
	defer cancel()
	note := func(err error) {
		if err != nil {
			work = append(work, strings.Split(err.Error(), "\n")...)
		}
	}
	p := &pass{Member: s, rescued: rescued}
	var err error
	if p.api, err = s.cluster.DialCoordinators(); err != nil {
		return []string{err.Error()}
	}
	defer p.api.Close()
	if err := p.observe(ctx); err != nil {
		return []string{"waiting for the monitors: " + err.Error()}
	}
	if err := p.requireHistory(s.Roster()); err != nil { // otherwise both connections belong to that history
		return []string{err.Error()}
	}
	settled, err := p.placeMonitors(ctx)
	note(err)
	note(p.placeStandbys(ctx))
	note(p.maintainMachines(ctx, settled))
	note(p.limitCopies(ctx))
	note(p.recordRelease(ctx))
	note(p.raiseVersion(ctx))
	for _, m := range s.Roster().Machines {
		switch {
		case m.Stage == roster.Leaving:
			note(p.evacuate(ctx, m))
		case m.Stage == roster.Removed:
			note(p.deleteRemains(ctx, m))
		case m.Stays:
			note(p.undoEvacuation(ctx, m))
		}
	}
	if l := &s.leader; !l.capsSet && s.isUp(ctx) { // the caps and settings that this version of Holdfast needs
		err := errors.Join(s.cluster.EnsureUsers(ctx), admin.ExpectNoStandbys(ctx, p.ceph, config.Filesystem))
		note(err)
		l.capsSet = err == nil
	}
	p.isSettled = settled && len(work) == 0
	note(p.repair(ctx))
	return work
}

func (p *pass) observe(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()
	if p.ceph, err = p.cluster.Connect(ctx); err == nil {
		p.osds, err = admin.OSDHosts(ctx, p.ceph)
	}
	return err
}

// recordRelease records the cluster's required release of Ceph for the machines without a monitor.
func (p *pass) recordRelease(ctx context.Context) error {
	seen, _ := p.cluster.Observe(ctx, false)
	release := config.ReleaseNumber(seen.OSDMap.RequireOSDRelease)
	if release <= p.Roster().Release {
		return nil
	}
	return p.ChangeRoster(ctx, "", func(r *roster.Roster) error {
		r.Release = max(r.Release, release)
		return nil
	})
}

// busy returns an error that describes work in progress, or nil for "".
func busy(format string, args ...any) error {
	if text := fmt.Sprintf(format, args...); text != "" {
		return fault.New(fault.Busy, "%s", text)
	}
	return nil
}

// nodes describes the members for package decide. A machine counts as unavailable once it has been silent for the given time.
func (p *pass) nodes(ctx context.Context, grace time.Duration) (nodes []decide.Node) {
	for _, m := range p.Roster().Members() {
		n := decide.Node{Name: m.Name, Address: m.Address, Cordoned: m.InMaintenance()}
		switch state := p.StateOf(ctx, m); {
		case m.Stage == roster.Leaving:
			n.Not, n.Excluded = "is leaving", true
		case n.Cordoned:
			n.Not = "is in maintenance"
		case !state.IsUp() && (state.Seen.IsZero() && state.Err == nil && grace == 0 || state.Err != nil && time.Since(state.since) >= grace):
			n.Not = "does not respond"
		case !state.behindSince.IsZero() && time.Since(state.behindSince) >= grace:
			n.Not = "cannot store the list of machines"
		}
		if m.NoMonitor {
			n.Not, n.Excluded = cmp.Or(n.Not, "joined with --no-monitor"), true
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// placeStandbys spreads the managers and metadata servers. A machine that must not have a monitor does not get these either.
func (p *pass) placeStandbys(ctx context.Context) error {
	nodes, r := p.nodes(ctx, standbyLostAfter), p.Roster()
	managers, servers := decide.Spread(standbyCount, nodes, r.Managers), decide.Spread(standbyCount, nodes, r.MetadataServers)
	if slices.Equal(managers, r.Managers) && slices.Equal(servers, r.MetadataServers) {
		return nil
	}
	return p.ChangeRoster(ctx, "managers on "+strings.Join(managers, ", "), func(r *roster.Roster) error {
		r.Managers, r.MetadataServers = managers, servers
		return nil
	})
}
