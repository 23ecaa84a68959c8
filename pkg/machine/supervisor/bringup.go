package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/osdhold"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
)

// The timeouts of the bring-up steps. They allow for a slow and busy machine.
const (
	monTimeout    = 60 * time.Second
	osdsTimeout   = 120 * time.Second
	mgrTimeout    = 5 * time.Minute // the mgr compiles its Python modules at each start
	mdsTimeout    = 90 * time.Second
	csiTimeout    = 30 * time.Second
	healthTimeout = 60 * time.Second
)

// startup has the steps that start a machine, and what its earlier steps have found.
type startup struct {
	*installation
	processes       *processes
	life            *lifecycle
	children        *child.Table
	keys            *keyRenewal
	access          *cephAccess
	csi             *csiConfig
	s3Host          *gatewayHost
	inspector       *osdInspector
	issuer          *issuer
	follower        *rosterFollower
	mounts          *mounts.Watch
	restoreSettings func(context.Context) error
	awaitShares     func(context.Context) (problems []string)

	bootedAfter map[string]int // the map's epoch before this process started each OSD
	oldMgr      uint64         // the ID of the active manager before this process started one; 0: none
	deadMDS     string         // the key in the MDS map of the process that this machine's MDS has replaced
}

// steps returns the bring-up steps. They work for a new cluster, and for one that was stopped, killed or interrupted at any point.
func (s *startup) steps() []step {
	if s.isClient() {
		return s.clientSteps()
	}
	if s.isMember() {
		return s.memberSteps()
	}
	list := []step{
		{name: "keys", check: s.keysExist, do: s.createKeys},
		{name: "configuration", check: neverDone, do: s.writeConfig},
	}
	if s.state.Moving {
		list = append(list, step{name: "new address", check: neverDone, do: s.finishMove})
	}
	list = append(list, []step{
		{name: "monitors", check: neverDone, do: s.startMons, verify: s.awaitMons},
		{name: "changed keys", check: neverDone, do: s.keys.fetchKeys},
		{name: "OSD stores", check: s.osdsCreated, do: s.makeOSDs},
		{name: "daemons", check: neverDone, do: s.startDaemons, verify: s.awaitOSDs},
	}...)
	if s.state.Rescue.Stage == rescueStarting {
		list = append(list, step{name: "keys of OSDs", check: neverDone, do: s.storeRescuedKeys})
	}
	// Ceph and volumes do not need the coordinators, so a coordinator failure must not block them. In an existing cluster, such a failure
	// must not block the agent either, because the agent starts OSDs.
	orders := []step{{name: "coordinators", check: neverDone, do: s.startCoordinators, independent: s.state.Formed}}
	if !s.state.NoAgent {
		orders = append(orders, step{
			name: "agent", check: neverDone, do: s.processes.startAgent, verify: s.processes.awaitAgent, independent: s.state.Formed,
		})
	}
	if s.state.Formed { // the pools' data may be on OSDs that the agent starts
		list = append(list, orders...)
	}
	if !s.state.Formed || s.state.Rescue.Stage == rescueStarting {
		list = append(list, step{name: "reserve", check: neverDone, do: s.startReserve})
	}
	list = append(list, []step{
		{name: "pools", check: neverDone, do: s.makePools},
		{name: "file system", check: neverDone, do: s.makeFilesystem, verify: s.awaitMDS, independent: s.state.Formed},
		{name: "copies", check: neverDone, do: s.recordCopies},
		{name: "manager", check: neverDone, do: s.makeGroup},
		{name: "users", check: neverDone, do: s.access.ensureUsers},
		// Write these files even if the CSI services are disabled, because they may run elsewhere, such as in Kubernetes.
		{name: "CSI files", check: neverDone, do: s.csi.writeCSIFiles},
	}...)
	if s.state.Rescue.Stage == rescueStarting {
		list = append(list, step{name: "settings", check: neverDone, do: s.restoreSettings})
	}
	if s.state.CSI {
		list = append(list, step{name: "CSI services", check: neverDone, do: s.processes.startCSI, verify: s.processes.awaitCSI},
			step{name: "mounts", check: neverDone, do: s.mountVolumes})
	}
	if !s.state.Formed {
		list = append(list, orders...)
	}
	if s.lastGateway() != nil {
		list = append(list, step{name: "gateway for S3", check: neverDone, do: s.s3Host.bringUpGateway})
	}
	return s.withShares(append(list,
		step{name: "leader", check: neverDone, do: s.access.ensureCoordinatorKey, verify: s.awaitLeader, independent: s.state.Formed},
		step{name: "release", check: neverDone, do: s.enableNewFeatures},
		step{name: "health", check: s.healthy, do: s.awaitHealth}))
}

