package agent

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
)

// knownOSDDisks returns the last known disks of this node's OSDs, ordered by their IDs.
func (h *hardware) knownOSDDisks() ([]osdDisk, error) {
	known, err := readOSDDisks(h.Ledger.OSDsFile())
	list := slices.DeleteFunc(slices.Collect(maps.Values(known)), func(d osdDisk) bool { return d.ID == nil || d.Moved })
	slices.SortFunc(list, func(a, b osdDisk) int { return *a.ID - *b.ID })
	return list, err
}

// isDead reports whether the OSD's disk is connected, but can no longer show its label. A failed controller may report a few MB of zeros.
func (k osdDisk) isDead(d storage.Disk) bool {
	return d.Size == 0 || d.Because(storage.ReasonUnknown) && len(d.Contents) == 0 || d.Size < k.Size && disk.OSDLabel(d) == nil
}

// addDeadDisks marks the disks of OSDs that cannot be read, and adds those that are gone.
func addDeadDisks(node *agentapi.Node, known []osdDisk, inventory []storage.Disk) {
	for _, k := range known {
		i := slices.IndexFunc(node.Disks, func(d agentapi.Disk) bool { return d.ID == k.Disk })
		found := slices.IndexFunc(inventory, func(d storage.Disk) bool { return d.ID == k.Disk })
		switch {
		case k.Retired && i >= 0:
			d := &node.Disks[i]
			d.Retired, d.Size, d.OSDs, d.Wipeable = true, k.Size, nil, false
		case k.Retired:
		case found < 0:
			node.Disks = append(node.Disks, agentapi.Disk{
				ID: k.Disk, Serial: k.Serial, Bay: k.Bay, Size: k.Size, Missing: true, Health: smart.Unknown, OSDs: []int{*k.ID},
			})
		case i >= 0 && k.isDead(inventory[found]):
			d := &node.Disks[i]
			d.Dead, d.Size, d.OSDs, d.Wipeable = true, k.Size, []int{*k.ID}, false
		}
	}
}

// deadOSDDisks lists the disks of OSDs that are gone or cannot be read.
func (h *hardware) deadOSDDisks() (ids []storage.DiskID) {
	known, _ := h.knownOSDDisks() // the report has the error
	disks := h.Inventory().Disks
	for _, k := range known {
		if !k.Retired && !slices.ContainsFunc(disks, func(d storage.Disk) bool { return d.ID == k.Disk && !k.isDead(d) }) {
			ids = append(ids, k.Disk)
		}
	}
	return ids
}

// planNewDisk keeps the OSD's encryption, which a dead disk can no longer show.
func (h *hardware) planNewDisk(ctx context.Context, id int, next storage.DiskID) (plan.Plan, error) {
	if h.OSDs == nil {
		return plan.Plan{}, agentapi.ErrNoCluster
	}
	known, err := h.knownOSDDisks()
	i := slices.IndexFunc(known, func(d osdDisk) bool { return *d.ID == id && !d.Retired })
	if err != nil || i < 0 {
		return plan.Plan{}, cmp.Or(err, fault.New(fault.NotFound, "osd.%d is not known on a disk of %s: try again in a minute", id, h.Node))
	}
	return h.OSDs.Plan(ctx, agentapi.OSDRequest{Do: agentapi.NewDisk, ID: id, Disk: string(next), Encrypt: known[i].Encrypt, Expand: true})
}
