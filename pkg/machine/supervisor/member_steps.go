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
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// memberSteps returns the startup steps of a member. Those up to the CSI services use only the machine's own disk.
func (s *startup) memberSteps() []installation.Step {
	list := []installation.Step{
		{Name: "other machines", Check: installation.NeverDone, Do: s.greetPeers},
		{Name: "configuration", Check: installation.NeverDone, Do: func(context.Context) error { return s.in.WriteConf() }},
	}
	if s.in.State.Moving {
		list = append(list, installation.Step{Name: "new address", Check: installation.NeverDone, Do: s.finishMove})
	}
	list = append(list, installation.Step{Name: "daemons", Check: installation.NeverDone, Do: s.startMemberDaemons})
	if s.in.State.CSI {
		list = append(list, installation.Step{Name: "CSI services", Check: installation.NeverDone, Do: s.processes.StartCSI,
			Verify: s.processes.AwaitCSI})
	}
	list = append(list,
		installation.Step{Name: "monitors", Check: installation.NeverDone, Do: s.awaitQuorum},
		installation.Step{Name: "changed keys", Check: installation.NeverDone, Do: services.ThroughElections(s.keys.FetchKeys)},
		installation.Step{Name: "membership", Check: s.isAnnounced, Do: s.announce, Independent: s.in.State.Formed})
	list = append(list, s.migrations()...)
	if !s.in.State.Formed && s.in.State.HasReturnedOSDs() {
		list = append(list, installation.Step{Name: "former OSDs", Check: installation.NeverDone,
			Do: services.ThroughElections(s.restoreOSDDirectories)})
	}
	if !s.in.State.Formed {
		list = append(list, installation.Step{
			Name: "OSD stores", Check: installation.NeverDone, Do: afterLostQuorum(s.createMemberOSDs, s.access.ReachMonitors, s.awaitQuorum),
		})
	}
	list = append(list,
		installation.Step{Name: "OSDs", Check: installation.NeverDone, Do: services.ThroughElections(s.awaitMemberOSDs)},
		installation.Step{Name: "users", Check: installation.NeverDone, Do: services.ThroughElections(s.ensureMemberUsers),
			Independent: s.in.State.Formed})
	if s.in.State.CSI {
		list = append(list, installation.Step{Name: "mounts", Check: installation.NeverDone, Do: s.mountVolumes})
	}
	if s.in.LastGateway() != nil {
		list = append(list, installation.Step{Name: "gateway for S3", Check: installation.NeverDone, Do: s.s3Host.BringUpGateway})
	}
	isHealthy := func(ctx context.Context) (bool, error) {
		healthy, err := s.healthy(ctx)
		return healthy && err == nil, nil // awaitMemberHealth waits for monitors that are electing
	}
	return s.withShares(append(list, installation.Step{Name: "health", Check: isHealthy, Do: s.awaitMemberHealth}))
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
	_ = s.in.Member.AskPeers(ctx, false) // a machine starts without the others
	if s.in.WasRemoved() {
		return members.RemovedError(s.in.Dir)
	}
	return errors.Join(s.in.Member.CheckPeersSupported(), members.CheckNotACopy(ctx, s.in.Roster(), s.in.State.Member, s.in.State.Address),
		// the cluster may have been upgraded while this machine was off
		installation.CheckReleaseGap(s.in.Config.Ceph, s.in.RequiredRelease(), s.in.Dir))
}

// startMemberDaemons reports a daemon that cannot start, and leaves the retries to followRoster.
func (s *startup) startMemberDaemons(ctx context.Context) error {
	if err := s.follower.Converge(ctx, true); err != nil && ctx.Err() == nil {
		s.life.Notify(err.Error())
	}
	if s.in.Self().Paused() {
		s.life.Notify(fmt.Sprintf("this machine is in maintenance, so its Ceph daemons stay stopped until `%s`",
			datadir.Command(s.in.Dir, "nodes", "maintenance", s.in.State.Member, "--end")))
	}
	return nil
}

// movedOutOfQuorum reports whether the monitors need the one that this machine had at its former address.
func (s *startup) movedOutOfQuorum() bool {
	r, me := s.in.Roster(), s.in.Self()
	lost := func(m daemon.Monitor) bool { return m.Node == me.Name && m.Address != me.Address }
	return len(r.Ceph.Monitors) == 2 && !s.in.HasAllMonitors() && slices.ContainsFunc(r.Ceph.Monitors, lost)
}

func (s *startup) otherMonitorMachine() string {
	for _, m := range s.in.Roster().Ceph.Monitors {
		if m.Node != s.in.State.Member {
			return m.Node
		}
	}
	return "another machine"
}

// awaitQuorum waits for the monitors. While the machines that a quorum needs are off, `up` returns, and the startup continues in the
// background without a time limit.
func (s *startup) awaitQuorum(ctx context.Context) error {
	if s.movedOutOfQuorum() {
		s.life.Notify(fmt.Sprintf("the monitors have no quorum without the one at this machine's former address: run `holdfast rescue` on "+
			"%s. Startup then finishes automatically", s.otherMonitorMachine()))
		s.life.Publish(supervisorapi.Event{State: supervisorapi.EventReady})
		for s.movedOutOfQuorum() && wait.For(ctx, members.PeerInterval) {
			s.in.Tools.Log.Debug("waiting for a rescue")
		}
	}
	for deadline, told := time.Now().Add(installation.MonTimeout), false; ; {
		err := s.access.ReachMonitors(ctx)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if missing := s.in.MissingForQuorum(ctx); len(missing) > 0 && s.in.State.Formed {
			deadline = time.Now().Add(installation.MonTimeout)
			if !told {
				s.life.Notify(s.whyNoQuorum(ctx, missing))
				s.life.Publish(supervisorapi.Event{State: supervisorapi.EventReady})
			}
			told = true
		}
		if time.Now().After(deadline) {
			return fault.New(fault.Unavailable, "the monitors have no quorum after %s; see %s on the machines: %w", installation.MonTimeout,
				s.in.Paths.Log(), err)
		}
		wait.For(ctx, 5*wait.Interval)
	}
}

