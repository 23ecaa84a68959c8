// Package membership is what a machine does as one of several: it invites and joins, follows the roster, and rescues a lost quorum.
package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/osdhold"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

const followRosterInterval = 500 * time.Millisecond

// RosterFollower starts and stops a member's daemons so that they match the roster. That needs no quorum, except to create a new daemon's
// key.
type RosterFollower struct {
	*installation.Installation
	Life      *installation.Lifecycle
	Processes *services.Processes
	Own       *OwnReport
	Issuer    *installation.Issuer
	CSI       *services.CSIConfig
	Access    *installation.CephAccess
	Children  *child.Table
	Keys      *services.KeyRenewal
	S3Host    *services.GatewayHost

	converging sync.Mutex     // serialises the starts and stops of daemons
	hasStarted bool           // startup has reached the daemons
	converged  roster.Version // the roster that the daemons match
	restored   string         // the rescue with which the coordinator was started
}

// FollowRoster applies each new roster until ctx is done. It stops the machine once the cluster has removed it. After `holdfast leave`, it
// also deletes the machine's keys and other files. A machine that was removed by force keeps them, because it may hold unique data.
func (f *RosterFollower) FollowRoster(ctx context.Context) {
	for pause, last := followRosterInterval, ""; wait.For(ctx, pause); {
		if f.WasRemoved() || slices.Contains(f.Roster().Revoked, f.Member.Cert.KeyHash()) {
			f.Tools.Log.Warn("the cluster has removed this machine; stopping its daemons", logging.KeyError, f.RecordRemoval())
			hasLeft := f.Member.HasLeft(f.Member.Cert.KeyHash())
			f.Life.RequestStop(supervisorapi.DownRequest{Force: true, Wipe: hasLeft && len(RescueCopies(f.Dir)) == 0})
			return
		}
		err := f.Converge(ctx, false)
		pause = followRosterInterval
		if err == nil || ctx.Err() != nil {
			last = ""
			continue
		}
		pause = members.PeerInterval
		if err.Error() != last {
			last = err.Error()
			f.Tools.Log.Warn("could not start or stop the daemons of this machine; will retry", logging.KeyError, err)
		}
	}
}

// Converge applies the roster, unless it has already been applied. It does nothing before the first call with start set.
func (f *RosterFollower) Converge(ctx context.Context, start bool) error {
	f.converging.Lock()
	defer f.converging.Unlock()
	r, me := f.Roster(), f.Self()
	if f.hasStarted = f.hasStarted || start; !f.hasStarted || !start && f.converged == r.Version {
		return nil
	}
	f.converged = roster.Version{}
	held := f.stopHeld(ctx) // first, because an OSD that loses its monitors looks for others
	if err := errors.Join(f.WriteConf(), f.Processes.StopUnlisted(ctx, r, me)); err != nil {
		return errors.Join(held, err)
	}
	files := f.writeMemberFiles(ctx) // Ceph's daemons do not need them
	var err error
	if me.Paused() {
		err = f.pause(ctx)
	} else {
		err = f.startListed(ctx, r, me)
	}
	if err == nil {
		f.Own.Paused.Store(me.Paused())
	}
	if err = errors.Join(held, files, err, f.startMemberCoordinators(ctx)); err == nil {
		f.converged = r.Version
	}
	return err
}

// WithDaemons runs a function that stops daemons. Those that the roster lists are started again afterwards.
func (f *RosterFollower) WithDaemons(ctx context.Context, do func() error) error {
	f.converging.Lock()
	err := do()
	f.converged = roster.Version{}
	f.converging.Unlock()
	return errors.Join(err, f.Converge(ctx, false))
}

// writeMemberFiles writes the files for the coordinators and the CSI services.
func (f *RosterFollower) writeMemberFiles(ctx context.Context) error {
	all := f.ClusterConfig().MonitorAddresses() // with those that are joining, so that a coordinator always knows its own
	return errors.Join(f.Issuer.Certify(time.Now()), durable.WriteIfChanged(f.MonitorsFile(), []byte(strings.Join(all, "\n")+"\n"), 0o600),
		f.CSI.WriteCSIFiles(ctx))
}

