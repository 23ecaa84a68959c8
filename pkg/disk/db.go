package disk

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// DBLabel returns the label of a partition or logical volume that has the DB of an OSD (block.db), or nil.
func DBLabel(d storage.Disk) *storage.OSD {
	i := slices.IndexFunc(d.Contents, func(c storage.Content) bool { return c.OSD != nil && c.Label == "bluefs db" })
	if i < 0 || !d.ID.OfPart() {
		return nil
	}
	return d.Contents[i].OSD
}

// OSDLabel returns the OSD whose data is on a disk, by its label or through its open encryption, or nil. The tags that ceph-volume leaves
// on a physical volume are no label: that OSD's disk is a logical volume, and the group may have other OSDs too.
func OSDLabel(d storage.Disk) *storage.OSD {
	i := slices.IndexFunc(d.Contents, func(c storage.Content) bool { return c.OSD != nil && c.Kind != "lvm2" })
	if i < 0 || DBLabel(d) != nil {
		return nil
	}
	return d.Contents[i].OSD
}

// FindDB returns the partition or logical volume that has an OSD's DB.
func FindDB(disks []storage.Disk, osdUUID string) (storage.Disk, bool) {
	for _, d := range disks {
		if label := DBLabel(d); label != nil && label.UUID == osdUUID {
			return d, true
		}
	}
	return storage.Disk{}, false
}

// DBPath returns the device node of an OSD's DB, or "".
func (s *Scanner) DBPath(disks []storage.Disk, osdUUID string) string {
	if d, found := FindDB(disks, osdUUID); found {
		return s.Path(d)
	}
	return ""
}
