package members

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/roster"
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
func PlacementOf(m cephadmin.OSDMap, hosts map[int]string) Placement {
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

// FormerName returns the member that an applicant was, or "". One OSD is enough under the same name. Under another host name it takes all
// of that member's OSDs, because a single disk may merely have been moved.
func (p Placement) FormerName(r *roster.Roster, a Applicant) string {
	present, missing := map[string]bool{}, map[string]bool{}
	for uuid, o := range p {
		if m := r.Machine(o.Machine); m == nil || m.Stage == roster.Removed {
			continue
		}
		if slices.Contains(a.OSDs, uuid) {
			present[o.Machine] = true
		} else {
			missing[o.Machine] = true
		}
	}
	if present[a.Name] {
		return a.Name
	}
	for name := range present {
		if !a.Named && len(present) == 1 && !missing[name] {
			return name
		}
	}
	return ""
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
		return fault.New(fault.Precondition, "this machine has OSDs of %s, which is still running at %s, so the disks are copies. To add "+
			"this machine as a new one, wipe them with `holdfast disks wipe`, and join with another --name", m.Name, m.Address)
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
