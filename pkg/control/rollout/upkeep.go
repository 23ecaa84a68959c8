package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health"
)

const (
	// upkeepInterval is the pause between two checks that need a command of their own. It is long because the monitors log each command.
	upkeepInterval = time.Minute
	// dutyTimeout limits a duty that only sends commands.
	dutyTimeout = 15 * time.Second
	// filesystemGrace is how long a removed file system may be missing, so that an administrator can recreate it by Ceph's procedure.
	filesystemGrace = 2 * time.Minute
)

// Duty is one of the recurring repairs. Its value completes "could not".
type Duty string

// The duties.
const (
	RepeerLaggyPGs      Duty = "repeer laggy PGs"
	FailOverRanks       Duty = "find a metadata server for a rank of CephFS"
	ResetFullRatio      Duty = "restore the full ratio"
	FitReserve          Duty = "fit the full ratios to the cluster's size"
	StopDeferredWrites  Duty = "turn off the deferred writes of an OSD whose database has spilled over"
	RepairDamage        Duty = "repair the damage that a scrub has found"
	ReserveSnapshots    Duty = "reserve snapshots for backups and mirrors"
	ProtectFuseClients  Duty = "configure the MDS for ceph-fuse"
	RecreateFilesystem  Duty = "recreate the removed file system"
	RestartStuckMonitor Duty = "restart the monitor with a stuck operation"
	CompleteUpgrade     Duty = "finish the upgrade"
)

// duties is the list of recurring repairs for every kind of cluster.
var duties = []struct {
	Duty

	isUrgent bool // clients wait until it is done
	run      func(*Upkeep, context.Context, Round) error
}{
	{RepeerLaggyPGs, true, (*Upkeep).repeerLaggyPGs},
	{FailOverRanks, true, (*Upkeep).failOverRanks},
	{ResetFullRatio, false, (*Upkeep).resetFullRatio},
	{FitReserve, false, (*Upkeep).fitReserve},
	{StopDeferredWrites, false, (*Upkeep).stopDeferredWrites},
	{ReserveSnapshots, false, (*Upkeep).reserveSnapshots},
	{ProtectFuseClients, false, (*Upkeep).protectFuseClients},
	{RecreateFilesystem, false, (*Upkeep).recreateFilesystem},
	{RestartStuckMonitor, false, (*Upkeep).restartStuckMonitor},
	{CompleteUpgrade, false, (*Upkeep).completeUpgrade},
	{RepairDamage, false, (*Upkeep).repairDamage},
}

// UpkeepRuntime runs the daemons of a cluster.
type UpkeepRuntime interface {
	// Rollout describes the daemons now, as input for an upgrade. It returns fault.Busy while they must not be disturbed, for example
	// because a machine is in maintenance.
	Rollout(ctx context.Context) (Rollout, error)
	// RestartMonitor restarts a monitor at once, or returns ErrNotNow.
	RestartMonitor(ctx context.Context, monitor decide.Daemon) error
}

// ErrNotNow means that the runtime has not tried to restart a daemon.
var ErrNotNow = errors.New("the restart must wait")

// Round is the input of one run of an Upkeep.
type Round struct {
	Ceph    ceph.Cluster
	Seen    admin.Snapshot
	Runtime UpkeepRuntime // not needed by RunUrgent
	// Target is the version that the daemons should run. An upgrade is checked until it is complete, and again when Target has changed.
	Target config.Version
}

// Upkeep does the recurring repairs of one cluster. The caller has the timer. RunUrgent and Run may overlap with each other, but not with
// themselves.
type Upkeep struct {
	Log *slog.Logger
	// Omitted has the reason for each duty that the caller leaves out.
	Omitted map[Duty]string
	// Filesystem is the file system that is recreated after `ceph fs rm`.
	Filesystem admin.Filesystem
	// IsOnlyMachine is set if no command that was started before this process can still be running.
	IsOnlyMachine bool

	laggy    admin.LaggyRepair
	hasLaggy atomic.Bool
	ranks    admin.RankFailover
	damage   admin.ScrubRepair

	ratioChecked      time.Time
	reserveChecked    time.Time
	spilloverChecked  time.Time
	damageChecked     time.Time
	repliesChecked    time.Time
	hasDurableReplies bool
	hasSnapshotRoom   bool
	filesystemChecked time.Time
	filesystemMissing time.Time // zero while it exists
	filesystemFailure error     // of the last attempt to recreate it
	stuck             StuckMonitor
	stuckReason       string // why the last run could not restart a stuck monitor
	finished          atomic.Pointer[config.Version]
	upgradeWaits      atomic.Pointer[string]
}

