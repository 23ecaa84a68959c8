package inspect

import (
	"bytes"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// UnfinishedMark is the text at the start of the marker sector, which replaces the sector at KeySector during an in-place change. It is
// stored on disks, so it must not change.
const UnfinishedMark = "\x00Holdfast is growing this disk. To finish, repeat: holdfast image grow\x00"

// keySectors are the byte offsets of the superblocks that are not in sector 0, by content type.
var keySectors = map[string]int64{"lvm2": 512, "ext2": 1024, "ext3": 1024, "ext4": 1024, "btrfs": 64 << 10}

// KeySector returns the byte offset of the sector without which an operating system does not recognize the disk's content: the partition
// table's first sector, or the superblock.
func (l *Layout) KeySector() int64 { return keySectors[l.Whole] }

// CheckFinished returns fault.Precondition if an in-place change was interrupted, so that the disk's content is inconsistent.
func CheckFinished(disk content.Disk) error {
	offsets := map[int64]bool{0: true}
	for _, at := range keySectors {
		offsets[at] = true
	}
	head := make([]byte, len(UnfinishedMark))
	for at := range offsets {
		if at+sector > disk.Size() {
			continue
		}
		if err := content.ReadFull(disk, head, at); err != nil {
			return err
		}
		if bytes.Equal(head, []byte(UnfinishedMark)) {
			return fault.New(fault.Precondition, "the disk is unusable until an interrupted `holdfast image grow` has finished: "+
				"repeat that command")
		}
	}
	return nil
}
