package standalone

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/cluster"
	"github.com/holdfast-storage/holdfast/pkg/internal/osdhold"
	"github.com/holdfast-storage/holdfast/pkg/internal/roster"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// This file starts and stops a member's daemons so that they match the roster. That needs no quorum, except to create a new daemon's key.

const followRosterInterval = 500 * time.Millisecond

// followRoster applies each new roster until ctx is done. It stops the machine once the cluster has removed it.
func (s *Supervisor) followRoster(ctx context.Context) {
	for pause, last := followRosterInterval, ""; sleep(ctx, pause); {
		if s.wasRemoved() || slices.Contains(s.roster().Revoked, s.member.cert.KeyHash()) {
			s.tools.Log.Warn("the cluster has removed this machine; stopping its daemons", obs.KeyError, s.recordRemoval())
			s.requestStop(localapi.DownRequest{Force: true})
			return
		}
		err := s.converge(ctx, false)
		if pause = followRosterInterval; err == nil || ctx.Err() != nil {
			last = ""
			continue
		}
		if pause = peerInterval; err.Error() != last {
			last = err.Error()
			s.tools.Log.Warn("could not start or stop the daemons of this machine; will retry", obs.KeyError, err)
		}
	}
}

// converge applies the roster, unless it has already been applied. It does nothing before the first call with start set.
func (s *Supervisor) converge(ctx context.Context, start bool) error {
	m := &s.member
	m.converging.Lock()
	defer m.converging.Unlock()
	r, me := s.roster(), s.self()
	if m.started = m.started || start; !m.started || !start && m.converged == r.Version {
		return nil
	}
	m.converged = roster.Version{}
	held := historyOf(s).stopHeld(ctx) // first, because an OSD that loses its monitors looks for others
	if err := errors.Join(s.writeConf(), s.stopUnlisted(ctx, r, me)); err != nil {
		return errors.Join(held, err)
	}
	files := s.writeMemberFiles(ctx) // Ceph's daemons do not need them
	var err error
	if me.Paused() {
		err = s.pause(ctx)
	} else {
		err = s.startListed(ctx, r, me)
	}
	if err == nil {
		m.own.paused.Store(me.Paused())
	}
	if err = errors.Join(held, files, err, s.startMemberCoordinators(ctx)); err == nil {
		m.converged = r.Version
	}
	return err
}

// withDaemons runs a function that stops daemons. Those that the roster lists are started again afterwards.
func (s *Supervisor) withDaemons(ctx context.Context, do func() error) error {
	s.member.converging.Lock()
	err := do()
	s.member.converged = roster.Version{}
	s.member.converging.Unlock()
	return errors.Join(err, s.converge(ctx, false))
}

func (s *Supervisor) monitorsFile() string { return s.coordinatorDir("monitors") }

// writeMemberFiles writes the files for the coordinators and the CSI services.
func (s *Supervisor) writeMemberFiles(ctx context.Context) error {
	all := s.clusterConfig().MonitorAddresses() // with those that are joining, so that a coordinator always knows its own
	return errors.Join(s.certify(time.Now()), writeIfChanged(s.monitorsFile(), []byte(strings.Join(all, "\n")+"\n"), 0o600),
		s.writeCSIFiles(ctx))
}

// stopProcess stops a child, even if an earlier supervisor has started it.
func (s *Supervisor) stopProcess(ctx context.Context, name string, cmd command.Cmd) error {
	return errors.Join(s.stopChild(ctx, name), newChild(s.paths, name, cmd, s.tools.Log).stop(ctx))
}

// stopUnlisted stops the monitors, coordinators, managers and metadata servers that the roster does not assign to this machine. It
// deletes no store.
func (s *Supervisor) stopUnlisted(ctx context.Context, r *roster.Roster, me roster.Machine) (err error) {
	listed := map[string]bool{}
	for _, d := range memberDaemons(r, me) {
		listed[d.Name()] = true
	}
	for _, c := range r.CoordinatorsOn(me) {
		listed[childCoordinator(CoordinatorState{Name: c.Name})] = true
	}
	s.mu.Lock()
	names := slices.Clone(s.order)
	s.mu.Unlock()
	records, _ := filepath.Glob(s.recordOf("*.*")) // fails only for a bad pattern
	for _, record := range records {
		names = append(names, strings.TrimSuffix(filepath.Base(record), ".pid"))
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		switch kind, id, _ := strings.Cut(name, "."); {
		case listed[name]:
		case kind == "coordinator":
			err = errors.Join(err, s.stopProcess(ctx, name, s.coordinatorCommand(CoordinatorState{Name: id})))
		case slices.Contains([]daemon.Kind{daemon.Mon, daemon.Mgr, daemon.MDS}, daemon.Kind(kind)):
			err = errors.Join(err, s.stopProcess(ctx, name, s.config.Command(daemon.Ref{Kind: daemon.Kind(kind), ID: id})))
		}
	}
	return err
}

