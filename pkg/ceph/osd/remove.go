package osd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// Removal identifies an OSD to remove. PlanRemoval creates it. It must be stored before the first run, because afterwards the cluster no
// longer knows the OSD's disk.
type Removal struct {
	ID    int            `json:"id"`
	UUID  string         `json:"uuid"`
	Disk  storage.DiskID `json:"disk,omitempty"` // "" if the disk is missing, and there is nothing to wipe
	Keep  bool           `json:"keep"`           // keep the id, for a replacement
	Token string         `json:"token"`          // the token for wiping the disk; "" leaves the disk as it is
	DB    storage.DiskID `json:"db,omitempty"`   // the partition or logical volume with the OSD's DB, if any
	Lost  bool           `json:"lost,omitempty"` // the OSD's disk or DB device is dead, so the OSD is removed without a drain
}

// PlanRemoval returns the Removal for an OSD, and the token for wiping its disk.
func (n *Node) PlanRemoval(ctx context.Context, id int, keep bool) (r Removal, wipeToken string, err error) {
	e, err := n.byID(ctx, id)
	if err != nil {
		return r, "", err
	}
	r = Removal{ID: id, UUID: e.UUID, Keep: keep}
	if db, err := n.dbDevices().findDB(ctx, e.UUID); err == nil {
		r.DB = db.ID
	} else if _, none := os.Lstat(filepath.Join(n.store(id), config.DBLink)); none == nil && !errors.Is(err, fault.NotFound) {
		return r, "", fmt.Errorf("find the DB of %s: %w", name(id), err)
	}
	d, err := n.diskOf(ctx, id)
	if errors.Is(err, fault.NotFound) {
		return r, "", nil
	}
	if err != nil {
		return r, "", err
	}
	r.Disk = d.ID
	return r, disk.Token(d), nil
}

// Remove returns the steps that remove an OSD: mark it out, wait until every PG has its copies elsewhere, stop it, purge it (or destroy it,
// which keeps the ID), and wipe the disk. Data is never at risk, because the OSD keeps its copies until other OSDs have them. A
// lost OSD has no copies to keep, so its steps start with the purge.
func (n *Node) Remove(r Removal) []Step {
	steps := []Step{
		{Kind: "osd-out", What: fmt.Sprintf("let data move off %s",
			name(r.ID)), check: n.removal().checkIfExists(r, func(_ context.Context, e entry) (State, error) {
			if e.In == 1 {
				return Todo, nil
			}
			return Done, nil
		}), do: func(ctx context.Context) error {
			return commands.OSDOut(ctx, n.Cluster, r.ID)
		}},
		{Kind: kindDrain, What: "wait until all data has its copies elsewhere", check: n.removal().checkIfExists(r,
			func(ctx context.Context, _ entry) (State, error) {
				return Begun, nil // Do returns quickly if the OSD is already drained
			}), do: func(ctx context.Context) error { return n.awaitDrained(ctx, r.ID) }, verify: noop},
		{Kind: "osd-stop", What: "stop " + name(r.ID), check: n.removal().checkIfExists(r, func(_ context.Context, e entry) (State, error) {
			if e.Up == 1 {
				return Todo, nil
			}
			return Done, nil
		}), do: func(ctx context.Context) error { return n.removal().stop(ctx, r.ID) }},
		{Kind: kindPurge, What: "remove " + name(r.ID) + " from the cluster", check: n.removal().checkIfExists(r,
			func(context.Context, entry) (State, error) { return Todo, nil }),
			do: func(ctx context.Context) error { return n.removal().purge(ctx, r) }},
		{Kind: "osd-forget", What: "remove what this node keeps of " + name(r.ID), check: func(ctx context.Context) (State, error) {
			return n.removal().checkForgotten(ctx, r)
		},
			do: func(ctx context.Context) error { return n.removal().forget(ctx, r) }},
	}
	if r.Lost {
		steps = slices.DeleteFunc(steps, func(s Step) bool { return s.Kind != kindPurge && s.Kind != "osd-forget" })
	}
	if r.DB != "" {
		steps = append(steps, n.dbDevices().releaseDBStep(r))
	}
	if r.Token != "" && r.Disk != "" {
		steps = append(steps, Step{Kind: "osd-wipe", What: fmt.Sprintf("wipe disk %s", r.Disk), check: func(ctx context.Context) (State, error) {
			return n.removal().checkWiped(ctx, r.Disk)
		},
			do: func(ctx context.Context) error { return n.Zap(ctx, r.Disk, r.Token) }})
	}
	return steps
}