// pause stops Ceph's daemons and the agent. The volumes, shares, web page and S3 gateway keep working with the other machines. The
// coordinator keeps running, because the maintenance could otherwise not be ended after another machine has failed.
func (f *RosterFollower) pause(ctx context.Context) error {
	isDaemon := func(name string) bool {
		return !slices.Contains([]string{child.CSI, child.Attach, child.UI, child.Shares, gateway.Ref().Name()}, name) &&
			!strings.HasPrefix(name, "coordinator.")
	}
	if !f.Own.Paused.Load() {
		if err := f.Processes.FindStrayFiles(isDaemon).Refusal(); err != nil {
			return err
		}
		f.YieldManager(ctx)
		if err := f.Processes.StopGroups(ctx, func(name string) bool { return isDaemon(name) && !IsMonitor(name) }); err != nil {
			return err
		}
		f.AwaitTakeover(ctx)
	}
	return f.Processes.StopGroups(ctx, isDaemon)
}

// IsMonitor reports whether a child is a monitor.
func IsMonitor(name string) bool { return strings.HasPrefix(name, string(config.Mon)+".") }

const (
	takeoverQuiet   = 2 * time.Second
	takeoverTimeout = 10 * time.Second
)

// AwaitTakeover lets the other machines take over from this one's OSDs and MDS before its monitor stops. The takeover needs new maps,
// and volumes would otherwise wait for the monitors' election too.
func (f *RosterFollower) AwaitTakeover(ctx context.Context) {
	own := f.Roster().MonitorsOn(f.Self())
	if len(own) == 0 || f.HasAllMonitors() || len(f.MissingForQuorum(ctx)) > 0 || !f.Processes.IsRunning(own[0].Daemon().Ref) {
		return
	}
	epoch, changed := 0, time.Now()
	_ = wait.Within(ctx, takeoverTimeout, "", "", func(ctx context.Context) (bool, error) { // the monitor stops in any case
		now, err := f.Access.OSDDump(ctx)
		if now.Epoch != epoch {
			epoch, changed = now.Epoch, time.Now()
		}
		return err != nil || time.Since(changed) > takeoverQuiet, nil
	})
}

// YieldManager makes a standby take over at once. A manager, unlike the other daemons, does not tell the monitors that it stops.
func (f *RosterFollower) YieldManager(ctx context.Context) {
	if ref := f.Self().Manager(); len(f.Roster().Managers) > 1 && f.Processes.IsRunning(ref) {
		ctx, cancel := context.WithTimeout(ctx, members.PeerTimeout)
		defer cancel()
		if c, err := f.Access.Connect(ctx); err == nil {
			_ = commands.FailMgr(ctx, c, ref.ID) // otherwise the monitors notice it a few seconds later
		}
	}
}

// startListed starts every daemon that can start, and returns the errors of the others.
func (f *RosterFollower) startListed(ctx context.Context, r *roster.Roster, me roster.Machine) error {
	var errs []error
	for _, m := range r.MonitorsOn(me) {
		errs = append(errs, f.startMemberMonitor(ctx, r, m))
	}
	for _, o := range f.OwnOSDs() {
		ref := config.OSDRef(o.ID)
		if _, held := osdhold.Read(f.Paths.Data(ref)); !held && f.IsCreated(ref) {
			_, err := f.Processes.StartDaemon(ref)
			errs = append(errs, err)
		}
	}
	if state := f.Load(); !state.NoAgent && !state.IsEncrypting() {
		errs = append(errs, f.Processes.StartAgent(ctx))
	}
	for _, ref := range members.DaemonsOf(r, me) {
		if ref.Kind != config.Mon {
			errs = append(errs, f.startWithKey(ctx, ref))
		}
	}
	return errors.Join(errs...)
}

