// Package verdict turns the facts that the supervisor has collected into health checks and the status. It starts nothing, and changes
// nothing.
package verdict

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/osdhold"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/clientfile"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

//holdfast:checks one-machine members

// LostAddressAction tells the user how to continue without the cluster's address.
func (f Facts) LostAddressAction() string {
	return fmt.Sprintf("give the machine that address again, or move the cluster: run `%s`, then `%s`",
		f.Command("down"), f.Command("up", "--ceph-addr", "NEWADDRESS"))
}

// clientAction returns the next step for a fault of the cluster, as seen from a client.
func (f Facts) clientAction(code codes.Code) string {
	if code == codes.MonUnreachable {
		return installation.ConnectAction(*f.Client, f.Err)
	}
	return "run `holdfast status` on the cluster's machine; if it reports no fault, check the network and the firewall between the machines"
}

// exportChecks warns of encrypted data without an export. Backup targets only get a reminder, because the user has seen their passwords.
func (f Facts) exportChecks() []health.Check {
	var losses []string
	severity := health.Info
	if u := f.UnexportedKeys; u.HasEncryptedData() {
		severity = health.Warn
		losses = append(losses, fmt.Sprintf("encrypted data (volumes and snapshots: %d, OSDs: %d)", u.Volumes, u.OSDs))
	}
	if f.UnexportedKeys.Targets > 0 {
		losses = append(losses, "the settings and passwords of the backup targets")
	}
	if why := f.UnexportedKeys.WhyNotCopied; why != "" && len(losses) == 0 {
		return append([]health.Check{{
			Code: string(codes.KeysNotExported), Severity: health.Info,
			Message: "the settings cannot be copied to the OSDs, so a rescue would lose their latest changes: " + why,
			Action:  "resolve the other problems; the copy is retried",
		}}, f.savedChecks()...)
	}
	if len(losses) == 0 {
		return f.savedChecks()
	}
	return append([]health.Check{{
		Code: string(codes.KeysNotExported), Severity: severity,
		Message: "the keys have not been exported, so you would lose " + strings.Join(losses, " and ") + " with the data directory",
		Action:  fmt.Sprintf("run `%s`, and store the file on another machine", f.Command("keys", "export", "FILE")),
	}}, f.savedChecks()...)
}

// ErrKeysUntested stands for the result of the test of the volumes' keys until there is one.
var ErrKeysUntested = errors.New("the test is running")

// LockedChecks reports the volumes that do not open. A user who keeps a volume's passphrase elsewhere on purpose can dismiss the warning.
func (f Facts) LockedChecks() []health.Check {
	switch {
	case len(f.Locked) > 0:
	case f.LockedErr == nil:
		return nil
	case errors.Is(f.LockedErr, ErrKeysUntested):
		return []health.Check{{
			Code: string(codes.KeysMissing), Severity: health.Info,
			Message: "it is not known yet whether the cluster's keys open all encrypted volumes",
			Action:  "wait for the test to finish; keep all earlier key exports",
		}}
	default:
		return []health.Check{{
			Code: string(codes.KeysMissing), Severity: health.Info,
			Message: fmt.Sprintf("it is unknown whether the cluster's keys open all encrypted volumes (%v)", f.LockedErr),
			Action: "fix that error and wait for the next automatic check; keep all earlier key exports; to skip the check, delete " +
				installation.UnverifiedPath(f.Dir),
		}}
	}
	return []health.Check{{
		Code: string(codes.KeysMissing), Severity: health.Warn, Count: len(f.Locked),
		Message: fmt.Sprintf("the cluster's keys do not open encrypted data (volumes and snapshots: %d, such as %q)",
			len(f.Locked), f.Locked[0].Name),
		Action: fmt.Sprintf("find the key export from before the keys were lost, run `%s`, then `%s`; to dismiss this warning, delete %s",
			f.Command("down"), f.Command("rescue", "--keys", "FILE", "--dry-run"), installation.UnverifiedPath(f.Dir)),
	}}
}

// openVolumeChecks reports the mounted volumes that have the unsafe defaults of older versions.
func (f Facts) openVolumeChecks() (list []health.Check) {
	for _, m := range f.Mounts {
		if m.State != csiclient.MountWorks || len(m.Targets) == 0 {
			continue
		}
		add := func(problem, action string) {
			list = append(list, health.Check{
				Code: string(codes.VolumeOpen), Severity: health.Info, Action: action,
				Message: fmt.Sprintf("volume %q at %s: %s; %s", m.Volume.Name, m.Targets[0], problem, action),
			})
		}
		if m.IsOpenToAll {
			add("every local account can delete the files in its root",
				fmt.Sprintf("run `chmod o-w %[1]s`; if other accounts or NFS clients create files there, run `chmod +t %[1]s`",
					shell.Quote(m.Targets[0])))
		}
		if m.HasUnrequestedSetuid {
			mount := f.Command(slices.Concat([]string{"volume", "mount", m.Volume.Name, m.Targets[0]}, m.Flags)...)
			add("setuid programs and device files take effect, whoever has written them",
				fmt.Sprintf("run `%s`, then `%s`; if they are needed, run only `%[2]s --allow-setuid`",
					f.Command("volume", "umount", m.Volume.Name), mount))
		}
	}
	return list
}

