package supervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/osdhold"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

const followRosterInterval = 500 * time.Millisecond

// rosterFollower starts and stops a member's daemons so that they match the roster. That needs no quorum, except to create a new daemon's
// key.
type rosterFollower struct {
	*installation
	life      *lifecycle
	processes *processes
	own       *ownReport
	issuer    *issuer
	csi       *csiConfig
	access    *cephAccess
	children  *child.Table
	keys      *keyRenewal
	s3Host    *gatewayHost

	converging sync.Mutex     // serialises the starts and stops of daemons
	hasStarted bool           // startup has reached the daemons
	converged  roster.Version // the roster that the daemons match
	restored   string         // the rescue with which the coordinator was started
}

// followRoster applies each new roster until ctx is done. It stops the machine once the cluster has removed it. After `holdfast leave`, it
// also deletes the machine's keys and other files. A machine that was removed by force keeps them, because it may hold unique data.
func (f *rosterFollower) followRoster(ctx context.Context) {
	for pause, last := followRosterInterval, ""; wait.For(ctx, pause); {
		if f.wasRemoved() || slices.Contains(f.roster().Revoked, f.member.Cert.KeyHash()) {
			f.tools.Log.Warn("the cluster has removed this machine; stopping its daemons", logging.KeyError, f.recordRemoval())
			hasLeft := f.member.HasLeft(f.member.Cert.KeyHash())
			f.life.requestStop(supervisorapi.DownRequest{Force: true, Wipe: hasLeft && len(rescueCopies(f.dir)) == 0})
			return
		}
		err := f.converge(ctx, false)
		pause = followRosterInterval
		if err == nil || ctx.Err() != nil {
			last = ""
			continue
		}
		pause = members.PeerInterval
		if err.Error() != last {
			last = err.Error()
			f.tools.Log.Warn("could not start or stop the daemons of this machine; will retry", logging.KeyError, err)
		}
	}
}

// converge applies the roster, unless it has already been applied. It does nothing before the first call with start set.
func (f *rosterFollower) converge(ctx context.Context, start bool) error {
	f.converging.Lock()
	defer f.converging.Unlock()
	r, me := f.roster(), f.self()
	if f.hasStarted = f.hasStarted || start; !f.hasStarted || !start && f.converged == r.Version {
		return nil
	}
	f.converged = roster.Version{}
	held := f.stopHeld(ctx) // first, because an OSD that loses its monitors looks for others
	if err := errors.Join(f.writeConf(), f.processes.stopUnlisted(ctx, r, me)); err != nil {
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
		f.own.paused.Store(me.Paused())
	}
	if err = errors.Join(held, files, err, f.startMemberCoordinators(ctx)); err == nil {
		f.converged = r.Version
	}
	return err
}

// withDaemons runs a function that stops daemons. Those that the roster lists are started again afterwards.
func (f *rosterFollower) withDaemons(ctx context.Context, do func() error) error {
	f.converging.Lock()
	err := do()
	f.converged = roster.Version{}
	f.converging.Unlock()
	return errors.Join(err, f.converge(ctx, false))
}

func (in *installation) monitorsFile() string { return in.coordinatorDir("monitors") }

// writeMemberFiles writes the files for the coordinators and the CSI services.
func (f *rosterFollower) writeMemberFiles(ctx context.Context) error {
	all := f.clusterConfig().MonitorAddresses() // with those that are joining, so that a coordinator always knows its own
	return errors.Join(f.issuer.certify(time.Now()), durable.WriteIfChanged(f.monitorsFile(), []byte(strings.Join(all, "\n")+"\n"), 0o600),
		f.csi.writeCSIFiles(ctx))
}

// stopUnlisted stops the monitors, coordinators, managers and metadata servers that the roster does not assign to this machine. It
// deletes no store.
func (ps *processes) stopUnlisted(ctx context.Context, r *roster.Roster, me roster.Machine) (err error) {
	listed := map[string]bool{}
	for _, d := range members.DaemonsOf(r, me) {
		listed[d.Name()] = true
	}
	for _, c := range r.CoordinatorsOn(me) {
		listed[childCoordinator(CoordinatorState{Name: c.Name})] = true
	}
	for _, name := range ps.children.Known() {
		switch kind, id, _ := strings.Cut(name, "."); {
		case listed[name] || id == "":
		case kind == "coordinator":
			err = errors.Join(err, ps.children.Stop(ctx, name, ps.coordinatorCommand(CoordinatorState{Name: id})))
		case slices.Contains([]config.Kind{config.Mon, config.Mgr, config.MDS}, config.Kind(kind)):
			err = errors.Join(err, ps.children.Stop(ctx, name, ps.config.Command(config.Ref{Kind: config.Kind(kind), ID: id})))
		}
	}
	return err
}

