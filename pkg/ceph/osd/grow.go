package osd

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// weightTolerance is the tolerance for comparing CRUSH weights, whose unit is 1/65536.
const weightTolerance = 1.0 / 65536

// Growth identifies an OSD that should grow to its whole device.
type Growth struct {
	ID   int            `json:"id"`
	UUID string         `json:"uuid"`
	Disk storage.DiskID `json:"disk"`
	// Interrupt allows stopping the OSD even if that makes data unavailable. It only takes effect once waiting for recovery would no longer
	// help. It is meant for an OSD that may hold the only copy of some data.
	Interrupt bool `json:"interrupt,omitempty"`
}

// Grow returns the steps that extend an OSD to a grown device: stop it, expand BlueStore, start it, and update its CRUSH weight, which Ceph
// does not do automatically.
func (n *Node) Grow(g Growth) []Step {
	return []Step{
		{Kind: "osd-expand", What: fmt.Sprintf("let %s use the device's new space", name(g.ID)),
			check: func(ctx context.Context) (State, error) { return n.growth().checkExpanded(ctx, g.ID, g.Disk) },
			do:    func(ctx context.Context) error { return n.growth().expand(ctx, g) }},
		n.activator().activation(g.UUID, g.Disk),
		{Kind: kindWeight, What: fmt.Sprintf("set the CRUSH weight of %s to its size", name(g.ID)),
			check: func(ctx context.Context) (State, error) { return n.growth().checkWeight(ctx, g.ID, g.Disk) },
			do:    func(ctx context.Context) error { return n.growth().setWeight(ctx, g.ID, g.Disk) }},
	}
}

// diskOf finds an OSD's disk by its UUID.
func (n *Env) diskOf(ctx context.Context, id int) (storage.Disk, error) {
	e, err := n.byID(ctx, id)
	if err != nil {
		return storage.Disk{}, err
	}
	inventory, err := n.Disks.Scan(ctx)
	if err != nil {
		return storage.Disk{}, err
	}
	if d, found := n.findInInventory(inventory, e.UUID); found {
		_, err := n.ownOSD(d)
		return d, err
	}
	return storage.Disk{}, fault.New(fault.NotFound, "no disk of this machine contains %s (%s)", name(id), e.UUID)
}

// findInInventory returns the disk that has the label of an OSD of this cluster.
func (n *Env) findInInventory(inventory disk.Inventory, osdUUID string) (storage.Disk, bool) {
	for _, d := range inventory.Disks {
		if osd := disk.OSDLabel(d); osd != nil && osd.UUID == osdUUID && osd.FSID == n.FSID {
			return d, true
		}
	}
	return storage.Disk{}, false
}

// sizes returns the OSD's label and the size of its device.
func (n growth) sizes(ctx context.Context, diskID storage.DiskID) (label storage.OSD, size storage.Bytes, err error) {
	d, err := n.Disks.Find(ctx, diskID)
	if err != nil {
		return label, 0, err
	}
	label, device, err := n.encryption().labelAndDevice(ctx, d)
	if err != nil {
		return label, 0, err
	}
	if disk.OSDLabel(d).Encrypted {
		// A dm-crypt device does not grow with its disk; it keeps the size that it was opened with.
		if err := n.resizeEncryption(ctx, label.UUID); err != nil {
			return label, 0, err
		}
	}
	size, err = sizeOfDevice(device)
	return label, size, err
}

func (n growth) resizeEncryption(ctx context.Context, uuid string) error {
	key, err := n.encryption().luksKey(ctx, uuid)
	if err != nil {
		return err
	}
	return n.encryption().cryptsetup(ctx, key, "resize", "--key-file", "-", mapperName(uuid))
}

// blockSize is BlueStore's largest allocation unit. A smaller remainder is never used.
const blockSize = 64 << 10

func (n growth) checkExpanded(ctx context.Context, id int, diskID storage.DiskID) (State, error) {
	label, size, err := n.sizes(ctx, diskID)
	if err != nil {
		return Todo, err
	}
	if label.Size > size {
		return Todo, fault.New(fault.Precondition, "%s uses %s, but its device has shrunk to %s: do not start the OSD",
			name(id), label.Size, size)
	}
	if size-label.Size < blockSize {
		return Done, nil
	}
	return Todo, nil
}

// restartTimeout is the timeout for restarting an OSD after a failed expansion.
const restartTimeout = 30 * time.Second

// expand stops the OSD and expands BlueStore. If that fails, it restarts the OSD.
func (n growth) expand(ctx context.Context, g Growth) error {
	err := n.awaitStoppable(ctx, g)
	if err == nil {
		err = n.expandStopped(ctx, g)
	}
	if err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restartTimeout) // even if the agent is shutting down
	defer cancel()
	if start := n.activator().activate(ctx, g.UUID, g.Disk); start != nil {
		err = errors.Join(err, fmt.Errorf("restart %s after the failed expansion: %w", name(g.ID), start))
	}
	return err
}

// awaitStoppable waits until all data stays available without the OSD.
func (n growth) awaitStoppable(ctx context.Context, g Growth) error {
	return n.awaitThroughOutage(ctx, name(g.ID)+" to become safe to stop; stopping it now could make some data unavailable",
		func(ctx context.Context) (bool, error) {
			e, err := n.byID(ctx, g.ID)
			if err != nil || e.Up == 0 {
				return true, err
			}
			consent, err := commands.OSDsOKToStop(ctx, n.Cluster, []string{strconv.Itoa(g.ID)})
			if consent.Refusal != "" && g.Interrupt {
				return n.allPGsClean(ctx)
			}
			return consent.Given, err
		})
}

// expandStopped expands BlueStore on a stopped OSD. It first updates the store's device link, which the tool follows, because the device
// name may have changed since the OSD last started, for example after a reboot.
func (n growth) expandStopped(ctx context.Context, g Growth) error {
	id, err := n.activator().prepareStore(ctx, g.UUID, g.Disk)
	if err != nil {
		return err
	}
	if err := n.Daemons.Stop(ctx, id); err != nil {
		return err
	}
	return n.expandStore(ctx, id)
}

func (n growth) expandStore(ctx context.Context, id int) error {
	_, err := n.Run.Run(ctx, sizing.ExpandStoreCommand(n.Paths, id))
	return err
}

func (n growth) checkWeight(ctx context.Context, id int, diskID storage.DiskID) (State, error) {
	label, _, err := n.sizes(ctx, diskID)
	if err != nil {
		return Todo, err
	}
	return n.hasWeight(ctx, id, weightOf(label.Size))
}

func (n growth) setWeight(ctx context.Context, id int, diskID storage.DiskID) error {
	label, _, err := n.sizes(ctx, diskID)
	if err != nil {
		return err
	}
	return commands.OSDSetWeight(ctx, n.Cluster, id, weightOf(label.Size))
}