// memoryChecks reports a machine whose OSDs are slower than their disks allow.
func (f Facts) memoryChecks() []health.Check {
	c := health.Check{Code: string(codes.MemoryLow), Severity: health.Info}
	switch {
	case f.WhySmallCaches != "":
		c.Message = "the OSDs start with small caches: " + f.WhySmallCaches
		c.Action = "add memory, or give Ceph more of it with `" + f.Command("up", "--memory", "SIZE") + "`"
	case len(f.SmallCaches) > 0:
		c.Message = "there is enough memory now, but these OSDs have started with small caches: " + strings.Join(f.SmallCaches, ", ")
		c.Action = fmt.Sprintf("when it suits you, restart this machine's daemons: run `%s`, then `%s`", f.Command("down"), f.Command("up"))
	default:
		return nil
	}
	return []health.Check{c}
}

// RestoreFileCommand returns the command that puts the deleted file of an OSD back.
func (f Facts) RestoreFileCommand(osd int) string {
	return f.Command("osd", "restore-file", strconv.Itoa(osd))
}

func (f Facts) reserveChecks() []health.Check {
	return f.Observed.ReserveChecks(func(wanted admin.Ratios) string {
		return fmt.Sprintf("run `%s`, which takes effect once all OSDs are less than %.0f %% full",
			f.Command("ceph", "--", "config-key", "set", admin.ReserveKey, admin.ReserveOn), 100*wanted.NearFull)
	})
}

func (f Facts) savedChecks() []health.Check {
	if f.UnexportedKeys.Unconfirmed == "" {
		return nil
	}
	return []health.Check{{
		Code: string(codes.SecretsNotSaved), Severity: health.Info,
		Message: "not confirmed as stored elsewhere, in case of a fire or a theft: " + f.UnexportedKeys.Unconfirmed,
		Action:  fmt.Sprintf("store them outside of this building, then run `%s`", f.Command("keys", "confirm")),
	}}
}

// Facts holds the input of the checks and the verdict, which are pure functions.
type Facts struct {
	Observed            Observation
	Err                 error // the error of the last poll
	StartupErr          error // the error of the last bring-up
	State               string
	Dir                 string
	Daemons             []statusapi.Daemon
	Looping             []string
	UnresponsiveSockets []string // CSI sockets that do not respond
	Orphans             OrphanCounts
	Probe               health.Probe
	Mounts              []mounts.Status
	Cached              []health.Check // see mounts.PageCache
	KMSErr              error          // why kms.json cannot be used
	Repairs             []health.Check // see rollout.Upkeep
	NoAgent             bool           // OSDs need the agent, and none responds
	AbsentOSDs          []string       // the names of the OSDs that are down and have no directory here
	Outdated            []string       // the daemons of a single machine that run a replaced program
	WhySmallCaches      string         // see sizing.Machine
	SmallCaches         []string       // see optionWatch
	LostAddress         string         // the cluster's address, if the machine no longer has it

	Client   *clientfile.File    // nil unless this machine is a client
	Machines *statusapi.Machines // nil unless this machine is a member

	Holds       map[int]osdhold.Hold // by the OSD's ID
	Others      members.Problems
	Maintenance admin.Maintenance

	Certificates   []health.Check
	Hung           []health.Check
	Rotation       []health.Check
	Network        []health.Check
	Unfinalized    []health.Check
	Versions       []health.Check
	Backups        []health.Check
	Mirrors        []health.Check
	Shares         []health.Check
	UnexportedKeys UnexportedKeys
	Locked         []volumeapi.Record // encrypted volumes and snapshots that the stored keys do not open
	LockedErr      error              // why the list of locked volumes may be incomplete
	Undelivered    []health.Check     // the checks for failing notification targets
}

// Below these thresholds, the host's file system is considered short of space.
const (
	hostNearFull = 2 * storage.GiB
	hostFull     = 512 * storage.MiB
)

// Report evaluates the cluster's health from Ceph's checks and the supervisor's own.
func (f Facts) Report() admin.Report {
	return admin.Evidence{
		Snapshot: f.Observed.Snapshot, Err: f.Err, Probe: f.Probe, Starting: f.State != statusapi.StateUp, Client: f.Client != nil,
		Causes:  slices.Concat(f.MachineChecks(), f.Others.Causes),
		Effects: slices.Concat(f.VolumeChecks(), f.Shares, f.Backups, f.Mirrors, f.Undelivered, f.Others.Effects, f.reserveChecks()),
		Absent:  f.absentMachines(), Maintenance: f.Maintenance, Action: f.action,
	}.Report()
}

