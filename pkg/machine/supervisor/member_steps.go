package supervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// memberSteps returns the startup steps of a member. Those up to the CSI services use only the machine's own disk.
func (s *startup) memberSteps() []step {
	list := []step{
		{name: "other machines", check: neverDone, do: s.greetPeers},
		{name: "configuration", check: neverDone, do: func(context.Context) error { return s.writeConf() }},
	}
	if s.state.Moving {
		list = append(list, step{name: "new address", check: neverDone, do: s.finishMove})
	}
	list = append(list, step{name: "daemons", check: neverDone, do: s.startMemberDaemons})
	if s.state.CSI {
		list = append(list, step{name: "CSI services", check: neverDone, do: s.processes.startCSI, verify: s.processes.awaitCSI})
	}
	list = append(list,
		step{name: "monitors", check: neverDone, do: s.awaitQuorum},
		step{name: "changed keys", check: neverDone, do: throughElections(s.keys.fetchKeys)},
		step{name: "membership", check: s.isAnnounced, do: s.announce, independent: s.state.Formed})
	if !s.state.Formed && s.state.hasReturnedOSDs() {
		list = append(list, step{name: "former OSDs", check: neverDone, do: throughElections(s.restoreOSDDirectories)})
	}
	if !s.state.Formed {
		list = append(list, step{
			name: "OSD stores", check: neverDone, do: afterLostQuorum(s.createMemberOSDs, s.access.reachMonitors, s.awaitQuorum),
		})
	}
	list = append(list,
		step{name: "OSDs", check: neverDone, do: throughElections(s.awaitMemberOSDs)},
		step{name: "users", check: neverDone, do: throughElections(s.ensureMemberUsers), independent: s.state.Formed})
	if s.state.CSI {
		list = append(list, step{name: "mounts", check: neverDone, do: s.mountVolumes})
	}
	if s.lastGateway() != nil {
		list = append(list, step{name: "gateway for S3", check: neverDone, do: s.s3Host.bringUpGateway})
	}
	isHealthy := func(ctx context.Context) (bool, error) {
		healthy, err := s.healthy(ctx)
		return healthy && err == nil, nil // awaitMemberHealth waits for monitors that are electing
	}
	return s.withShares(append(list, step{name: "health", check: isHealthy, do: s.awaitMemberHealth}))
}

// throughElections repeats a step whose command has timed out. The monitors elect again when one of them returns, which may be after this
// machine has seen their quorum.
func throughElections(do func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for deadline := time.Now().Add(monTimeout); ; {
			err := do(ctx)
			if !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, fault.Unavailable) || time.Now().After(deadline) ||
				!wait.For(ctx, time.Second) {
				return err
			}
		}
	}
}

const (
	quorumAttempts = 3
	// slowFailure is a little less than the time after which Ceph's programs give up on the monitors.
	slowFailure = 55 * time.Second
)

// afterLostQuorum repeats a step that may have failed for lack of a quorum, once there is one. The exit status of mkfs does not show that
// cause, so a failure counts if the monitors do not respond now, or if it took as long as waiting for them does.
func afterLostQuorum(do, reach, await func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for attempt := 1; ; attempt++ {
			started := time.Now()
			err := do(ctx)
			if err == nil || ctx.Err() != nil || attempt == quorumAttempts || time.Since(started) < slowFailure && reach(ctx) == nil {
				return err
			}
			if waited := await(ctx); waited != nil {
				return errors.Join(err, waited)
			}
		}
	}
}

// greetPeers asks the other machines for a newer roster before any daemon starts. After a rescue elsewhere, this machine's monitor could
// otherwise form a second quorum.
func (s *startup) greetPeers(ctx context.Context) error {
	_ = s.member.AskPeers(ctx, false) // a machine starts without the others
	if s.wasRemoved() {
		return members.RemovedError(s.dir)
	}
	return errors.Join(members.CheckNotACopy(ctx, s.roster(), s.state.Member, s.state.Address),
		checkReleaseGap(s.config.Ceph, s.requiredRelease(), s.dir)) // the cluster may have been upgraded while this machine was off
}

