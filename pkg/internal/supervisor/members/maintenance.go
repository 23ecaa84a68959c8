package members

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/admin/cluster"
	"github.com/holdfast-storage/holdfast/pkg/internal/admin/reconcile"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/peer"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/roster"
	"github.com/holdfast-storage/holdfast/pkg/internal/supervisor/wait"
)

// This file has the maintenance during which a machine's Ceph daemons are stopped: the request, and the leader's decision.

// resumeGrace is how long noout stays set for the OSDs of a machine after its maintenance, while they start.
const resumeGrace = 5 * time.Minute

// Maintain requests or cancels a machine's maintenance.
func (s *Member) Maintain(ctx context.Context, request machineapi.MaintainRequest) (peer.None, error) {
	action := "maintenance of " + request.Machine
	if request.End {
		action = "end of the " + action
	}
	return peer.None{}, s.ChangeMachine(ctx, request.Machine, action, func(r *roster.Roster, m *roster.Machine) error {
		remains := func(other roster.Machine) bool {
			return other.Name != m.Name && !other.NoMonitor && other.Stage == "" && !other.InMaintenance()
		}
		switch {
		case request.End:
			m.Maintenance = roster.Maintenance{}
			return nil
		case m.Stage != "":
			return fault.New(fault.Precondition, "%s cannot enter maintenance, because its state is %s", m.Name, m.Stage)
		case !slices.ContainsFunc(r.Machines, remains):
			return fault.New(fault.Precondition, "no other machine could keep the cluster running: use `holdfast down --all` instead")
		case !m.InMaintenance():
			m.Maintenance.Requested = time.Now().UTC()
		}
		m.Maintenance.Force, r.SingleCopyWrites = request.Force, r.SingleCopyWrites || request.SingleCopy
		return nil
	})
}

func (p *pass) hosts(ctx context.Context) ([]*reconcile.Host, error) {
	quorum, err := cephadmin.QuorumStatus(ctx, p.ceph)
	if err != nil {
		return nil, err
	}
	return reconcile.Hosts(ctx, p.ceph, reconcile.Placement{OSDNodes: p.osds, Monitors: p.Roster().Ceph.Monitors, Quorum: quorum.Members})
}

// maintainMachines lets one machine at a time stop its daemons, while the cluster does not need them. Nothing stops before the monitors
// and coordinators are settled, because a coordinator that is about to be removed still counts for the majority.
func (p *pass) maintainMachines(ctx context.Context, settled bool) error {
	hosts, err := p.hosts(ctx)
	if err != nil {
		return err
	}
	r, now := p.Roster(), time.Now()
	for _, m := range r.Members() {
		if !slices.ContainsFunc(hosts, func(h *reconcile.Host) bool { return h.Name == m.Name }) {
			hosts = append(hosts, &reconcile.Host{Host: fleet.Host{Name: m.Name}})
		}
	}
	var all []fleet.Host
	var errs []error
	for _, h := range hosts {
		if m := r.Machine(h.Name); m != nil {
			h.Cordoned, h.Anyway, h.Open = m.InMaintenance(), m.Maintenance.Force, m.Paused()
			h.Since, h.Stopped = m.Maintenance.Stopped, m.Maintenance.Stopped
		}
		if h.Cordoned && !h.Open && !h.Anyway {
			h.Needed = reconcile.WhyHostNeeded(ctx, p.ceph, h, hosts, p.AbsentMachines(ctx))
		}
		all = append(all, h.Host)
		errs = append(errs, cluster.EnsureNoOut(ctx, p.ceph, h.Name, h.NoOutState, len(h.OSDs) > 0 && p.wantsNoOut(h, now)))
	}
	next := fleet.NextDrains(all, time.Time{}, now)
	for _, h := range all {
		switch {
		case !h.Cordoned || h.Open:
		case !settled:
			errs = append(errs, busy("the maintenance of %s waits for the monitors and coordinators to settle", h.Name))
		case !slices.Contains(next.Open, h.Name):
			errs = append(errs, busy("the maintenance of %s waits: %s", h.Name, whyMaintenanceWaits(h, all, next.Waits[h.Name])))
		default:
			errs = append(errs, p.ChangeMachine(ctx, h.Name, h.Name+" may stop its daemons", func(r *roster.Roster, m *roster.Machine) error {
				// A later leader may have let another machine stop since this pass started.
				if m.InMaintenance() && (m.Maintenance.Force || !slices.ContainsFunc(r.Machines, roster.Machine.Paused)) {
					m.Maintenance.Stopped = now.UTC()
				}
				return nil
			}))
		}
	}
	return errors.Join(errs...)
}

