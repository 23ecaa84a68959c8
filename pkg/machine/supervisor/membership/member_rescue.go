package membership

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

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
)

// rescuedFile is in a monitor's store, and names the last rescue that has been applied to it.
const rescuedFile = "holdfast-rescued"

// QuorumRescue is the rescue of a cluster that has lost too many machines: writes continue with a single copy, and if the quorum is
// lost, one surviving monitor becomes the only one.
type QuorumRescue struct {
	*installation.Installation
	Access   *installation.CephAccess
	Follower *RosterFollower
	Children *child.Table
}

// RescueQuorum continues the cluster without the machines that are lost.
func (q *QuorumRescue) RescueQuorum(ctx context.Context, request machineapi.ChangeRequest) (change machineapi.Change, err error) {
	change.Machine = q.State.Member
	_ = q.Member.AskPeers(ctx, false) // some machines are expected to be silent
	quorum := false
	for try := 0; try < 3 && !quorum; try++ { // an election takes a few seconds
		quorum = q.Access.ReachMonitors(ctx) == nil
	}
	r, silent := q.Roster(), q.Member.SilentMachines(ctx)
	var plan decide.Rescue
	if quorum {
		switch led, err := q.coordinatorsHaveLeader(ctx); {
		case err != nil:
			return change, err
		case led:
			return q.rescueWrites(ctx, request, silent)
		}
		plan, err = q.planCoordinatorRescue(ctx)
		change.Warnings = []string{"the monitors work, but most coordinators are lost; volumes pause while the other monitors are replaced"}
	}
	if refusal := q.Member.CheckNoneRefuses(ctx); refusal != nil {
		return machineapi.Change{}, fmt.Errorf("nothing was changed, because a rescue would start a second cluster: %w", refusal)
	}
	if !quorum {
		plan, err = q.planRescue(ctx, silent)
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
	if confirmed, err := q.Member.Confirm(&change, request, append(silent, "rescue", fmt.Sprint(r.Version))...); !confirmed {
		return change, err
	}
	next := r.Clone()
	next.KeepOnly(plan.From.ID, q.Self(), time.Now())
	for range skippedMonitorIDs * (1 + slices.IndexFunc(r.Machines, func(m roster.Machine) bool { return m.Name == q.State.Member })) {
		next.Ceph.Last = decide.NextID(next.Ceph.Last)
	}
	ctx = context.WithoutCancel(ctx)
	if err := q.adoptRescue(ctx, next, quorum, silent); err != nil {
		return change, err
	}
	change.Started = true
	return change, q.Follower.Converge(ctx, true)
}

const allowSingleCopy = "allow writes that reach only one copy, until all machines are back or removed and the copies are complete"

// rescueWrites is the rescue of a cluster that has its quorum, but too few copies, as when one of two machines with disks is down.
func (q *QuorumRescue) rescueWrites(ctx context.Context, request machineapi.ChangeRequest, silent []string) (machineapi.Change, error) {
	c, err := q.Access.Connect(ctx)
	if err != nil {
		return machineapi.Change{}, err
	}
	blocked, err := admin.FindBlockedPGs(ctx, c)
	if err != nil {
		return machineapi.Change{}, err
	}
	if len(blocked) == 0 {
		return machineapi.Change{}, fault.New(fault.Precondition, "the monitors have a quorum, so there is nothing to rescue. "+
			"To remove a dead machine, run `holdfast nodes remove NAME`")
	}
	change := machineapi.Change{
		Machine: q.State.Member, Steps: []string{allowSingleCopy},
		Warnings: []string{"data that is written meanwhile is lost if its one disk fails: if you can, start the missing OSDs instead"},
	}
	if confirmed, err := q.Member.Confirm(&change, request, append(silent, "single copy")...); !confirmed {
		return change, err
	}
	change.Started = true
	err = q.Member.ChangeRoster(ctx, "allowed writes with a single copy", func(r *roster.Roster) error {
		r.SingleCopyWrites = true
		return nil
	})
	if err != nil {
		return change, err
	}
	return change, wait.Within(ctx, members.LeadTimeout, "writes with a single copy are allowed, but Ceph still blocks some data",
		q.Paths.Log(),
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
func (q *QuorumRescue) adoptRescue(ctx context.Context, next *roster.Roster, quorum bool, silent []string) error {
	q.Follower.converging.Lock()
	defer q.Follower.converging.Unlock()
	if kept := next.Ceph.Monitors[0].Daemon().Ref; !quorum { // the silent machines may have one
		q.Follower.converged = roster.Version{} // so that the monitor starts again after an error
		if err := q.Children.Stop(ctx, kept.Name(), q.Config.Command(kept)); err != nil {
			return err
		}
		if err := q.History().RecordFork(ctx, kept); err != nil {
			return err
		}
	}
	if err := q.Member.Adopt(next); err != nil || !quorum {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, installation.MonTimeout)
	defer cancel()
	return members.OnEach(q.Member.Others(), func(m roster.Machine) (err error) {
		if slices.Contains(silent, m.Name) {
			return nil
		}
		if _, err = members.CallPutRoster.Call(ctx, q.Member.ClientOf(m), next.Encode()); err == nil {
			_, err = services.CallStores.Call(ctx, q.Member.ClientOf(m), jsonrpc.None{}) // returns when the machine has applied the roster
		}
		return err
	})
}

// coordinatorsHaveLeader waits for an election if necessary.
func (q *QuorumRescue) coordinatorsHaveLeader(ctx context.Context) (bool, error) {
	api, err := q.DialCoordinators()
	if err != nil {
		return false, err
	}
	defer api.Close()
	asking, cancel := context.WithTimeout(ctx, members.RosterTimeout)
	defer cancel()
	for asking.Err() == nil {
		if _, err := api.Roster(asking); err == nil {
			return true, nil
		}
		wait.For(asking, time.Second)
	}
	return false, ctx.Err()
}

// planCoordinatorRescue keeps this machine's monitor if the coordinators cannot elect a leader although the monitors have a quorum.
func (q *QuorumRescue) planCoordinatorRescue(ctx context.Context) (plan decide.Rescue, err error) {
	for _, m := range q.Roster().MonitorsOn(q.Self()) {
		if daemon.Ready(ctx, q.Paths, m.Daemon().Ref) == nil {
			return decide.Rescue{From: decide.Store{ID: m.ID, Node: m.Node}, Whole: true}, nil
		}
	}
	return plan, fault.New(fault.Precondition, "this machine has no monitor in the quorum: run `holdfast rescue` on one that has")
}

// planRescue compares the stores of the machines that respond. This machine must have the newest one.
func (q *QuorumRescue) planRescue(ctx context.Context, silent []string) (decide.Rescue, error) {
	var stores []decide.Store
	machines := q.Roster().Members()
	slices.SortStableFunc(machines, func(a, b roster.Machine) int { // of equal stores, the first is chosen
		return cmp.Compare(strconv.FormatBool(a.Name != q.State.Member), strconv.FormatBool(b.Name != q.State.Member))
	})
	for _, m := range machines {
		var found []decide.Store
		var err error
		switch {
		case m.Name == q.State.Member:
			found, err = q.ExamineStores(ctx, jsonrpc.None{})
		case !slices.Contains(silent, m.Name):
			found, err = services.CallStores.Call(ctx, q.Member.ClientOf(m), jsonrpc.None{})
		}
		if err != nil {
			return decide.Rescue{}, fmt.Errorf("read the monitor store on %s: %w", m.Name, err)
		}
		stores = append(stores, found...)
	}
	plan := decide.PlanRescue(stores, nil)
	if plan.From.ID == "" {
		return plan, fault.New(fault.Precondition, "no machine that responds has an intact monitor store: start one that has a monitor "+
			"(`holdfast nodes list`), or see \"All monitors are lost\" in docs/guides/machines-recovery.md")
	}
	own := slices.IndexFunc(stores, func(st decide.Store) bool {
		return st.Node == q.State.Member && st.Wrong == "" && st.Version == plan.From.Version
	})
	if own < 0 {
		return plan, fault.New(fault.Precondition, "%s has the newest monitor store: run `holdfast rescue` there", plan.From.Node)
	}
	plan.From = stores[own]
	return plan, nil
}

// ExamineStores stops this machine's monitors for a moment, and reads their stores.
func (q *QuorumRescue) ExamineStores(ctx context.Context, _ jsonrpc.None) (stores []decide.Store, err error) {
	var failed error
	_ = q.Follower.WithDaemons(context.WithoutCancel(ctx), func() error { // FollowRoster retries a daemon that does not start
		for _, m := range q.Roster().Ceph.Monitors {
			if ref := m.Daemon().Ref; m.Node == q.State.Member && failed == nil {
				var store daemon.Store
				if failed = q.Children.Stop(ctx, ref.Name(), q.Config.Command(ref)); failed == nil {
					store, failed = daemon.Examine(ctx, q.Tools.Runner, q.Paths, ref)
				}
				stores = append(stores, decide.Store{ID: m.ID, Node: m.Node, Version: store.Version, Members: store.Members, Wrong: store.Wrong})
			}
		}
		return nil
	})
	return stores, failed
}

// finishRescue removes the other monitors from the map of a rescued monitor, unless that has been done.
func (f *RosterFollower) finishRescue(ctx context.Context, m daemon.Monitor) error {
	ref := m.Daemon().Ref
	mark := filepath.Join(f.Paths.Data(ref), rescuedFile)
	if done, _ := os.ReadFile(mark); m.Restored == "" || string(done) == m.Restored {
		return nil
	}
	if err := f.Children.Stop(ctx, ref.Name(), f.Config.Command(ref)); err != nil {
		return err
	}
	alone := f.Config
	alone.Monitors = []config.Monitor{m.Daemon()}
	if _, err := daemon.SetMonitors(ctx, f.Tools.Runner, alone); err != nil {
		return err
	}
	return durable.WriteFile(mark, []byte(m.Restored), 0o644)
}
