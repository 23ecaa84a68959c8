package diskgrow

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition/edit"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/inspect"
)

var le = binary.LittleEndian

// Descriptions of partitions that boot code or other metadata refers to by sector number.
const (
	biosBoot    = "a BIOS boot partition"
	prepBoot    = "a PReP boot partition"
	bsdSlice    = "a BSD slice"
	dynamicDisk = "part of a Windows dynamic disk"
)

// pinned are the partition types that never move, by MBR code or GPT UUID (sfdisk --list-types).
var pinned = map[string]string{
	"21686148-6449-6E6F-744E-656564454649": biosBoot,
	"83BD6B9D-7F41-11DC-BE0B-001560B84F0F": biosBoot, // FreeBSD
	"9E1A2D38-C612-4316-AA26-8B49521E5A8B": prepBoot,
	"824CC7A0-36A8-11E3-890A-952519AD3F61": bsdSlice,
	"5808C8AA-7E8F-42E0-85D2-E1E90434CFB3": dynamicDisk,
	"AF9B60A0-1431-4F62-BC68-3311714A69AD": dynamicDisk,

	"41": prepBoot, "42": dynamicDisk, "a5": bsdSlice, "a6": bsdSlice, "a9": bsdSlice,
}

// movePartitions moves the partitions that follow the growing partition to the end of the resized disk. If one of them is pinned, nothing
// moves. That is an error if the disk was enlarged, because the new space cannot be added to the growing partition.
func (p *Plan) movePartitions(resized content.Disk, grows inspect.Part, enlarged bool) error {
	table, err := edit.Read(resized, resized.Size())
	if err != nil || grows.Extended { // edit.Grow refuses an extended partition
		return err
	}
	if err := p.checkSectorSize(table); err != nil {
		return err
	}
	s, err := table.PlanShift(resized, grows.Partition)
	p.shift = s
	if err != nil || s.By == 0 {
		return err
	}
	for _, part := range p.Before.Parts {
		if role := pinned[part.Type]; role != "" && s.Includes(part.Partition) {
			why := fmt.Sprintf("%s is %s, which is never moved because boot code or metadata refers to its sectors", part, role)
			if enlarged {
				return fault.New(fault.Precondition, "the new space cannot be added to %s: %s; omit --grow-partition and add a partition in the "+
					"virtual machine, or move the blocking partition from inside the virtual machine and reinstall the boot loader", grows, why)
			}
			p.shift.By = 0
			p.note("%s", why)
			return nil
		}
	}
	p.edits = content.NewOverlay(content.Moved(resized, s.From, s.Length, s.By))
	if err := table.RecordShift(p.edits, s); err != nil {
		return err
	}
	for _, part := range p.Before.Parts {
		if !s.Includes(part.Partition) {
			continue
		}
		p.Moves = append(p.Moves, Move{part.Number, part.Start, part.Start + s.By})
		p.noteBootCode(part)
		if err := p.updateBootSectors(part); err != nil {
			return fmt.Errorf("update the boot sector of %s: %w", part, err)
		}
	}
	return nil
}

// noteBootCode adds notes on what the user may have to do in the virtual machine after a partition has moved.
func (p *Plan) noteBootCode(part inspect.Part) {
	windows := part.Content == "ntfs" || part.Content == "BitLocker"
	switch {
	case part.IsWindowsRecovery():
		p.note("%s is Windows' recovery partition, and Windows records its location: after the move, run `reagentc /disable` and then "+
			"`reagentc /enable` in Windows as an administrator", part)
	case windows && p.Before.Table.Kind == edit.MBR:
		p.note("on an MBR disk, Windows finds %s by its offset: its drive letter may change, and if Windows starts from it, "+
			"run Startup Repair or `bcdboot` from the installation medium", part)
	case part.Boot:
		p.note("%s is marked as bootable: if a boot loader is installed in that partition, install it again after the move", part)
	}
}

// Offsets in the boot sector of FAT and NTFS.
const (
	atSectorSize  = 0x0b
	atStartSector = 0x1c // "hidden sectors": boot code adds it to every sector number
	atNTFSSectors = 0x28 // the backup boot sector follows these sectors
	atFAT32Backup = 0x32
)

// updateBootSectors writes a moved partition's first sector number to the boot sector of its NTFS or FAT, and to the backup.
func (p *Plan) updateBootSectors(part inspect.Part) error {
	if part.Content != "ntfs" && part.Content != "vfat" {
		return nil
	}
	start := part.Start + p.shift.By
	boot, other := make([]byte, sectorSize), make([]byte, sectorSize)
	if err := content.ReadFull(p.edits, boot, start); err != nil {
		return err
	}
	var backup uint64
	if part.Content == "ntfs" {
		backup = le.Uint64(boot[atNTFSSectors:])
	} else if string(boot[82:87]) == "FAT32" {
		backup = uint64(le.Uint16(boot[atFAT32Backup:]))
	}
	first := start / p.Before.Table.SectorSize
	if first > math.MaxUint32 {
		first = 0 // a BIOS cannot boot from beyond sector 2^32
	}
	for _, at := range []int64{0, int64(min(backup, 1<<45)) * int64(le.Uint16(boot[atSectorSize:]))} {
		if at+sectorSize > part.Size {
			continue
		}
		if err := content.ReadFull(p.edits, other, start+at); err != nil {
			return err
		}
		if string(other[:atStartSector]) != string(boot[:atStartSector]) {
			continue // not a copy of the boot sector
		}
		if _, err := p.edits.WriteAt(le.AppendUint32(nil, uint32(first)), start+at+atStartSector); err != nil {
			return err
		}
	}
	return nil
}
