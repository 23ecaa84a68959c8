package supervisor

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
)

// The checks in this file report faults that Ceph cannot see or cannot explain.

func (f facts) hasDeadDisk(name string) bool {
	return slices.ContainsFunc(f.observed.dead, func(d deadDisk) bool { return config.OSDRef(d.osd).Name() == name })
}

func (f facts) deadDiskChecks() (list []health.Check) {
	for _, d := range f.observed.dead {
		state := "is down"
		if d.running {
			state = "loses its copies when it stops"
		}
		list = append(list, health.Check{
			Code: string(codes.OSDDiskDead), Severity: health.Warn, Action: f.deadDiskAction(d),
			Subjects: []string{config.OSDRef(d.osd).Name()},
			Message:  fmt.Sprintf("osd.%d %s: %s %s", d.osd, state, d.label, d.why),
		})
	}
	return list
}

func (f facts) deadDiskAction(d deadDisk) string {
	replace := fmt.Sprintf("install a new disk and run `%s`; when the data is safe, run `%s`",
		f.command("osd", "prepare", "NEWDISK", "--yes"), f.command("osd", "remove", fmt.Sprint(d.osd), "--yes"))
	switch {
	case d.stray:
		return fmt.Sprintf("run `%s`; do not stop the OSD or reboot before that", f.restoreFileCommand(d.osd))
	case d.label.file != "":
		return fmt.Sprintf("if %s was moved, move it back. A new file cannot replace it, so otherwise %s", d.label, replace)
	case d.plan != "":
		return fmt.Sprintf("a plan for %s is already proposed: review it with `%s`, then run `%s`",
			d.label, f.command("plan", "show", string(d.plan)), f.command("plan", "approve", string(d.plan)))
	}
	return fmt.Sprintf("replace %s: %s", d.label, replace)
}

func subjectOf(v csiclient.Volume) []string { return []string{"volume " + v.Name} }

func (f facts) mountChecks() (list []health.Check) {
	for _, m := range f.mounts {
		check := health.Check{Code: string(codes.VolumeDown), Severity: health.Err, Message: m.Message(), Subjects: subjectOf(m.Volume)}
		switch {
		case m.State == csiclient.MountWorks:
			continue
		case f.state == statusapi.StateStarting:
			check.Severity, check.Action = health.Warn, "wait until the startup has finished"
		case errors.Is(m.Failure, csiclient.ErrDeleted):
			check.Severity = health.Warn
			check.Action = fmt.Sprintf("run `%s` to remove the mount from this machine", f.command("volume", "umount", m.Volume.Name))
		case mounts.ChangedElsewhere(m.Failure) && len(m.Targets) > 0:
			mount := slices.Concat([]string{"volume", "mount", m.Volume.Name, m.Targets[0]}, m.Flags, []string{"--take"})
			check.Severity = health.Warn
			check.Action = fmt.Sprintf("run `%s` to remove the mount from this machine; to use the volume here again, then run `%s`",
				f.command("volume", "umount", m.Volume.Name), f.command(mount...))
		case m.State == csiclient.MountUnknown || m.State == csiclient.MountFaulty || len(m.Targets) == 0:
			check.Severity, check.Action = health.Warn, f.command("volume", "list")
		default:
			target := slices.Concat(m.Volume.Missing, m.Targets)[0]
			mount := slices.Concat([]string{"volume", "mount", m.Volume.Name, target}, m.Flags)
			check.Action = fmt.Sprintf("fix the cause if one is shown, then run `%s`; to remove the mount instead, run `%s`",
				f.command(mount...), f.command("volume", "umount", m.Volume.Name))
		}
		list = append(list, check)
	}
	return list
}

// evictionChecks reports the CephFS volumes that may have lost their last changes.
func (f facts) evictionChecks() (list []health.Check) {
	for _, m := range f.mounts {
		if m.Eviction == "" || len(m.Targets) == 0 {
			continue
		}
		list = append(list, health.Check{
			Code: string(codes.VolumeEvicted), Severity: health.Warn, Subjects: subjectOf(m.Volume),
			Message: fmt.Sprintf("volume %q at %s: %s", m.Volume.Name, strings.Join(m.Targets, ", "), m.Eviction),
			Action: fmt.Sprintf("check the files that programs changed just before that time, then run `%s` to clear this warning",
				f.command("volume", "mount", m.Volume.Name, m.Targets[0])),
		})
	}
	return list
}

