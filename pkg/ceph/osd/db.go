package osd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/google/uuid"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition/sfdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// DB places an OSD's database and write-ahead log (block.db) on a faster device.
type DB struct {
	// Disk is either a whole disk, on which each OSD gets a partition, or a partition or logical volume that one OSD uses entirely.
	Disk storage.DiskID `json:"disk"`
	// Size is the size of the partition on a whole disk. In a request for a plan, 0 means the default.
	Size storage.Bytes `json:"size_bytes,omitempty"`
}

const (
	dbPartitionName = "holdfast-db"
	minDBSize       = storage.GiB
	dbAlignment     = storage.MiB // also the space for the partition table at each end of the disk
	dbPercent       = 2           // the default size, relative to the OSD's disk
)

// findDB searches this node for an OSD's DB. It returns fault.NotFound if there is none.
func (n dbDevices) findDB(ctx context.Context, osdUUID string) (storage.Disk, error) {
	parts, err := n.Disks.Parts(ctx)
	if d, found := disk.FindDB(parts, osdUUID); found {
		return d, nil
	}
	return storage.Disk{}, cmp.Or(err, fault.New(fault.NotFound, "the device with its DB (block.db) is missing or cannot be read"))
}

// linkDB points an OSD's directory at the current path of its DB.
func (n dbDevices) linkDB(ctx context.Context, id int, osdUUID string) error {
	d, err := n.findDB(ctx, osdUUID)
	if err != nil {
		return fault.New(fault.Precondition, "%s cannot start: %v", name(id), err)
	}
	return setLink(filepath.Join(n.store(id), config.DBLink), n.Disks.Path(d))
}

// newDBPart returns the ID of the partition or logical volume for a request's DB. A new partition gets the same UUID as its OSD.
func (r Request) newDBPart() storage.DiskID {
	if r.DB.Disk.OfPart() {
		return r.DB.Disk
	}
	return storage.PartitionDisk(r.UUID)
}

// dbTableID returns the GUID of a DB disk's partition table. It distinguishes that table from any other, even while it is empty.
func (n dbDevices) dbTableID(id storage.DiskID) string {
	return uuid.NewSHA1(uuid.NameSpaceURL, []byte("holdfast-db/"+n.FSID+"/"+string(id))).String()
}

// placeDB returns the partition for a request's DB on a whole disk. The partition's Device is "" if it does not exist yet.
func (n dbDevices) placeDB(ctx context.Context, d storage.Disk, r Request) (sfdisk.Partition, error) {
	var table sfdisk.Table
	if !d.Free() {
		if d.Because(storage.ReasonTable) && !d.Because(storage.ReasonUnknown) {
			table, _ = sfdisk.Tool{Run: n.Run}.Read(ctx, n.Disks.Path(d)) // treat an unreadable partition table as another program's
		}
		if table.GUID != n.dbTableID(d.ID) {
			return sfdisk.Partition{}, fault.New(fault.Precondition, "DB disk %s (%s) is not free: %s", d.ID, d.Name, d.Why())
		}
	}
	if p, exists := table.Partition(r.UUID); exists {
		return p, nil
	}
	taken := append(slices.Clone(table.Partitions), sfdisk.Partition{Start: d.Size - dbAlignment})
	slices.SortFunc(taken, func(a, b sfdisk.Partition) int { return cmp.Compare(a.Start, b.Start) })
	start, largest := dbAlignment, storage.Bytes(0)
	for _, next := range taken {
		if next.Start-start >= r.DB.Size {
			return sfdisk.Partition{UUID: r.UUID, Name: dbPartitionName, Start: start, Size: r.DB.Size}, nil
		}
		largest, start = max(largest, next.Start-start), alignUp(next.Start+next.Size)
	}
	return sfdisk.Partition{}, fault.New(fault.Precondition,
		"DB disk %s has %s left, and the DB needs %s: choose a smaller size or another disk",
		d.ID, largest/dbAlignment*dbAlignment, r.DB.Size)
}

func alignUp(size storage.Bytes) storage.Bytes {
	return (size + dbAlignment - 1) / dbAlignment * dbAlignment
}

// dbStep returns the step that provides a blank device for a new OSD's DB.
func (n dbDevices) dbStep(r Request) Step {
	return Step{Kind: kindDB, What: "reserve space for the OSD's DB", do: func(ctx context.Context) error { return n.reserveDB(ctx, r) },
		check: func(ctx context.Context) (State, error) {
			d, err := n.Disks.Find(ctx, r.newDBPart())
			switch label := disk.DBLabel(d); {
			case errors.Is(err, fault.NotFound) && !r.DB.Disk.OfPart():
				return Todo, nil
			case err != nil:
				return Todo, err
			case label != nil && label.UUID == r.UUID, disk.Untaken(d) == nil:
				return Done, nil
			case r.DB.Disk.OfPart():
				return Todo, disk.Untaken(d)
			default: // the new partition contains old data
				return Begun, nil
			}
		}}
}

// reserveDB creates a blank partition for the DB, and the partition table if the disk is still blank.
func (n dbDevices) reserveDB(ctx context.Context, r Request) error {
	if r.DB.Disk.OfPart() {
		return nil
	}
	d, err := n.Disks.Find(ctx, r.DB.Disk)
	if err != nil {
		return err
	}
	p, err := n.placeDB(ctx, d, r)
	if err != nil {
		return err
	}
	tool, path := sfdisk.Tool{Run: n.Run}, n.Disks.Path(d)
	if d.Free() {
		if err := n.claim(ctx, d.ID); err != nil {
			return err
		}
		if err := tool.Label(ctx, path, n.dbTableID(d.ID), dbAlignment); err != nil {
			return err
		}
	}
	if p.Device == "" {
		err = tool.Add(ctx, path, p, sfdisk.TypeCephDB)
	} else {
		err = tool.Tell(ctx, path)
	}
	if err != nil {
		return err
	}
	part, err := n.Disks.Find(ctx, r.newDBPart())
	if err != nil {
		return fmt.Errorf("find the new partition on disk %s: %w", d.ID, err)
	}
	return disk.Blank(n.Disks.Path(part))
}

