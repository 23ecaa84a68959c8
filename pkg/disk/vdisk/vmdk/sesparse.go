package vmdk

import (
	"encoding/binary"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// seSparse is the format of snapshots on VMFS 6. VMware has published no specification; the layout is the one that QEMU reads. The header
// consists of 64-bit numbers, and gives offsets and sizes in sectors.
const (
	seMagic         = "\xbe\xba\xfe\xca\x00\x00\x00\x00"
	seVolatileMagic = 0xcafecafe
	seVersion       = 0x200000001

	seAtVersion       = 8
	seAtCapacity      = 16
	seAtGrainSize     = 24
	seAtTableSize     = 32
	seAtFlags         = 40
	seAtVolatile      = 80
	seAtDirectory     = 128
	seAtDirectorySize = 136
	seAtTables        = 144
	seAtGrains        = 192
	seAtReplay        = 24 // in the volatile header

	seGrain   = 4096
	seEntries = 4096 // in a grain table
	seTable   = 8 * seEntries
	seCovered = seEntries * seGrain
)

// seHint is the advice for the user if an seSparse extent cannot be read.
const seHint = "on the ESXi host, consolidate the snapshots or clone the disk with `vmkfstools -i`"

type seSparse struct {
	file           content.Disk
	capacity       int64 // bytes
	tables, grains int64 // the offsets of these areas, in bytes
	directory      []byte
	cache          blob.Cache[[]byte]
}

func openSESparse(file content.Disk) (*seSparse, error) {
	head, err := blob.Read(file, 0, SectorSize, "the seSparse header")
	if err != nil {
		return nil, err
	}
	field := func(at int) uint64 { return binary.LittleEndian.Uint64(head[at:]) }
	inBytes := func(at int) int64 { return int64(min(field(at), maxSectors)) * SectorSize }
	s := &seSparse{file: file, capacity: inBytes(seAtCapacity), tables: inBytes(seAtTables), grains: inBytes(seAtGrains)}
	s.cache.Limit = 32
	needed := (s.capacity + seCovered - 1) / seCovered * 8
	switch {
	case string(head[:len(seMagic)]) != seMagic:
		return nil, fault.New(fault.Invalid, "the file does not start with the signature of an seSparse extent")
	case field(seAtVersion) != seVersion || field(seAtFlags) != 0 || inBytes(seAtGrainSize) != seGrain || inBytes(seAtTableSize) != seTable:
		return nil, fault.New(fault.Unsupported, "the seSparse header is damaged or of an unknown kind (version %#x, grains of %d sectors, "+
			"tables of %d sectors, flags %#x): %s", field(seAtVersion), field(seAtGrainSize), field(seAtTableSize), field(seAtFlags), seHint)
	case needed == 0 || needed > min(inBytes(seAtDirectorySize), maxDirectory) || s.tables == 0 || s.grains == 0:
		return nil, fault.New(fault.Invalid, "the metadata layout in the seSparse header does not match the capacity (header byte %d) "+
			"of %d sectors",
			seAtCapacity, field(seAtCapacity))
	}
	volatile, err := blob.Read(file, inBytes(seAtVolatile), SectorSize, "the seSparse volatile header")
	switch {
	case err != nil:
		return nil, err
	case binary.LittleEndian.Uint64(volatile) != seVolatileMagic:
		return nil, fault.New(fault.Invalid, "the seSparse volatile header at byte %d has a wrong signature", inBytes(seAtVolatile))
	case binary.LittleEndian.Uint64(volatile[seAtReplay:]) != 0:
		return nil, fault.New(fault.Precondition, "the seSparse extent was not closed cleanly, and its journal must be replayed: %s", seHint)
	}
	s.directory, err = blob.Read(file, inBytes(seAtDirectory), needed, "the seSparse grain directory")
	return s, err
}

// Size implements content.Disk.
func (s *seSparse) Size() int64 { return s.capacity }

// Close implements content.Disk.
func (s *seSparse) Close() error { return s.file.Close() }

// ReadAt implements content.Disk.
func (s *seSparse) ReadAt(p []byte, off int64) (int, error) { return content.ReadAt(s, p, off) }

// Span implements content.Disk.
func (s *seSparse) Span(off int64) (content.Span, error) {
	span, _, err := s.Piece(off)
	return span, err
}

// table returns a grain table, or nil if it is not allocated.
func (s *seSparse) table(number int64) ([]byte, error) {
	const allocated = 0x10000000 // the upper half of an entry; the lower half is the table's index
	entry := binary.LittleEndian.Uint64(s.directory[8*number:])
	if entry == 0 {
		return nil, nil
	}
	if entry>>32 != allocated {
		return nil, fault.New(fault.Invalid, "entry %d of the seSparse grain directory is invalid: %#x", number, entry)
	}
	at := s.tables + int64(uint32(entry))*seTable
	return s.cache.Get(at, func() ([]byte, error) { return blob.Read(s.file, at, seTable, "an seSparse grain table") })
}

// grain decodes the entry of a grain, given the grain's number on the disk.
func (s *seSparse) grain(table []byte, number int64) (kind content.Kind, at int64, err error) {
	const unmapped, zero, allocated = 1, 2, 3 // the highest four bits
	entry := binary.LittleEndian.Uint64(table[number%seEntries*8:])
	switch state := entry >> 60; {
	case entry == 0:
		return content.Hole, 0, nil
	case state == unmapped || state == zero:
		return content.Zero, 0, nil
	case state != allocated:
		return 0, 0, fault.New(fault.Invalid, "the seSparse entry of grain %d is invalid: %#x", number, entry)
	}
	index := int64(entry>>48&0xfff | entry&(1<<48-1)<<12) // the lowest twelve bits are stored above the others
	if index >= (s.file.Size()-s.grains)/seGrain {
		return 0, 0, fault.New(fault.Invalid, "the seSparse entry of grain %d points beyond the file's %d bytes: it is truncated or damaged",
			number, s.file.Size())
	}
	return content.Data, s.grains + index*seGrain, nil
}

// Piece implements content.Pieces. Grains that are contiguous in the file form one piece of up to 1 MiB.
func (s *seSparse) Piece(off int64) (content.Span, io.ReaderAt, error) {
	const maxRun = 256
	span := content.Span{Offset: off, Length: min(seCovered-off%seCovered, s.capacity-off), Kind: content.Hole}
	table, err := s.table(off / seCovered)
	if err != nil || table == nil {
		return span, nil, err
	}
	first := off / seGrain
	kind, at, err := s.grain(table, first)
	if err != nil {
		return span, nil, err
	}
	end := first + 1
	for ; end < first+maxRun && end*seGrain < span.End(); end++ {
		next, nextAt, err := s.grain(table, end)
		if err != nil || next != kind || kind == content.Data && nextAt != at+(end-first)*seGrain {
			break
		}
	}
	span.Kind = kind
	return content.Clip(span, end*seGrain), content.Shifted{File: s.file, At: at - first*seGrain}, nil
}

// check decodes all entries, and returns at most limit findings.
func (s *seSparse) check(limit int) []string {
	found := blob.Findings{Limit: limit}
	taken := make([]uint64, s.file.Size()/seGrain/64+1)
	for n := int64(0); n < int64(len(s.directory)/8) && !found.Done(); n++ {
		table, err := s.table(n)
		if !found.Add(fault.As(fault.Invalid, err)) || table == nil {
			continue
		}
		for number := n * seEntries; number < (n+1)*seEntries && number*seGrain < s.capacity && !found.Done(); number++ {
			kind, at, err := s.grain(table, number)
			if !found.Add(err) || kind != content.Data {
				continue
			}
			slot := at / seGrain
			if taken[slot/64]&(1<<(slot%64)) != 0 {
				found.Add(fault.New(fault.Invalid, "seSparse grain %d is at byte %d, which another grain also uses", number, at))
			}
			taken[slot/64] |= 1 << (slot % 64)
		}
	}
	return found.List
}