// volumeChecks returns all checks of the volumes that this machine mounts.
func (f facts) volumeChecks() []health.Check {
	return slices.Concat(f.mountChecks(), f.evictionChecks(), f.fullVolumeChecks(), f.cached, f.waitingVolumeChecks(), f.openVolumeChecks())
}

// upgradeChecks reports the daemons of a single machine that were started before the installed Ceph.
func (f facts) upgradeChecks() []health.Check {
	if len(f.outdated) == 0 {
		return nil
	}
	return []health.Check{{
		Code: string(codes.UpgradePending), Severity: health.Warn,
		Message: "these daemons do not run the installed Ceph yet: " + strings.Join(f.outdated, ", "),
		Action:  fmt.Sprintf("unmount the volumes, then run `%s` and `%s`", f.command("down"), f.command("up")),
	}}
}

// filesystemChecks reports a CephFS that was removed or taken down. Ceph has no health check for either.
func (f facts) filesystemChecks() []health.Check {
	pool, _ := f.observed.OSDMap.Pool(config.PoolMeta)
	_, isReported := f.observed.Status.Health.Checks["MDS_ALL_DOWN"]
	if f.client != nil || f.state != statusapi.StateUp || f.observed.Stale() || pool.Applications["cephfs"]["metadata"] != config.Filesystem ||
		len(f.observed.Status.FSMap.ByRank) > 0 || isReported {
		return nil
	}
	return []health.Check{{
		Code: string(codes.MDSDown), Severity: health.Err, Message: "the CephFS file system was removed or taken down",
		Action: fmt.Sprintf("after `ceph fs rm`, wait: Holdfast recreates it from its pools within four minutes (docs/guides/volumes.md). "+
			"Otherwise run `%s`", f.command("ceph", "fs", "set", config.Filesystem, "down", "false")),
	}}
}

// mdsAction returns advice if CephFS works, but lacks servers for further ranks.
func (f facts) mdsAction() string {
	checks := f.observed.Status.Health.Checks
	_, lacksServers := checks["MDS_UP_LESS_THAN_MAX"]
	for name := range checks {
		lacksServers = lacksServers && (name == "MDS_UP_LESS_THAN_MAX" || codes.OfCeph(name) != codes.MDSDown)
	}
	if !lacksServers || !f.observed.Status.HasActiveMDS() || f.observed.Status.HasSilentMDS() {
		return ""
	}
	return fmt.Sprintf("CephFS works, but max_mds is higher than the number of running metadata servers: if none is expected back, run `%s`",
		f.command("ceph", "fs", "set", config.Filesystem, "max_mds", "1"))
}

// stableSeconds is the uptime from which a daemon that has exited several times counts as running again.
const stableSeconds = 30

// changedOptionHint is for a daemon that keeps exiting. Ceph stores many values that a daemon rejects only at its next start.
func changedOptionHint(dir string) string {
	return fmt.Sprintf("If you have changed an option of Ceph, `%s` shows it", datadir.Command(dir, "ceph", "config", "log"))
}

// crashLoopCheck reports a daemon that has exited several times.
func (f facts) crashLoopCheck(d statusapi.Daemon) health.Check {
	c := health.Check{
		Code: string(codes.DaemonCrashloop), Severity: health.Warn, Action: f.logHint(d.Name + ".out"), Subjects: []string{d.Name},
		Message: fmt.Sprintf("%s exited %d times (%s)", d.Name, d.Restarts, d.LastExit), SelfClearing: d.Uptime >= stableSeconds,
	}
	if c.SelfClearing {
		c.Action = d.Name + " is running again. If it keeps running, this warning clears within ten minutes; for the cause, " + c.Action
	} else if kind, _, _ := strings.Cut(d.Name, "."); slices.Contains([]config.Kind{config.OSD, config.MDS, config.Mgr}, config.Kind(kind)) {
		c.Action += ". " + changedOptionHint(f.dir)
	}
	return c
}

