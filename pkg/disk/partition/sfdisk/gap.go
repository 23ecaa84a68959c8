package sfdisk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"unicode/utf16"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Gap is the free space between a partition table's entries and the first partition, in bytes from the disk's start.
type Gap struct {
	GUID     string // the partition table's GUID, in lower case
	From, To storage.Bytes
	Name     string // the first partition's name; "" if there is no partition
}

// Limits on the size of a table that is read.
const (
	maxEntries   = 1024
	maxEntrySize = 4096
)

// ReadGap reads the primary table directly from the disk (UEFI 2.10, 5.3.2 and 5.3.3). It returns fault.NotFound if the primary table is
// missing or damaged.
func ReadGap(disk io.ReaderAt) (Gap, error) {
	var found []Gap
	for _, sector := range []int64{512, 4096} {
		g, err := readGap(disk, sector)
		if err != nil && !errors.Is(err, fault.NotFound) {
			return Gap{}, err
		}
		if err == nil {
			found = append(found, g)
		}
	}
	switch len(found) {
	case 0:
		return Gap{}, fault.New(fault.NotFound, "the disk has no intact GPT")
	case 1:
		return found[0], nil
	default:
		return Gap{}, fault.New(fault.Unsupported, "the disk has two GPTs, one for 512-byte sectors and one for 4096-byte sectors")
	}
}

func readGap(disk io.ReaderAt, sector int64) (Gap, error) {
	header := make([]byte, 512)
	if _, err := disk.ReadAt(header, sector); err != nil {
		return Gap{}, fmt.Errorf("read the header of the partition table: %w", err)
	}
	at, count, size, ok := parseHeader(header)
	if !ok || at < 2 || at > 1<<20 {
		return Gap{}, fault.New(fault.NotFound, "the disk has no GPT for sectors of %d bytes", sector)
	}
	entries := make([]byte, count*size)
	if _, err := disk.ReadAt(entries, at*sector); err != nil {
		return Gap{}, fmt.Errorf("read the entries of the partition table: %w", err)
	}
	if crc32.ChecksumIEEE(entries) != binary.LittleEndian.Uint32(header[88:]) {
		return Gap{}, fault.New(fault.NotFound, "the entries of the partition table are damaged")
	}
	first := binary.LittleEndian.Uint64(header[40:]) // the first usable sector
	name, none := "", true
	for i := range count {
		entry := entries[i*size:][:size]
		if binary.LittleEndian.Uint64(entry) == 0 && binary.LittleEndian.Uint64(entry[8:]) == 0 {
			continue // an entry without a type is unused
		}
		if begin := binary.LittleEndian.Uint64(entry[32:]); none || begin < first {
			first, name, none = begin, label(entry[56:128]), false
		}
	}
	if first > 1<<40 {
		return Gap{}, fault.New(fault.NotFound, "the partition table is invalid")
	}
	return Gap{
		GUID: guid(header[56:72]), From: storage.Bytes(at*sector + count*size), To: storage.Bytes(int64(first) * sector), Name: name,
	}, nil
}

// parseHeader returns the first sector of the entries, their number and their size.
func parseHeader(header []byte) (at, count, size int64, ok bool) {
	length := binary.LittleEndian.Uint32(header[12:])
	if string(header[:8]) != "EFI PART" || length < 92 || int(length) > len(header) {
		return 0, 0, 0, false
	}
	whole := append([]byte(nil), header[:length]...)
	clear(whole[16:20])
	if crc32.ChecksumIEEE(whole) != binary.LittleEndian.Uint32(header[16:]) {
		return 0, 0, 0, false
	}
	at, count, size = int64(binary.LittleEndian.Uint64(header[72:])), int64(binary.LittleEndian.Uint32(header[80:])),
		int64(binary.LittleEndian.Uint32(header[84:]))
	return at, count, size, count > 0 && count <= maxEntries && size >= 128 && size <= maxEntrySize
}

// label decodes a partition's name, which is zero-terminated UTF-16.
func label(b []byte) string {
	var units []uint16
	for ; len(b) >= 2 && (b[0] != 0 || b[1] != 0); b = b[2:] {
		units = append(units, binary.LittleEndian.Uint16(b))
	}
	return string(utf16.Decode(units))
}

// guid prints a GUID: its first three fields are little endian.
func guid(b []byte) string {
	return fmt.Sprintf("%08x-%04x-%04x-%x-%x",
		binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint16(b[4:]), binary.LittleEndian.Uint16(b[6:]), b[8:10], b[10:16])
}
