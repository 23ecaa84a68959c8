package verdict

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

//holdfast:checks one-machine members

// Observation is a snapshot of Ceph, with the state of this machine at that time.
type Observation struct {
	admin.Snapshot

	HostFree      storage.Bytes
	KnowsHostFree bool
	Dead          []installation.DeadDisk
}

func (f Facts) hasDeadDisk(name string) bool {
	return slices.ContainsFunc(f.Observed.Dead, func(d installation.DeadDisk) bool { return config.OSDRef(d.OSD).Name() == name })
}

func (f Facts) deadDiskChecks() (list []health.Check) {
	for _, d := range f.Observed.Dead {
		state := "is down"
		if d.Running {
			state = "loses its copies when it stops"
		}
		list = append(list, health.Check{
			Code: string(codes.OSDDiskDead), Severity: health.Warn, Action: f.deadDiskAction(d),
			Subjects: []string{config.OSDRef(d.OSD).Name()},
			Message:  fmt.Sprintf("osd.%d %s: %s %s", d.OSD, state, d.Label, d.Why),
		})
	}
	return list
}

func (f Facts) deadDiskAction(d installation.DeadDisk) string {
	replace := fmt.Sprintf("install a new disk and run `%s`; when the data is safe, run `%s`",
		f.Command("osd", "prepare", "NEWDISK", "--yes"), f.Command("osd", "remove", fmt.Sprint(d.OSD), "--yes"))
	switch {
	case d.Stray:
		return fmt.Sprintf("run `%s`; do not stop the OSD or reboot before that", f.RestoreFileCommand(d.OSD))
	case d.Label.File != "":
		return fmt.Sprintf("if %s was moved, move it back. A new file cannot replace it, so otherwise %s", d.Label, replace)
	case d.Plan != "":
		return fmt.Sprintf("a plan for %s is already proposed: review it with `%s`, then run `%s`",
			d.Label, f.Command("plan", "show", string(d.Plan)), f.Command("plan", "approve", string(d.Plan)))
	}
	return fmt.Sprintf("replace %s: %s", d.Label, replace)
}

func subjectOf(v csiclient.Volume) []string { return []string{"volume " + v.Name} }

func (f Facts) mountChecks() (list []health.Check) {
	for _, m := range f.Mounts {
		check := health.Check{Code: string(codes.VolumeDown), Severity: health.Err, Message: m.Message(), Subjects: subjectOf(m.Volume)}
		switch {
		case m.State == csiclient.MountWorks:
			continue
		case f.State == statusapi.StateStarting:
			check.Severity, check.Action = health.Warn, "wait until the startup has finished"
		case errors.Is(m.Failure, csiclient.ErrDeleted):
			check.Severity = health.Warn
			check.Action = fmt.Sprintf("run `%s` to remove the mount from this machine", f.Command("volume", "umount", m.Volume.Name))
		case mounts.ChangedElsewhere(m.Failure) && len(m.Targets) > 0:
			mount := slices.Concat([]string{"volume", "mount", m.Volume.Name, m.Targets[0]}, m.Flags, []string{"--take"})
			check.Severity = health.Warn
			check.Action = fmt.Sprintf("run `%s` to remove the mount from this machine; to use the volume here again, then run `%s`",
				f.Command("volume", "umount", m.Volume.Name), f.Command(mount...))
		case m.State == csiclient.MountUnknown || m.State == csiclient.MountFaulty || len(m.Targets) == 0:
			check.Severity, check.Action = health.Warn, f.Command("volume", "list")
		default:
			target := slices.Concat(m.Volume.Missing, m.Targets)[0]
			mount := slices.Concat([]string{"volume", "mount", m.Volume.Name, target}, m.Flags)
			check.Action = fmt.Sprintf("fix the cause if one is shown, then run `%s`; to remove the mount instead, run `%s`",
				f.Command(mount...), f.Command("volume", "umount", m.Volume.Name))
		}
		list = append(list, check)
	}
	return list
}

// evictionChecks reports the CephFS volumes that may have lost their last changes.
func (f Facts) evictionChecks() (list []health.Check) {
	for _, m := range f.Mounts {
		if m.Eviction == "" || len(m.Targets) == 0 {
			continue
		}
		list = append(list, health.Check{
			Code: string(codes.VolumeEvicted), Severity: health.Warn, Subjects: subjectOf(m.Volume),
			Message: fmt.Sprintf("volume %q at %s: %s", m.Volume.Name, strings.Join(m.Targets, ", "), m.Eviction),
			Action: fmt.Sprintf("check the files that programs changed just before that time, then run `%s` to clear this warning",
				f.Command("volume", "mount", m.Volume.Name, m.Targets[0])),
		})
	}
	return list
}

