package inspect

import (
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition/edit"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// smallestPartitioned is the size in bytes below which edit.Read does not search for a partition table.
const smallestPartitioned = 2 << 20

// CheckComplete returns fault.Precondition if a partition, or the ext4 or xfs of a disk without partitions, needs more than size bytes.
// The disk counts as extended to that size.
func CheckComplete(disk content.Disk, size int64) error {
	const cause = "extends past the end of the disk: the copy or download may be incomplete"
	size = max(size, disk.Size())
	layout, err := Look(content.Resized(disk, max(size, smallestPartitioned)))
	if errors.Is(err, edit.ErrPastTheEnd) {
		return fault.New(fault.Precondition, "a partition %s", cause)
	}
	if err != nil || layout.Whole == "" {
		return nil //nolint:nilerr // a damaged table is content like any other
	}
	way, _ := WayOf(layout.Whole, "")
	if info, _ := filesystem.ProbeReader(disk); way.Here() && int64(info.Size) > size {
		return fault.New(fault.Precondition, "the %s file system %s", layout.Whole, cause)
	}
	return nil
}