// pause stops Ceph's daemons and the agent. The volumes, the web page and the S3 gateway keep working with the other machines. The
// coordinator keeps running, because the maintenance could otherwise not be ended after another machine has failed.
func (s *Supervisor) pause(ctx context.Context) error {
	isDaemon := func(name string) bool {
		return !slices.Contains([]string{childCSI, childAttach, childUI, gatewayRef().Name()}, name) && !strings.HasPrefix(name, "coordinator.")
	}
	if !s.member.own.paused.Load() {
		if err := s.findStrayFiles(isDaemon).refusal(); err != nil {
			return err
		}
		s.yieldManager(ctx)
		if err := s.stopGroups(ctx, func(name string) bool { return isDaemon(name) && !isMonitor(name) }); err != nil {
			return err
		}
		s.awaitTakeover(ctx)
	}
	return s.stopGroups(ctx, isDaemon)
}

func isMonitor(child string) bool { return strings.HasPrefix(child, string(daemon.Mon)+".") }

const (
	takeoverQuiet   = 2 * time.Second
	takeoverTimeout = 10 * time.Second
)

// awaitTakeover lets the other machines take over from this one's OSDs and MDS before its monitor stops. The takeover needs new maps,
// and volumes would otherwise wait for the monitors' election too.
func (s *Supervisor) awaitTakeover(ctx context.Context) {
	own := s.roster().MonitorsOn(s.self())
	if len(own) == 0 || s.hasAllMonitors() || len(s.missingForQuorum(ctx)) > 0 || !s.isRunning(own[0].Daemon().Ref) {
		return
	}
	epoch, changed := 0, time.Now()
	_ = pollWithTimeout(ctx, takeoverTimeout, "", "", func(ctx context.Context) (bool, error) { // the monitor stops in any case
		now, err := s.osdDump(ctx)
		if now.Epoch != epoch {
			epoch, changed = now.Epoch, time.Now()
		}
		return err != nil || time.Since(changed) > takeoverQuiet, nil
	})
}