// RunUrgent does the repairs that clients wait for. The caller runs it after each observation.
func (u *Upkeep) RunUrgent(ctx context.Context, round Round) error { return u.run(ctx, round, true) }

// Run does the other repairs. The caller runs it at least once a minute.
func (u *Upkeep) Run(ctx context.Context, round Round) error { return u.run(ctx, round, false) }

func (u *Upkeep) run(ctx context.Context, round Round, urgent bool) (failed error) {
	for _, d := range duties {
		if d.isUrgent != urgent || u.Omitted[d.Duty] != "" {
			continue
		}
		if err := d.run(u, ctx, round); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", d.Duty, err))
		}
	}
	return failed
}

// NeedsObservations reports whether the caller must keep observing the cluster often, because PGs are laggy.
func (u *Upkeep) NeedsObservations() bool { return u.hasLaggy.Load() }

// Suspend is called in place of RunUrgent while another process does the repairs.
func (u *Upkeep) Suspend() {
	u.laggy = admin.LaggyRepair{}
	u.hasLaggy.Store(false)
	u.RecheckUpgrade()
}

// RecheckUpgrade makes the next Run check for an unfinished upgrade, even if the target has not changed.
func (u *Upkeep) RecheckUpgrade() { u.finished.Store(nil) }

// HasFinished reports whether the upgrade to a version was found complete.
func (u *Upkeep) HasFinished(target config.Version) bool {
	finished := u.finished.Load()
	return finished != nil && *finished == target
}

// WhyUnfinished returns what the finalization of an upgrade last had to wait for, or "".
func (u *Upkeep) WhyUnfinished() string { return *cmp.Or(u.upgradeWaits.Load(), new(string)) }

func (u *Upkeep) repeerLaggyPGs(ctx context.Context, round Round) error {
	check, err := u.laggy.Run(ctx, round.Ceph, round.Seen)
	check.Log(u.Log)
	u.hasLaggy.Store(u.laggy.Waiting())
	return err
}

func (u *Upkeep) failOverRanks(ctx context.Context, round Round) error {
	servers, err := u.ranks.Run(ctx, round.Ceph, round.Seen)
	if len(servers) > 0 {
		u.Log.Warn("restarted standby-replay servers, so that they take over ranks without a server", "servers", servers)
	}
	return err
}

// resetFullRatio undoes the change of a killed `volume reclaim --full`, when the command's time limit has expired.
func (u *Upkeep) resetFullRatio(ctx context.Context, round Round) error {
	if time.Since(u.ratioChecked) < upkeepInterval {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, dutyTimeout)
	defer cancel()
	ratio, err := admin.RestoreFullRatio(ctx, round.Ceph, u.IsOnlyMachine && u.ratioChecked.IsZero())
	if err != nil {
		return err
	}
	u.ratioChecked = time.Now()
	if ratio > 0 {
		u.Log.Info("restored the full ratio", "ratio", ratio)
	}
	return nil
}

func (u *Upkeep) fitReserve(ctx context.Context, round Round) error {
	if time.Since(u.reserveChecked) < upkeepInterval {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, dutyTimeout)
	defer cancel()
	ratio, err := admin.FollowReserve(ctx, round.Ceph, round.Seen)
	if err != nil {
		return err
	}
	u.reserveChecked = time.Now()
	if ratio > 0 {
		u.Log.Info("changed the full ratio to fit the cluster's size", "ratio", ratio)
	}
	return nil
}

func (u *Upkeep) stopDeferredWrites(ctx context.Context, round Round) error {
	if time.Since(u.spilloverChecked) < upkeepInterval {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, dutyTimeout)
	defer cancel()
	osds, err := admin.StopDeferredWrites(ctx, round.Ceph, round.Seen)
	u.spilloverChecked = time.Now()
	if len(osds) > 0 {
		u.Log.Warn("turned off deferred writes, because the database has spilled over", "osds", osds)
	}
	return err
}

