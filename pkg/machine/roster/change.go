package roster

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

// This file has the changes that are made without a quorum.

// Move gives a machine, its monitors and its coordinators a new address. It reports whether the address has changed.
func (r *Roster) Move(name, address string) bool {
	m := r.Machine(name)
	if m == nil || m.Address == address {
		return false
	}
	m.Address = address
	for i := range r.Ceph.Monitors {
		if r.Ceph.Monitors[i].Node == name {
			r.Ceph.Monitors[i].Address = address
		}
	}
	r.moveCoordinators(*m)
	return true
}

func (r *Roster) moveCoordinators(m Machine) {
	for i, c := range r.Coordinators {
		if _, port, _ := net.SplitHostPort(c.Address); c.Machine == m.Name {
			r.Coordinators[i].Address = net.JoinHostPort(m.Address, port)
		}
	}
}

// KeepOnly records a rescue: one monitor of a machine and its coordinator become the only ones, at the machine's current address. The
// machine also gets a manager and an MDS at once.
func (r *Roster) KeepOnly(monitor string, on Machine, now time.Time) {
	r.Rescues, r.Rescued = r.Rescues+1, now.Unix()
	r.SingleCopyWrites = true
	r.Ceph.Monitors = slices.DeleteFunc(r.Ceph.Monitors, func(m daemon.Monitor) bool { return m.ID != monitor })
	kept := &r.Ceph.Monitors[0]
	kept.Address, kept.Joins, kept.Restored, r.Ceph.Blank = on.Address, false, fmt.Sprintf("rescue-%d-%d", r.Rescues, r.Rescued), nil
	r.Coordinators = slices.DeleteFunc(r.Coordinators, func(c Coordinator) bool { return c.Monitor != monitor })
	m := r.Machine(on.Name)
	m.Address, m.Maintenance = on.Address, (Maintenance{})
	if m.Stage == Leaving {
		m.Stage, m.Stays = "", true
	}
	kept.Later = kept.Later || len(r.Coordinators) == 0 // so that it gets one
	r.FollowMonitors()
	r.moveCoordinators(*m)
	r.Managers, r.MetadataServers = []string{on.Name}, []string{on.Name}
}

// WasRescuedOn reports whether the last rescue has kept a monitor of this machine, which it still has.
func (r *Roster) WasRescuedOn(machine string) bool {
	return slices.ContainsFunc(r.Ceph.Monitors, func(m daemon.Monitor) bool {
		return m.Node == machine && strings.HasSuffix(m.Restored, fmt.Sprint("-", r.Rescued))
	})
}