// pause stops Ceph's daemons and the agent. The volumes, shares, web page and S3 gateway keep working with the other machines. The
// coordinator keeps running, because the maintenance could otherwise not be ended after another machine has failed.
func (f *rosterFollower) pause(ctx context.Context) error {
	isDaemon := func(name string) bool {
		return !slices.Contains([]string{child.CSI, child.Attach, child.UI, child.Shares, gateway.Ref().Name()}, name) &&
			!strings.HasPrefix(name, "coordinator.")
	}
	if !f.own.paused.Load() {
		if err := f.processes.findStrayFiles(isDaemon).refusal(); err != nil {
			return err
		}
		f.yieldManager(ctx)
		if err := f.processes.stopGroups(ctx, func(name string) bool { return isDaemon(name) && !isMonitor(name) }); err != nil {
			return err
		}
		f.awaitTakeover(ctx)
	}
	return f.processes.stopGroups(ctx, isDaemon)
}

func isMonitor(name string) bool { return strings.HasPrefix(name, string(config.Mon)+".") }

const (
	takeoverQuiet   = 2 * time.Second
	takeoverTimeout = 10 * time.Second
)

// awaitTakeover lets the other machines take over from this one's OSDs and MDS before its monitor stops. The takeover needs new maps,
// and volumes would otherwise wait for the monitors' election too.
func (f *rosterFollower) awaitTakeover(ctx context.Context) {
	own := f.roster().MonitorsOn(f.self())
	if len(own) == 0 || f.hasAllMonitors() || len(f.missingForQuorum(ctx)) > 0 || !f.processes.isRunning(own[0].Daemon().Ref) {
		return
	}
	epoch, changed := 0, time.Now()
	_ = wait.Within(ctx, takeoverTimeout, "", "", func(ctx context.Context) (bool, error) { // the monitor stops in any case
		now, err := f.access.osdDump(ctx)
		if now.Epoch != epoch {
			epoch, changed = now.Epoch, time.Now()
		}
		return err != nil || time.Since(changed) > takeoverQuiet, nil
	})
}

// stopGroups stops the chosen children in the order of `down`.
func (ps *processes) stopGroups(ctx context.Context, chosen func(name string) bool) error {
	for _, group := range ps.stopOrder() {
		errs := make([]error, len(group))
		var stops sync.WaitGroup
		for i, c := range group {
			if chosen(c.name) {
				stops.Go(func() { errs[i] = ps.children.Stop(ctx, c.name, c.cmd) })
			}
		}
		stops.Wait()
		if err := errors.Join(errs...); err != nil {
			return err
		}
	}
	return nil
}

// yieldManager makes a standby take over at once. A manager, unlike the other daemons, does not tell the monitors that it stops.
func (f *rosterFollower) yieldManager(ctx context.Context) {
	if ref := f.self().Manager(); len(f.roster().Managers) > 1 && f.processes.isRunning(ref) {
		ctx, cancel := context.WithTimeout(ctx, members.PeerTimeout)
		defer cancel()
		if c, err := f.access.connect(ctx); err == nil {
			_ = commands.FailMgr(ctx, c, ref.ID) // otherwise the monitors notice it a few seconds later
		}
	}
}

// startListed starts every daemon that can start, and returns the errors of the others.
func (f *rosterFollower) startListed(ctx context.Context, r *roster.Roster, me roster.Machine) error {
	var errs []error
	for _, m := range r.MonitorsOn(me) {
		errs = append(errs, f.startMemberMonitor(ctx, r, m))
	}
	for _, o := range f.ownOSDs() {
		ref := config.OSDRef(o.ID)
		if _, held := osdhold.Read(f.paths.Data(ref)); !held && f.isCreated(ref) {
			_, err := f.processes.startDaemon(ref)
			errs = append(errs, err)
		}
	}
	if !f.state.NoAgent {
		errs = append(errs, f.processes.startAgent(ctx))
	}
	for _, ref := range members.DaemonsOf(r, me) {
		if ref.Kind != config.Mon {
			errs = append(errs, f.startWithKey(ctx, ref))
		}
	}
	return errors.Join(errs...)
}

