package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/membership"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
)

// startup has the steps that start a machine, and what its earlier steps have found.
type startup struct {
	in              *installation.Installation
	processes       *services.Processes
	life            *installation.Lifecycle
	children        *child.Table
	keys            *services.KeyRenewal
	access          *installation.CephAccess
	csi             *services.CSIConfig
	s3Host          *services.GatewayHost
	inspector       *services.OSDInspector
	issuer          *installation.Issuer
	follower        *membership.RosterFollower
	mounts          *mounts.Watch
	restoreSettings func(context.Context) error
	awaitShares     func(context.Context) (problems []string)

	bootedAfter map[string]int // the map's epoch before this process started each OSD
	oldMgr      uint64         // the ID of the active manager before this process started one; 0: none
	deadMDS     string         // the key in the MDS map of the process that this machine's MDS has replaced
}

// steps returns the bring-up steps. They work for a new cluster, and for one that was stopped, killed or interrupted at any point.
func (s *startup) steps() []installation.Step {
	if s.in.IsClient() {
		return s.clientSteps()
	}
	if s.in.IsMember() {
		return s.memberSteps()
	}
	list := []installation.Step{
		{Name: "keys", Check: s.keysExist, Do: s.createKeys},
		{Name: "configuration", Check: installation.NeverDone, Do: s.writeConfig},
	}
	if s.in.State.Moving {
		list = append(list, installation.Step{Name: "new address", Check: installation.NeverDone, Do: s.finishMove})
	}
	list = append(list, []installation.Step{
		{Name: "monitors", Check: installation.NeverDone, Do: s.startMons, Verify: s.awaitMons},
		{Name: "changed keys", Check: installation.NeverDone, Do: s.keys.FetchKeys},
		{Name: "OSD stores", Check: s.osdsCreated, Do: s.makeOSDs},
		{Name: "daemons", Check: installation.NeverDone, Do: s.startDaemons, Verify: s.awaitOSDs},
	}...)
	if !s.in.State.Formed && s.in.State.HasEncryptedOSDs() {
		list = append(list, installation.Step{Name: "encrypted OSDs", Check: installation.NeverDone, Do: s.startEncryptedOSDs})
	}
	if s.in.State.Rescue.Stage == installation.RescueStarting {
		list = append(list, installation.Step{Name: "keys of OSDs", Check: installation.NeverDone, Do: s.storeRescuedKeys})
	}
	// Ceph and volumes do not need the coordinators, so a coordinator failure must not block them. In an existing cluster, such a failure
	// must not block the agent either, because the agent starts OSDs.
	orders := []installation.Step{{Name: "coordinators", Check: installation.NeverDone, Do: s.startCoordinators,
		Independent: s.in.State.Formed}}
	if !s.in.State.NoAgent {
		orders = append(orders, installation.Step{
			Name: "agent", Check: installation.NeverDone, Do: s.processes.StartAgent, Verify: s.processes.AwaitAgent, Independent: s.in.State.Formed,
		})
	}
	if s.in.State.Formed { // the pools' data may be on OSDs that the agent starts
		list = slices.Concat(list, s.migrations(), orders)
	}
	if !s.in.State.Formed || s.in.State.Rescue.Stage == installation.RescueStarting {
		list = append(list, installation.Step{Name: "reserve", Check: installation.NeverDone, Do: s.startReserve})
	}
	list = append(list, []installation.Step{
		{Name: "pools", Check: installation.NeverDone, Do: s.makePools},
		{Name: "file system", Check: installation.NeverDone, Do: s.makeFilesystem, Verify: s.awaitMDS, Independent: s.in.State.Formed},
		{Name: "copies", Check: installation.NeverDone, Do: s.recordCopies},
		{Name: "manager", Check: installation.NeverDone, Do: s.makeGroup},
		{Name: "users", Check: installation.NeverDone, Do: s.access.EnsureUsers},
		// Write these files even if the CSI services are disabled, because they may run elsewhere, such as in Kubernetes.
		{Name: "CSI files", Check: installation.NeverDone, Do: s.csi.WriteCSIFiles},
	}...)
	if s.in.State.Rescue.Stage == installation.RescueStarting {
		list = append(list, installation.Step{Name: "settings", Check: installation.NeverDone, Do: s.restoreSettings})
	}
	if s.in.State.CSI {
		list = append(list, installation.Step{Name: "CSI services", Check: installation.NeverDone, Do: s.processes.StartCSI,
			Verify: s.processes.AwaitCSI},
			installation.Step{Name: "mounts", Check: installation.NeverDone, Do: s.mountVolumes})
	}
	if !s.in.State.Formed {
		list = append(list, orders...)
	}
	if s.in.LastGateway() != nil {
		list = append(list, installation.Step{Name: "gateway for S3", Check: installation.NeverDone, Do: s.s3Host.BringUpGateway})
	}
	return s.withShares(append(list,
		installation.Step{Name: "leader", Check: installation.NeverDone, Do: s.access.EnsureCoordinatorKey, Verify: s.awaitLeader,
			Independent: s.in.State.Formed},
		installation.Step{Name: "release", Check: installation.NeverDone, Do: s.enableNewFeatures},
		installation.Step{Name: "health", Check: s.healthy, Do: s.awaitHealth}))
}

