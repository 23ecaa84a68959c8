package qcow2

import (
	"encoding/binary"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// Fields of L1 and L2 entries.
const (
	offsetMask = 0x00fffffffffffe00 // the file offset of a table or a cluster
	readsZero  = 1
	compressed = 1 << 62
	copied     = 1 << 63 // the refcount is exactly 1
)

// subclusters is the number of subclusters in a cluster, if the image has them.
const subclusters = 32

// maxRun limits the entries that one lookup merges, because the caller may need only the first of them.
const maxRun = 512

// table is an L2 table.
type table struct {
	at      int64 // in the file
	entries []byte
}

// mapping locates a cluster, or a subcluster if the image has them.
type mapping struct {
	kind   content.Kind
	at     int64 // in the file
	packed int64 // the most bytes that a compressed cluster takes; 0 if it is not compressed
}

func (d *Disk) tableOffset(number int64) int64 {
	return int64(binary.BigEndian.Uint64(d.l1[8*number:]) & offsetMask)
}

// table reads an L2 table that exists.
func (d *Disk) table(number int64) (table, error) {
	at := d.tableOffset(number)
	if err := d.checkCluster("L1", d.l1Offset+8*number, at); err != nil {
		return table{}, err
	}
	entries, err := d.tables.Get(at, func() ([]byte, error) { return blob.Read(d.file, at, d.cluster(), "a qcow2 L2 table") })
	return table{at, entries}, err
}

// checkCluster returns an error unless an entry points to the start of a cluster in the file.
func (d *Disk) checkCluster(level string, field, at int64) error {
	if at&(d.cluster()-1) != 0 {
		return fault.New(fault.Invalid, "the qcow2 entry of the %s table at byte %d points to byte %d, which is not the start of a cluster",
			level, field, at)
	}
	return d.checkInFile(level, field, at)
}

func (d *Disk) checkInFile(level string, field, at int64) error {
	if at >= d.length {
		return fault.New(fault.Invalid,
			"the qcow2 entry of the %s table at byte %d points to byte %d, but the file has only %d bytes: it is truncated",
			level, field, at, d.length)
	}
	return nil
}

// unitBits is log2 of the size of a cluster, or of a subcluster if the image has them.
func (d *Disk) unitBits() uint {
	if d.hasSubclusters() {
		return d.clusterBits - 5
	}
	return d.clusterBits
}

// lookup decodes the mapping of one cluster or subcluster in a table.
func (d *Disk) lookup(t table, unit int64) (mapping, error) {
	index, sub := unit, int64(0)
	if d.hasSubclusters() {
		index, sub = unit/subclusters, unit%subclusters
	}
	raw, field := t.entries[index*d.entrySize():], t.at+index*d.entrySize()
	entry := binary.BigEndian.Uint64(raw)
	if entry&compressed != 0 {
		bits := 62 - (d.clusterBits - 8) // the width of the offset; the bits above it count the additional sectors
		at, sectors := int64(entry&(1<<bits-1)), int64(entry&(compressed-1))>>bits
		return mapping{at: at, packed: 512 - at%512 + sectors*512}, d.checkInFile("L2", field, at)
	}
	at := int64(entry & offsetMask)
	allocated, zero := at != 0, entry&readsZero != 0
	if d.hasSubclusters() {
		bitmap := binary.BigEndian.Uint64(raw[8:]) >> sub
		allocated, zero = bitmap&1 != 0, bitmap>>subclusters&1 != 0
		if allocated && (zero || at == 0) {
			return mapping{}, fault.New(fault.Invalid, "the qcow2 entry of the L2 table at byte %d has an invalid subcluster bitmap", field)
		}
	}
	switch {
	case zero:
		return mapping{kind: content.Zero}, nil
	case !allocated:
		return mapping{kind: content.Hole}, nil
	}
	if err := d.checkCluster("L2", field, at); err != nil {
		return mapping{}, err
	}
	// A cluster that is missing from the file is damage, although QEMU reads it as zeros.
	at += sub << d.unitBits()
	return mapping{at: at}, d.checkInFile("L2", field, at)
}

// Piece implements content.Pieces. Clusters that are contiguous in the file form one piece. A compressed cluster is its own piece.
func (d *Disk) Piece(off int64) (content.Span, io.ReaderAt, error) {
	covered, bits := d.covered(), d.unitBits()
	number := off / covered
	span := content.Span{Offset: off, Length: d.size - off, Kind: content.Hole}
	if d.tableOffset(number) == 0 {
		end := number + 1
		for end < min(d.l1Size, number+maxRun) && d.tableOffset(end) == 0 {
			end++
		}
		return content.Clip(span, end*covered), nil, nil
	}
	t, err := d.table(number)
	if err != nil {
		return span, nil, err
	}
	first := off % covered >> bits
	m, err := d.lookup(t, first)
	if err != nil {
		return span, nil, err
	}
	span.Kind = m.kind
	if m.packed > 0 {
		begin := off &^ (d.cluster() - 1)
		return content.Clip(span, begin+d.cluster()), &packedCluster{d, m, begin}, nil
	}
	span = content.Clip(span, number*covered+d.runEnd(t, first, m)<<bits)
	if m.kind != content.Data {
		return span, nil, nil
	}
	at := m.at + off&(1<<bits-1)
	if at >= d.length { // QEMU omits the trailing zeros of the file's last cluster
		span.Kind = content.Zero
		return span, nil, nil
	}
	return d.file.Stored(span, at)
}

// runEnd returns the end of the run of clusters (or subclusters) that starts at `first`. All clusters of a run have the same kind, and
// their data is contiguous in the file.
func (d *Disk) runEnd(t table, first int64, m mapping) int64 {
	bits := d.unitBits()
	end := first + 1
	for limit := min(d.covered()>>bits, first+maxRun); end < limit; end++ {
		next, err := d.lookup(t, end)
		if err != nil || next.kind != m.kind || m.kind == content.Data && (next.packed > 0 || next.at != m.at+(end-first)<<bits) {
			break
		}
	}
	return end
}