func (s *startup) writeConfig(ctx context.Context) error {
	if err := s.writeConf(); err != nil {
		return err
	}
	_, err := s.tools.Runner.Run(ctx, s.config.MonMapCommand())
	return err
}

// writeConf writes ceph.conf.
func (in *installation) writeConf() error {
	if err := os.MkdirAll(in.paths.Crash(), 0o750); err != nil {
		return fmt.Errorf("make directory: %w", err)
	}
	now := in.clusterConfig() // new pools get as many replicas as the current disks allow
	now.OSDs = max(1, now.OSDs, len(in.ownOSDs())+len(in.agentOSDs()))
	if in.enabledGateway() != nil {
		now.Gateway = gateway.Ref()
	}
	return durable.WriteIfChanged(in.paths.Conf(), []byte(now.CephConf()), 0o644)
}

func (in *installation) isCreated(r config.Ref) bool { return daemon.Made(in.paths, r) }

func (s *startup) startMons(ctx context.Context) error {
	for _, m := range s.config.Monitors {
		if err := daemon.MakeMon(ctx, s.tools.Runner, s.config, m.Ref); err != nil {
			return err
		}
		if _, err := s.processes.startDaemon(m.Ref); err != nil {
			return err
		}
	}
	return nil
}

// awaitMons waits for a quorum, because monitors serve no clients without one. It checks the monitor's port before connecting, because a
// Ceph client that finds the port closed waits several seconds before it retries.
func (s *startup) awaitMons(ctx context.Context) error {
	dialer := &net.Dialer{Timeout: time.Second}
	return wait.Within(ctx, monTimeout, "no monitor responds", s.paths.Log(), func(ctx context.Context) (bool, error) {
		for _, m := range s.config.Monitors {
			conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(s.state.Address, strconv.Itoa(m.V2)))
			if err != nil {
				return false, fmt.Errorf("reach monitor %s: %w", m.Ref.ID, err)
			}
			conn.Close()
		}
		c, err := s.access.connect(ctx)
		if err == nil {
			err = commands.MonStat(ctx, c)
		}
		if errors.Is(err, fault.Denied) {
			return false, s.access.fetchAdminKey(ctx) // the next attempt uses the fetched key
		}
		return err == nil, err
	})
}