// startMemberDaemons reports a daemon that cannot start, and leaves the retries to followRoster.
func (s *startup) startMemberDaemons(ctx context.Context) error {
	if err := s.follower.converge(ctx, true); err != nil && ctx.Err() == nil {
		s.life.notify(err.Error())
	}
	if s.self().Paused() {
		s.life.notify(fmt.Sprintf("this machine is in maintenance, so its Ceph daemons stay stopped until `%s`",
			datadir.Command(s.dir, "nodes", "maintenance", s.state.Member, "--end")))
	}
	return nil
}

// missingForQuorum returns the silent machines if no quorum is possible without them.
func (in *installation) missingForQuorum(ctx context.Context) (missing []string) {
	r, silent, available := in.roster(), in.member.SilentMachines(ctx), len(in.roster().MonitorsOn(in.self()))
	for _, m := range in.member.Others() {
		if n := len(r.MonitorsOn(m)); !slices.Contains(silent, m.Name) {
			available += n
		} else if n > 0 {
			missing = append(missing, m.Name)
		}
	}
	if available > len(r.Ceph.Endpoints())/2 {
		return nil
	}
	return missing
}

// movedOutOfQuorum reports whether the monitors need the one that this machine had at its former address.
func (s *startup) movedOutOfQuorum() bool {
	r, me := s.roster(), s.self()
	lost := func(m daemon.Monitor) bool { return m.Node == me.Name && m.Address != me.Address }
	return len(r.Ceph.Monitors) == 2 && !s.hasAllMonitors() && slices.ContainsFunc(r.Ceph.Monitors, lost)
}

func (s *startup) otherMonitorMachine() string {
	for _, m := range s.roster().Ceph.Monitors {
		if m.Node != s.state.Member {
			return m.Node
		}
	}
	return "another machine"
}

// awaitQuorum waits for the monitors. While the machines that a quorum needs are off, `up` returns, and the startup continues in the
// background without a time limit.
func (s *startup) awaitQuorum(ctx context.Context) error {
	if s.movedOutOfQuorum() {
		s.life.notify(fmt.Sprintf("the monitors have no quorum without the one at this machine's former address: run `holdfast rescue` on "+
			"%s. Startup then finishes automatically", s.otherMonitorMachine()))
		s.life.publish(supervisorapi.Event{State: supervisorapi.EventReady})
		for s.movedOutOfQuorum() && wait.For(ctx, members.PeerInterval) {
			s.tools.Log.Debug("waiting for a rescue")
		}
	}
	for deadline, told := time.Now().Add(monTimeout), false; ; {
		err := s.access.reachMonitors(ctx)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if missing := s.missingForQuorum(ctx); len(missing) > 0 && s.state.Formed {
			deadline = time.Now().Add(monTimeout)
			if !told {
				s.life.notify(s.whyNoQuorum(ctx, missing))
				s.life.publish(supervisorapi.Event{State: supervisorapi.EventReady})
			}
			told = true
		}
		if time.Now().After(deadline) {
			return fault.New(fault.Unavailable, "the monitors have no quorum after %s; see %s on the machines: %w", monTimeout, s.paths.Log(), err)
		}
		wait.For(ctx, 5*wait.Interval)
	}
}

func (s *startup) whyNoQuorum(ctx context.Context, missing []string) string {
	if err := s.member.CheckNoneRefuses(ctx); err != nil {
		return err.Error()
	}
	return fmt.Sprintf("this machine has started, but the cluster cannot work until more machines are up (no response from %s). "+
		"Startup then finishes automatically, and mounts the volumes", strings.Join(missing, ", "))
}

func (s *startup) isAnnounced(context.Context) (bool, error) {
	listed := s.roster().Machine(s.state.Member)
	return listed != nil && listed.Stage != roster.Joining && listed.Address == s.state.Address, nil
}

