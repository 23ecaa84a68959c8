package members

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// placeMonitors spreads the monitors, each with a coordinator. It reports whether no change of either is in progress.
func (p *pass) placeMonitors(ctx context.Context) (settled bool, err error) {
	nodes := p.nodes(ctx, 0)
	want, yields := p.wantedMonitors(nodes)
	state, err := (&rollout.Monitors{
		Ceph: p.ceph, Runtime: machineMonitors{p, nodes}, Log: p.Log, FSID: p.FSID, Absences: &p.leader.absences,
		Want: want, Nodes: nodes,
		Adjust: func(listed daemon.Monitor, m *decide.Monitor) { p.adjustMonitor(listed, m, yields) },
	}).Run(ctx)
	if state.All == nil {
		return false, err
	}
	// Also after an error: a monitor cannot be forgotten before its successor's coordinator has joined.
	err = errors.Join(err, p.placeCoordinators(ctx, state.All))
	joins := slices.ContainsFunc(state.All, func(m decide.Monitor) bool { return m.Joins })
	return err == nil && state.Idle && !joins, errors.Join(err, busy("%s", state.Waits))
}

// wantedMonitors returns the number of monitors. Of two monitors, neither could stop, so yields names a machine that gives its monitor up
// for its maintenance.
func (p *pass) wantedMonitors(nodes []decide.Node) (want int, yields string) {
	eligible := slices.DeleteFunc(slices.Clone(nodes), func(n decide.Node) bool { return n.Excluded })
	hosts, withOSDs := slices.Collect(maps.Values(p.osds)), 0
	for _, n := range eligible {
		if slices.Contains(hosts, n.Name) {
			withOSDs++
		}
	}
	if len(eligible) == 1 && len(p.Roster().Members()) == 1 { // `up --mons` applies until a second machine has joined
		return max(1, len(p.Roster().Ceph.Monitors)), ""
	}
	if i := slices.IndexFunc(eligible, func(n decide.Node) bool { return n.Cordoned }); i >= 0 && len(eligible) == 2 {
		return 1, eligible[i].Name
	}
	return decide.MonitorsFor(len(eligible), withOSDs), ""
}

func (p *pass) adjustMonitor(listed daemon.Monitor, m *decide.Monitor, yields string) {
	r := p.Roster()
	switch at := r.Machine(listed.Node); {
	case at == nil || at.Stage == roster.Removed:
		m.Leaves = listed.Node + " was removed"
	case at.Address != listed.Address:
		m.Node = "" // the machine is free for the successor
	case at.Stage == roster.Leaving:
		m.Leaves = at.Name + " is leaving"
	case at.Name == yields:
		m.Leaves = at.Name + " is entering maintenance"
	case len(r.Members()) > 1 && r.MonitorsOn(*at)[0].ID != listed.ID:
		m.Leaves = at.Name + " has several monitors"
	}
}

// placeCoordinators makes the raft membership follow the monitors.
func (p *pass) placeCoordinators(ctx context.Context, monitors []decide.Monitor) error {
	r := p.Roster()
	var named []decide.Monitor
	for _, m := range monitors {
		if m.ID = r.CoordinatorOf(m.ID); m.ID != "" {
			named = append(named, m)
		}
	}
	if len(r.Members()) == 1 && len(named) < len(r.Coordinators) { // `up --coordinators` applies until a second machine has joined
		return nil
	}
	err := p.api.Follow(ctx, named, func(name string) string {
		return r.Coordinators[slices.IndexFunc(r.Coordinators, func(c roster.Coordinator) bool { return c.Name == name })].Address
	})
	spare := func(c roster.Coordinator) bool { return c.Monitor == "" }
	if err != nil || !slices.ContainsFunc(r.Coordinators, spare) {
		return err
	}
	return p.ChangeRoster(ctx, "", func(r *roster.Roster) error { // they are no voters any more
		r.Coordinators = slices.DeleteFunc(r.Coordinators, spare)
		return nil
	})
}

// machineMonitors is the rollout.MonitorRuntime of machines.
type machineMonitors struct {
	*pass

	nodes []decide.Node
}

// Rewrite changes the roster, unless this machine's copy already has the result.
func (m machineMonitors) Rewrite(ctx context.Context, change func(*daemon.Cluster)) (daemon.Cluster, error) {
	apply := func(r *roster.Roster) error {
		change(&r.Ceph)
		r.FollowMonitors()
		return nil
	}
	next := m.Roster().Clone()
	_ = apply(next)
	if bytes.Equal(next.Encode(), m.Roster().Encode()) {
		return next.Ceph, nil
	}
	err := m.ChangeRoster(ctx, "", apply)
	return m.Roster().Ceph, err
}

// Address uses the machine's address, and the ports that it has reserved.
func (m machineMonitors) Address(_ context.Context, mon *daemon.Monitor, mappedIP string) error {
	for _, at := range m.Roster().Members() {
		if at.Name == mon.Node || mon.Node == "" && at.Address == mappedIP && len(m.Roster().MonitorsOn(at)) == 0 {
			mon.Node, mon.Address, mon.V2, mon.V1 = at.Name, at.Address, at.Ports.MonitorV2, at.Ports.MonitorV1
			return nil
		}
	}
	return fault.New(fault.Precondition, "the monitor at %s does not belong to any machine. If it is permanently lost, run: "+
		"holdfast ceph mon remove %s", mappedIP, shell.Quote(mon.ID))
}

// IsLost is true at once if the monitor cannot return, and otherwise after a timeout.
func (m machineMonitors) IsLost(_ context.Context, mon daemon.Monitor) (bool, error) {
	i := slices.IndexFunc(m.nodes, func(n decide.Node) bool { return n.Name == mon.Node })
	if i < 0 || m.nodes[i].Address != mon.Address {
		return true, nil
	}
	out := m.leader.absences.Since(m.FSID, mon.ID, time.Now())
	return out >= rollout.LostAfter(mon, m.nodes[i], monitorLostAfter, MaintenanceLimit), nil
}

// RemoveCoordinator removes the monitor's coordinator, if it has one.
func (m machineMonitors) RemoveCoordinator(ctx context.Context, monitor string) error {
	if name := m.Roster().CoordinatorOf(monitor); name != "" {
		return m.api.RemoveVoter(ctx, name)
	}
	return nil
}
