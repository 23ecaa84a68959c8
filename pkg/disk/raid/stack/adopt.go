package stack

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// Adoption holds the options for adopting a stack.
type Adoption struct {
	// Name is the new name; "" keeps the old one.
	Name string
	// MountPoint is the new mount point; "" keeps the old one.
	MountPoint string
	// Disks maps the GUID of each partition table to the disk's ID on this machine. The ID can differ between machines, because a USB
	// adapter may hide the disk's own ID.
	Disks map[string]plan.DiskID
}

// Adopt plans the adoption of the described stack. The plan destroys nothing. Adopt returns fault.Precondition if the stack was never
// completed. It returns the same error if a plan is in progress and the name or disk IDs would change, because that plan refers to the old
// name and IDs.
func (d Description) Adopt(a Adoption) (plan.Plan, error) {
	if d.Stack.UUID == "" {
		return plan.Plan{}, fault.New(fault.Precondition,
			"the creation of stack %s was not finished, so it has no data: `holdfast disks wipe` frees its disks", d.Name())
	}
	was := d.Stack
	s := was.clone()
	if a.Name != "" {
		if err := checkName(a.Name); err != nil {
			return plan.Plan{}, err
		}
		s.Name, s.Volume.Group = a.Name, NamePrefix+a.Name
	}
	if a.MountPoint != "" {
		s.Volume.MountPoint = a.MountPoint
		if err := checkVolume(s.Volume); err != nil {
			return plan.Plan{}, err
		}
	}
	moved := s.rename(a.Disks)
	if d.Plan != nil && (s.Name != was.Name || s.Volume.MountPoint != was.Volume.MountPoint || moved) {
		return plan.Plan{}, fault.New(fault.Precondition,
			"plan %s of storage stack %s is unfinished and must finish first. Adopt the stack with its "+
				"original name and mount point, and with its disks connected as they were", d.Plan.ID, was.Name)
	}
	return s.adoptionPlan(was, d)
}

// adoptionPlan creates the adoption plan.
func (s Stack) adoptionPlan(was Stack, d Description) (plan.Plan, error) {
	none, err := plan.Hash(Stack{Name: s.Name, UUID: s.UUID, Volume: s.Volume})
	if err != nil {
		return plan.Plan{}, err
	}
	state, err := json.Marshal(s)
	if err != nil {
		return plan.Plan{}, fmt.Errorf("encode storage stack: %w", err)
	}
	args, err := json.Marshal(AdoptArgs{Stack: s, Group: was.Volume.Group, Plan: d.Plan, Verified: d.Verified})
	if err != nil {
		return plan.Plan{}, fmt.Errorf("encode step %s: %w", KindAdopt, err)
	}
	p := plan.Plan{
		Parent: none, Subject: "stack " + s.Name, What: fmt.Sprintf("take over stack %s of machine %s", was.Name, d.Machine), State: state,
		Before: s.Capacity(), After: s.Capacity(),
	}
	step := plan.Step{
		Kind: KindAdopt, Executor: "node", Args: args, Before: s.Capacity(), After: s.Capacity(), Redundancy: s.Layout.Survives(),
		What:     "start its arrays and its volume" + describeMount(s.Volume) + ", and go on with it here",
		Requires: []string{"so many of its disks are there that its arrays start"},
	}
	for _, disk := range s.Disks {
		p.Disks = append(p.Disks, plan.Disk{ID: disk.ID, Size: disk.Size, Use: plan.Keep})
		step.Disks = append(step.Disks, disk.ID)
	}
	if s.Name != was.Name {
		p.Notes = append(p.Notes, fmt.Sprintf("its volume group %s is renamed to %s", was.Volume.Group, s.Volume.Group))
	}
	if d.Plan != nil {
		p.Notes = append(p.Notes, fmt.Sprintf("plan %s (%s) is after step %d of %d: `holdfast plan resume %s` goes on with it afterwards",
			d.Plan.ID, d.Plan.What, d.Verified, len(d.Plan.Steps), shell.Quote(string(d.Plan.ID))))
	}
	p.Steps = []plan.Step{step}
	return p.Seal(s.Layout.Survives())
}

func describeMount(v Volume) string {
	if v.MountPoint == "" {
		return ""
	}
	return ", mount it at " + v.MountPoint
}

// rename replaces each disk's ID with the ID that the disk has on this machine. Identifiers derived from the old IDs are kept.
func (s *Stack) rename(ids map[string]plan.DiskID) (changed bool) {
	others := map[plan.DiskID]plan.DiskID{}
	for i, d := range s.Disks {
		if id, exists := ids[d.GUID]; exists && id != d.ID {
			others[d.ID], s.Disks[i].ID = id, id
		}
	}
	now := func(id plan.DiskID) plan.DiskID {
		if other, is := others[id]; is {
			return other
		}
		return id
	}
	for _, a := range s.Arrays {
		for i, m := range a.Members {
			a.Members[i].Disk = now(m.Disk)
		}
	}
	s.Layout.Disks, s.Layout.Slices = slices.Clone(s.Layout.Disks), slices.Clone(s.Layout.Slices)
	for i, d := range s.Layout.Disks {
		s.Layout.Disks[i].ID = string(now(plan.DiskID(d.ID)))
	}
	for i, slice := range s.Layout.Slices {
		s.Layout.Slices[i].Members = slices.Clone(slice.Members)
		for k, id := range slice.Members {
			s.Layout.Slices[i].Members[k] = string(now(plan.DiskID(id)))
		}
	}
	return len(others) > 0
}

// Lacks lists the stack's disks whose partition table GUIDs are missing from the given map.
func (s Stack) Lacks(here map[string]plan.DiskID) []string {
	var list []string
	for _, d := range s.Disks {
		if _, exists := here[d.GUID]; !exists {
			list = append(list, string(d.ID))
		}
	}
	slices.SortFunc(list, strings.Compare)
	return list
}