// announce records that this machine has started, and its address.
func (s *startup) announce(ctx context.Context) error {
	action := fmt.Sprintf("machine %s is at %s", s.state.Member, s.state.Address)
	return s.member.ChangeMachine(ctx, s.state.Member, action, func(_ *roster.Roster, m *roster.Machine) error {
		if !m.HasKey(s.member.Cert.KeyHash()) {
			return errors.Join(s.recordRemoval(), members.RemovedError(s.dir)) // a later join has taken the name
		}
		m.Address = s.state.Address
		if m.Stage == roster.Joining {
			m.Stage = ""
		}
		return nil
	})
}

// createMemberOSDs creates the OSDs of `holdfast join`. The monitors choose their IDs.
func (s *startup) createMemberOSDs(ctx context.Context) error {
	c, err := s.access.connect(ctx)
	if err != nil {
		return err
	}
	for i := range s.state.OSDs {
		if s.state.OSDs[i].Returned {
			continue
		}
		id, err := admin.EnsureOSD(ctx, c, s.state.OSDs[i].UUID)
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.state.OSDs[i].ID = id
		err = s.state.save(s.dir)
		s.mu.Unlock()
		if err := errors.Join(err, s.access.ensureDaemonKey(ctx, config.OSDRef(id))); err != nil {
			return err
		}
	}
	return s.follower.withDaemons(ctx, func() error { // a joining monitor uses the same file for its map
		if _, err := s.tools.Runner.Run(ctx, s.clusterConfig().MonMapCommand()); err != nil {
			return fmt.Errorf("write the monitor map: %w", err)
		}
		return s.makeOSDs(ctx)
	})
}

func (s *startup) awaitMemberOSDs(ctx context.Context) error {
	if s.self().Paused() {
		return nil
	}
	now, err := s.access.osdDump(ctx)
	if err != nil {
		return err
	}
	c, err := s.access.connect(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(s.processes.takeBack(now), admin.AdmitRelease(ctx, c, s.config.Ceph.Major)); err != nil {
		return err
	}
	if err := s.follower.withDaemons(ctx, func() error { return nil }); err != nil { // starts the OSDs that were taken back
		s.tools.Log.Warn("not all daemons have started", logging.KeyError, err)
	}
	if err := s.awaitOSDs(ctx); err != nil || s.state.Formed {
		return err
	}
	var ids []int
	for _, o := range s.ownOSDs() {
		if !o.Returned {
			ids = append(ids, o.ID)
		}
	}
	// `holdfast pool raise` may follow at once.
	return wait.Within(ctx, osdsTimeout, "the new OSDs have no size yet", s.paths.Log(), func(ctx context.Context) (bool, error) {
		return admin.OfferNewOSDs(ctx, c, ids)
	})
}

// ensureMemberUsers updates the key files that this machine's services read. It leaves the caps to the leader, because machines with
// different versions of Holdfast would change them back and forth.
func (s *startup) ensureMemberUsers(ctx context.Context) error {
	if _, err := os.Stat(s.coordinatorKey()); err != nil {
		if err := s.access.ensureCoordinatorKey(ctx); err != nil {
			return err
		}
	}
	return s.csi.writeCSIFiles(ctx)
}

// awaitMemberHealth waits a moment for the data to be available. It does not wait for health, which may depend on other machines.
func (s *startup) awaitMemberHealth(ctx context.Context) error {
	_ = wait.Within(ctx, healthTimeout/2, "", "", func(ctx context.Context) (bool, error) { // the status reports the result
		r, err := s.access.cephReport(ctx)
		return err == nil && (r.serving() && s.hasLiveMDS(ctx) || len(s.member.SilentMachines(ctx)) > 0), err
	})
	return ctx.Err()
}

// hasLiveMDS queries this machine's own MDS, because after a power cut the map shows its predecessor as active.
func (s *startup) hasLiveMDS(ctx context.Context) bool {
	fs, err := s.mdsMap(ctx)
	own := s.self().MetadataServer()
	for key, server := range fs.MDSMap.Info {
		if server.Name == own.ID && !daemon.IsMDSActive(ctx, s.paths, own) {
			delete(fs.MDSMap.Info, key)
		}
	}
	return err == nil && fs.Active() > 0
}
