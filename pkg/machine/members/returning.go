package members

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// A machine whose system was reinstalled has lost its key. The OSDs on its disks show which member it was.

// PlacedOSD is one of the cluster's OSDs.
type PlacedOSD struct {
	ID      int    `json:"id"`
	Machine string `json:"machine"`

	listens []string // its addresses, if it is marked up
}

// Placement has the cluster's OSDs by UUID.
type Placement map[string]PlacedOSD

// PlacementOf combines an OSD map with the hosts of its OSDs.
func PlacementOf(m commands.OSDMap, hosts map[int]string) Placement {
	p := Placement{}
	for _, o := range m.OSDs {
		placed := PlacedOSD{ID: o.ID, Machine: hosts[o.ID]}
		for _, a := range o.Addresses.List {
			if o.Up == 1 {
				placed.listens = append(placed.listens, a.Address)
			}
		}
		if !o.Destroyed() {
			p[o.UUID] = placed
		}
	}
	return p
}

// Applicant is a machine that wants to join.
type Applicant struct {
	Name  string
	Named bool     // the user has chosen the name; otherwise it is the host name
	OSDs  []string // the UUIDs of the OSDs on its disks, of any cluster
}

// Returns reports whether an applicant has an OSD of the member with its name. With the OSDs of other members only, it must choose between
// their names and a new one, because the disks may merely have been moved.
func (p Placement) Returns(r *roster.Roster, a Applicant) (bool, error) {
	var owners []string
	for _, uuid := range a.OSDs {
		if m := r.Machine(p[uuid].Machine); m != nil && m.Stage != roster.Removed {
			owners = append(owners, m.Name)
		}
	}
	if slices.Contains(owners, a.Name) || len(owners) == 0 || a.Named {
		return slices.Contains(owners, a.Name), nil
	}
	return false, fault.New(fault.Precondition, "this machine has OSDs of %s. If it is that machine, join with --name %s. If the disks "+
		"were moved, join with --name %s, and then run `holdfast osd adopt`", owners[0], shell.Quote(owners[0]), shell.Quote(a.Name))
}

// CheckReplaceable refuses to give a member's place away while its supervisor or one of its OSDs runs.
func (p Placement) CheckReplaceable(ctx context.Context, m roster.Machine) error {
	var addresses []string
	for _, o := range p {
		if o.Machine == m.Name {
			addresses = append(addresses, o.listens...)
		}
	}
	if SupervisorResponds(ctx, m) || FindCeph(ctx, addresses) != "" {
		return fault.New(fault.Precondition, "this machine has OSDs of %s, which is still running at %s: join with another --name. If "+
			"`holdfast status` there shows these OSDs as up, the disks here are copies and must not be adopted", m.Name, m.Address)
	}
	return nil
}

// CheckNotACopy refuses to start a member at an address while the same member runs at the address that the roster lists.
func CheckNotACopy(ctx context.Context, r *roster.Roster, name, address string) error {
	if m := r.Machine(name); m != nil && m.Address != address && SupervisorResponds(ctx, *m) {
		return fault.New(fault.Precondition, "this machine is a copy of %s, which is running at %s. To add it as a new machine, run "+
			"`holdfast down --wipe --force` here, wipe its disks, and run `holdfast join --name NEWNAME`", name, m.Address)
	}
	return nil
}