// unavailableAction returns advice only if every OSD that is down has a dead disk, because a restart cannot help then.
func (f facts) unavailableAction() string {
	var disks []string
	for _, id := range f.observed.DownOSDs() {
		i := slices.IndexFunc(f.observed.dead, func(d deadDisk) bool { return d.osd == id })
		if i < 0 {
			return ""
		}
		disks = append(disks, f.observed.dead[i].label.String())
	}
	if len(disks) == 0 {
		return ""
	}
	return "bring back what you can, because a new disk does not have the data: " + strings.Join(disks, ", ")
}

// osdDownAction returns the advice for an OSD that is down, which depends on who restarts the OSD.
func (f facts) osdDownAction() string {
	switch {
	case slices.ContainsFunc(f.observed.dead, func(d deadDisk) bool { return !d.running }):
		return "see " + string(codes.OSDDiskDead)
	case f.noAgent:
		return fmt.Sprintf("OSDs that were added after the cluster was created are started by the agent, but no agent is running: run `%s`, "+
			"then `%s`",
			f.command("down"), f.command("up", "--agent"))
	}
	name := "osd.ID"
	if i := slices.IndexFunc(f.observed.OSDMap.OSDs, func(osd osdEntry) bool { return !isUp(osd) }); i >= 0 {
		name = config.OSDRef(f.observed.OSDMap.OSDs[i].ID).Name()
	}
	if slices.Contains(f.absentOSDs, name) {
		return fmt.Sprintf("%s is not on this machine. If you have its disk, connect it and run `%s`. Otherwise replace it: run `%s`, and "+
			"when the data is safe, `%s`", name, f.command("osd", "adopt", "DISK", "--yes"), f.command("osd", "prepare", "NEWDISK", "--yes"),
			f.command("osd", "remove", strings.TrimPrefix(name, "osd."), "--yes"))
	}
	if slices.Contains(f.looping, name) &&
		slices.ContainsFunc(f.daemons, func(d statusapi.Daemon) bool { return d.Name == name && d.Uptime < stableSeconds }) {
		return fmt.Sprintf("%s has exited several times: %s", name, f.logHint(name+".log"))
	}
	if i := slices.IndexFunc(f.daemons, func(d statusapi.Daemon) bool { return d.Name == name && d.PID > 0 }); i >= 0 {
		return fmt.Sprintf("%s is running, but is still starting or is hung: %s. If it is hung, run `kill -9 %d`, and it will be restarted",
			name, f.logHint(name+".log"), f.daemons[i].PID)
	}
	return fmt.Sprintf("%s will be restarted automatically; if it stays down, %s", name, f.logHint(name+".log"))
}

// command returns a CLI command line that addresses this cluster.
func (f facts) command(words ...string) string { return datadir.Command(f.dir, words...) }

// fullVolumeChecks reports the mounted volumes whose file systems are running out of space or inodes.
func (f facts) fullVolumeChecks() (list []health.Check) {
	for _, m := range f.mounts {
		if m.State == csiclient.MountWorks {
			list = append(list, f.spaceChecks(m.Volume, "at "+strings.Join(m.Targets, ", "))...)
		}
	}
	return list
}

func (f facts) spaceChecks(v csiclient.Volume, where string) []health.Check {
	if v.Space == nil || !v.Space.IsNearFull() {
		return nil
	}
	code, state := codes.VolumeNearFull, "nearly full"
	if v.Space.IsFull() {
		code, state = codes.VolumeFull, "full"
	}
	return []health.Check{{
		Code: string(code), Severity: health.Warn, Message: fmt.Sprintf("volume %q %s is %s: %s", v.Name, where, state, v.Space),
		Action: fmt.Sprintf("delete files, or run `%s`", f.command("volume", "expand", v.Name, "NEWSIZE")), Subjects: subjectOf(v),
	}}
}
