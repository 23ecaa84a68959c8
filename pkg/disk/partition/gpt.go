package partition

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"slices"
)

// State is the condition of one copy of a GPT.
type State string

// The states.
const (
	Absent  State = "absent"  // no signature
	Intact  State = "intact"  // header and entries have the right checksums
	Damaged State = "damaged" // the signature is present, but a checksum or a field is wrong
)

// Field is the offset of a field of a GPT's header that holds a sector number (UEFI 2.10, section 5.3.2).
type Field int

// The fields that place a copy on its disk.
const (
	MyLBA        Field = 24
	AlternateLBA Field = 32
	FirstUsable  Field = 40
	LastUsable   Field = 48
	EntriesLBA   Field = 72
)

// The offsets of the other fields that are needed to judge a copy, and its limits in bytes.
const (
	atHeaderSize, atHeaderSum            = 12, 16
	atCount, atEntrySize, atEntriesSum   = 80, 84, 88
	headerSize, entrySize, maxEntryBytes = 92, 128, 1 << 20
)

var le = binary.LittleEndian

// Copy is the primary or the backup GPT as it is stored. go-diskfs cannot judge a copy: it reads the backup only in place of the primary,
// and trusts the sizes in a header.
type Copy struct {
	State  State
	Offset int64 // in bytes
	Used   int   // the number of entries in use
	// Header is nil if it is damaged. Entries is nil unless the copy is intact.
	Header, Entries []byte
}

// ReadCopy examines the copy whose header is in sector lba.
func ReadCopy(r io.ReaderAt, size, sector, lba int64) (Copy, error) {
	c := Copy{State: Absent, Offset: lba * sector}
	if lba < 1 || c.Offset+sector > size {
		return c, nil
	}
	header := make([]byte, sectorSmall)
	if err := readFull(r, header, c.Offset); err != nil || !bytes.HasPrefix(header, []byte("EFI PART")) {
		return c, err
	}
	c.State = Damaged
	length := le.Uint32(header[atHeaderSize:])
	if length < headerSize || length > sectorSmall {
		return c, nil
	}
	found := Copy{Header: header[:length]}
	width := uint64(le.Uint32(header[atEntrySize:]))
	at, total := found.LBA(EntriesLBA)*sector, width*uint64(le.Uint32(header[atCount:]))
	if headerSum(found.Header) != le.Uint32(header[atHeaderSum:]) || found.LBA(MyLBA) != lba ||
		width < entrySize || total == 0 || total > maxEntryBytes || at < 2*sector || at+int64(total) > size {
		return c, nil
	}
	c.Header = found.Header
	entries := make([]byte, total)
	if err := readFull(r, entries, at); err != nil || crc32.ChecksumIEEE(entries) != le.Uint32(header[atEntriesSum:]) {
		return c, err
	}
	c.State, c.Entries = Intact, entries
	for entry := range slices.Chunk(entries, int(width)) {
		if [16]byte(entry) != [16]byte{} {
			c.Used++
		}
	}
	return c, nil
}

func headerSum(header []byte) uint32 {
	zeroed := bytes.Clone(header)
	clear(zeroed[atHeaderSum:][:4])
	return crc32.ChecksumIEEE(zeroed)
}

// LBA returns a field of the header. A value that is too large for any disk is capped, so that multiplying it cannot overflow.
func (c Copy) LBA(f Field) int64 { return int64(min(le.Uint64(c.Header[f:]), 1<<50)) }

// With returns an intact copy with other values in these fields, and with the checksums of its present content.
func (c Copy) With(fields map[Field]int64) Copy {
	c.Header = bytes.Clone(c.Header)
	for f, lba := range fields {
		le.PutUint64(c.Header[f:], uint64(lba))
	}
	le.PutUint32(c.Header[atEntriesSum:], crc32.ChecksumIEEE(c.Entries))
	le.PutUint32(c.Header[atHeaderSum:], headerSum(c.Header))
	return c
}