// VolumeChecks returns all checks of the volumes that this machine mounts.
func (f Facts) VolumeChecks() []health.Check {
	return slices.Concat(f.mountChecks(), f.evictionChecks(), f.fullVolumeChecks(), f.Cached, f.waitingVolumeChecks(), f.openVolumeChecks(),
		f.outdatedMountChecks(), admin.KMSChecks(installation.KMSPath(f.Dir), f.KMSErr))
}

// outdatedMountChecks names the mounts that an earlier version has made in user space.
func (f Facts) outdatedMountChecks() (list []health.Check) {
	for _, m := range f.Mounts {
		if m.IsOutdated && m.State == csiclient.MountWorks && len(m.Targets) > 0 {
			mount := f.Command(slices.Concat([]string{"volume", "mount", m.Volume.Name, m.Targets[0]}, m.Flags)...)
			list = append(list, admin.OutdatedMountCheck(fmt.Sprintf("volume %q at %s", m.Volume.Name, strings.Join(m.Targets, ", ")),
				fmt.Sprintf("run `%s`, then `%s`", f.Command("volume", "umount", m.Volume.Name), mount)))
		}
	}
	return list
}

// upgradeChecks reports the daemons of a single machine that were started before the installed Ceph.
func (f Facts) upgradeChecks() []health.Check {
	if len(f.Outdated) == 0 {
		return nil
	}
	return []health.Check{{
		Code: string(codes.UpgradePending), Severity: health.Warn,
		Message: "these daemons do not run the installed Ceph yet: " + strings.Join(f.Outdated, ", "),
		Action:  fmt.Sprintf("unmount the volumes, then run `%s` and `%s`", f.Command("down"), f.Command("up")),
	}}
}

// filesystemChecks reports a CephFS that was removed or taken down. Ceph has no health check for either.
func (f Facts) filesystemChecks() []health.Check {
	pool, _ := f.Observed.OSDMap.Pool(config.PoolMeta)
	_, isReported := f.Observed.Status.Health.Checks["MDS_ALL_DOWN"]
	if f.Client != nil || f.State != statusapi.StateUp || f.Observed.Stale() || pool.Applications["cephfs"]["metadata"] != config.Filesystem ||
		len(f.Observed.Status.FSMap.ByRank) > 0 || isReported {
		return nil
	}
	return []health.Check{{
		Code: string(codes.MDSDown), Severity: health.Err, Message: "the CephFS file system was removed or taken down",
		Action: fmt.Sprintf("after `ceph fs rm`, wait: Holdfast recreates it from its pools within four minutes (docs/guides/volumes.md). "+
			"Otherwise run `%s`", f.Command("ceph", "fs", "set", config.Filesystem, "down", "false")),
	}}
}

// mdsAction returns advice if CephFS works, but lacks servers for further ranks.
func (f Facts) mdsAction() string {
	checks := f.Observed.Status.Health.Checks
	_, lacksServers := checks["MDS_UP_LESS_THAN_MAX"]
	for name := range checks {
		lacksServers = lacksServers && (name == "MDS_UP_LESS_THAN_MAX" || codes.OfCeph(name) != codes.MDSDown)
	}
	if !lacksServers || !f.Observed.Status.HasActiveMDS() || f.Observed.Status.HasSilentMDS() {
		return ""
	}
	return fmt.Sprintf("CephFS works, but max_mds is higher than the number of running metadata servers: if none is expected back, run `%s`",
		f.Command("ceph", "fs", "set", config.Filesystem, "max_mds", "1"))
}

// stableSeconds is the uptime from which a daemon that has exited several times counts as running again.
const stableSeconds = 30

// crashLoopCheck reports a daemon that has exited several times.
func (f Facts) crashLoopCheck(d statusapi.Daemon) health.Check {
	c := health.Check{
		Code: string(codes.DaemonCrashloop), Severity: health.Warn, Action: f.logHint(d.Name + ".out"), Subjects: []string{d.Name},
		Message: fmt.Sprintf("%s exited %d times (%s)", d.Name, d.Restarts, d.LastExit), SelfClearing: d.Uptime >= stableSeconds,
	}
	if c.SelfClearing {
		c.Action = d.Name + " is running again. If it keeps running, this warning clears within ten minutes; for the cause, " + c.Action
	} else if kind, _, _ := strings.Cut(d.Name, "."); slices.Contains([]config.Kind{config.OSD, config.MDS, config.Mgr}, config.Kind(kind)) {
		c.Action += ". " + installation.ChangedOptionHint(f.Dir)
	}
	return c
}

