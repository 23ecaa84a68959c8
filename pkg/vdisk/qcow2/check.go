package qcow2

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Fields of entries (QEMU: docs/interop/qcow2.txt, "Cluster mapping").
const (
	offsetMask      = 0x00fffffffffffe00 // the file offset of a table or a cluster
	compressed      = 1 << 62
	extendedEntries = 1 << 4 // an incompatible feature bit: L2 entries have 16 bytes
	corrupt         = 1 << 1 // an incompatible feature bit: QEMU has found damage
	atL1            = 40
	atFeatures      = 72
)

// layout holds the header fields that describe the tables.
type layout struct {
	clusterBits uint
	l1Offset    int64
	l1Size      int
	corrupt     bool
	entrySize   int // the size of an L2 entry, in bytes
}

func (l layout) cluster() int64 { return 1 << l.clusterBits }

func readLayout(file io.ReaderAt, head []byte) (layout, error) {
	be := binary.BigEndian
	l := layout{
		clusterBits: uint(be.Uint32(head[atClusters:])), l1Offset: int64(be.Uint64(head[atL1:])), l1Size: int(be.Uint32(head[atL1Size:])),
		entrySize: 8,
	}
	if be.Uint32(head[4:]) < 3 {
		return l, nil
	}
	features := make([]byte, 8)
	if _, err := file.ReadAt(features, atFeatures); err != nil {
		return l, fmt.Errorf("read the qcow2 feature flags at byte %d: %w", atFeatures, err)
	}
	l.corrupt = be.Uint64(features)&corrupt != 0
	if be.Uint64(features)&extendedEntries != 0 {
		l.entrySize = 16
	}
	return l, nil
}

// checker verifies that everything the tables point to is inside the file.
type checker struct {
	layout
	file   io.ReaderAt
	length int64
	limit  int
	found  []string
	err    error // the error from reading the file
}

// MarkedCorrupt reports whether QEMU has found the image damaged.
func (d *Disk) MarkedCorrupt() bool { return d.layout.corrupt }

// Check reads both levels of tables, decompresses all compressed clusters, and returns at most limit findings.
func (d *Disk) Check(limit int) ([]string, error) {
	c := checker{layout: d.layout, file: d.file, length: d.length, limit: limit}
	first, err := c.read(c.l1Offset, 8*c.l1Size)
	if err != nil {
		return nil, err
	}
	if c.corrupt {
		c.found = append(c.found, "QEMU has marked the image as corrupt: repair a copy of it with `qemu-img check -r all`")
	}
	if len(first) < 8*c.l1Size {
		c.found = append(c.found, fmt.Sprintf("the qcow2 L1 table at byte %d extends beyond the file's %d bytes: the file is truncated",
			c.l1Offset, c.length))
	}
	for n := 0; (n+1)*8 <= len(first) && len(c.found) < limit && c.err == nil; n++ {
		field := c.l1Offset + int64(n)*8
		at := int64(binary.BigEndian.Uint64(first[n*8:]) & offsetMask)
		if at == 0 || !c.checkAligned("the L1 table", field, at) || !c.checkInFile("the L1 table", field, at, c.cluster()) {
			continue
		}
		second, err := c.read(at, int(c.cluster()))
		if err != nil {
			return c.found, err
		}
		for o := 0; o+c.entrySize <= len(second) && len(c.found) < limit; o += c.entrySize {
			c.entry(at+int64(o), binary.BigEndian.Uint64(second[o:]))
		}
	}
	return c.found[:min(len(c.found), max(limit, 0))], c.err
}

// read returns up to n bytes from off. A short read is not an error, because the checks themselves report missing data.
func (c *checker) read(off int64, n int) ([]byte, error) {
	data := make([]byte, n)
	n, err := c.file.ReadAt(data, off)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read byte %d: %w", off, err)
	}
	return data[:n], nil
}

func (c *checker) entry(field int64, entry uint64) {
	if entry&compressed == 0 {
		if at := int64(entry & offsetMask); at != 0 && c.checkAligned("the L2 table", field, at) {
			c.checkInFile("the L2 table", field, at, c.cluster())
		}
		return
	}
	bits := 62 - (c.clusterBits - 8) // the width of the offset; the bits above it count the additional sectors
	at := int64(entry & (1<<bits - 1))
	sectors := int64(entry&(compressed-1)) >> bits
	if size := 512 - at%512 + sectors*512; c.checkInFile("the L2 table", field, at, size) {
		c.decompress(field, at, size)
	}
}

// decompress reports compressed data that does not yield a whole cluster. It only handles deflate, because Open rejects all other
// compression methods.
func (c *checker) decompress(field, at, size int64) {
	data, err := c.read(at, int(size))
	if err != nil {
		c.err = err
		return
	}
	if _, err := io.CopyN(io.Discard, flate.NewReader(bytes.NewReader(data)), c.cluster()); err != nil {
		c.found = append(c.found, fmt.Sprintf("the qcow2 cluster at byte %d (entry of the L2 table at byte %d) cannot be decompressed: %v",
			at, field, err))
	}
}

// checkAligned reports an entry that does not name the start of a cluster.
func (c *checker) checkAligned(table string, field, at int64) bool {
	if at%c.cluster() != 0 {
		c.found = append(c.found, fmt.Sprintf("the qcow2 entry of %s at byte %d points to byte %d, which is not the start of a cluster",
			table, field, at))
	}
	return at%c.cluster() == 0
}

// checkInFile reports an entry that points past the end of the file. The last cluster may be partial, because QEMU omits trailing zeros.
func (c *checker) checkInFile(table string, field, at, size int64) bool {
	if at+size-c.length < c.cluster() {
		return true
	}
	c.found = append(c.found, fmt.Sprintf("the qcow2 entry of %s at byte %d points to byte %d, but the file has only %d bytes: it is "+
		"truncated",
		table, field, at, c.length))
	return false
}