// startDaemons starts the manager and the OSDs, which wait for their own dependencies. The MDS starts later: see makeFilesystem.
func (s *startup) startDaemons(ctx context.Context) error {
	c, err := s.access.connect(ctx)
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
	if err := s.processes.takeBack(before); err != nil {
		return err
	}
	if err := admin.AdmitRelease(ctx, c, s.config.Ceph.Major); err != nil {
		return err
	}
	if err := admin.SkipUnusedModules(ctx, c, mgrRef().ID); err != nil {
		return err
	}
	for _, osd := range s.ownOSDs() {
		if err := s.register(ctx, osd); err != nil {
			return err
		}
	}
	if others := s.agentOSDs(); len(others) > 0 && s.state.NoAgent && !listen.IsListening(ctx, agentapi.Socket(s.dir)) {
		s.life.notify(fmt.Sprintf(
			"%d OSDs need the agent to start them, but no agent is running: run `holdfast down`, then `holdfast up --agent`",
			len(others)))
	}
	for _, r := range s.daemons() {
		if r.Kind == config.MDS {
			continue
		}
		started, err := s.processes.startDaemon(r)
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

// startDaemon starts supervising a daemon. It returns false if the daemon was already running.
func (ps *processes) startDaemon(r config.Ref) (started bool, err error) {
	if err := os.MkdirAll(ps.paths.Data(r), 0o750); err != nil {
		return false, fmt.Errorf("create a directory for daemon %s: %w", r.Name(), err)
	}
	return ps.supervise(r.Name(), ps.config.Command(r))
}

// awaitOSDs waits until the OSDs that this supervisor started are up. It skips OSDs that cannot start, and OSDs that the agent runs and
// watches. After a crash, the OSD map still shows dead OSDs as up, so an OSD only counts as up once a newer map records its boot.
func (s *startup) awaitOSDs(ctx context.Context) error {
	err := wait.Within(ctx, osdsTimeout, "not all OSDs came up", s.paths.Log(), func(ctx context.Context) (bool, error) {
		now, err := s.access.osdDump(ctx)
		if err != nil {
			return false, err
		}
		own := s.ownOSDs()
		booted := func(osd osdEntry) bool { // a member starts its OSDs before it can read the map, so it also queries their admin sockets
			return osd.Up == 1 && osd.UpFrom > s.bootedAfter[strconv.Itoa(osd.ID)] && (!s.isMember() || daemon.IsOSDActive(ctx, s.paths, osd.ID))
		}
		waiting := slices.DeleteFunc(now.OSDs, func(osd osdEntry) bool {
			return !slices.ContainsFunc(own, func(o OSDState) bool { return o.ID == osd.ID }) || booted(osd)
		})
		var reasons []string
		if s.state.Formed || slices.ContainsFunc(own, func(o OSDState) bool { return o.Returned }) {
			reasons = s.inspector.whyOSDsCannotStart(ctx, waiting)
		}
		if len(waiting) > len(reasons) {
			return false, fmt.Errorf("%d of %d OSDs are up", len(own)-len(waiting), len(own))
		}
		for _, reason := range reasons {
			s.life.notify(reason)
		}
		return true, nil
	})
	if err != nil && s.state.Formed && errors.Is(err, fault.Unavailable) {
		// An existing cluster starts even if some OSDs are down. The status lists those OSDs.
		s.life.notify("not all OSDs came up; `holdfast status` lists them. " + restoredHint)
		return nil
	}
	return err
}

const restoredHint = "If you restored the data directory from a backup, run `holdfast down`, then `holdfast rescue`"

// whyOSDsCannotStart returns one reason for each of the OSDs that has a dead disk or keeps exiting. Waiting for those does not help.
func (oi *osdInspector) whyOSDsCannotStart(ctx context.Context, down []osdEntry) (reasons []string) {
	dead := oi.deadDisks(ctx, down, func(osdEntry) bool { return false })
	for _, osd := range down {
		name := config.OSDRef(osd.ID).Name()
		if i := slices.IndexFunc(dead, func(d deadDisk) bool { return d.osd == osd.ID }); i >= 0 {
			reasons = append(reasons, fmt.Sprintf("%s cannot start: %s %s", name, dead[i].label, dead[i].why))
		} else if hold, held := osdhold.Read(oi.paths.Data(config.OSDRef(osd.ID))); held && hold.State != osdhold.Unverified {
			reasons = append(reasons, fmt.Sprintf("%s %s", name, hold))
		} else if d, looping := oi.children.Status(name); looping {
			reasons = append(reasons, fmt.Sprintf("%s cannot start: it has exited %d times; see %s. %s. %s",
				name, d.Restarts, oi.children.Output(name), changedOptionHint(oi.dir), restoredHint))
		}
	}
	return reasons
}

func (s *startup) healthy(ctx context.Context) (bool, error) {
	r, err := s.access.cephReport(ctx)
	if err != nil {
		return false, err
	}
	return r.settled(), nil
}

// awaitHealth waits until Ceph is healthy. An existing cluster counts as up even if it does not become healthy.
func (s *startup) awaitHealth(ctx context.Context) error {
	var last *cephReport
	err := wait.Within(ctx, healthTimeout, "the cluster is running but is not HEALTH_OK", "`holdfast status`",
		func(ctx context.Context) (bool, error) {
			r, err := s.access.cephReport(ctx)
			if err != nil {
				return false, err
			}
			last = r
			return r.settled() || s.state.Formed && r.serving() && (!r.mdsActive() || s.onlyFailedOSDsAreDown(ctx)), r.summary()
		})
	if last != nil && !last.settled() && s.state.Formed && ctx.Err() == nil {
		s.life.notify(fmt.Sprintf("the cluster is up with status %s: see `holdfast status`", last.health()))
		return nil
	}
	return err
}

// onlyFailedOSDsAreDown reports whether some OSDs are down, and none of them can start.
func (s *startup) onlyFailedOSDsAreDown(ctx context.Context) bool {
	now, err := s.access.osdDump(ctx)
	if err != nil {
		return false
	}
	down := slices.DeleteFunc(now.OSDs, isUp)
	return len(down) > 0 && len(s.inspector.whyOSDsCannotStart(ctx, down)) == len(down)
}

func isUp(osd osdEntry) bool { return osd.Up == 1 }

func (s *startup) finish() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state.Rescue.Stage == rescueStarting {
		s.state.Rescue.Stage = rescueDone
	} else if s.state.Formed {
		return nil
	}
	s.state.Formed = true
	return s.state.save(s.dir)
}