func (s *startup) writeConfig(ctx context.Context) error {
	if err := s.in.WriteConf(); err != nil {
		return err
	}
	_, err := s.in.Tools.Runner.Run(ctx, s.in.Config.MonMapCommand())
	return err
}

func (s *startup) startMons(ctx context.Context) error {
	for _, m := range s.in.Config.Monitors {
		if err := daemon.MakeMon(ctx, s.in.Tools.Runner, s.in.Config, m.Ref); err != nil {
			return err
		}
		if _, err := s.processes.StartDaemon(m.Ref); err != nil {
			return err
		}
	}
	return nil
}

// awaitMons waits for a quorum, because monitors serve no clients without one. It checks the monitor's port before connecting, because a
// Ceph client that finds the port closed waits several seconds before it retries.
func (s *startup) awaitMons(ctx context.Context) error {
	dialer := &net.Dialer{Timeout: time.Second}
	return wait.Within(ctx, installation.MonTimeout, "no monitor responds", s.in.Paths.Log(), func(ctx context.Context) (bool, error) {
		for _, m := range s.in.Config.Monitors {
			conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(s.in.State.Address, strconv.Itoa(m.V2)))
			if err != nil {
				return false, fmt.Errorf("reach monitor %s: %w", m.Ref.ID, err)
			}
			conn.Close()
		}
		c, err := s.access.Connect(ctx)
		if err == nil {
			err = commands.MonStat(ctx, c)
		}
		if errors.Is(err, fault.Denied) {
			return false, s.access.FetchAdminKey(ctx) // the next attempt uses the fetched key
		}
		return err == nil, err
	})
}

// startDaemons starts the manager and the OSDs, which wait for their own dependencies. The MDS starts later: see makeFilesystem.
func (s *startup) startDaemons(ctx context.Context) error {
	c, err := s.access.Connect(ctx)
	if err != nil {
		return err
	}
	mgr, err := commands.MgrDump(ctx, c)
	if err != nil {
		return err
	}
	before, err := commands.OSDDump(ctx, c)
	if err != nil {
		return err
	}
	if err := s.processes.TakeBack(before); err != nil {
		return err
	}
	if err := admin.AdmitRelease(ctx, c, s.in.Config.Ceph.Major); err != nil {
		return err
	}
	if err := admin.SkipUnusedModules(ctx, c, installation.MgrRef().ID); err != nil {
		return err
	}
	for _, osd := range s.in.OwnOSDs() {
		if err := s.register(ctx, osd); err != nil {
			return err
		}
	}
	if others := s.in.AgentOSDs(); len(others) > 0 && s.in.State.NoAgent && !listen.IsListening(ctx, agentapi.Socket(s.in.Dir)) {
		s.life.Notify(fmt.Sprintf(
			"%d OSDs need the agent to start them, but no agent is running: run `holdfast down`, then `holdfast up --agent`",
			len(others)))
	}
	for _, r := range s.in.Daemons() {
		if r.Kind == config.MDS {
			continue
		}
		started, err := s.processes.StartDaemon(r)
		if err != nil {
			return err
		}
		if started && r.Kind == config.OSD {
			s.bootedAfter[r.ID] = before.Epoch
		}
		if started && r.Kind == config.Mgr {
			s.oldMgr = mgr.ActiveGID
		}
	}
	return nil
}

