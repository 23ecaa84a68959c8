package edit

import (
	"io"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// The sizes of logical sectors, in bytes. Many USB enclosures report the large one.
const (
	smallSector = 512
	largeSector = 4096
)

// sectorSizer is a disk that can report its logical sector size, such as a block device. SectorSize returns 0 if the size is unknown.
type sectorSizer interface{ SectorSize() int64 }

// evidence summarizes the data found at the start of an MBR's partitions, assuming one particular sector size.
type evidence struct {
	fits          bool // all partitions end within the disk
	known, filled int  // how many partitions start with a known signature, and with non-zero data
}

func gatherEvidence(disk io.ReaderAt, size int64, record []byte, sector int64) evidence {
	e := evidence{fits: true}
	for n := range 4 {
		s := slotAt(record, n)
		if s.kind == 0 || s.sectors == 0 {
			continue
		}
		start := s.start * sector
		length := min(s.sectors*sector, size-start)
		e.fits = e.fits && length == s.sectors*sector
		if length <= 0 || start == 0 {
			continue
		}
		// Only examine the start of a partition. Further in, a backup superblock could match even though the assumed offset is wrong.
		// Unreadable data does not count as evidence.
		length = min(length, signature.Head)
		found, _ := signature.Probe(io.NewSectionReader(disk, start, length), length)
		if len(found) > 0 {
			e.filled++
			if found[0].Kind != signature.Data {
				e.known++
			}
		}
	}
	return e
}

// mbrSectorSize determines the sector size that an MBR's entries use, which the MBR itself does not record. The device's sector size may be
// misleading, because the disk may have been partitioned in a different enclosure. So the size is inferred from the positions of the file
// systems. The device's sector size is only used if no file system is found.
func mbrSectorSize(disk io.ReaderAt, size int64, record []byte) (int64, error) {
	small, large := gatherEvidence(disk, size, record, smallSector), gatherEvidence(disk, size, record, largeSector)
	var device int64
	if d, ok := disk.(sectorSizer); ok {
		device = d.SectorSize()
	}
	switch {
	case large.known > small.known:
		return largeSector, nil
	case large.known < small.known || !large.fits:
		return smallSector, nil
	case device == smallSector || device == largeSector:
		return device, nil
	case large.filled > small.filled:
		return 0, fault.New(fault.Unsupported,
			"cannot determine whether the MBR uses 512-byte or 4096-byte sectors, because no known file system "+
				"was found: use the disk itself, or a loop device created with `losetup --sector-size`")
	}
	return smallSector, nil
}
