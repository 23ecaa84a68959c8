package agent

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
)

// report describes the node for the web page. It reads no disk and does not call Ceph, so it also works while those hang.
func (a *Agent) report(context.Context, struct{}) (agentapi.Node, error) {
	list, err := a.Ledger.List()
	if err != nil {
		return agentapi.Node{}, err
	}
	inventory, err := a.inventory(nil)
	if err != nil {
		return agentapi.Node{}, err
	}
	node := agentapi.Node{Name: a.Node, Checks: a.checks(list), Partial: a.Examined != nil && !a.Examined()}
	for _, e := range list {
		if p := a.view(e); !a.Coordinated && e.Err == nil {
			node.Plans = append(node.Plans, agentapi.PlanReport{
				ID: p.Plan.ID, Node: a.Node, Subject: p.Plan.Subject, What: p.Plan.What, Phase: p.Status.Phase, Body: agentapi.Brief(p.Plan),
				Status: p.Status, Changed: p.Status.Moved, Over: p.Status.Phase.Final(), Local: true,
			})
		}
	}
	sight := a.Observed()
	for _, d := range inventory.Disks {
		if !d.Because(storage.ReasonKind) && !d.Because(storage.ReasonHidden) {
			node.Disks = append(node.Disks, a.hardware.describeDisk(d, inventory.Disks, sight))
		}
	}
	known, err := a.hardware.knownOSDDisks()
	if inventory.Generation > 0 {
		addDeadDisks(&node, known, inventory.Disks)
	}
	return node, errors.Join(err, a.addStacks(&node, sight))
}

func (h *hardware) describeDisk(d storage.Disk, all []storage.Disk, sight Sight) agentapi.Disk {
	health, _ := sight.HealthOf(d.ID)
	shown := agentapi.Disk{
		ID: d.ID, Device: d.Name, Serial: d.Serial, WWN: d.WWN, Model: d.Model, Bay: h.bays().Slot(d.Name), Size: d.Size, SSD: !d.Rotational,
		Health: cmp.Or(health.Known(), smart.Unknown), Concerns: health.Concerns,
		Temperature: max(0, health.Temperature), Hours: max(0, health.PowerOnHours), // -1 means not reported

	}
	if len(d.ByPath) > 0 {
		shown.Path = filepath.Base(d.ByPath[0])
	}
	if slices.Contains(sight.failing(), d.ID) {
		shown.Health = smart.Failing
	}
	shown.Wipeable = !d.Free() && !d.HasUnknownContents()
	for _, r := range d.Reasons {
		shown.Reasons, shown.Wipeable = append(shown.Reasons, r.Message), shown.Wipeable && r.Code.Wipeable()
	}
	for _, part := range all {
		if part.Name == d.Name || part.Parent == d.Name || part.ID.OfPart() && slices.Contains(part.Slaves, d.Name) {
			shown.OSDs = append(shown.OSDs, osdsOn(part, h.FSID)...)
		}
	}
	slices.Sort(shown.OSDs)
	shown.OSDs = slices.Compact(shown.OSDs)
	return shown
}

// osdsOn returns the IDs of the cluster's OSDs whose labels are on a device.
func osdsOn(d storage.Disk, fsid string) (ids []int) {
	if label := disk.OSDLabel(d); label != nil && label.FSID == fsid {
		if id, err := strconv.Atoi(label.ID); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// addStacks adds the stacks to a report, and marks their disks.
func (a *Agent) addStacks(node *agentapi.Node, sight Sight) error {
	last, err := a.Ledger.LastOfAll()
	if err != nil {
		return err
	}
	stacks, err := currentStacks(a.Ledger)
	if err != nil {
		return err
	}
	for _, s := range stacks {
		node.Stacks = append(node.Stacks, a.describeStack(s, last[s.Name], sight))
		for _, member := range s.Disks {
			d, present := node.Disk(string(member.ID))
			if !present {
				node.Disks = append(node.Disks, agentapi.Disk{
					ID: storage.DiskID(member.ID), Size: member.Size, Missing: true, Health: smart.Unknown, Stack: s.Name,
				})
				continue
			}
			node.Disks[slices.IndexFunc(node.Disks, func(x agentapi.Disk) bool { return x.ID == d.ID })].Stack = s.Name
		}
	}
	return nil
}

func (a *Agent) describeStack(s stack.Stack, last plan.Plan, sight Sight) agentapi.Stack {
	shown := agentapi.Stack{
		Name: s.Name, Layout: s.Layout, Plan: last.ID, Survives: -1, Mount: s.Volume.MountPoint, OSD: s.Volume.OSD != nil,
	}
	if earlier, _, err := a.Ledger.Parent(last); err == nil { // an adopted stack has no earlier state
		shown.Earlier = earlier.Layout
	}
	var survives []int
	for _, array := range sight.Arrays {
		switch {
		case array.Stack != s.Name:
		case array.Runs:
			shown.Capacity += array.Array.Capacity
			shown.Degraded = shown.Degraded || array.Array.Degraded > 0
			survives = append(survives, max(0, layout.Level(array.Array.Level).Survives(array.Array.Disks)-array.Array.Degraded))
		case len(survives) < len(shown.Earlier.Slices) || a.startError(s.Name) != nil: // any other stopped array is yet to be created
			survives = append(survives, -1)
		}
	}
	if len(survives) > 0 {
		shown.Survives = slices.Min(survives)
	}
	var fs unix.Statfs_t
	if mounted, _ := mountinfo.Mounted(shown.Mount); shown.Mount != "" && mounted && unix.Statfs(shown.Mount, &fs) == nil {
		shown.Used = storage.Bytes(fs.Blocks-fs.Bfree) * storage.Bytes(fs.Bsize)
		shown.Size = shown.Used + storage.Bytes(fs.Bavail)*storage.Bytes(fs.Bsize)
	}
	return shown
}