// unavailableAction returns advice only if every OSD that is down has a dead disk, because a restart cannot help then.
func (f Facts) unavailableAction() string {
	var disks []string
	for _, id := range f.Observed.DownOSDs() {
		i := slices.IndexFunc(f.Observed.Dead, func(d installation.DeadDisk) bool { return d.OSD == id })
		if i < 0 {
			return ""
		}
		disks = append(disks, f.Observed.Dead[i].Label.String())
	}
	if len(disks) == 0 {
		return ""
	}
	return "bring back what you can, because a new disk does not have the data: " + strings.Join(disks, ", ")
}

// osdDownAction returns the advice for an OSD that is down, which depends on who restarts the OSD.
func (f Facts) osdDownAction() string {
	switch {
	case slices.ContainsFunc(f.Observed.Dead, func(d installation.DeadDisk) bool { return !d.Running }):
		return "see " + string(codes.OSDDiskDead)
	case f.NoAgent:
		return fmt.Sprintf("OSDs that were added after the cluster was created are started by the agent, but no agent is running: run `%s`, "+
			"then `%s`",
			f.Command("down"), f.Command("up", "--agent"))
	}
	name := "osd.ID"
	if i := slices.IndexFunc(f.Observed.OSDMap.OSDs, func(osd installation.OSDEntry) bool { return !installation.IsUp(osd) }); i >= 0 {
		name = config.OSDRef(f.Observed.OSDMap.OSDs[i].ID).Name()
	}
	if slices.Contains(f.AbsentOSDs, name) {
		return fmt.Sprintf("%s is not on this machine. If you have its disk, connect it and run `%s`. Otherwise replace it: run `%s`, and "+
			"when the data is safe, `%s`", name, f.Command("osd", "adopt", "DISK", "--yes"), f.Command("osd", "prepare", "NEWDISK", "--yes"),
			f.Command("osd", "remove", strings.TrimPrefix(name, "osd."), "--yes"))
	}
	if slices.Contains(f.Looping, name) &&
		slices.ContainsFunc(f.Daemons, func(d statusapi.Daemon) bool { return d.Name == name && d.Uptime < stableSeconds }) {
		return fmt.Sprintf("%s has exited several times: %s", name, f.logHint(name+".log"))
	}
	if i := slices.IndexFunc(f.Daemons, func(d statusapi.Daemon) bool { return d.Name == name && d.PID > 0 }); i >= 0 {
		return fmt.Sprintf("%s is running, but is still starting or is hung: %s. If it is hung, run `kill -9 %d`, and it will be restarted",
			name, f.logHint(name+".log"), f.Daemons[i].PID)
	}
	return fmt.Sprintf("%s will be restarted automatically; if it stays down, %s", name, f.logHint(name+".log"))
}

// Command returns a CLI command line that addresses this cluster.
func (f Facts) Command(words ...string) string { return datadir.Command(f.Dir, words...) }

// fullVolumeChecks reports the mounted volumes whose file systems are running out of space or inodes.
func (f Facts) fullVolumeChecks() (list []health.Check) {
	for _, m := range f.Mounts {
		if m.State == csiclient.MountWorks {
			list = append(list, f.SpaceChecks(m.Volume, "at "+strings.Join(m.Targets, ", "))...)
		}
	}
	return list
}

// SpaceChecks reports a volume that is nearly full.
func (f Facts) SpaceChecks(v csiclient.Volume, where string) []health.Check {
	if v.Space == nil || !v.Space.IsNearFull() {
		return nil
	}
	code, state := codes.VolumeNearFull, "nearly full"
	if v.Space.IsFull() {
		code, state = codes.VolumeFull, "full"
	}
	return []health.Check{{
		Code: string(code), Severity: health.Warn, Message: fmt.Sprintf("volume %q %s is %s: %s", v.Name, where, state, v.Space),
		Action: fmt.Sprintf("delete files, or run `%s`", f.Command("volume", "expand", v.Name, "NEWSIZE")), Subjects: subjectOf(v),
	}}
}
