package agent

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"
	"uuid"

	"github.com/moby/sys/mountinfo"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// actionTimeout is the timeout for computing the plan of one web page action.
const actionTimeout = time.Minute

// act performs the web page's actions that concern one node. Such an action only proposes a plan, or flashes a disk's light to locate it.
func (a *Agent) act(ctx context.Context, action agentapi.Action) (agentapi.ActionResult, error) {
	ctx, cancel := context.WithTimeout(ctx, actionTimeout)
	defer cancel()
	if len(action.Disks) == 0 {
		return agentapi.ActionResult{}, fault.New(fault.Invalid, "select at least one disk")
	}
	var p plan.Plan
	var err error
	switch action.Verb {
	case agentapi.Locate:
		return a.hardware.locate(action.Disks[0])
	case agentapi.PlanOSD:
		if a.OSDs == nil {
			return agentapi.ActionResult{}, agentapi.ErrNoCluster
		}
		r := agentapi.OSDRequest{Do: "prepare", Disk: string(action.Disks[0]), Encrypt: a.Encrypt, Expand: true}
		for _, more := range action.Disks[1:] {
			r.MoreDisks = append(r.MoreDisks, string(more))
		}
		p, err = a.OSDs.Plan(ctx, r)
	case agentapi.PlanNewDisk:
		p, err = a.hardware.planNewDisk(ctx, action.OSD, action.Disks[0])
	case agentapi.PlanFormat:
		if a.PlanFormat == nil {
			return agentapi.ActionResult{}, fault.New(fault.Unsupported, "this agent formats no disks")
		}
		p, err = a.PlanFormat(ctx, action.Disks[0])
	case agentapi.PlanStack:
		p, err = a.hardware.planNewStack(action)
	case agentapi.PlanAdd, agentapi.PlanReplace:
		p, err = a.hardware.planStackChange(ctx, action)
	default:
		err = fault.New(fault.Unsupported, "the agent does not support the action %q", action.Verb)
	}
	if err == nil {
		_, err = a.Take(ctx, Order{Do: agentapi.Propose, Plan: &p})
	}
	return agentapi.ActionResult{Plan: p.ID}, err
}

// freeDisks looks up the disks that a plan is going to use.
func (h *hardware) freeDisks(ids []storage.DiskID) (list []layout.Disk, err error) {
	for _, id := range ids {
		d, err := disk.Named(h.Inventory().Disks, string(id))
		if err == nil {
			err = disk.Untaken(d)
		}
		if err != nil {
			return nil, err
		}
		list = append(list, layout.Disk{ID: string(d.ID), Size: d.Size})
	}
	return list, nil
}

// planNewStack plans a stack with ext4. The user cannot choose the mount point, so the web page cannot be used to mount over a system
// directory.
func (h *hardware) planNewStack(action agentapi.Action) (plan.Plan, error) {
	disks, err := h.freeDisks(action.Disks)
	if err != nil {
		return plan.Plan{}, err
	}
	volume := stack.Volume{FileSystem: "ext4", MountPoint: "/srv/" + action.Name}
	policy := layout.Policy{Tolerance: action.Tolerance, Reserve: layout.DefaultReserve}
	_, p, err := stack.New(action.Name, uuid.NewV4().String(), disks, policy, volume, copyRate)
	if err != nil {
		return p, err
	}
	if _, exists, err := h.Ledger.Stack(action.Name); err != nil || exists {
		return p, cmp.Or(err, fault.New(fault.Exists,
			"storage stack %s already exists: choose another name, or add the disks to it", action.Name))
	}
	return p, cmp.Or(h.Ledger.CheckMount(volume.MountPoint, action.Name), checkHidesNothing(volume.MountPoint))
}

// checkHidesNothing accepts a mount point that is missing, or that is an empty directory with nothing mounted on it.
func checkHidesNothing(mount string) error {
	entries, err := os.ReadDir(mount)
	if mounted, _ := mountinfo.Mounted(mount); errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0 && !mounted {
		return nil
	}
	return fault.New(fault.Exists, "cannot mount the storage stack at %s, because that path is already in use: "+
		"choose another name for the stack", mount)
}

func (h *hardware) planStackChange(ctx context.Context, action agentapi.Action) (plan.Plan, error) {
	s, exists, err := h.Ledger.Stack(action.Name)
	if err != nil || !exists {
		return plan.Plan{}, cmp.Or(err, fault.New(fault.NotFound, "there is no storage stack %q on %s", action.Name, h.Node))
	}
	disks, err := h.freeDisks(action.Disks)
	if err != nil {
		return plan.Plan{}, err
	}
	change := layout.Change{Add: disks, Connected: true, Degraded: h.Observed().degraded(s.Name)}
	if action.Verb == agentapi.PlanReplace {
		if len(disks) != 1 || !slices.ContainsFunc(s.Layout.Disks, func(d layout.Disk) bool { return d.ID == action.Old }) {
			return plan.Plan{}, fault.New(fault.Invalid,
				"to replace a disk in storage stack %s, select exactly one of its disks and one free disk", s.Name)
		}
		change.Add, change.Replace = nil, []layout.Replacement{{Old: action.Old, New: disks[0]}}
	}
	_, p, err := s.Grow(change, copyRate)
	if err == nil && h.Fits != nil {
		err = h.Fits(ctx, p)
	}
	return p, err
}