// checkIfExists calls the check function as long as the OSD map contains this OSD, and not another one with the same ID. Once the OSD is
// gone, the step is done.
func (n removal) checkIfExists(r Removal, check func(context.Context, entry) (State, error)) func(context.Context) (State, error) {
	return func(ctx context.Context) (State, error) {
		e, err := n.byID(ctx, r.ID)
		switch {
		case errors.Is(err, fault.NotFound):
			return Done, nil
		case err != nil:
			return Todo, err
		case e.Destroyed() || e.UUID != r.UUID: // removed; the ID may now belong to another OSD
			return Done, nil
		}
		return check(ctx, e)
	}
}

func (n removal) stop(ctx context.Context, id int) error {
	if err := n.Daemons.Stop(ctx, id); err != nil {
		return err
	}
	return n.await(ctx, name(id)+" to go down", func(ctx context.Context) (bool, error) {
		e, err := n.byID(ctx, id)
		return e.Up == 0, err
	})
}

// purge removes the OSD from the cluster. It checks again that this is safe, now that the OSD has stopped.
func (n removal) purge(ctx context.Context, r Removal) error {
	if r.Lost {
		return n.giveUp(ctx, r)
	}
	if err := n.awaitSafe(ctx, r.ID); err != nil {
		return fmt.Errorf("%w; the OSD is stopped: if the removal does not finish, start the OSD again", err)
	}
	if r.Keep {
		return commands.OSDDestroy(ctx, n.Cluster, r.ID)
	}
	return commands.OSDPurge(ctx, n.Cluster, r.ID)
}

// isIDReused reports whether the ID now belongs to another OSD.
func (n removal) isIDReused(ctx context.Context, r Removal) (bool, error) {
	e, err := n.byID(ctx, r.ID)
	if errors.Is(err, fault.NotFound) {
		return false, nil
	}
	return err == nil && !e.Destroyed() && e.UUID != r.UUID, err
}

func (n removal) checkForgotten(ctx context.Context, r Removal) (State, error) {
	if other, err := n.isIDReused(ctx, r); err != nil || other {
		return Done, err // the files under this ID belong to the other OSD
	}
	for _, path := range []string{n.store(r.ID), n.Paths.Keyring(name(r.ID)), mappedDevice(r.UUID)} {
		if _, err := os.Lstat(path); err == nil {
			return Todo, nil
		}
	}
	return Done, nil
}

func (n removal) forget(ctx context.Context, r Removal) error {
	if other, err := n.isIDReused(ctx, r); err != nil || other {
		return errors.Join(err, n.encryption().closeEncryption(ctx, r.UUID))
	}
	if err := n.Daemons.Stop(ctx, r.ID); err != nil {
		return err
	}
	if err := n.encryption().closeEncryption(ctx, r.UUID); err != nil {
		return err
	}
	keyring := n.Paths.Keyring(name(r.ID))
	halves, err := durable.Leftovers(keyring)
	for _, path := range append(halves, n.store(r.ID), keyring) {
		err = errors.Join(err, os.RemoveAll(path))
	}
	return err
}

func (n removal) checkWiped(ctx context.Context, id storage.DiskID) (State, error) {
	d, err := n.Disks.Find(ctx, id)
	if errors.Is(err, fault.NotFound) {
		return Done, nil // the disk was removed from the machine
	}
	if err != nil || len(d.Contents) > 0 {
		return Todo, err
	}
	return Done, nil
}

// Zap wipes a disk, given the disk's token (see disk.Token). It refuses a disk whose OSD is still in the cluster; remove the OSD first.
func (n *Node) Zap(ctx context.Context, id storage.DiskID, token string) error {
	d, err := n.Disks.Find(ctx, id)
	if err != nil {
		return err
	}
	if tagged := taggedOSD(d); tagged != nil && tagged.FSID == n.FSID {
		return fault.New(fault.Precondition, "disk %s is in an LVM volume group for OSDs of this cluster: remove all OSDs of that group, "+
			"and then the group with `vgremove`", id)
	}
	if osd := disk.OSDLabel(d); osd != nil && osd.FSID == n.FSID {
		if err := n.checkRemoved(ctx, osd.UUID, id); err != nil {
			return err
		}
	}
	return n.Disks.Wipe(ctx, id, token)
}

// checkRemoved returns an error unless the cluster has removed the OSD whose data is on the given disk.
func (n *Env) checkRemoved(ctx context.Context, uuid string, id storage.DiskID) error {
	e, err := n.byUUID(ctx, uuid)
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	if err == nil && !e.Destroyed() {
		return fault.New(fault.Precondition, "disk %s contains %s, which is still part of the cluster: remove the OSD first", id, name(e.ID))
	}
	return err
}
