package swap

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// move is a daemon with the workload that the request stops, and the one that it starts.
type move struct {
	state.Daemon

	from, to workload
}

// overlaps reports whether both workloads can run at once, which spares clients an outage.
func (m move) overlaps() bool { return config.Kind(m.Kind) == config.RGW && !m.HostNetwork }

type action int

const (
	waitFor  action = iota
	start           // the old workload is gone
	begin           // Ceph can spare the daemon
	handOver        // both gateways exist
	done
)

// decision is the next action. Its reason is for the user.
type decision struct {
	action
	move

	reason string
}

// movesOf returns the daemons in the order of a request: that of an upgrade, or the reverse. Standbys go first in both.
func (v *view) movesOf(daemons []state.Daemon, isBack bool) (moves []move) {
	for _, d := range daemons {
		m := move{d, v.ofRook(d), v.ofHoldfast(d.Name())}
		if isBack {
			m.from, m.to = m.to, m.from
		}
		moves = append(moves, m)
	}
	rank := func(m move) int {
		position := 2 * decide.Order(decide.Kind(m.Kind), decide.Mon)
		if isBack {
			position = -position
		}
		if v.isActive(m.Daemon) {
			position++
		}
		return position
	}
	slices.SortStableFunc(moves, func(a, b move) int { return rank(a) - rank(b) })
	return moves
}

// decide completes a swap that has started before it starts another one.
func (v *view) decide(daemons []state.Daemon, isBack bool) decision {
	moves := v.movesOf(daemons, isBack)
	for _, m := range moves {
		switch {
		case m.from.exists() && m.to.exists():
			return decision{action: handOver, move: m}
		case !m.from.exists() && m.from.hasPods, !m.from.exists() && !m.to.exists() && m.to.hasPods: // the second: a change of direction
			return decision{reason: "waiting for the old pod of " + m.Name() + " to stop"}
		case !m.from.exists() && !m.to.exists():
			return decision{action: start, move: m}
		}
	}
	for _, m := range moves { // a daemon that does not work with Holdfast is the usual reason to go back
		if isBack && m.from.exists() && v.isDown(m.Daemon, m.from) && !slices.Contains(v.deadNodes, m.Node) {
			return decision{action: begin, move: m}
		}
	}
	if v.cephErr != nil {
		return decision{reason: "the monitors do not respond: " + v.cephErr.Error()}
	}
	for _, m := range moves {
		if works := (m.from.isAvailable() || m.to.isAvailable()) && v.isListed(m.Daemon); !works && !v.isUnused(m.Daemon) {
			return decision{move: m, reason: "waiting for " + m.Name() + " to work"}
		}
	}
	i := slices.IndexFunc(moves, func(m move) bool { return m.from.exists() })
	if i < 0 {
		return decision{action: done}
	}
	state := v.snapshot.State()
	state.Cordoned = v.cordoned
	reason := decide.WhyNotRestart(decide.Daemon{Kind: decide.Kind(moves[i].Kind), Name: moves[i].Name()}, "", nil, state)
	if reason == "" && !v.snapshot.Status.PGMap.All(pgstate.State.Clean) {
		reason = "some placement groups are not clean"
	}
	if reason != "" {
		return decision{reason: moves[i].Name() + " is next, but " + reason}
	}
	return decision{action: begin, move: moves[i]}
}