// MachineChecks returns the checks of this machine's processes and disks.
func (f Facts) MachineChecks() (list []health.Check) {
	add := func(code codes.Code, severity health.Level, action, format string, args ...any) {
		list = append(list, health.Check{Code: string(code), Severity: severity, Message: fmt.Sprintf(format, args...), Action: action})
	}
	if f.isHostFull() { // first, because it causes the others
		list = f.hostSpaceChecks()
	}
	if f.LostAddress != "" {
		add(codes.AddressLost, health.Err, f.LostAddressAction(), "the cluster uses %s, which is no longer an address of this machine",
			f.LostAddress)
	}
	if f.StartupErr != nil {
		add(codes.UpIncomplete, health.Warn, "fix the cause given in the message; the step is retried automatically",
			"startup is stuck: %v", f.StartupErr)
	} else if f.State == statusapi.StateStarting && f.Client == nil && !f.Observed.At.IsZero() && len(f.Observed.OSDMap.Pools) == 0 {
		add(codes.DataUnknown, health.Warn, "wait until the startup has finished", "the cluster has no pools for a test write yet")
	}
	list = slices.Concat(list, f.memberChecks(), f.upgradeChecks(), f.Unfinalized, f.Versions, f.deadDiskChecks(), f.holdChecks(),
		f.filesystemChecks())
	for _, d := range f.Daemons {
		switch {
		case f.hasDeadDisk(d.Name): // the restarts are only a consequence of the dead disk
		case slices.Contains(f.Looping, d.Name):
			list = append(list, f.crashLoopCheck(d))
		case d.State == statusapi.DaemonBackoff && f.State != statusapi.StateStopping:
			add(codes.DaemonDown, health.Warn, "it will be restarted automatically; "+f.logHint(d.Name+".out"), "%s exited: %s",
				d.Name, d.LastExit)
			list[len(list)-1].Subjects = []string{d.Name}
		}
	}
	list = slices.Concat(list, f.Hung, f.Repairs)
	for _, socket := range f.UnresponsiveSockets {
		add(codes.CSIDown, health.Warn, f.logHint("csi.out"), "no CSI service responds on %s", socket)
	}
	list = slices.Concat(list, f.orphanChecks(), f.LockedChecks(), f.exportChecks(), f.Rotation, f.Network, f.memoryChecks(), f.Certificates)
	if !f.isHostFull() {
		list = append(list, f.hostSpaceChecks()...)
	}
	return list
}

// isHostFull reports whether daemons may have exited for lack of space. A client stores no data in its directory.
func (f Facts) isHostFull() bool {
	return f.Observed.KnowsHostFree && f.Client == nil && f.Observed.HostFree < hostFull
}

// hostFullAction is the advice for every problem that a full file system causes.
func (f Facts) hostFullAction() string {
	return fmt.Sprintf("free up space on the file system of %s immediately; daemons that have exited then start again", f.Dir)
}

func (f Facts) hostSpaceChecks() []health.Check {
	c := health.Check{Message: fmt.Sprintf("the file system of %s has %s left", f.Dir, f.Observed.HostFree)}
	switch {
	case f.isHostFull():
		c.Code, c.Severity, c.Action = string(codes.HostFull), health.Err, f.hostFullAction()
	case f.Observed.KnowsHostFree && f.Client == nil && f.Observed.HostFree < hostNearFull:
		c.Code, c.Severity, c.Action = string(codes.HostNearFull), health.Warn, "free up space on that file system"
	default:
		return nil
	}
	return []health.Check{c}
}

func (f Facts) orphanChecks() (list []health.Check) {
	list = admin.LostVolumeChecks(f.Orphans.Lost, f.Command("volume", "orphans"))
	if n := f.Orphans.All - f.Orphans.Lost; n > 0 {
		list = append(list, health.Check{
			Code: string(codes.VolumeOrphans), Severity: health.Info, Action: f.Command("volume", "orphans"),
			Message: fmt.Sprintf("%d orphans were found: unused or incomplete images, subvolumes, snapshots or volume records", n),
		})
	}
	return list
}

func (f Facts) logHint(log string) string { return "read " + f.Dir + "/log/" + log }

// action returns the recommended action for the health codes that need different advice on a single machine.
func (f Facts) action(code codes.Code) string {
	if f.Client != nil {
		return f.clientAction(code)
	}
	if code == codes.MonUnreachable && f.isHostFull() && f.LostAddress == "" {
		return f.hostFullAction()
	}
	if action := f.memberAction(code); action != "" {
		return action
	}
	switch code {
	case codes.MonUnreachable:
		if f.LostAddress != "" {
			return f.LostAddressAction()
		}
		return "wait for the monitors to come up; " + f.logHint("mon.a.log")
	case codes.OSDDown:
		return f.osdDownAction()
	case codes.MDSDown:
		return f.mdsAction()
	case codes.DataUnavailable:
		return f.unavailableAction()
	case codes.DataDegraded:
		return "Ceph restores the missing copies by itself, and first waits ten minutes for any OSD that is down; " +
			"`holdfast status -w` shows the progress"
	case codes.PoolFull:
		return "delete volumes, or delete files and run `holdfast volume reclaim NAME --full`; for details, see `holdfast explain " +
			shell.Quote(string(code)) + "`"
	default:
		return ""
	}
}
