// Package partition reads partition tables: GPT with its backup, and MBR. It examines both copies of a GPT separately, because even a
// leftover backup means that the disk may have data. It reads from an io.ReaderAt, writes nothing and imports no other package of this
// module.
package partition

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// MBR is the content of sector 0.
type MBR struct {
	Signature  bool // 55 AA at byte 510
	Used       int  // the number of entries that have a type and a size
	Protective bool // there is an entry of type EE: the disk has or had a GPT
	Code       bool // boot code or anything else in the first 440 bytes
}

// Table has all partition tables that a disk contains.
type Table struct {
	MBR             MBR
	Primary, Backup Copy
}

const (
	mbrSize     = 512
	sectorSmall = 512
	sectorLarge = 4096
)

// Read looks for partition tables on a disk of size bytes. It looks for a GPT with both sector sizes, 512 and 4096, because an image may
// have been written with a different size than the disk's.
func Read(r io.ReaderAt, size int64) (Table, error) {
	t := Table{Primary: Copy{State: Absent}, Backup: Copy{State: Absent}}
	sector := make([]byte, mbrSize)
	if size < mbrSize {
		return t, nil
	}
	if err := readFull(r, sector, 0); err != nil {
		return t, err
	}
	t.MBR = parseMBR(sector)
	var err error
	if t.Primary, err = readBestCopy(r, size, func(int64) int64 { return 1 }); err != nil {
		return t, err
	}
	t.Backup, err = readBestCopy(r, size, func(sector int64) int64 { return size/sector - 1 })
	return t, err
}

func readFull(r io.ReaderAt, buf []byte, at int64) error {
	if n, err := r.ReadAt(buf, at); n < len(buf) {
		if err == nil || errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return fmt.Errorf("read %d bytes at %d: %w", len(buf), at, err)
	}
	return nil
}

func parseMBR(sector []byte) MBR {
	m := MBR{Signature: sector[510] == 0x55 && sector[511] == 0xaa, Code: len(bytes.Trim(sector[:440], "\x00")) > 0}
	if !m.Signature {
		return m
	}
	for i := range 4 {
		entry := sector[446+16*i:][:16]
		kind, sectors := entry[4], binary.LittleEndian.Uint32(entry[12:])
		// A valid entry starts with 0x80 (active) or 0. This check is needed because boot sectors of file systems also end with 55 AA, but
		// contain text at this offset.
		if kind == 0 || sectors == 0 || entry[0]&0x7f != 0 {
			continue
		}
		m.Used++
		m.Protective = m.Protective || kind == 0xee
	}
	return m
}

// readBestCopy reads the copy for both sector sizes and returns the better one.
func readBestCopy(r io.ReaderAt, size int64, lba func(sector int64) int64) (Copy, error) {
	best := Copy{State: Absent}
	for _, sector := range []int64{sectorSmall, sectorLarge} {
		c, err := ReadCopy(r, size, sector, lba(sector))
		if err != nil {
			return best, err
		}
		if best.State == Absent || c.State == Intact {
			best = c
		}
	}
	return best, nil
}
