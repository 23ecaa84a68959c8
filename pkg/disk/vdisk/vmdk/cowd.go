package vmdk

import (
	"encoding/binary"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// cowdEntries is the number of grains per table in an ESX server's extent (VMware: Virtual Disk Format 5.0, "ESX Server Sparse Extents").
const cowdEntries = 4096

// openCOWD reads the header and directory of a vmfsSparse extent, the format of snapshots on an ESX server.
func openCOWD(file File, length int64) (*sparse, error) {
	head, err := readAll(file, 0, min(length, SectorSize), "the header")
	if err != nil {
		return nil, err
	}
	if len(head) < SectorSize {
		return nil, fault.New(fault.Invalid, "the file has only %d bytes, but the header of a vmfsSparse extent needs %d", len(head), SectorSize)
	}
	le := binary.LittleEndian
	version, capacity, grain := le.Uint32(head[4:]), int64(le.Uint32(head[12:])), int64(le.Uint32(head[16:]))
	directory, tablesGiven := int64(le.Uint32(head[20:])), int64(le.Uint32(head[24:]))
	if version != 1 {
		return nil, fault.New(fault.Unsupported, "the vmfsSparse header's version at byte 4 is %d: only 1 is supported", version)
	}
	if grain < 1 || grain > 2048 || grain&(grain-1) != 0 {
		return nil, fault.New(fault.Invalid, "the vmfsSparse header's grain size at byte 16 is %d sectors: it must be a power of two up to 2048",
			grain)
	}
	covered := grain * cowdEntries
	needed := (capacity + covered - 1) / covered
	if capacity == 0 || tablesGiven < needed {
		return nil, fault.New(fault.Invalid,
			"the vmfsSparse header's capacity at byte 12 is %d sectors and the table count at byte 24 is %d: %d tables would be needed",
			capacity, tablesGiven, needed)
	}
	s := &sparse{
		file: file, length: length, capacity: capacity * SectorSize, grain: grain * SectorSize,
		metadata: SectorSize, tables: tables{file: file, entries: cowdEntries},
	}
	if directory == 0 || directory > length/SectorSize {
		return nil, fault.New(fault.Invalid,
			"the vmfsSparse header's grain directory at byte 20 is at sector %d, but the file has only %d sectors",
			directory, length/SectorSize)
	}
	s.directory, err = readTable(file, directory*SectorSize, int(needed), "the grain directory (its sector is at byte 20 of the header)")
	return s, err
}