func (f *rosterFollower) startWithKey(ctx context.Context, ref config.Ref) error {
	if err := f.access.ensureDaemonKey(ctx, ref); err != nil {
		return fmt.Errorf("create the key of %s: %w", ref.Name(), err)
	}
	_, err := f.processes.startDaemon(ref)
	return err
}

func (f *rosterFollower) startMemberMonitor(ctx context.Context, r *roster.Roster, m daemon.Monitor) error {
	ref := m.Daemon().Ref
	if !f.isCreated(ref) {
		if !m.Joins && !slices.Contains(r.Ceph.Blank, m.ID) {
			return fault.New(fault.Precondition, "the store of %s is missing from %s: it is created again once the other monitors have a quorum",
				ref.Name(), f.paths.Data(ref))
		}
		if err := f.createJoiningMonitor(ctx, ref); err != nil {
			return err
		}
	}
	if err := f.finishRescue(ctx, m); err != nil {
		return err
	}
	_, err := f.processes.startDaemon(ref)
	return err
}

// createJoiningMonitor creates an empty store whose monitor map has only the other monitors. Such a monitor cannot vote before it has
// copied their store, so empty stores never form a cluster of their own.
func (f *rosterFollower) createJoiningMonitor(ctx context.Context, ref config.Ref) error {
	key, err := f.monitorsKey()
	if err != nil {
		return err
	}
	keyring := config.EncodeKeyring(config.Entity{Name: config.Monitors, Key: key})
	if err := durable.WriteIfChanged(f.paths.Keyring(ref.Name()), keyring, 0o600); err != nil {
		return err
	}
	others := f.clusterConfig()
	others.Monitors = slices.DeleteFunc(others.Monitors, func(m config.Monitor) bool { return m.Ref == ref })
	if _, err := f.tools.Runner.Run(ctx, others.MonMapCommand()); err != nil {
		return fmt.Errorf("write the monitor map for %s: %w", ref.Name(), err)
	}
	return daemon.MakeMon(ctx, f.tools.Runner, others, ref)
}

// monitorsKey returns the key that all monitors share.
func (in *installation) monitorsKey() (storage.Secret, error) {
	data, err := os.ReadFile(in.paths.BootKeyring())
	if err != nil {
		return storage.Secret{}, fmt.Errorf("read the monitors' key: %w", err)
	}
	return config.ParseKeyring(data, config.Monitors)
}

// startMemberCoordinators starts this machine's coordinators. A running one restarts only after a rescue.
func (f *rosterFollower) startMemberCoordinators(ctx context.Context) error {
	restored := f.lastRescue()
	for _, c := range f.coordinators() {
		name, cmd := childCoordinator(c), f.processes.coordinatorCommand(c)
		var err error
		switch {
		case !f.children.Has(name):
			err = f.children.StopIfOutdated(ctx, name, cmd)
		case restored != f.restored:
			err = f.children.Release(ctx, name)
		}
		if err == nil {
			_, err = f.processes.supervise(name, cmd)
		}
		if err != nil {
			return err
		}
	}
	f.restored = restored
	return nil
}

// memberCoordinatorArgs returns the arguments in which a member's coordinator differs from that of a single machine.
func (ps *processes) memberCoordinatorArgs(c CoordinatorState) []string {
	args := []string{"--ceph-monitors-file", ps.monitorsFile(), "--history", strconv.FormatInt(ps.roster().Rescued, 10)}
	if all := ps.roster().Coordinators; len(all) == 1 && all[0].Name == c.Name { // it can start a new log, if its own was lost
		args = append(args, "--members", c.Name+"="+ps.coordinatorAddress(c))
	}
	if restored := ps.lastRescue(); restored != "" {
		args = append(args, "--restored", restored)
	}
	return args
}
