package installation

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// MemberStateVersion is the version of the cluster.json of a machine that has joined. Its roster has the cluster version.
const MemberStateVersion = 3

// MemberDir is the directory of the supervisor's certificate. All certificates of a member have the key in that directory, so that
// revoking one key revokes them all.
const MemberDir = "member"

// IsMember reports whether the cluster has a roster of machines.
func (in *Installation) IsMember() bool { return in.State.Member != "" }

// Roster returns the newest known roster, which the caller must not change.
func (in *Installation) Roster() *roster.Roster { return in.Member.Roster() }

// Self returns this machine's entry in the roster.
func (in *Installation) Self() roster.Machine { return in.Member.Self() }

// ClusterConfig returns the configuration with the monitors of all machines.
func (in *Installation) ClusterConfig() config.Config {
	config := in.Config
	config.Encrypted = in.State.EncryptsNetwork()
	if in.IsMember() {
		config.Monitors, config.Encrypted = nil, in.Roster().Ceph.Encrypted
		for _, m := range in.Roster().Ceph.Monitors {
			config.Monitors = append(config.Monitors, m.Daemon())
		}
	}
	return config
}

// MonitorAddresses returns the addresses that clients should use.
func (in *Installation) MonitorAddresses() []string {
	if in.IsMember() {
		return in.Roster().Ceph.Endpoints()
	}
	return in.ClusterConfig().MonitorAddresses()
}

// HasAllMonitors reports whether no other machine has a monitor.
func (in *Installation) HasAllMonitors() bool {
	return !slices.ContainsFunc(in.Roster().Ceph.Monitors, func(m daemon.Monitor) bool { return m.Node != in.State.Member })
}

// Manager returns the manager that this machine runs, or would run.
func (in *Installation) Manager() config.Ref {
	if in.IsMember() {
		return in.Self().Manager()
	}
	return MgrRef()
}
