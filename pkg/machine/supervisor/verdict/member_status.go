package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

//holdfast:checks members

// IsAbsent reports whether a machine is missing from the cluster.
func IsAbsent(m statusapi.Machine) bool {
	return m.State == statusapi.MachineDown || m.State == statusapi.MachineRefusing || m.State == statusapi.MachineMaintenance
}

// absentMachines returns the machines that are down or in maintenance.
func (f Facts) absentMachines() (names []string) {
	if f.Machines == nil {
		return nil
	}
	for _, m := range f.Machines.List {
		if IsAbsent(m) {
			names = append(names, m.Name)
		}
	}
	return names
}

// waitingVolumeChecks reports the CephFS volumes whose files may wait for the client of another machine, although the test write works.
// After that machine has returned, its client may need another half minute, which only the MDS notices.
func (f Facts) waitingVolumeChecks() (list []health.Check) {
	if f.Machines == nil {
		return nil
	}
	var silent []string
	for _, m := range f.Machines.List {
		if m.State == statusapi.MachineDown {
			silent = append(silent, m.Name)
		}
	}
	_, isLate := f.Observed.Status.Health.Checks["MDS_CLIENT_LATE_RELEASE"]
	_, isSlow := f.Observed.Status.Health.Checks["MDS_SLOW_REQUEST"]
	if len(silent) == 0 && !isLate && !isSlow {
		return nil
	}
	for _, m := range f.Mounts {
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
func (f Facts) memberChecks() (list []health.Check) {
	if f.Machines == nil {
		return nil
	}
	var versions, outdated []string
	for _, m := range f.Machines.List {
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
				Action: fmt.Sprintf("when the work is done, run `%s`", f.Command("nodes", "maintenance", m.Name, "--end")), Subjects: subjects,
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
		check.Action = fmt.Sprintf("install the same version everywhere, then run `%s`", f.Command("upgrade"))
	case len(outdated) > 0:
		check.Message, check.Action = "daemons on "+strings.Join(outdated, ", ")+" do not run the installed Ceph yet", f.Command("upgrade")
	default:
		return list
	}
	return append(list, check)
}

// refusalAction returns "" unless a machine refuses this one.
func (f Facts) refusalAction() string {
	if i := slices.IndexFunc(f.Machines.List, func(m statusapi.Machine) bool { return m.State == statusapi.MachineRefusing }); i >= 0 {
		return f.Machines.List[i].Name + " refuses this machine: " + members.RefusalAdvice
	}
	return ""
}

// machineDownAction returns the least dangerous step that helps while a machine does not respond.
func (f Facts) machineDownAction(name string) string {
	start := fmt.Sprintf("start %s and run `holdfast up` there, or check its network", name)
	resting := slices.IndexFunc(f.Machines.List, func(m statusapi.Machine) bool { return m.State == statusapi.MachineMaintenance })
	switch {
	case f.Err != nil && f.refusalAction() != "": // the cluster may be running without this machine
		return f.refusalAction()
	case resting >= 0:
		other := f.Machines.List[resting].Name
		return fmt.Sprintf("end the maintenance of %s: start it if it is off, and run `%s`. Then %s",
			other, f.Command("nodes", "maintenance", other, "--end"), start)
	case f.Err != nil:
		return fmt.Sprintf("%s. If the monitors still have no quorum after a minute, and the machines that are down are lost, run `%s`",
			start, f.Command("rescue"))
	case f.singleCopyHelps():
		return fmt.Sprintf("%s. To continue without it with a single copy, run `%s`", start, f.Command("rescue"))
	}
	return fmt.Sprintf("%s. If it was reinstalled, run `holdfast join` there. If it is lost, run `%s`",
		start, f.Command("nodes", "remove", name))
}

// singleCopyHelps reports whether data is blocked that `holdfast rescue` would make available. The status counts the PGs of all pools
// together, so that is unknown if a pool is erasure-coded.
func (f Facts) singleCopyHelps() bool {
	pools := f.Observed.OSDMap.Pools
	return f.Observed.Status.PGMap.Count(pgstate.State.BelowMinSize) > 0 && slices.ContainsFunc(pools, admin.CanLowerMinSize) &&
		!slices.ContainsFunc(pools, func(p commands.Pool) bool { return p.Type == crush.Erasure })
}

// memberAction returns the advice for a fault that a machine explains, or "".
func (f Facts) memberAction(code codes.Code) string {
	explained := slices.Contains([]codes.Code{codes.MonUnreachable, codes.MonDown, codes.OSDDown, codes.DataDegraded}, code) ||
		code == codes.DataUnavailable && (f.singleCopyHelps() || len(f.absentMachines()) > 0)
	if f.Machines == nil || !explained {
		return ""
	}
	if action := f.refusalAction(); action != "" && code == codes.MonUnreachable {
		return action
	}
	isDown := func(m statusapi.Machine) bool { return m.State == statusapi.MachineDown }
	if i := slices.IndexFunc(f.Machines.List, isDown); i >= 0 && f.LostAddress == "" {
		return f.machineDownAction(f.Machines.List[i].Name)
	}
	if checks := f.memberChecks(); len(checks) > 0 && checks[0].Code == string(codes.MachineDown) && f.LostAddress == "" {
		return checks[0].Action
	}
	switch i := slices.IndexFunc(f.Observed.OSDMap.OSDs, func(osd installation.OSDEntry) bool { return !installation.IsUp(osd) }); {
	case code == codes.OSDDown && i >= 0:
		if host := f.Observed.Copies.Hosts[f.Observed.OSDMap.OSDs[i].ID]; host != "" && host != f.Machines.This {
			return "run `holdfast status` on " + host + ", which checks its disks"
		}
	case code == codes.DataUnavailable && i < 0:
		return fmt.Sprintf("add a machine with disks, or run `%s` to continue with a single copy", f.Command("rescue"))
	case code == codes.MonUnreachable && f.LostAddress == "":
		return "wait for the monitors to come up; " + f.logHint("mon.*.log") + " on the machines that have one"
	}
	return ""
}