// Checks reports the repairs that the user should know of.
func (u *Upkeep) Checks() []health.Check { return u.damage.Checks() }

func (u *Upkeep) repairDamage(ctx context.Context, round Round) error {
	if time.Since(u.damageChecked) < dutyTimeout {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, dutyTimeout)
	defer cancel()
	pgs, err := u.damage.Run(ctx, round.Ceph, round.Seen)
	u.damageChecked = time.Now()
	if len(pgs) > 0 {
		u.Log.Warn("started to repair copies that a scrub could not read", "pgs", pgs)
	}
	return err
}

func (u *Upkeep) reserveSnapshots(ctx context.Context, round Round) error {
	if u.hasSnapshotRoom || !round.Seen.Status.HasActiveMDS() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, dutyTimeout)
	defer cancel()
	err := admin.EnsureSnapshotReserve(ctx, round.Ceph)
	u.hasSnapshotRoom = err == nil
	return err
}

// recreateFilesystem gives the monitors a removed file system back. Its pools still contain the files.
func (u *Upkeep) recreateFilesystem(ctx context.Context, round Round) error {
	switch {
	case round.Seen.Status.HasActiveMDS():
		u.filesystemMissing, u.filesystemFailure = time.Time{}, nil
	case time.Since(u.filesystemChecked) >= upkeepInterval:
		err := u.checkFilesystem(ctx, round)
		u.filesystemChecked, u.filesystemFailure = time.Now(), nil
		if !u.filesystemMissing.IsZero() {
			u.filesystemFailure = err // the caller shows it until the next attempt
		}
		return err
	}
	return u.filesystemFailure
}

func (u *Upkeep) checkFilesystem(ctx context.Context, round Round) error {
	ctx, cancel := context.WithTimeout(ctx, dutyTimeout)
	defer cancel()
	switch isMissing, err := admin.NeedsFilesystemRecovery(ctx, round.Ceph, u.Filesystem); {
	case err != nil:
		return err
	case !isMissing:
		u.filesystemMissing = time.Time{}
		return nil
	case u.filesystemMissing.IsZero():
		u.filesystemMissing = time.Now()
		u.Log.Warn("the file system was removed; it will be recreated from its pools", logging.KeyName, u.Filesystem.Name, "in", filesystemGrace)
	}
	if time.Since(u.filesystemMissing) < filesystemGrace {
		return nil
	}
	if err := admin.EnsureFilesystem(ctx, round.Ceph, u.Filesystem); err != nil {
		return err
	}
	u.Log.Info("recreated the file system from its pools", logging.KeyName, u.Filesystem.Name)
	return admin.ExpectNoStandbys(ctx, round.Ceph, u.Filesystem.Name)
}

// completeUpgrade makes the changes to Ceph that an upgrade needs, even if reboots have restarted the daemons or a command was killed.
func (u *Upkeep) completeUpgrade(ctx context.Context, round Round) error {
	if u.HasFinished(round.Target) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, dutyTimeout)
	defer cancel()
	r, err := round.Runtime.Rollout(ctx)
	if errors.Is(err, fault.Busy) || err == nil && r.Target != round.Target { // the next round has the new target
		u.upgradeWaits.Store(nil)
		return nil
	} else if err != nil {
		return err
	}
	step, _ := r.Peek()
	if step.Kind != Admit {
		if len(r.Pending) > 0 { // the rollout reports its own reasons
			u.upgradeWaits.Store(nil)
			return nil
		}
		if isUnfinished, err := r.IsUnfinished(ctx); err != nil {
			return err
		} else if !isUnfinished {
			u.finished.Store(&round.Target)
			u.upgradeWaits.Store(nil)
			return nil
		}
		if step, err = r.Next(ctx); err != nil {
			return err
		}
	}
	if step.Kind != Wait {
		step.Reason = ""
	}
	if last := u.upgradeWaits.Swap(&step.Reason); step.Reason != "" && (last == nil || *last != step.Reason) {
		u.Log.Info("the upgrade is not finalized yet", "why", step.Reason)
	}
	note, err := r.Execute(ctx, step)
	if note != "" {
		u.Log.Info("finalized the upgrade", "text", note)
	}
	return err
}