func (s *startup) whyNoQuorum(ctx context.Context, missing []string) string {
	if err := s.in.Member.CheckNoneRefuses(ctx); err != nil {
		return err.Error()
	}
	return fmt.Sprintf("this machine has started, but the cluster cannot work until more machines are up (no response from %s). "+
		"Startup then finishes automatically, and mounts the volumes", strings.Join(missing, ", "))
}

func (s *startup) isAnnounced(context.Context) (bool, error) {
	listed := s.in.Roster().Machine(s.in.State.Member)
	return listed != nil && listed.Stage != roster.Joining && listed.Address == s.in.State.Address, nil
}

// announce records that this machine has started, and its address.
func (s *startup) announce(ctx context.Context) error {
	action := fmt.Sprintf("machine %s is at %s", s.in.State.Member, s.in.State.Address)
	return s.in.Member.ChangeMachine(ctx, s.in.State.Member, action, func(_ *roster.Roster, m *roster.Machine) error {
		if !m.HasKey(s.in.Member.Cert.KeyHash()) {
			return errors.Join(s.in.RecordRemoval(), members.RemovedError(s.in.Dir)) // a later join has taken the name
		}
		m.Address = s.in.State.Address
		if m.Stage == roster.Joining {
			m.Stage = ""
		}
		return nil
	})
}

// createMemberOSDs creates the OSDs of `holdfast join`. The monitors choose their IDs.
func (s *startup) createMemberOSDs(ctx context.Context) error {
	c, err := s.access.Connect(ctx)
	if err != nil {
		return err
	}
	for i := range s.in.State.OSDs {
		if s.in.State.OSDs[i].Returned || s.in.State.OSDs[i].Encrypted {
			continue
		}
		id, err := admin.EnsureOSD(ctx, c, s.in.State.OSDs[i].UUID)
		if err != nil {
			return err
		}
		err = s.in.Update(func(state *installation.State) error { state.OSDs[i].ID = id; return nil })
		if err := errors.Join(err, s.access.EnsureDaemonKey(ctx, config.OSDRef(id))); err != nil {
			return err
		}
	}
	return s.follower.WithDaemons(ctx, func() error { // a joining monitor uses the same file for its map
		if _, err := s.in.Tools.Runner.Run(ctx, s.in.ClusterConfig().MonMapCommand()); err != nil {
			return fmt.Errorf("write the monitor map: %w", err)
		}
		if s.in.State.HasEncryptedOSDs() {
			return s.startEncryptedOSDs(ctx)
		}
		return s.makeOSDs(ctx)
	})
}

func (s *startup) awaitMemberOSDs(ctx context.Context) error {
	if s.in.Self().Paused() {
		return nil
	}
	now, err := s.access.OSDDump(ctx)
	if err != nil {
		return err
	}
	c, err := s.access.Connect(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(s.processes.TakeBack(now), admin.AdmitRelease(ctx, c, s.in.Config.Ceph.Major)); err != nil {
		return err
	}
	if err := s.follower.WithDaemons(ctx, func() error { return nil }); err != nil { // starts the OSDs that were taken back
		s.in.Tools.Log.Warn("not all daemons have started", logging.KeyError, err)
	}
	if err := s.awaitOSDs(ctx); err != nil || s.in.State.Formed {
		return err
	}
	var ids []int
	for _, o := range s.in.Load().OSDs {
		if !o.Returned {
			ids = append(ids, o.ID)
		}
	}
	return s.useJoinedOSDs(ctx, ids)
}

// ensureMemberUsers updates the key files that this machine's services read. It leaves the caps to the leader, because machines with
// different versions of Holdfast would change them back and forth.
func (s *startup) ensureMemberUsers(ctx context.Context) error {
	if _, err := os.Stat(s.in.CoordinatorKey()); err != nil {
		if err := s.access.EnsureCoordinatorKey(ctx); err != nil {
			return err
		}
	}
	return s.csi.WriteCSIFiles(ctx)
}

// awaitMemberHealth waits a moment for the data to be available. It does not wait for health, which may depend on other machines.
func (s *startup) awaitMemberHealth(ctx context.Context) error {
	_ = wait.Within(ctx, installation.HealthTimeout/2, "", "", func(ctx context.Context) (bool, error) { // the status reports the result
		r, err := s.access.CephReport(ctx)
		return err == nil && (r.Serving() && s.hasLiveMDS(ctx) || len(s.in.Member.SilentMachines(ctx)) > 0), err
	})
	return ctx.Err()
}

// hasLiveMDS queries this machine's own MDS, because after a power cut the map shows its predecessor as active.
func (s *startup) hasLiveMDS(ctx context.Context) bool {
	fs, err := s.mdsMap(ctx)
	own := s.in.Self().MetadataServer()
	for key, server := range fs.MDSMap.Info {
		if server.Name == own.ID && !daemon.IsMDSActive(ctx, s.in.Paths, own) {
			delete(fs.MDSMap.Info, key)
		}
	}
	return err == nil && fs.Active() > 0
}
