// Package clusterversion has the one rule for clusters whose members run different versions of Holdfast.
//
// The cluster version selects the formats that the members write. The coordinators' raft log stores it. It rises when all members support
// the new one, and never falls. A member that does not support it is refused. A feature that an older member would break must not be used
// before the cluster has the version that introduced it.
//
// The package reads no files and uses no network.
package clusterversion

import (
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Version is a cluster version. It continues the versions of the raft log's commands. Every store's earlier format numbers are lower than
// Oldest, so a store can use the cluster version as its format, and earlier programs then refuse it.
type Version int

const (
	// Unknown is the version of a member that has not responded.
	Unknown Version = 0
	// TooOld stands for all versions before Oldest.
	TooOld Version = 4
	// Oldest is the only earlier version that may run beside this program. It is that of commit 59277f5e, which reports no version.
	Oldest Version = 5
	// Current is the version of this program. Version 6 introduces the cluster version itself.
	Current Version = 6
)

// Stored returns the cluster version for the format number of a store.
func Stored(format int) Version { return max(Version(format), Oldest) }

// Member is a machine, a coordinator or an agent.
type Member struct {
	Name    string  `json:"name"` // with its kind, such as "machine m2"
	Version Version `json:"version"`
}

// CheckSupports returns fault.Precondition if the member must not run in a cluster of this version.
func (m Member) CheckSupports(cluster Version) error {
	switch {
	case m.Version < Oldest:
		return fault.New(fault.Precondition, "%s runs a Holdfast that is too old to run beside this one: stop it, and upgrade it", m.Name)
	case m.Version < cluster:
		return fault.New(fault.Precondition, "%s runs a Holdfast for cluster version %d, and the cluster has version %d: upgrade it",
			m.Name, m.Version, cluster)
	}
	return nil
}

// State is a cluster's version, and the members that keep it from rising to Current.
type State struct {
	Version Version  `json:"version"`
	Behind  []Member `json:"held_back_by,omitempty"`
}

// Survey compares the members with this program. No member holds back a version that has already risen.
func Survey(cluster Version, members []Member) State {
	s := State{Version: cluster}
	for _, m := range members {
		if cluster < Current && m.Version < Current {
			s.Behind = append(s.Behind, m)
		}
	}
	return s
}

// CanRise reports whether the cluster is ready for Current.
func (s State) CanRise() bool { return s.Version < Current && len(s.Behind) == 0 }

// String describes the state for users.
func (s State) String() string {
	if len(s.Behind) == 0 {
		return fmt.Sprintf("the cluster has version %d", s.Version)
	}
	var reasons []string
	for _, m := range s.Behind {
		switch {
		case m.Version == Unknown:
			reasons = append(reasons, m.Name+" has not reported its version")
		case m.Version < Oldest:
			reasons = append(reasons, m.Name+" runs a Holdfast that is too old to run beside this one")
		default:
			reasons = append(reasons, m.Name+" runs an older Holdfast")
		}
	}
	return fmt.Sprintf("the cluster stays at version %d instead of %d: %s", s.Version, Current, strings.Join(reasons, "; "))
}
