package supervisor

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// machines describes all machines. Without a quorum, it still has what their supervisors report.
func (s *Supervisor) machines(ctx context.Context, seen observation, failed error) *statusapi.Machines {
	r := s.roster()
	all := &statusapi.Machines{This: s.state.Member, Quorum: failed == nil && !seen.Stale(), Encrypted: r.Ceph.Encrypted}
	all.Invitations = describeInvitations(r, r.OpenInvitations(time.Now()))
	outdated := false // Ceph still counts on a machine that is absent
	for _, m := range r.Machines {
		if m.Name == s.state.Member {
			m = s.self()
		}
		state := s.member.StateOf(ctx, m)
		runs := all.Quorum && runsDaemons(seen, r, m)
		one := statusapi.Machine{Name: m.Name, Address: m.Address, State: machineState(m, state, runs), Ports: m.Ports.Range(), Roles: []string{}}
		for _, ref := range append(members.DaemonsOf(r, m), members.OSDsOn(seen.Snapshot, m.Name)...) {
			one.Roles = append(one.Roles, ref.Name())
		}
		one.Refusal = state.Refusal()
		if state.IsUp() {
			one.Ceph, one.Outdated = state.Report.Ceph, state.Report.Outdated
			all.Work = append(all.Work, state.Report.Work...)
			if m.Name != s.state.Member {
				one.AgentChecks = state.Report.Problems.On(m.Name).Agent
			}
		}
		all.List, outdated = append(all.List, one), outdated || runs && isAbsent(one)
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
func runsDaemons(seen observation, r *roster.Roster, m roster.Machine) bool {
	return slices.ContainsFunc(seen.OSDMap.OSDs, func(osd osdEntry) bool { return seen.Copies.Hosts[osd.ID] == m.Name && isUp(osd) }) ||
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

func isAbsent(m statusapi.Machine) bool {
	return m.State == statusapi.MachineDown || m.State == statusapi.MachineRefusing || m.State == statusapi.MachineMaintenance
}

// absentMachines returns the machines that are down or in maintenance.
func (f facts) absentMachines() (names []string) {
	if f.machines == nil {
		return nil
	}
	for _, m := range f.machines.List {
		if isAbsent(m) {
			names = append(names, m.Name)
		}
	}
	return names
}

// waitingVolumeChecks reports the CephFS volumes whose files may wait for the client of another machine, although the test write works.
// After that machine has returned, its client may need another half minute, which only the MDS notices.
func (f facts) waitingVolumeChecks() (list []health.Check) {
	if f.machines == nil {
		return nil
	}
	var silent []string
	for _, m := range f.machines.List {
		if m.State == statusapi.MachineDown {
			silent = append(silent, m.Name)
		}
	}
	_, isLate := f.observed.Status.Health.Checks["MDS_CLIENT_LATE_RELEASE"]
	_, isSlow := f.observed.Status.Health.Checks["MDS_SLOW_REQUEST"]
	if len(silent) == 0 && !isLate && !isSlow {
		return nil
	}
	for _, m := range f.mounts {
		if m.Volume.Driver == storage.CephFS && len(m.Volume.Mounts) > 0 {
			list = append(list, health.Check{
				Code: string(codes.VolumeWaits), Severity: health.Info, Action: "holdfast explain " + string(codes.VolumeWaits),
				Message: fmt.Sprintf("volume %q: if %s was using some of its files, access to those may wait for up to five minutes",
					m.Volume.Name, cmp.Or(strings.Join(silent, " or "), "a machine that does not respond")),
			})
		}
	}
	return list
}

// memberChecks reports the machines that are down, in maintenance or partly upgraded.
func (f facts) memberChecks() (list []health.Check) {
	if f.machines == nil {
		return nil
	}
	var versions, outdated []string
	for _, m := range f.machines.List {
		subjects := []string{"machine " + m.Name}
		switch m.State {
		case statusapi.MachineDown:
			list = append(list, health.Check{
				Code: string(codes.MachineDown), Severity: health.Warn, Action: f.machineDownAction(m.Name), Subjects: subjects,
				Message: fmt.Sprintf("machine %s (%s) does not respond", m.Name, m.Address),
			})
		case statusapi.MachineRefusing:
			list = append(list, health.Check{
				Code: string(codes.MachineRefused), Severity: health.Warn, Action: f.refusalAction(), Subjects: subjects,
				Message: fmt.Sprintf("machine %s (%s) %s", m.Name, m.Address, m.Refusal),
			})
		case statusapi.MachineMaintenance:
			list = append(list, health.Check{
				Code: string(codes.MachineDown), Severity: health.Warn, Message: "machine " + m.Name + " is in maintenance",
				Action: fmt.Sprintf("when the work is done, run `%s`", f.command("nodes", "maintenance", m.Name, "--end")), Subjects: subjects,
			})
		}
		if m.Ceph != "" {
			versions = append(versions, m.Ceph)
		}
		if len(m.Outdated) > 0 {
			outdated = append(outdated, m.Name)
		}
	}
	check := health.Check{Code: string(codes.UpgradePending), Severity: health.Warn}
	switch versions = slices.Compact(slices.Sorted(slices.Values(versions))); {
	case len(versions) > 1:
		check.Message = "the machines have different versions of Ceph installed: " + strings.Join(versions, ", ")
		check.Action = fmt.Sprintf("install the same version everywhere, then run `%s`", f.command("upgrade"))
	case len(outdated) > 0:
		check.Message, check.Action = "daemons on "+strings.Join(outdated, ", ")+" do not run the installed Ceph yet", f.command("upgrade")
	default:
		return list
	}
	return append(list, check)
}

// refusalAction returns "" unless a machine refuses this one.
func (f facts) refusalAction() string {
	if i := slices.IndexFunc(f.machines.List, func(m statusapi.Machine) bool { return m.State == statusapi.MachineRefusing }); i >= 0 {
		return f.machines.List[i].Name + " refuses this machine: " + members.RefusalAdvice
	}
	return ""
}

// machineDownAction returns the least dangerous step that helps while a machine does not respond.
func (f facts) machineDownAction(name string) string {
	start := fmt.Sprintf("start %s and run `holdfast up` there, or check its network", name)
	resting := slices.IndexFunc(f.machines.List, func(m statusapi.Machine) bool { return m.State == statusapi.MachineMaintenance })
	switch {
	case f.err != nil && f.refusalAction() != "": // the cluster may be running without this machine
		return f.refusalAction()
	case resting >= 0:
		other := f.machines.List[resting].Name
		return fmt.Sprintf("end the maintenance of %s: start it if it is off, and run `%s`. Then %s",
			other, f.command("nodes", "maintenance", other, "--end"), start)
	case f.err != nil:
		return fmt.Sprintf("%s. If the monitors still have no quorum after a minute, and the machines that are down are lost, run `%s`",
			start, f.command("rescue"))
	case f.singleCopyHelps():
		return fmt.Sprintf("%s. To continue without it with a single copy, run `%s`", start, f.command("rescue"))
	}
	return fmt.Sprintf("%s. If it was reinstalled, run `holdfast join` there. If it is lost, run `%s`",
		start, f.command("nodes", "remove", name))
}

// plannedOutage describes the maintenance that explains Ceph's warnings. After members.MaintenanceLimit, it explains none.
func plannedOutage(all *statusapi.Machines, r *roster.Roster, seen observation) (planned admin.Maintenance) {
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

// singleCopyHelps reports whether data is blocked that `holdfast rescue` would make available. The status counts the PGs of all pools
// together, so that is unknown if a pool is erasure-coded.
func (f facts) singleCopyHelps() bool {
	pools := f.observed.OSDMap.Pools
	return f.observed.Status.PGMap.Count(pgstate.State.BelowMinSize) > 0 && slices.ContainsFunc(pools, admin.CanLowerMinSize) &&
		!slices.ContainsFunc(pools, func(p commands.Pool) bool { return p.Type == crush.Erasure })
}

// memberAction returns the advice for a fault that a machine explains, or "".
func (f facts) memberAction(code codes.Code) string {
	explained := slices.Contains([]codes.Code{codes.MonUnreachable, codes.MonDown, codes.OSDDown, codes.DataDegraded}, code) ||
		code == codes.DataUnavailable && (f.singleCopyHelps() || len(f.absentMachines()) > 0)
	if f.machines == nil || !explained {
		return ""
	}
	if action := f.refusalAction(); action != "" && code == codes.MonUnreachable {
		return action
	}
	isDown := func(m statusapi.Machine) bool { return m.State == statusapi.MachineDown }
	if i := slices.IndexFunc(f.machines.List, isDown); i >= 0 && f.lostAddress == "" {
		return f.machineDownAction(f.machines.List[i].Name)
	}
	if checks := f.memberChecks(); len(checks) > 0 && checks[0].Code == string(codes.MachineDown) && f.lostAddress == "" {
		return checks[0].Action
	}
	switch i := slices.IndexFunc(f.observed.OSDMap.OSDs, func(osd osdEntry) bool { return !isUp(osd) }); {
	case code == codes.OSDDown && i >= 0:
		if host := f.observed.Copies.Hosts[f.observed.OSDMap.OSDs[i].ID]; host != "" && host != f.machines.This {
			return "run `holdfast status` on " + host + ", which checks its disks"
		}
	case code == codes.DataUnavailable && i < 0:
		return fmt.Sprintf("add a machine with disks, or run `%s` to continue with a single copy", f.command("rescue"))
	case code == codes.MonUnreachable && f.lostAddress == "":
		return "wait for the monitors to come up; " + f.logHint("mon.*.log") + " on the machines that have one"
	}
	return ""
}
