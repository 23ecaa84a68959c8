package members

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// This file has the maintenance during which a machine's Ceph daemons are stopped: the request, and the leader's decision.

// resumeGrace is how long noout stays set for the OSDs of a machine after its maintenance, while they start.
const resumeGrace = 5 * time.Minute

// Maintain requests or cancels a machine's maintenance.
func (s *Member) Maintain(ctx context.Context, request machineapi.MaintainRequest) (jsonrpc.None, error) {
	action := "maintenance of " + request.Machine
	if request.End {
		action = "end of the " + action
	}
	return jsonrpc.None{}, s.ChangeMachine(ctx, request.Machine, action, func(r *roster.Roster, m *roster.Machine) error {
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

func (p *pass) hosts(ctx context.Context) ([]*rollout.Host, error) {
	quorum, err := commands.QuorumStatus(ctx, p.ceph)
	if err != nil {
		return nil, err
	}
	return rollout.Hosts(ctx, p.ceph, rollout.Placement{OSDNodes: p.osds, Monitors: p.Roster().Ceph.Monitors, Quorum: quorum.Members})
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
		if !slices.ContainsFunc(hosts, func(h *rollout.Host) bool { return h.Name == m.Name }) {
			hosts = append(hosts, &rollout.Host{Host: decide.Host{Name: m.Name}})
		}
	}
	var all []decide.Host
	var errs []error
	for _, h := range hosts {
		if m := r.Machine(h.Name); m != nil {
			h.Cordoned, h.Anyway, h.Open = m.InMaintenance(), m.Maintenance.Force, m.Paused()
			h.Since, h.Stopped = m.Maintenance.Stopped, m.Maintenance.Stopped
		}
		if h.Cordoned && !h.Open && !h.Anyway {
			h.Needed = rollout.WhyHostNeeded(ctx, p.ceph, h, hosts, p.AbsentMachines(ctx))
		}
		all = append(all, h.Host)
		errs = append(errs, admin.EnsureNoOut(ctx, p.ceph, h.Name, h.NoOutState, len(h.OSDs) > 0 && p.wantsNoOut(h, now)))
	}
	next := decide.NextDrains(all, time.Time{}, now)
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

// whyMaintenanceWaits replaces the reasons of package decide that tell the user to uncordon a node.
func whyMaintenanceWaits(h decide.Host, all []decide.Host, reason string) string {
	if i := slices.IndexFunc(all, func(o decide.Host) bool { return o.Name != h.Name && o.Open }); i >= 0 {
		return all[i].Name + " is in maintenance"
	}
	return reason
}

func (p *pass) wantsNoOut(h *rollout.Host, now time.Time) bool {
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
		return admin.AllowSingleCopyWrites(ctx, p.ceph)
	}
	switch blocked, err := admin.FindBlockedPGs(ctx, p.ceph); {
	case err != nil:
		return err
	case len(blocked) > 0: // the machine with the other copies was removed
		return admin.AllowSingleCopyWrites(ctx, p.ceph)
	}
	waits, err := admin.RestoreMinSizes(ctx, p.ceph)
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
	if i := slices.IndexFunc(hosts, func(h *rollout.Host) bool { return h.Name == s.Name }); i >= 0 {
		return rollout.WhyHostNeeded(ctx, p.ceph, hosts[i], hosts, s.AbsentMachines(ctx))
	}
	return ""
}

// electionLimit is how long monitors may take to respond after one of them has failed. They elect a leader within about 20 seconds.
const electionLimit = 40 * time.Second
