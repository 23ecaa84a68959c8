package nas

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"strings"
	"unicode"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// md's superblocks (linux/raid/md_p.h).
const (
	mdMagic        = 0xa92b4efc
	superblockSize = 4096
	maxSlots       = 1024
	sector         = 512

	featureRecovering = 2
	featureReshaping  = 4
)

// member is a partition or a whole disk that has an md superblock. Sizes and offsets are in bytes.
type member struct {
	disk        storage.Disk
	position    int // zero-based index among the members on the same disk
	start, size int64
	data        *io.SectionReader

	uuid, name, version  string
	level, layout, slots int
	slot                 int // -1 for a spare, or a member whose rebuild has not finished
	chunk, used          int64
	events               uint64
	dirty, reshaping     bool
}

// number returns the array's name without its host: "2" for the /dev/md2 of a NAS.
func (m *member) number() string { return m.name[strings.LastIndex(m.name, ":")+1:] }

// readMember reads the md superblock in r. It returns nil if there is no valid superblock. An error means that one of
// the possible superblock locations could not be read.
func readMember(r io.ReaderAt, size int64) (*member, error) {
	if size < 128<<10 {
		return nil, nil
	}
	var errs []error
	for _, place := range []struct {
		version string
		at      int64
	}{{"1.2", 4096}, {"1.1", 0}, {"1.0", (size - 8192) &^ 4095}, {"0.90", size&^0xffff - 0x10000}} {
		block := make([]byte, superblockSize)
		if _, err := r.ReadAt(block, place.at); err != nil {
			errs = append(errs, err)
			continue
		}
		parse := parseVersion1
		if place.version == "0.90" {
			parse = parseVersion0
		}
		m, offset := parse(block, place.at)
		if m == nil || offset < 0 || offset >= size || m.used < 0 || m.used > size-offset || m.slots < 1 || m.slots > maxSlots {
			continue
		}
		if m.slot >= m.slots {
			m.slot = -1
		}
		m.version, m.size, m.data = place.version, size, io.NewSectionReader(r, offset, size-offset)
		return m, nil
	}
	return nil, errors.Join(errs...)
}

// parseVersion1 parses struct mdp_superblock_1, which was found at the given offset. It also returns the offset of the data.
func parseVersion1(block []byte, at int64) (*member, int64) {
	word := func(at int) int { return int(int32(binary.LittleEndian.Uint32(block[at:]))) }
	long := func(at int) uint64 { return binary.LittleEndian.Uint64(block[at:]) }
	if binary.LittleEndian.Uint32(block) != mdMagic || word(4) != 1 || long(144) != uint64(at/sector) {
		return nil, 0
	}
	name, _, _ := strings.Cut(string(block[32:64]), "\x00")
	m := &member{
		uuid: hex.EncodeToString(block[16:32]), name: printable(name), level: word(72), layout: word(76), slots: word(92), slot: -1,
		used: int64(long(80)) * sector, chunk: int64(word(88)) * sector, events: long(200),
		dirty: long(208) != 1<<64-1, reshaping: word(8)&featureReshaping != 0,
	}
	if number := word(160); number >= 0 && number < min(word(220), (superblockSize-256)/2) && word(8)&featureRecovering == 0 {
		m.slot = int(binary.LittleEndian.Uint16(block[256+2*number:]))
	}
	return m, int64(long(128)) * sector
}

// parseVersion0 parses mdp_super_t of a little-endian machine. Its data starts at offset 0.
func parseVersion0(block []byte, _ int64) (*member, int64) {
	word := func(i int) uint32 { return binary.LittleEndian.Uint32(block[4*i:]) }
	if word(0) != mdMagic || word(1) != 0 {
		return nil, 0
	}
	var id []byte
	for _, i := range []int{5, 13, 14, 15} {
		id = binary.BigEndian.AppendUint32(id, word(i))
	}
	m := &member{
		uuid: hex.EncodeToString(id), level: int(int32(word(7))), layout: int(word(64)), slots: int(int32(word(10))), slot: -1,
		used: int64(word(8)) << 10, chunk: int64(word(65)), events: uint64(word(40))<<32 | uint64(word(39)),
		dirty: word(33)&1 == 0, reshaping: word(2) == 91,
	}
	const thisDisk, faulty, inSync = 992, 1, 4
	if word(thisDisk+4)&(faulty|inSync) == inSync && word(thisDisk+3) < maxSlots {
		m.slot = int(word(thisDisk + 3))
	}
	return m, 0
}

// printable makes text from a foreign disk safe for a terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '?'
	}, text)
}