// attachNewDB links the directory of an OSD that is about to be created to its DB device, and returns the device.
func (n dbDevices) attachNewDB(ctx context.Context, id int, r Request) (string, error) {
	d, err := n.Disks.Find(ctx, r.newDBPart())
	if err != nil {
		return "", err
	}
	if label := disk.DBLabel(d); r.DB.Disk.OfPart() && (label == nil || label.UUID != r.UUID) {
		if err := n.claim(ctx, d.ID); err != nil {
			return "", err
		}
	}
	return n.Disks.Path(d), setLink(filepath.Join(n.store(id), config.DBLink), n.Disks.Path(d))
}

// labelDB records in both labels that the devices belong together. The main device's label is written last, because its
// entry marks the step as done.
func (n dbDevices) labelDB(ctx context.Context, device, db string) error {
	if err := n.setLabelKey(ctx, db, signature.KeyDBOf, n.FSID); err != nil {
		return err
	}
	return n.setLabelKey(ctx, device, signature.KeySeparateDB, "1")
}

func (n dbDevices) setLabelKey(ctx context.Context, device, key, value string) error {
	args := []string{"set-label-key", "--dev", device, "--key", key, "--value", value, "--no-mon-config"}
	_, err := n.Run.Run(ctx, command.Cmd{Name: "ceph-bluestore-tool", Args: args})
	return err
}

// releaseDBStep returns the step that erases the DB of a removed OSD, so that another OSD can use the space.
func (n dbDevices) releaseDBStep(r Removal) Step {
	own := r.DB == storage.PartitionDisk(r.UUID)
	return Step{Kind: kindReleaseDB, What: "release the DB space of " + name(r.ID), check: func(ctx context.Context) (State, error) {
		d, err := n.Disks.Find(ctx, r.DB)
		if label := disk.DBLabel(d); errors.Is(err, fault.NotFound) || err == nil && !own && (label == nil || label.UUID != r.UUID) {
			return Done, nil
		}
		return Todo, err
	}, do: func(ctx context.Context) error {
		if err := n.checkRemoved(ctx, r.UUID, r.DB); err != nil {
			return err
		}
		d, err := n.Disks.Find(ctx, r.DB)
		if err != nil {
			return err
		}
		if err := disk.Blank(n.Disks.Path(d)); err != nil || !own {
			return err
		}
		return sfdisk.Tool{Run: n.Run}.Delete(ctx, n.Disks.Path(storage.Disk{Name: d.Parent}), sfdisk.Partition{Device: n.Disks.Path(d)})
	}}
}

// dbRequestFor returns the DB request with which a replacement OSD reuses the removed OSD's DB space.
func (n dbDevices) dbRequestFor(ctx context.Context, old Removal) (*DB, error) {
	if old.DB != storage.PartitionDisk(old.UUID) {
		return &DB{Disk: old.DB}, nil
	}
	part, err := n.Disks.Find(ctx, old.DB)
	if err != nil {
		return nil, err
	}
	all, err := n.Disks.Identify(ctx)
	i := slices.IndexFunc(all, func(d storage.Disk) bool { return d.Name == part.Parent })
	if i < 0 {
		return nil, cmp.Or(err, fault.New(fault.NotFound, "the disk with the BlueStore DB of %s is missing", name(old.ID)))
	}
	return &DB{Disk: all[i].ID, Size: part.Size}, nil
}

// planDB fills in the defaults of a request's DB, and records the DB device in the plan. If freed is not nil, the plan releases that DB
// first. The device is not part of the plan's state, because plans for several OSDs share it; the step checks it instead.
func (d *draft) planDB(ctx context.Context, r *Request, data storage.Disk, freed *DB) error {
	if r.DB = cmp.Or(r.DB, freed); r.DB == nil {
		return nil
	}
	want := *r.DB
	found, err := d.node.Disks.Find(ctx, want.Disk)
	switch {
	case err != nil:
		return err
	case found.ID.OfPart() && want.Size != 0:
		return fault.New(fault.Invalid, "%s is not a whole disk, so the BlueStore DB uses all of it: omit the DB size", found.ID)
	case !found.ID.OfPart():
		want.Size = alignUp(cmp.Or(want.Size, max(data.Size/100*dbPercent, minDBSize)))
	}
	r.DB = &want
	if err := r.validate(); err != nil {
		return err
	}
	switch {
	case freed != nil && freed.Disk == want.Disk && freed.Size >= want.Size:
	case found.ID.OfPart() && !found.Free():
		return fault.New(fault.Precondition, "DB device %s (%s) is not free: %s", found.ID, found.Name, found.Why())
	case !found.ID.OfPart():
		if _, err := d.node.dbDevices().placeDB(ctx, found, *r); err != nil {
			return err
		}
	}
	use := plan.Keep
	if found.Free() {
		use = plan.Take
	}
	d.Disks = append(d.Disks, plan.Disk{ID: plan.DiskID(found.ID), Size: found.Size, Use: use})
	d.Notes = append(d.Notes, fmt.Sprintf("the OSD's DB uses %s of %s; if that device fails, every OSD with a DB on it is lost",
		cmp.Or(want.Size, found.Size), found.ID))
	return nil
}
