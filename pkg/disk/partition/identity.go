package partition

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Identity has the stable names of a partition.
type Identity struct {
	UUID string // the kernel's PARTUUID, in lower case
	Name string // PARTLABEL; "" in an MBR
	Size int64  // in bytes
}

// Identities returns the partitions of a disk by their start, in bytes. It reads an intact primary GPT, or the primary partitions of an
// MBR that has a disk signature. The sector parameter is the disk's logical sector size.
func Identities(r io.ReaderAt, size, sector int64) (map[int64]Identity, error) {
	if sector < sectorSmall {
		return nil, fmt.Errorf("sectors of %d bytes are not supported", sector)
	}
	first := make([]byte, mbrSize)
	if err := readFull(r, first, 0); err != nil {
		return nil, err
	}
	if mbr := parseMBR(first); mbr.Used > 0 && !mbr.Protective {
		return mbrIdentities(first, sector), nil
	}
	found := map[int64]Identity{}
	c, err := ReadCopy(r, size, sector, 1)
	if err != nil || c.State != Intact {
		return found, err
	}
	list, err := c.Partitions()
	for _, p := range list {
		if p.Start < uint64(size/sector) {
			found[int64(p.Start)*sector] = Identity{UUID: strings.ToLower(p.GUID), Name: p.Name, Size: int64(p.End+1-p.Start) * sector}
		}
	}
	return found, err
}

func mbrIdentities(first []byte, sector int64) map[int64]Identity {
	found, signature := map[int64]Identity{}, binary.LittleEndian.Uint32(first[440:])
	for i := range 4 {
		entry := first[446+16*i:][:16]
		if signature != 0 && !slices.Contains([]byte{0, 0x05, 0x0f, 0x85}, entry[4]) { // neither unused nor extended
			start, sectors := int64(binary.LittleEndian.Uint32(entry[8:])), int64(binary.LittleEndian.Uint32(entry[12:]))
			found[start*sector] = Identity{UUID: fmt.Sprintf("%08x-%02x", signature, i+1), Size: sectors * sector}
		}
	}
	return found
}
