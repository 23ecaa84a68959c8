package qcow2

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// New images have QEMU's defaults: version 3, clusters of 64 KiB and refcounts of 16 bits.
const (
	newClusterBits   = 16
	newCluster       = 1 << newClusterBits
	newTableEntries  = newCluster / 8
	newRefcountOrder = 4
	newBlockCounts   = newCluster / 2 // the refcounts in one refcount block
)

// Writer writes an image sequentially: the header, the L1 table, the data with its L2 tables, and finally the refcounts. Every cluster of
// the file is used exactly once.
type Writer struct {
	out    io.WriterAt
	size   int64
	l1, l2 []byte
	number int64 // of the L2 table that is being filled; -1: none
	next   int64 // the offset of the next free cluster
}

func clustersOf(length int64) int64 { return (length + newCluster - 1) / newCluster }

// NewWriter starts a disk of size bytes in a new, empty file.
func NewWriter(out io.WriterAt, size int64) (*Writer, error) {
	const most = maxL1 * newTableEntries * newCluster
	if size <= 0 || size > most {
		return nil, fault.New(fault.Range, "a qcow2 disk must have from 512 to %d bytes, not %d", int64(most), size)
	}
	l1 := make([]byte, 8*((clustersOf(size)+newTableEntries-1)/newTableEntries))
	return &Writer{
		out: out, size: size, l1: l1, l2: make([]byte, newCluster), number: -1, next: (1 + clustersOf(int64(len(l1)))) * newCluster,
	}, nil
}

// Pack implements the writer interface that conversions use. It keeps only the chunk's non-zero clusters.
func (w *Writer) Pack(chunk []byte, pieces []content.Piece) []content.Piece {
	return content.Pack(chunk, newCluster, pieces)
}

// Put implements the writer interface that conversions use.
func (w *Writer) Put(off int64, pieces []content.Piece) error {
	for _, p := range pieces {
		first, count, at := (off+int64(p.At))/newCluster, clustersOf(int64(len(p.Data))), w.next
		if err := p.Write(w.out, off, at); err != nil {
			return err
		}
		w.next += count * newCluster
		for n := range count {
			if err := w.switchTable((first + n) / newTableEntries); err != nil {
				return err
			}
			binary.BigEndian.PutUint64(w.l2[(first+n)%newTableEntries*8:], uint64(at+n*newCluster)|copied)
		}
	}
	return nil
}

// append writes p to the next free clusters, and returns their offset.
func (w *Writer) append(p []byte) (int64, error) {
	at := w.next
	w.next += clustersOf(int64(len(p))) * newCluster
	_, err := w.out.WriteAt(p, at)
	return at, err
}

// switchTable switches to another L2 table, and writes the current one.
func (w *Writer) switchTable(number int64) error {
	if w.number != number && w.number >= 0 {
		at, err := w.append(w.l2)
		if err != nil {
			return fmt.Errorf("write L2 table %d: %w", w.number, err)
		}
		binary.BigEndian.PutUint64(w.l1[8*w.number:], uint64(at)|copied)
		clear(w.l2)
	}
	w.number = number
	return nil
}

// writeRefcounts appends the refcount blocks and their table, which also count themselves. It returns the table's offset and clusters.
func (w *Writer) writeRefcounts() (at, clusters int64, err error) {
	used, blocks := w.next/newCluster, int64(0)
	for blocks*newBlockCounts < used+blocks+clusters {
		blocks++
		clusters = clustersOf(8 * blocks)
	}
	total := used + blocks + clusters
	ones, table := bytes.Repeat([]byte{0, 1}, newBlockCounts), make([]byte, 8*blocks)
	for n := range blocks {
		block := make([]byte, newCluster)
		copy(block, ones[:2*max(0, min(newBlockCounts, total-n*newBlockCounts))])
		if at, err = w.append(block); err != nil {
			return 0, 0, err
		}
		binary.BigEndian.PutUint64(table[8*n:], uint64(at))
	}
	at, err = w.append(table)
	return at, clusters, err
}

// Finish writes the tables and then the header, and returns the final file length.
func (w *Writer) Finish() (int64, error) {
	if err := w.switchTable(-1); err != nil {
		return 0, err
	}
	refcounts, clusters, err := w.writeRefcounts()
	if err != nil {
		return 0, fmt.Errorf("write the refcounts: %w", err)
	}
	if _, err := w.out.WriteAt(w.l1, newCluster); err != nil {
		return 0, fmt.Errorf("write the L1 table: %w", err)
	}
	head, be := make([]byte, 512), binary.BigEndian
	copy(head, magic)
	be.PutUint32(head[atVersion:], 3)
	be.PutUint32(head[atClusters:], newClusterBits)
	be.PutUint64(head[atSize:], uint64(w.size))
	be.PutUint32(head[atL1Size:], uint32(len(w.l1)/8))
	be.PutUint64(head[atL1:], newCluster)
	be.PutUint64(head[atRefcounts:], uint64(refcounts))
	be.PutUint32(head[atRefcountClusters:], uint32(clusters))
	be.PutUint32(head[atRefcountOrder:], newRefcountOrder)
	be.PutUint32(head[atHeaderLength:], headerSize3)
	_, err = w.out.WriteAt(head, 0)
	return w.next, err
}
