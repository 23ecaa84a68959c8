package standalone

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/durable"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/cluster"
	"github.com/holdfast-storage/holdfast/pkg/internal/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/peer"
	"github.com/holdfast-storage/holdfast/pkg/internal/roster"
)

// This file has the rescue of a cluster that has lost too many machines: writes continue with a single copy, and if the quorum is lost,
// one surviving monitor becomes the only one.

// rescuedFile is in a monitor's store, and names the last rescue that has been applied to it.
const rescuedFile = "holdfast-rescued"

// lastRescue names the rescue that made this machine's monitor the only one, or is "".
func (s *Supervisor) lastRescue() string {
	for _, m := range s.roster().MonitorsOn(s.self()) {
		if m.Restored != "" {
			return m.Restored
		}
	}
	return ""
}

func (s *Supervisor) rescueQuorum(ctx context.Context, request machineapi.ChangeRequest) (change machineapi.Change, err error) {
	change.Machine = s.state.Member
	_ = s.askPeers(ctx, false) // some machines are expected to be silent
	quorum := false
	for try := 0; try < 3 && !quorum; try++ { // an election takes a few seconds
		quorum = s.reachMonitors(ctx) == nil
	}
	r, silent := s.roster(), s.silentMachines(ctx)
	var plan fleet.Rescue
	if quorum {
		switch led, err := s.coordinatorsHaveLeader(ctx); {
		case err != nil:
			return change, err
		case led:
			return s.rescueWrites(ctx, request, silent)
		}
		plan, err = s.planCoordinatorRescue(ctx)
		change.Warnings = []string{"the monitors work, but most coordinators are lost; volumes pause while the other monitors are replaced"}
	} else {
		plan, err = s.planRescue(ctx, silent)
	}
	if err != nil {
		return machineapi.Change{}, err
	}
	change.Steps = []string{
		fmt.Sprintf("make mon.%s on this machine the only monitor, and its coordinator the only coordinator", plan.From.ID),
		allowSingleCopy,
	}
	if len(silent) > 0 {
		change.Warnings = append(change.Warnings, fmt.Sprintf("make sure that these machines are off, and not merely unreachable: %s. If they "+
			"keep running as a second cluster, their OSDs cannot return, and what is written there is lost", strings.Join(silent, ", ")))
	}
	if !plan.Whole {
		change.Warnings = append(change.Warnings, "if this machine was off while the others kept running, its monitor and its copies are "+
			"outdated, and the newer OSDs of the others cannot return: rather bring one of the others back")
	}
	if confirmed, err := s.confirmChange(&change, request, append(silent, "rescue", fmt.Sprint(r.Version))...); !confirmed {
		return change, err
	}
	next := r.Clone()
	next.KeepOnly(plan.From.ID, s.self(), time.Now())
	for range skippedMonitorIDs * (1 + slices.IndexFunc(r.Machines, func(m roster.Machine) bool { return m.Name == s.state.Member })) {
		next.Ceph.Last = fleet.NextID(next.Ceph.Last)
	}
	ctx = context.WithoutCancel(ctx)
	if err := s.adoptRescue(ctx, next, quorum, silent); err != nil {
		return change, err
	}
	change.Started = true
	return change, s.converge(ctx, true)
}

const allowSingleCopy = "allow writes that reach only one copy, until all machines are back or removed and the copies are complete"

// rescueWrites is the rescue of a cluster that has its quorum, but too few copies, as when one of two machines with disks is down.
func (s *Supervisor) rescueWrites(ctx context.Context, request machineapi.ChangeRequest, silent []string) (machineapi.Change, error) {
	c, err := s.connect(ctx)
	if err != nil {
		return machineapi.Change{}, err
	}
	blocked, err := cluster.FindBlockedPGs(ctx, c)
	if err != nil {
		return machineapi.Change{}, err
	}
	if len(blocked) == 0 {
		return machineapi.Change{}, fault.New(fault.Precondition, "the monitors have a quorum, so there is nothing to rescue. "+
			"To remove a dead machine, run `holdfast nodes remove NAME`")
	}
	change := machineapi.Change{
		Machine: s.state.Member, Steps: []string{allowSingleCopy},
		Warnings: []string{"data that is written meanwhile is lost if its one disk fails: if you can, start the missing OSDs instead"},
	}
	if confirmed, err := s.confirmChange(&change, request, append(silent, "single copy")...); !confirmed {
		return change, err
	}
	change.Started = true
	err = s.changeRoster(ctx, "allowed writes with a single copy", func(r *roster.Roster) error {
		r.SingleCopyWrites = true
		return nil
	})
	if err != nil {
		return change, err
	}
	return change, pollWithTimeout(ctx, leadTimeout, "writes with a single copy are allowed, but Ceph still blocks some data", s.paths.Log(),
		func(ctx context.Context) (bool, error) {
			err := blocked.CheckServing(ctx, c)
			return err == nil, err
		})
}

// skippedMonitorIDs is the number of IDs that a rescue leaves out. A machine that is off may have a monitor that this one has not heard
// of, and must not use that store for a new monitor of the same name. Each machine leaves out another multiple, because two machines
// may be rescued separately.
const skippedMonitorIDs = 5