// stopGroups stops the chosen children in the order of `down`.
func (s *Supervisor) stopGroups(ctx context.Context, chosen func(name string) bool) error {
	for _, group := range s.stopOrder() {
		errs := make([]error, len(group))
		var stops sync.WaitGroup
		for i, c := range group {
			if chosen(c.name) {
				stops.Go(func() { errs[i] = s.stopProcess(ctx, c.name, c.cmd) })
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
func (s *Supervisor) yieldManager(ctx context.Context) {
	if ref := s.self().Manager(); len(s.roster().Managers) > 1 && s.isRunning(ref) {
		ctx, cancel := context.WithTimeout(ctx, peerTimeout)
		defer cancel()
		if c, err := s.connect(ctx); err == nil {
			_ = cephadmin.FailMgr(ctx, c, ref.ID) // otherwise the monitors notice it a few seconds later
		}
	}
}

// startListed starts every daemon that can start, and returns the errors of the others.
func (s *Supervisor) startListed(ctx context.Context, r *roster.Roster, me roster.Machine) error {
	var errs []error
	for _, m := range r.MonitorsOn(me) {
		errs = append(errs, s.startMemberMonitor(ctx, r, m))
	}
	for _, o := range s.ownOSDs() {
		ref := daemon.OSDRef(o.ID)
		if _, held := osdhold.Read(s.paths.Data(ref)); !held && s.isCreated(ref) {
			_, err := s.startDaemon(ref)
			errs = append(errs, err)
		}
	}
	if !s.state.NoAgent {
		errs = append(errs, s.startAgent(ctx))
	}
	for _, ref := range memberDaemons(r, me) {
		if ref.Kind != daemon.Mon {
			errs = append(errs, s.startWithKey(ctx, ref))
		}
	}
	return errors.Join(errs...)
}

func (s *Supervisor) startWithKey(ctx context.Context, ref daemon.Ref) error {
	if err := s.ensureDaemonKey(ctx, ref); err != nil {
		return fmt.Errorf("create the key of %s: %w", ref.Name(), err)
	}
	_, err := s.startDaemon(ref)
	return err
}

// ensureDaemonKey creates a daemon's key unless this machine has it.
func (s *Supervisor) ensureDaemonKey(ctx context.Context, ref daemon.Ref) error {
	if _, err := s.readKey(ref.Entity()); err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	if ref.Kind == daemon.Mgr {
		c, err := s.connect(ctx)
		if err == nil {
			err = cluster.SkipUnusedModules(ctx, c, ref.ID)
		}
		if err != nil {
			return err
		}
	}
	key, err := s.ensureUser(ctx, ref.Entity(), daemon.CapsOf(ref))
	if err == nil {
		_, err = s.updateKeyFile(ref.Entity(), key.Reveal())
	}
	return err
}

func (s *Supervisor) startMemberMonitor(ctx context.Context, r *roster.Roster, m cephd.Monitor) error {
	ref := m.Daemon().Ref
	if !s.isCreated(ref) {
		if !m.Joins && !slices.Contains(r.Ceph.Blank, m.ID) {
			return fault.New(fault.Precondition, "the store of %s is missing from %s: it is created again once the other monitors have a quorum",
				ref.Name(), s.paths.Data(ref))
		}
		if err := s.createJoiningMonitor(ctx, ref); err != nil {
			return err
		}
	}
	if err := s.finishRescue(ctx, m); err != nil {
		return err
	}
	_, err := s.startDaemon(ref)
	return err
}

// createJoiningMonitor creates an empty store whose monitor map has only the other monitors. Such a monitor cannot vote before it has
// copied their store, so empty stores never form a cluster of their own.
func (s *Supervisor) createJoiningMonitor(ctx context.Context, ref daemon.Ref) error {
	key, err := s.monitorsKey()
	if err != nil {
		return err
	}
	keyring := daemon.EncodeKeyring(daemon.Entity{Name: daemon.Monitors, Key: key})
	if err := writeIfChanged(s.paths.Keyring(ref.Name()), keyring, 0o600); err != nil {
		return err
	}
	others := s.clusterConfig()
	others.Monitors = slices.DeleteFunc(others.Monitors, func(m daemon.Monitor) bool { return m.Ref == ref })
	if _, err := s.tools.Runner.Run(ctx, others.MonMapCommand()); err != nil {
		return fmt.Errorf("write the monitor map for %s: %w", ref.Name(), err)
	}
	return cephd.MakeMon(ctx, s.tools.Runner, others, ref)
}

// monitorsKey returns the key that all monitors share.
func (s *Supervisor) monitorsKey() (storage.Secret, error) {
	data, err := os.ReadFile(s.paths.BootKeyring())
	if err != nil {
		return storage.Secret{}, fmt.Errorf("read the monitors' key: %w", err)
	}
	return daemon.ParseKeyring(data, daemon.Monitors)
}

// startMemberCoordinators starts this machine's coordinators. A running one restarts only after a rescue.
func (s *Supervisor) startMemberCoordinators(ctx context.Context) error {
	restored := s.lastRescue()
	for _, c := range s.coordinators() {
		name, cmd := childCoordinator(c), s.coordinatorCommand(c)
		s.mu.Lock()
		supervised := s.children[name] != nil
		s.mu.Unlock()
		var err error
		switch {
		case !supervised:
			err = s.stopIfOutdated(ctx, name, cmd)
		case restored != s.member.restored:
			err = s.stopChild(ctx, name)
		}
		if err == nil {
			_, err = s.supervise(name, cmd)
		}
		if err != nil {
			return err
		}
	}
	s.member.restored = restored
	return nil
}

// memberCoordinatorArgs returns the arguments in which a member's coordinator differs from that of a single machine.
func (s *Supervisor) memberCoordinatorArgs(c CoordinatorState) []string {
	args := []string{"--ceph-monitors-file", s.monitorsFile(), "--history", strconv.FormatInt(s.roster().Rescued, 10)}
	if all := s.roster().Coordinators; len(all) == 1 && all[0].Name == c.Name { // it can start a new log, if its own was lost
		args = append(args, "--members", c.Name+"="+s.coordinatorAddress(c))
	}
	if restored := s.lastRescue(); restored != "" {
		args = append(args, "--restored", restored)
	}
	return args
}
