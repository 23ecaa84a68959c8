package osd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// Adoption identifies an existing OSD and its disk.
type Adoption struct {
	ID   int            `json:"id"`
	UUID string         `json:"uuid"`
	Disk storage.DiskID `json:"disk"`
}

// PlanAdoption checks an OSD of this cluster that was found on a disk, after a reboot or after the disk was moved from another machine. It
// rejects an OSD that is not in the OSD map, because its data is outdated.
func (n *Node) PlanAdoption(ctx context.Context, id storage.DiskID) (Adoption, error) {
	d, err := n.Disks.Find(ctx, id)
	if err != nil {
		return Adoption{}, err
	}
	osd, err := n.ownOSD(d)
	if err != nil {
		return Adoption{}, err
	}
	e, err := n.byUUID(ctx, osd.UUID)
	if errors.Is(err, fault.NotFound) || err == nil && e.Destroyed() {
		return Adoption{}, fault.New(fault.Precondition, "disk %s contains %s, which was removed from this cluster: wipe the disk to reuse it",
			id, osdName(*osd))
	}
	return Adoption{ID: e.ID, UUID: osd.UUID, Disk: id}, err
}

// Adopt returns the steps that start the existing OSD.
func (n *Node) Adopt(a Adoption) []Step {
	step := n.activator().activation(a.UUID, a.Disk)
	start := step.do
	step.do = func(ctx context.Context) error { // the OSD may have started elsewhere since the plan was created
		if err := n.checkNotElsewhere(ctx, a.UUID); err != nil {
			return err
		}
		return start(ctx)
	}
	return []Step{step}
}

// Start starts the OSD without waiting for it to come up. The caller polls its state.
func (n *Node) Start(ctx context.Context, a Adoption) error {
	return n.activator().activate(ctx, a.UUID, a.Disk)
}

// activation starts the OSD on a disk and waits until it is up.
func (n activator) activation(uuid string, id storage.DiskID) Step {
	return Step{Kind: "osd-activate", What: "start the OSD",
		check: func(ctx context.Context) (State, error) {
			e, err := n.byUUID(ctx, uuid)
			if err != nil {
				return Todo, err
			}
			// "up" is not enough: the map may still show a daemon that died with the machine.
			if e.Up == 1 && n.isLinked(ctx, e.ID, id) {
				return Begun, nil
			}
			return Todo, nil
		},
		do: func(ctx context.Context) error { return n.activate(ctx, uuid, id) },
		verify: func(ctx context.Context) error {
			e, err := n.byUUID(ctx, uuid)
			if err != nil {
				return err
			}
			return n.awaitUp(ctx, e.ID)
		}}
}

// isLinked reports whether the block link in the OSD's data directory points at the disk.
func (n activator) isLinked(ctx context.Context, id int, diskID storage.DiskID) bool {
	d, err := n.Disks.Find(ctx, diskID)
	if err != nil {
		return false
	}
	target, err := os.Readlink(n.Paths.Block(id))
	osd := disk.OSDLabel(d)
	return err == nil && (target == n.Disks.Path(d) || osd != nil && target == mappedDevice(osd.UUID))
}

func (n activator) activate(ctx context.Context, uuid string, id storage.DiskID) error {
	number, err := n.prepareStore(ctx, uuid, id)
	if err != nil {
		return err
	}
	return n.Daemons.Start(ctx, number)
}

// prepareStore verifies that the disk has the OSD, prepares its data directory, and links it to the disk's current path. It returns the
// OSD's ID.
func (n activator) prepareStore(ctx context.Context, uuid string, id storage.DiskID) (int, error) {
	d, err := n.Disks.Find(ctx, id)
	if err != nil {
		return 0, err
	}
	label, device, err := n.encryption().labelAndDevice(ctx, d)
	if err != nil {
		return 0, err
	}
	if label.UUID != uuid || label.FSID != n.FSID || !label.Ready {
		return 0, fault.New(fault.Precondition,
			"%s contains %s with UUID %s, but the OSD with UUID %s was expected: either this is a different OSD, or its creation was not finished",
			device, osdName(label), label.UUID, uuid)
	}
	number, err := idOf(label)
	if err != nil {
		return 0, err
	}
	foreignDB, err := n.dbDevices().findUnlabelledDB(ctx, number, label)
	if err != nil {
		return number, err
	}
	if err := n.recordHost(ctx, number); err != nil { // the disk may have come from another node
		return number, err
	}
	if foreignDB != "" {
		if err := n.dbDevices().adoptDB(ctx, uuid, device, foreignDB); err != nil {
			return number, err
		}
		label.SeparateDB = true
	}
	if err := n.resetStaleStore(number, uuid); err != nil {
		return number, err
	}
	if err := n.primeStore(ctx, number, device); err != nil || !label.SeparateDB {
		return number, err
	}
	return number, n.dbDevices().linkDB(ctx, number, uuid)
}

// resetStaleStore makes primeStore rewrite a data directory that belongs to an earlier OSD with the same ID.
func (n activator) resetStaleStore(id int, uuid string) error {
	dir := n.store(id)
	owner, err := os.ReadFile(filepath.Join(dir, "fsid"))
	if err != nil || strings.TrimSpace(string(owner)) == uuid || n.IsInFile(id) {
		return nil //nolint:nilerr // a directory without that file is not primed
	}
	return errors.Join(os.RemoveAll(filepath.Join(dir, config.DBLink)), os.RemoveAll(filepath.Join(dir, "type")))
}

// isPrimed reports whether a data directory contains the files that the daemon reads before it opens the device. If mkfs is repeated after
// it has already finished, it writes the file "ready" but not the file "type".
func isPrimed(dir string) bool {
	for _, file := range []string{"ready", "type"} {
		if _, err := os.Stat(filepath.Join(dir, file)); err != nil {
			return false
		}
	}
	return true
}

// primeStore recreates a missing data directory from the device's label, fetches the key, and links to the device's current path.
func (n activator) primeStore(ctx context.Context, id int, device string) error {
	dir := n.store(id)
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return fmt.Errorf("create the BlueStore data of %s: %w", name(id), err)
	}
	if !isPrimed(dir) {
		if err := n.prime(ctx, id, device); err != nil {
			return err
		}
	}
	if err := n.fetchKeyring(ctx, id); err != nil {
		return err
	}
	return linkDevice(dir, device)
}

// prime writes the files of a data directory from the device's label.
func (n activator) prime(ctx context.Context, id int, device string) error {
	args := []string{"prime-osd-dir", "--dev", device, "--path", n.store(id), "--no-mon-config"}
	_, err := n.Run.Run(ctx, command.Cmd{Name: "ceph-bluestore-tool", Args: args})
	return err
}