// awaitOSDs waits until the OSDs that this supervisor started are up. It skips OSDs that cannot start, and OSDs that the agent runs and
// watches. After a crash, the OSD map still shows dead OSDs as up, so an OSD only counts as up once a newer map records its boot.
func (s *startup) awaitOSDs(ctx context.Context) error {
	err := wait.Within(ctx, installation.OSDsTimeout, "not all OSDs came up", s.in.Paths.Log(), func(ctx context.Context) (bool, error) {
		now, err := s.access.OSDDump(ctx)
		if err != nil {
			return false, err
		}
		own := s.in.OwnOSDs()
		// a member starts its OSDs before it can read the map, so it also queries their admin sockets
		booted := func(osd installation.OSDEntry) bool {
			return osd.Up == 1 && osd.UpFrom > s.bootedAfter[strconv.Itoa(osd.ID)] && (!s.in.IsMember() || daemon.IsOSDActive(ctx, s.in.Paths,
				osd.ID))
		}
		waiting := slices.DeleteFunc(now.OSDs, func(osd installation.OSDEntry) bool {
			return !slices.ContainsFunc(own, func(o installation.OSDState) bool { return o.ID == osd.ID }) || booted(osd)
		})
		var reasons []string
		if s.in.State.Formed || slices.ContainsFunc(own, func(o installation.OSDState) bool { return o.Returned }) {
			reasons = s.inspector.WhyOSDsCannotStart(ctx, waiting)
		}
		if len(waiting) > len(reasons) {
			return false, fmt.Errorf("%d of %d OSDs are up", len(own)-len(waiting), len(own))
		}
		for _, reason := range reasons {
			s.life.Notify(reason)
		}
		return true, nil
	})
	if err != nil && s.in.State.Formed && errors.Is(err, fault.Unavailable) {
		// An existing cluster starts even if some OSDs are down. The status lists those OSDs.
		s.life.Notify("not all OSDs came up; `holdfast status` lists them. " + services.RestoredHint)
		return nil
	}
	return err
}

func (s *startup) healthy(ctx context.Context) (bool, error) {
	r, err := s.access.CephReport(ctx)
	if err != nil {
		return false, err
	}
	return r.Settled(), nil
}

// awaitHealth waits until Ceph is healthy. An existing cluster counts as up even if it does not become healthy.
func (s *startup) awaitHealth(ctx context.Context) error {
	var last *installation.CephReport
	err := wait.Within(ctx, installation.HealthTimeout, "the cluster is running but is not HEALTH_OK", "`holdfast status`",
		func(ctx context.Context) (bool, error) {
			r, err := s.access.CephReport(ctx)
			if err != nil {
				return false, err
			}
			last = r
			return r.Settled() || s.in.State.Formed && r.Serving() && (!r.MDSActive() || s.onlyFailedOSDsAreDown(ctx)), r.Summary()
		})
	if last != nil && !last.Settled() && s.in.State.Formed && ctx.Err() == nil {
		s.life.Notify(fmt.Sprintf("the cluster is up with status %s: see `holdfast status`", last.Health()))
		return nil
	}
	return err
}

// onlyFailedOSDsAreDown reports whether some OSDs are down, and none of them can start.
func (s *startup) onlyFailedOSDsAreDown(ctx context.Context) bool {
	now, err := s.access.OSDDump(ctx)
	if err != nil {
		return false
	}
	down := slices.DeleteFunc(now.OSDs, installation.IsUp)
	return len(down) > 0 && len(s.inspector.WhyOSDsCannotStart(ctx, down)) == len(down)
}

func (s *startup) finish() error {
	return s.in.Update(func(state *installation.State) error {
		if state.Rescue.Stage == installation.RescueStarting {
			state.Rescue.Stage = installation.RescueDone
		}
		state.Formed = true
		return nil
	})
}
