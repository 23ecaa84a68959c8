package supervisor

import (
	"fmt"
	"slices"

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
)

// facts holds the input of the checks and the verdict, which are pure functions.
type facts struct {
	observed            observation
	err                 error // the error of the last poll
	startupErr          error // the error of the last bring-up
	state               string
	dir                 string
	daemons             []statusapi.Daemon
	looping             []string
	unresponsiveSockets []string // CSI sockets that do not respond
	orphans             orphanCounts
	probe               health.Probe
	mounts              []mounts.Status
	cached              []health.Check // see mounts.PageCache
	repairs             []health.Check // see rollout.Upkeep
	noAgent             bool           // OSDs need the agent, and none responds
	absentOSDs          []string       // the names of the OSDs that are down and have no directory here
	outdated            []string       // the daemons of a single machine that run a replaced program
	whySmallCaches      string         // see sizing.Machine
	smallCaches         []string       // see optionWatch
	lostAddress         string         // the cluster's address, if the machine no longer has it

	client   *clientfile.File    // nil unless this machine is a client
	machines *statusapi.Machines // nil unless this machine is a member

	holds       map[int]osdhold.Hold // by the OSD's ID
	others      members.Problems
	maintenance admin.Maintenance

	certificates []health.Check
	hung         []health.Check
	rotation     []health.Check
	network      []health.Check
	unfinalized  []health.Check
	backups      []health.Check
	mirrors      []health.Check
	shares       []health.Check
	unexported   unexported
	locked       []volumeapi.Record // encrypted volumes and snapshots that the stored keys do not open
	lockedErr    error              // why the list of locked volumes may be incomplete
	undelivered  []health.Check     // the checks for failing notification targets
}

// Below these thresholds, the host's file system is considered short of space.
const (
	hostNearFull = 2 * storage.GiB
	hostFull     = 512 * storage.MiB
)

// report evaluates the cluster's health from Ceph's checks and the supervisor's own.
func (f facts) report() admin.Report {
	return admin.Evidence{
		Snapshot: f.observed.Snapshot, Err: f.err, Probe: f.probe, Starting: f.state != statusapi.StateUp, Client: f.client != nil,
		Causes:  slices.Concat(f.machineChecks(), f.others.Causes),
		Effects: slices.Concat(f.volumeChecks(), f.shares, f.backups, f.mirrors, f.undelivered, f.others.Effects, f.reserveChecks()),
		Absent:  f.absentMachines(), Maintenance: f.maintenance, Action: f.action,
	}.Report()
}

// machineChecks returns the checks of this machine's processes and disks.
func (f facts) machineChecks() (list []health.Check) {
	add := func(code codes.Code, severity health.Level, action, format string, args ...any) {
		list = append(list, health.Check{Code: string(code), Severity: severity, Message: fmt.Sprintf(format, args...), Action: action})
	}
	if f.isHostFull() { // first, because it causes the others
		list = f.hostSpaceChecks()
	}
	if f.lostAddress != "" {
		add(codes.AddressLost, health.Err, f.lostAddressAction(), "the cluster uses %s, which is no longer an address of this machine",
			f.lostAddress)
	}
	if f.startupErr != nil {
		add(codes.UpIncomplete, health.Warn, "fix the cause given in the message; the step is retried automatically",
			"startup is stuck: %v", f.startupErr)
	} else if f.state == statusapi.StateStarting && f.client == nil && !f.observed.At.IsZero() && len(f.observed.OSDMap.Pools) == 0 {
		add(codes.DataUnknown, health.Warn, "wait until the startup has finished", "the cluster has no pools for a test write yet")
	}
	list = slices.Concat(list, f.memberChecks(), f.upgradeChecks(), f.unfinalized, f.deadDiskChecks(), f.holdChecks(), f.filesystemChecks())
	for _, d := range f.daemons {
		switch {
		case f.hasDeadDisk(d.Name): // the restarts are only a consequence of the dead disk
		case slices.Contains(f.looping, d.Name):
			list = append(list, f.crashLoopCheck(d))
		case d.State == statusapi.DaemonBackoff && f.state != statusapi.StateStopping:
			add(codes.DaemonDown, health.Warn, "it will be restarted automatically; "+f.logHint(d.Name+".out"), "%s exited: %s",
				d.Name, d.LastExit)
			list[len(list)-1].Subjects = []string{d.Name}
		}
	}
	list = slices.Concat(list, f.hung, f.repairs)
	for _, socket := range f.unresponsiveSockets {
		add(codes.CSIDown, health.Warn, f.logHint("csi.out"), "no CSI service responds on %s", socket)
	}
	list = slices.Concat(list, f.orphanChecks(), f.lockedChecks(), f.exportChecks(), f.rotation, f.network, f.memoryChecks(), f.certificates)
	if !f.isHostFull() {
		list = append(list, f.hostSpaceChecks()...)
	}
	return list
}

// isHostFull reports whether daemons may have exited for lack of space. A client stores no data in its directory.
func (f facts) isHostFull() bool {
	return f.observed.knowsHostFree && f.client == nil && f.observed.hostFree < hostFull
}

// hostFullAction is the advice for every problem that a full file system causes.
func (f facts) hostFullAction() string {
	return fmt.Sprintf("free up space on the file system of %s immediately; daemons that have exited then start again", f.dir)
}

func (f facts) hostSpaceChecks() []health.Check {
	c := health.Check{Message: fmt.Sprintf("the file system of %s has %s left", f.dir, f.observed.hostFree)}
	switch {
	case f.isHostFull():
		c.Code, c.Severity, c.Action = string(codes.HostFull), health.Err, f.hostFullAction()
	case f.observed.knowsHostFree && f.client == nil && f.observed.hostFree < hostNearFull:
		c.Code, c.Severity, c.Action = string(codes.HostNearFull), health.Warn, "free up space on that file system"
	default:
		return nil
	}
	return []health.Check{c}
}

func (f facts) orphanChecks() (list []health.Check) {
	list = admin.LostVolumeChecks(f.orphans.lost, f.command("volume", "orphans"))
	if n := f.orphans.all - f.orphans.lost; n > 0 {
		list = append(list, health.Check{
			Code: string(codes.VolumeOrphans), Severity: health.Info, Action: f.command("volume", "orphans"),
			Message: fmt.Sprintf("%d orphans were found: unused or incomplete images, subvolumes, snapshots or volume records", n),
		})
	}
	return list
}

func (f facts) logHint(log string) string { return "read " + f.dir + "/log/" + log }

// action returns the recommended action for the health codes that need different advice on a single machine.
func (f facts) action(code codes.Code) string {
	if f.client != nil {
		return f.clientAction(code)
	}
	if code == codes.MonUnreachable && f.isHostFull() && f.lostAddress == "" {
		return f.hostFullAction()
	}
	if action := f.memberAction(code); action != "" {
		return action
	}
	switch code {
	case codes.MonUnreachable:
		if f.lostAddress != "" {
			return f.lostAddressAction()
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