// adoptRescue stores the roster, after which every start of this machine continues the rescue. Monitors that have a quorum stop before
// this machine's monitor does, so that it has everything that they have committed.
func (s *Supervisor) adoptRescue(ctx context.Context, next *roster.Roster, quorum bool, silent []string) error {
	s.member.converging.Lock()
	defer s.member.converging.Unlock()
	if kept := next.Ceph.Monitors[0].Daemon().Ref; !quorum { // the silent machines may have one
		s.member.converged = roster.Version{} // so that the monitor starts again after an error
		if err := s.stopProcess(ctx, kept.Name(), s.config.Command(kept)); err != nil {
			return err
		}
		if err := historyOf(s).RecordFork(ctx, kept); err != nil {
			return err
		}
	}
	if err := s.adopt(next); err != nil || !quorum {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, monTimeout)
	defer cancel()
	return onEach(s.otherMembers(), func(m roster.Machine) (err error) {
		if slices.Contains(silent, m.Name) {
			return nil
		}
		if _, err = callPutRoster.Call(ctx, s.clientOf(m), next.Encode()); err == nil {
			_, err = callStores.Call(ctx, s.clientOf(m), peer.None{}) // returns when the machine has applied the roster
		}
		return err
	})
}

// coordinatorsHaveLeader waits for an election if necessary.
func (s *Supervisor) coordinatorsHaveLeader(ctx context.Context) (bool, error) {
	api, err := s.dialCoordinators()
	if err != nil {
		return false, err
	}
	defer api.Close()
	asking, cancel := context.WithTimeout(ctx, rosterTimeout)
	defer cancel()
	for asking.Err() == nil {
		if _, err := api.Roster(asking); err == nil {
			return true, nil
		}
		sleep(asking, time.Second)
	}
	return false, ctx.Err()
}

// planCoordinatorRescue keeps this machine's monitor if the coordinators cannot elect a leader although the monitors have a quorum.
func (s *Supervisor) planCoordinatorRescue(ctx context.Context) (plan fleet.Rescue, err error) {
	for _, m := range s.roster().MonitorsOn(s.self()) {
		if cephd.Ready(ctx, s.paths, m.Daemon().Ref) == nil {
			return fleet.Rescue{From: fleet.Store{ID: m.ID, Node: m.Node}, Whole: true}, nil
		}
	}
	return plan, fault.New(fault.Precondition, "this machine has no monitor in the quorum: run `holdfast rescue` on one that has")
}

// planRescue compares the stores of the machines that respond. This machine must have the newest one.
func (s *Supervisor) planRescue(ctx context.Context, silent []string) (fleet.Rescue, error) {
	var stores []fleet.Store
	members := s.roster().Members()
	slices.SortStableFunc(members, func(a, b roster.Machine) int { // of equal stores, the first is chosen
		return cmp.Compare(strconv.FormatBool(a.Name != s.state.Member), strconv.FormatBool(b.Name != s.state.Member))
	})
	for _, m := range members {
		var found []fleet.Store
		var err error
		switch {
		case m.Name == s.state.Member:
			found, err = s.examineStores(ctx, peer.None{})
		case !slices.Contains(silent, m.Name):
			found, err = callStores.Call(ctx, s.clientOf(m), peer.None{})
		}
		if err != nil {
			return fleet.Rescue{}, fmt.Errorf("read the monitor store on %s: %w", m.Name, err)
		}
		stores = append(stores, found...)
	}
	plan := fleet.PlanRescue(stores, nil)
	if plan.From.ID == "" {
		return plan, fault.New(fault.Precondition, "no machine that responds has an intact monitor store: start one that has a monitor "+
			"(`holdfast nodes list`), or see \"All monitors are lost\" in docs/machines-recovery.md")
	}
	own := slices.IndexFunc(stores, func(st fleet.Store) bool {
		return st.Node == s.state.Member && st.Wrong == "" && st.Version == plan.From.Version
	})
	if own < 0 {
		return plan, fault.New(fault.Precondition, "%s has the newest monitor store: run `holdfast rescue` there", plan.From.Node)
	}
	plan.From = stores[own]
	return plan, nil
}

// examineStores stops this machine's monitors for a moment, and reads their stores.
func (s *Supervisor) examineStores(ctx context.Context, _ peer.None) (stores []fleet.Store, err error) {
	var failed error
	_ = s.withDaemons(context.WithoutCancel(ctx), func() error { // followRoster retries a daemon that does not start
		for _, m := range s.roster().Ceph.Monitors {
			if ref := m.Daemon().Ref; m.Node == s.state.Member && failed == nil {
				var store cephd.Store
				if failed = s.stopProcess(ctx, ref.Name(), s.config.Command(ref)); failed == nil {
					store, failed = cephd.Examine(ctx, s.tools.Runner, s.paths, ref)
				}
				stores = append(stores, fleet.Store{ID: m.ID, Node: m.Node, Version: store.Version, Members: store.Members, Wrong: store.Wrong})
			}
		}
		return nil
	})
	return stores, failed
}

// finishRescue removes the other monitors from the map of a rescued monitor, unless that has been done.
func (s *Supervisor) finishRescue(ctx context.Context, m cephd.Monitor) error {
	ref := m.Daemon().Ref
	mark := filepath.Join(s.paths.Data(ref), rescuedFile)
	if done, _ := os.ReadFile(mark); m.Restored == "" || string(done) == m.Restored {
		return nil
	}
	if err := s.stopProcess(ctx, ref.Name(), s.config.Command(ref)); err != nil {
		return err
	}
	alone := s.config
	alone.Monitors = []daemon.Monitor{m.Daemon()}
	if _, err := cephd.SetMonitors(ctx, s.tools.Runner, alone); err != nil {
		return err
	}
	return durable.WriteFile(mark, []byte(m.Restored), 0o644)
}