// whyMaintenanceWaits replaces the reasons of package fleet that tell the user to uncordon a node.
func whyMaintenanceWaits(h fleet.Host, all []fleet.Host, reason string) string {
	if i := slices.IndexFunc(all, func(o fleet.Host) bool { return o.Name != h.Name && o.Open }); i >= 0 {
		return all[i].Name + " is in maintenance"
	}
	return reason
}

func (p *pass) wantsNoOut(h *reconcile.Host, now time.Time) bool {
	l := &p.leader
	if l.resumed == nil {
		l.resumed = map[string]time.Time{}
	}
	if h.Open {
		l.resumed[h.Name] = now
		return h.NoOut(MaintenanceLimit, now)
	}
	return h.NoOutState.Marked && h.Down != "" && now.Sub(l.resumed[h.Name]) < resumeGrace
}

// limitCopies applies the consent to writes with a single copy, and withdraws it when all copies and all machines with OSDs are back.
func (p *pass) limitCopies(ctx context.Context) error {
	if !p.Roster().SingleCopyWrites {
		return nil
	}
	hasOSDs := func(name string) bool { return slices.Contains(slices.Collect(maps.Values(p.osds)), name) }
	if slices.ContainsFunc(p.SilentMachines(ctx), hasOSDs) || slices.ContainsFunc(p.Roster().Machines, roster.Machine.InMaintenance) {
		return cluster.AllowSingleCopyWrites(ctx, p.ceph)
	}
	switch blocked, err := cluster.FindBlockedPGs(ctx, p.ceph); {
	case err != nil:
		return err
	case len(blocked) > 0: // the machine with the other copies was removed
		return cluster.AllowSingleCopyWrites(ctx, p.ceph)
	}
	waits, err := cluster.RestoreMinSizes(ctx, p.ceph)
	if err != nil || waits != "" {
		return errors.Join(err, busy("%s", waits))
	}
	return p.ChangeRoster(ctx, "writes need their usual number of copies again", func(r *roster.Roster) error {
		r.SingleCopyWrites = slices.ContainsFunc(r.Machines, roster.Machine.InMaintenance)
		return nil
	})
}

// WhyNeeded returns why this machine's daemons must not stop, or "" if they may, or if the cluster does not work anyway.
func (s *Member) WhyNeeded(ctx context.Context, notify func(string)) string {
	p := &pass{Member: s}
	if p.observe(ctx) != nil {
		notify("the monitors do not respond: waiting up to " + electionLimit.String() +
			" for a quorum, to check whether the other machines need this one")
		electing, cancel := context.WithTimeout(ctx, electionLimit)
		defer cancel()
		if wait.Poll(electing, wait.Interval, func(ctx context.Context) (bool, error) { return p.observe(ctx) == nil, nil }) != nil {
			return ""
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 2*cephTimeout)
	defer cancel()
	hosts, err := p.hosts(ctx)
	if err != nil {
		return "the state of the cluster is unknown: " + err.Error()
	}
	if i := slices.IndexFunc(hosts, func(h *reconcile.Host) bool { return h.Name == s.Name }); i >= 0 {
		return reconcile.WhyHostNeeded(ctx, p.ceph, hosts[i], hosts, s.AbsentMachines(ctx))
	}
	return ""
}

// electionLimit is how long monitors may take to respond after one of them has failed. They elect a leader within about 20 seconds.
const electionLimit = 40 * time.Second
