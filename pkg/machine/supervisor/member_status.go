package supervisor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/membership"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
)

// machines describes all machines. Without a quorum, it still has what their supervisors report.
func (s *Supervisor) machines(ctx context.Context, seen verdict.Observation, failed error) *statusapi.Machines {
	r := s.in.Roster()
	all := &statusapi.Machines{This: s.in.State.Member, Quorum: failed == nil && !seen.Stale(), Encrypted: r.Ceph.Encrypted}
	all.Invitations = membership.DescribeInvitations(r, r.OpenInvitations(time.Now()))
	all.ClusterVersion = int(r.ClusterVersion())
	outdated := false // Ceph still counts on a machine that is absent
	for _, m := range r.Machines {
		if m.Name == s.in.State.Member {
			m = s.in.Self()
		}
		state := s.in.Member.StateOf(ctx, m)
		runs := all.Quorum && runsDaemons(seen, r, m)
		one := statusapi.Machine{Name: m.Name, Address: m.Address, State: machineState(m, state, runs), Ports: m.Ports.Range(), Roles: []string{}}
		for _, ref := range append(members.DaemonsOf(r, m), members.OSDsOn(seen.Snapshot, m.Name)...) {
			one.Roles = append(one.Roles, ref.Name())
		}
		one.Refusal = state.Refusal()
		if state.IsUp() {
			one.Ceph, one.Outdated = state.Report.Ceph, state.Report.Outdated
			all.Work = append(all.Work, state.Report.Work...)
			if m.Name != s.in.State.Member {
				one.AgentChecks = state.Report.Problems.On(m.Name).Agent
			}
		}
		all.List, outdated = append(all.List, one), outdated || runs && verdict.IsAbsent(one)
	}
	slices.SortFunc(all.List, func(a, b statusapi.Machine) int { return strings.Compare(a.Name, b.Name) })
	var data admin.HostTolerance
	if all.Quorum && !outdated {
		data = seen.HostTolerance()
	}
	summarize(all, r, data, seen.Status.Quorum)
	return all
}

// runsDaemons reports whether Ceph sees an OSD or a monitor of the machine working.
func runsDaemons(seen verdict.Observation, r *roster.Roster, m roster.Machine) bool {
	return slices.ContainsFunc(seen.OSDMap.OSDs, func(osd installation.OSDEntry) bool {
		return seen.Copies.Hosts[osd.ID] == m.Name && installation.IsUp(osd)
	}) ||
		slices.ContainsFunc(r.MonitorsOn(m), func(mon daemon.Monitor) bool { return slices.Contains(seen.Status.Quorum, mon.ID) })
}

func machineState(m roster.Machine, state members.PeerState, runsDaemons bool) string {
	switch {
	case m.Stage == roster.Joining:
		return statusapi.MachineJoining
	case m.Stage == roster.Removed:
		return statusapi.MachineRemoved
	case state.Refusal() != "":
		return statusapi.MachineRefusing
	case m.Paused() && (!state.IsUp() && !runsDaemons || state.IsUp() && state.Report.Paused):
		return statusapi.MachineMaintenance
	case !state.IsUp() && state.Err != nil:
		return statusapi.MachineDown
	case m.Stage == roster.Leaving:
		return statusapi.MachineLeaving
	case m.InMaintenance():
		return statusapi.MachineWaiting
	case state.Report.Phase != statusapi.StateUp || state.Report.Paused:
		return statusapi.MachineStarting
	}
	return statusapi.MachineUp
}

// summarize reports how many machines may fail, considering the copies of the data and the monitors.
func summarize(all *statusapi.Machines, r *roster.Roster, data admin.HostTolerance, quorum []string) {
	count := len(r.Members())
	if !data.Known || len(quorum) == 0 { // a monitor that responds during an election lists no quorum
		all.MayFail, all.DataSurvives = -1, -1
		all.Summary = fmt.Sprintf("%d; it is unknown how many may fail", count)
		return
	}
	working := map[string]int{}
	for _, m := range r.Ceph.Monitors {
		if slices.Contains(quorum, m.ID) {
			working[m.Node]++
		}
	}
	spare := decide.SpareNodes(slices.Collect(maps.Values(working)), len(r.Ceph.Monitors))
	all.MayFail, all.DataSurvives = min(data.Writes, spare), data.Data
	why := data.Why
	switch {
	case all.MayFail > 0:
		all.Summary = fmt.Sprintf("%d, and %d may fail", count, all.MayFail)
		return
	case data.Writes == 0:
	case len(quorum) < len(r.Ceph.Monitors):
		why = fmt.Sprintf("only %d of the %d monitors are up", len(quorum), len(r.Ceph.Monitors))
	default:
		why = "the monitors need three machines to survive the loss of one"
	}
	all.Summary = fmt.Sprintf("%d, and none may fail: %s", count, why)
	if data.Data > 0 && count == 2 && len(working) == 2 {
		all.Summary += ". The data survives the loss of either, but writes then wait for its return or for `holdfast rescue`"
	}
}

// plannedOutage describes the maintenance that explains Ceph's warnings. After members.MaintenanceLimit, it explains none.
func plannedOutage(all *statusapi.Machines, r *roster.Roster, seen verdict.Observation) (planned admin.Maintenance) {
	for _, m := range all.List {
		if listed := r.Machine(m.Name); m.State == statusapi.MachineMaintenance && listed != nil &&
			time.Since(listed.Maintenance.Stopped) < members.MaintenanceLimit {
			planned.Hosts = append(planned.Hosts, m.Name)
		}
	}
	planned.AllMissingMonitors = !slices.ContainsFunc(r.Ceph.Monitors, func(m daemon.Monitor) bool {
		return !slices.Contains(seen.Status.Quorum, m.ID) && !slices.Contains(planned.Hosts, m.Node)
	})
	return planned
}