func (f *RosterFollower) startWithKey(ctx context.Context, ref config.Ref) error {
	if err := f.Access.EnsureDaemonKey(ctx, ref); err != nil {
		return fmt.Errorf("create the key of %s: %w", ref.Name(), err)
	}
	_, err := f.Processes.StartDaemon(ref)
	return err
}

func (f *RosterFollower) startMemberMonitor(ctx context.Context, r *roster.Roster, m daemon.Monitor) error {
	ref := m.Daemon().Ref
	if !f.IsCreated(ref) {
		if !m.Joins && !slices.Contains(r.Ceph.Blank, m.ID) {
			return fault.New(fault.Precondition, "the store of %s is missing from %s: it is created again once the other monitors have a quorum",
				ref.Name(), f.Paths.Data(ref))
		}
		if err := f.createJoiningMonitor(ctx, ref); err != nil {
			return err
		}
	}
	if err := f.finishRescue(ctx, m); err != nil {
		return err
	}
	_, err := f.Processes.StartDaemon(ref)
	return err
}

// createJoiningMonitor creates an empty store whose monitor map has only the other monitors. Such a monitor cannot vote before it has
// copied their store, so empty stores never form a cluster of their own.
func (f *RosterFollower) createJoiningMonitor(ctx context.Context, ref config.Ref) error {
	key, err := f.MonitorsKey()
	if err != nil {
		return err
	}
	keyring := config.EncodeKeyring(config.Entity{Name: config.Monitors, Key: key})
	if err := durable.WriteIfChanged(f.Paths.Keyring(ref.Name()), keyring, 0o600); err != nil {
		return err
	}
	others := f.ClusterConfig()
	others.Monitors = slices.DeleteFunc(others.Monitors, func(m config.Monitor) bool { return m.Ref == ref })
	if _, err := f.Tools.Runner.Run(ctx, others.MonMapCommand()); err != nil {
		return fmt.Errorf("write the monitor map for %s: %w", ref.Name(), err)
	}
	return daemon.MakeMon(ctx, f.Tools.Runner, others, ref)
}

// startMemberCoordinators starts this machine's coordinators. A running one restarts only after a rescue.
func (f *RosterFollower) startMemberCoordinators(ctx context.Context) error {
	restored := f.LastRescue()
	for _, c := range f.Coordinators() {
		name, cmd := services.ChildCoordinator(c), f.Processes.CoordinatorCommand(c)
		var err error
		switch {
		case !f.Children.Has(name):
			err = f.Children.StopIfOutdated(ctx, name, cmd)
		case restored != f.restored:
			err = f.Children.Release(ctx, name)
		}
		if err == nil {
			_, err = f.Processes.Supervise(name, cmd)
		}
		if err != nil {
			return err
		}
	}
	f.restored = restored
	return nil
}

// stopHeld stops the OSDs that have a hold.
func (f *RosterFollower) stopHeld(ctx context.Context) error {
	var names []string
	for id := range f.History().Holds() {
		names = append(names, config.OSDRef(id).Name())
	}
	if len(names) == 0 {
		return nil
	}
	held := func(name string) bool { return slices.Contains(names, name) }
	if err := f.Processes.FindStrayFiles(held).Refusal(); err != nil {
		return err
	}
	return f.Processes.StopGroups(ctx, held)
}

// OwnReport has what this machine tells the others about itself.
type OwnReport struct {
	Mu       sync.Mutex
	Programs members.Programs
	Checked  time.Time
	Paused   atomic.Bool

	HasActiveOSD atomic.Bool
	Problems     atomic.Pointer[members.Problems] // nil before the first check
}

// RescueCopies lists the copies that rescues have left in a data directory.
func RescueCopies(dir string) []string {
	return installation.Subdirectories(dir, installation.AsidePrefix)
}
