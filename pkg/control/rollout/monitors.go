// Package rollout has the decisions that the operator and the machines of a cluster without Kubernetes share: which monitors and
// coordinators exist, the next step of a restart or an upgrade, and the recurring repairs. It keeps no plan. Each pass observes Ceph,
// decides with package decide, and acts through a runtime, so the caller may crash at any point.
//
// It must not import Kubernetes or raft.
package rollout

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

// MonitorRuntime stores the list of monitors, and runs the monitors that it lists.
type MonitorRuntime interface {
	// Rewrite changes the list and returns the result. It fails if another process has changed the list meanwhile.
	Rewrite(ctx context.Context, change func(*daemon.Cluster)) (daemon.Cluster, error)
	// Address gives a monitor its address, and its node if it has none. mappedIP is its address in Ceph's monitor map, or "".
	Address(ctx context.Context, m *daemon.Monitor, mappedIP string) error
	// IsLost reports whether a monitor that is out of the quorum must be replaced.
	IsLost(ctx context.Context, m daemon.Monitor) (bool, error)
	// RemoveCoordinator removes the coordinator that runs with a monitor from the raft cluster.
	RemoveCoordinator(ctx context.Context, monitor string) error
}

// Monitors replaces lost monitors and adjusts their number.
type Monitors struct {
	Ceph    commands.Conn
	Runtime MonitorRuntime
	Log     *slog.Logger

	FSID     string
	Absences *Absences
	Want     int
	Several  bool // a node may run more than one monitor
	Nodes    []decide.Node
	// Adjust may change a monitor before package decide sees it, for example to make it leave. It is optional.
	Adjust func(listed daemon.Monitor, m *decide.Monitor)

	mappedIPs map[string]string
}

// MonitorState is the result of a pass.
type MonitorState struct {
	List daemon.Cluster
	All  []decide.Monitor
	// Waits says what the next action waits for. It is "" if nothing is left to do.
	Waits string
	// Idle is true if no action is possible now.
	Idle bool
}

// maxMonitorActions limits the actions of one pass.
const maxMonitorActions = 10

// Run executes actions until none is left or an action has to wait. After a failed action, the state is the last one that was read.
func (r *Monitors) Run(ctx context.Context) (state MonitorState, err error) {
	for range maxMonitorActions {
		if state, err = r.read(ctx); err != nil {
			return state, err
		}
		act := decide.NextMonitor(decide.Monitors{
			Want: r.Want, Several: r.Several, Nodes: r.Nodes, All: state.All, Last: state.List.Last, Avoid: state.List.Avoid,
		})
		if act.Verb == "" {
			state.Waits, state.Idle = act.Why, true
			return state, nil
		}
		r.Log.Info("changing the set of monitors", "act", string(act.Verb), "monitor", act.ID, "node", act.Node, "why", act.Why)
		if err := r.execute(ctx, act); err != nil {
			return state, fmt.Errorf("%s mon.%s: %w", act.Verb, act.ID, err)
		}
	}
	state.Waits = "the set of monitors is changing"
	return state, nil
}

// read reads the monitor map. It also updates the list, recording that a quorum has formed and which monitors are not needed for it.
func (r *Monitors) read(ctx context.Context) (state MonitorState, err error) {
	status, err := commands.QuorumStatus(ctx, r.Ceph)
	if err != nil {
		return state, fmt.Errorf("read the monitor map: %w", err)
	}
	list, err := r.Runtime.Rewrite(ctx, func(c *daemon.Cluster) {
		c.Formed, c.Blank = true, nil
		for _, m := range c.Monitors {
			c.Last = decide.NewestID(c.Last, m.ID)
			if !slices.Contains(status.Members, m.ID) {
				c.Blank = append(c.Blank, m.ID)
			}
		}
	})
	if err != nil {
		return state, err
	}
	var all []decide.Monitor
	r.Absences.recordQuorum(r.FSID, status.Members)
	for _, m := range list.Monitors {
		one := decide.Monitor{ID: m.ID, Node: m.Node, Listed: true, Joins: m.Joins, Works: slices.Contains(status.Members, m.ID)}
		if !one.Works {
			if one.Lost, err = r.Runtime.IsLost(ctx, m); err != nil {
				return state, err
			}
		}
		if r.Adjust != nil {
			r.Adjust(m, &one)
		}
		all = append(all, one)
	}
	r.mappedIPs = map[string]string{}
	for _, m := range status.Map.Monitors {
		r.mappedIPs[m.ID] = m.Addresses.IP()
		i := slices.IndexFunc(all, func(one decide.Monitor) bool { return one.ID == m.ID })
		if i < 0 {
			all = append(all, decide.Monitor{ID: m.ID, Works: slices.Contains(status.Members, m.ID)})
			i = len(all) - 1
		}
		all[i].Mapped = true
	}
	return MonitorState{List: list, All: all}, nil
}

func (r *Monitors) execute(ctx context.Context, act decide.Act) error {
	named := func(m daemon.Monitor) bool { return m.ID == act.ID }
	var change func(*daemon.Cluster)
	switch act.Verb {
	case decide.Add, decide.Enter:
		m := daemon.Monitor{ID: act.ID, Node: act.Node, Later: true, Joins: act.Verb == decide.Add}
		if err := r.Runtime.Address(ctx, &m, r.mappedIPs[m.ID]); err != nil {
			return err
		}
		change = func(c *daemon.Cluster) {
			if !slices.ContainsFunc(c.Monitors, named) {
				c.Monitors = append(c.Monitors, m)
			}
		}
	case decide.Joined:
		change = func(c *daemon.Cluster) {
			if i := slices.IndexFunc(c.Monitors, named); i >= 0 {
				c.Monitors[i].Joins, c.Avoid = false, ""
			}
		}
	case decide.Remove:
		return commands.MonRemove(ctx, r.Ceph, act.ID)
	case decide.Forget: // the coordinator stops with the monitor, so it must leave first
		if err := r.Runtime.RemoveCoordinator(ctx, act.ID); err != nil {
			return err
		}
		change = func(c *daemon.Cluster) {
			if i := slices.IndexFunc(c.Monitors, named); i >= 0 && c.Monitors[i].Joins {
				c.Avoid = c.Monitors[i].Node
			}
			c.Monitors = slices.DeleteFunc(c.Monitors, named)
		}
	default:
		return nil
	}
	_, err := r.Runtime.Rewrite(ctx, change)
	return err
}
