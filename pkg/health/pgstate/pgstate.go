// Package pgstate interprets the state of a placement group, such as "active+clean+scrubbing".
//
// Invariant: a state that is stale or unknown is never serving, clean or safe.
//
// It imports only the standard library. The flags are those of Ceph's doc/rados/operations/pg-states.rst.
package pgstate

import (
	"slices"
	"strings"
)

// State is a placement group's flags, joined by "+" as Ceph prints them.
type State string

func (s State) has(flags ...string) bool {
	return slices.ContainsFunc(strings.Split(string(s), "+"), func(flag string) bool { return slices.Contains(flags, flag) })
}

// Unknown reports whether the state is missing or outdated. The other flags of a stale PG are its last report, not its present state.
func (s State) Unknown() bool { return s == "" || s.has("unknown", "stale") }

// Stale reports whether no OSD that is up has the PG.
func (s State) Stale() bool { return s.has("stale") }

// Serving reports whether the PG handles reads and writes.
func (s State) Serving() bool { return !s.Unknown() && s.has("active") }

// Clean reports whether the PG is serving and has all its copies. A clean PG can still be Damaged.
func (s State) Clean() bool { return s.Serving() && s.has("clean") }

// Damaged reports whether copies differ, or objects or writes are missing.
func (s State) Damaged() bool {
	return s.has("inconsistent", "incomplete", "recovery_unfound", "backfill_unfound", "failed_repair")
}

// AwaitsRepair reports whether a scrub has found errors in a PG that has all its copies, and no scrub or repair is running or has failed.
func (s State) AwaitsRepair() bool {
	return s.Clean() && s.has("inconsistent") && !s.has("scrubbing", "repair", "failed_repair")
}

// Down reports whether the PG waits for an OSD that has the only copy of some writes.
func (s State) Down() bool { return s.has("down") }

// BelowMinSize reports whether the PG has a copy, but does not serve because it has fewer than its pool's min_size.
func (s State) BelowMinSize() bool { return !s.Unknown() && s.has("peered") && s.has("undersized") }

// Laggy reports whether the PG's read lease has expired. Its requests wait until the lease is renewed.
func (s State) Laggy() bool { return !s.Unknown() && s.has("laggy") }

// Complete reports whether the PG is serving and lacks no copy. The copies may be on their way to other OSDs.
func (s State) Complete() bool { return s.Serving() && !s.has("degraded", "undersized") }

// Safe reports whether the PG is complete and not damaged, so that one of its OSDs may restart.
func (s State) Safe() bool { return s.Complete() && !s.Damaged() }

// Copying reports whether recovery or backfill runs, or waits for its turn or for space.
func (s State) Copying() bool {
	return slices.ContainsFunc(strings.Split(string(s), "+"), func(flag string) bool {
		return strings.HasPrefix(flag, "recover") || strings.HasPrefix(flag, "backfill")
	})
}

// StoppedBy returns the flags of the OSD map that would stop the PG's recovery or backfill.
func (s State) StoppedBy() []string {
	switch {
	case s.has("backfilling", "backfill_wait"):
		return []string{"norecover", "nobackfill"}
	case s.has("recovering", "recovery_wait"):
		return []string{"norecover"}
	default:
		return nil
	}
}

// SelfSufficient reports whether the PG is serving and its current OSDs have all its objects, so that it needs no OSD that is down.
func (s State) SelfSufficient() bool {
	return s.Serving() && !s.Damaged() && !s.has("recovering", "recovery_wait", "recovery_toofull")
}

// Queued reports whether recovery or backfill is running or waiting for its turn. Waiting for space or for missing objects does not count,
// because that needs an administrator.
func (s State) Queued() bool {
	return !s.Unknown() && s.has("recovering", "recovery_wait", "backfilling", "backfill_wait")
}

// Settled reports whether the PG is serving and will stay on its current OSDs. A remapped PG is about to move, unless it is also clean,
// which means that Ceph has found no better placement.
func (s State) Settled() bool {
	return s.Serving() && !s.Copying() && (s.has("clean") || !s.has("remapped"))
}

// Idle reports whether Ceph has done all that it can for the PG with the current map. An idle PG may lack copies, even too many to serve.
func (s State) Idle() bool {
	return !s.Unknown() && !s.Copying() && s.has("active", "peered") && !s.has("peering", "activating", "creating")
}
