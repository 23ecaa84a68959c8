package osd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/osdhold"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

// An OSD is lost if its disk or its DB device is dead, or if it has another history. A lost OSD has no data to move, so a plan may remove
// it before Ceph has recreated its replicas elsewhere, provided that no PG needs the OSD. The replacement OSD then receives the replicas
// directly. This is also the only way to recover for a cluster that has exactly as many hosts as replicas.

// isLost reports whether a removal may skip the drain. An OSD whose disk is dead only qualifies if it is replaced before Ceph marks it out.
func (n removal) isLost(ctx context.Context, r Removal) (bool, error) {
	e, err := n.byID(ctx, r.ID)
	if err != nil || e.Up == 1 || e.Destroyed() {
		return false, err
	}
	if n.hasDiverged(r.ID) {
		return true, nil
	}
	if r.Disk != "" {
		d, err := n.Disks.Find(ctx, r.Disk)
		label := disk.OSDLabel(d)
		return label != nil && label.SeparateDB && r.DB == "", err
	}
	if !r.Keep || e.In == 0 || n.IsInFile(r.ID) {
		return false, nil
	}
	return n.RanHere(ctx, r.ID)
}

// hasDiverged reports whether an OSD can never start again, because it has run in a second copy of the cluster.
func (n removal) hasDiverged(id int) bool {
	hold, _ := osdhold.Read(n.store(id))
	return hold.State == osdhold.Diverged
}

// IsInFile reports whether an OSD's data is in a file of its directory.
func (n *Env) IsInFile(id int) bool {
	file, err := os.Lstat(n.Paths.Block(id))
	return err == nil && file.Mode().IsRegular()
}

// noPGNeedsDownOSDs reports whether all data is available on the OSDs that are up.
func (n removal) noPGNeedsDownOSDs(ctx context.Context) (bool, error) {
	pgs, known, err := commands.CurrentPGs(ctx, n.Cluster)
	if isTemporary(err) {
		return false, nil
	}
	return known && pgs.Count(pgstate.State.SelfSufficient) == pgs.PGs, err
}

// checkStillLost returns an error if the dead device is back, or may be. The OSD's state does not show that, because an OSD cannot come up
// while a plan is using its disk.
func (n removal) checkStillLost(ctx context.Context, r Removal) error {
	if n.Disks == nil || n.hasDiverged(r.ID) { // the pod of an Attached OSD keeps trying to start it
		return nil
	}
	if r.Disk == "" {
		inventory, err := n.Disks.Scan(ctx)
		if err != nil {
			return err
		}
		return n.checkDataDiskLost(inventory, r)
	}
	_, err := n.dbDevices().findDB(ctx, r.UUID)
	switch {
	case errors.Is(err, fault.NotFound):
		return nil
	case err == nil:
		return deviceIsBackError(r.ID)
	default:
		return err
	}
}

// checkDataDiskLost returns an error if a disk contains the OSD, or may contain it. A disk whose reads fail is dead, but a hung disk may
// recover with its data intact.
func (n removal) checkDataDiskLost(inventory disk.Inventory, r Removal) error {
	if _, found := n.findInInventory(inventory, r.UUID); found {
		return deviceIsBackError(r.ID)
	}
	if len(inventory.Unresponsive) > 0 {
		return fault.New(fault.Unavailable, "%s was not removed, because it may be on a device that does not respond (%s): "+
			"wait until the device responds, or disconnect it; then resume this plan", name(r.ID), strings.Join(inventory.Unresponsive, ", "))
	}
	return nil
}

func deviceIsBackError(id int) error {
	return fault.New(fault.Precondition, "the device of %s is back, so the OSD was not removed: cancel this plan to start the OSD again",
		name(id))
}

// giveUp removes a lost OSD from the cluster.
func (n removal) giveUp(ctx context.Context, r Removal) error {
	if err := n.checkStillLost(ctx, r); err != nil {
		return err
	}
	err := n.await(ctx, "all data to be available without "+name(r.ID)+"; if its device still works, connect it and cancel this plan",
		n.continuously(func(ctx context.Context) (bool, error) {
			e, err := n.byID(ctx, r.ID)
			if err == nil && e.Up == 1 {
				err = fault.New(fault.Precondition, "%s is up again, so it was not removed: cancel this plan", name(r.ID))
			}
			if err != nil {
				return false, err
			}
			return n.noPGNeedsDownOSDs(ctx)
		}))
	if err = cmp.Or(n.checkStillLost(ctx, r), err); err != nil {
		return err
	}
	if err := n.Daemons.Stop(ctx, r.ID); err != nil {
		return err
	}
	return commands.OSDGiveUp(ctx, n.Cluster, r.ID, r.Keep)
}

const lostNote = "no data is moved first: a lost OSD is removed once all data is available on other OSDs, and cannot return afterwards"

// LostDBPlan plans the removal of all OSDs on this node that are down because their DB device is missing. It also wipes their disks, whose
// data cannot be read without the DB. It returns fault.NotFound if there is no such OSD.
func (n *Node) LostDBPlan(ctx context.Context) (plan.Plan, error) {
	inventory, err := n.Disks.Scan(ctx)
	if err != nil {
		return plan.Plan{}, err
	}
	placed, err := n.List(ctx, inventory.Disks)
	if err != nil {
		return plan.Plan{}, err
	}
	p := &draft{node: n}
	var numbers, names []string
	for _, o := range placed {
		if !o.Known || o.Up || !o.LacksDB() {
			continue
		}
		r := Removal{ID: o.ID, UUID: o.Label.UUID, Disk: o.Disk.ID, Token: disk.Token(o.Disk), Lost: true}
		if err := n.removal().checkStillLost(ctx, r); err != nil { // a scan may have omitted the partitions of a slow disk
			return plan.Plan{}, err
		}
		p.osds, numbers, names = append(p.osds, o.ID), append(numbers, strconv.Itoa(o.ID)), append(names, name(o.ID))
		p.Before += o.Disk.Size
		p.use(o.Disk, plan.Release)
		p.add(Args{Remove: &r}, o.Disk.ID)
	}
	if len(names) == 0 {
		return plan.Plan{}, fault.New(fault.NotFound, "no OSD of this node has a missing DB device")
	}
	if available, err := n.removal().noPGNeedsDownOSDs(ctx); err != nil || !available {
		return plan.Plan{}, errors.Join(err, fault.New(fault.Precondition,
			"not all data is available without %s: connect the DB device again if it still works", strings.Join(names, ", ")))
	}
	p.Subject = Subject + " " + strings.Join(numbers, ",")
	p.What = fmt.Sprintf("remove %s and wipe the disks: the DB device is missing", strings.Join(names, ", "))
	p.Notes = append(p.Notes, lostNote, "afterwards, create new OSDs on the disks with `holdfast osd prepare`")
	return p.seal(ctx)
}
