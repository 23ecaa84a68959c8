// Package signature recognises the contents of a disk from its bytes: file systems, LVM, md and firmware RAID, encryption, BlueStore and
// partition tables. It reads both ends of the disk, the locations of backup copies, and the usual start of a first partition. Unrecognised
// non-zero bytes are reported as data, so a disk only counts as blank if everything that was read is zero.
//
// It is pure: it reads from an io.ReaderAt and writes nothing.
package signature

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// These constants set how many bytes are read at each end of the disk. The head covers MBR, GPT, LVM, md's newer superblocks, both LUKS
// headers and the first superblocks of file systems. The tail covers the backup GPT, md's older superblocks and firmware RAID.
const (
	Head = 136 << 10
	Tail = 128 << 10
)

// firstPartition is the offset at which partitioning tools have started the first partition since 2009.
const firstPartition = 1 << 20

// Kinds that are not in the table of magics.
const (
	BlueStore = "bluestore"
	Data      = "data" // non-zero bytes that match no known signature
	GPT       = "gpt"
	DOS       = "dos"
)

// Prober probes disks one after another and reuses its buffers. The zero value is ready to use. It is not safe for concurrent use.
type Prober struct{ head, tail, former []byte }

// Probe inspects a disk of size bytes. It returns its findings, the most informative first, and an error for every unreadable range. After
// an error, the disk may have contents that were not found.
func (b *Prober) Probe(r io.ReaderAt, size int64) ([]storage.Content, error) {
	p := &prober{reader: r, size: size}
	p.head = p.readInto(&b.head, 0, min(size, Head))
	p.tail = p.readInto(&b.tail, max(0, size-Tail), min(size, Tail))
	p.blueStore(0)
	p.table()
	p.raid()
	p.zfs()
	p.lvm(0)
	p.magics(0)
	p.bootSector()
	if len(p.found) == 0 {
		p.formerPartition(&b.former)
	}
	if len(p.found) == 0 {
		p.findBackupCopies()
	}
	if len(p.found) == 0 {
		p.reportUnknownData()
	}
	return p.found, errors.Join(p.errs...)
}

// Probe is a shorthand for Prober.Probe, for a single disk.
func Probe(r io.ReaderAt, size int64) ([]storage.Content, error) { return new(Prober).Probe(r, size) }

// prober holds both ends of the disk in memory.
type prober struct {
	reader     io.ReaderAt
	size       int64
	head, tail []byte // less than Head and Tail on a small disk
	former     []byte // the start of a possible former first partition, once read
	found      []storage.Content
	errs       []error
}

// read reads n bytes. If that fails, it records the error and returns nil.
func (p *prober) read(at, n int64) []byte { return p.readInto(new([]byte), at, n) }

func (p *prober) readInto(buffer *[]byte, at, n int64) []byte {
	if int64(cap(*buffer)) < n {
		*buffer = make([]byte, n)
	}
	buf := (*buffer)[:n]
	if got, err := p.reader.ReadAt(buf, at); int64(got) < n {
		if err == nil || errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		p.errs = append(p.errs, fmt.Errorf("read %d KiB at byte %d: %w", n>>10, at, err))
		return nil
	}
	return buf
}

// at returns n bytes at offset, or nil if they are beyond the end of the disk or unreadable.
func (p *prober) at(offset, n int64) []byte {
	switch last := p.size - int64(len(p.tail)); {
	case offset < 0 || n < 0 || offset > p.size-n:
		return nil
	case offset+n <= Head:
		if p.head == nil { // unreadable, and already reported
			return nil
		}
		return p.head[offset : offset+n]
	case offset >= firstPartition && offset+n <= firstPartition+int64(len(p.former)):
		return p.former[offset-firstPartition:][:n]
	case len(p.tail) > 0 && offset >= last:
		return p.tail[offset-last : offset-last+n]
	case offset >= p.size-Tail: // the range is in the unreadable end of the disk
		return nil
	default:
		return p.read(offset, n)
	}
}

// ReadAt implements io.ReaderAt. It uses the data in memory where possible.
func (p *prober) ReadAt(buf []byte, offset int64) (int, error) {
	data := p.at(offset, int64(len(buf)))
	if data == nil {
		return 0, io.ErrUnexpectedEOF
	}
	return copy(buf, data), nil
}

func (p *prober) add(c storage.Content) { p.found = append(p.found, c) }

// formerPartition looks for the remains of a first partition whose partition table has been removed.
func (p *prober) formerPartition(buffer *[]byte) {
	if p.size < firstPartition+detailSize {
		return
	}
	p.former = p.readInto(buffer, firstPartition, detailSize)
	p.magics(firstPartition)
	p.lvm(firstPartition)
}

// reportUnknownData reports the first non-zero byte in the ranges that were read.
func (p *prober) reportUnknownData() {
	for _, end := range []struct {
		data  []byte
		start int64
	}{{p.head, 0}, {p.former, firstPartition}, {p.tail, p.size - int64(len(p.tail))}} {
		if i := FirstNonZero(end.data); i >= 0 {
			p.add(storage.Content{Kind: Data, Offset: end.start + int64(i)})
			return
		}
	}
}

var zeros [max(Head, Tail, detailSize)]byte

// FirstNonZero returns the index of the first non-zero byte, or -1 if there is none.
func FirstNonZero(data []byte) int {
	if len(data) <= len(zeros) && bytes.Equal(data, zeros[:len(data)]) {
		return -1
	}
	return bytes.IndexFunc(data, func(r rune) bool { return r != 0 })
}

// text returns a field up to its first NUL.
func text(field []byte) string {
	before, _, _ := bytes.Cut(field, []byte{0})
	return string(bytes.ToValidUTF8(bytes.TrimSpace(before), []byte("?")))
}

// uuid formats 16 bytes as a UUID. It returns "" if they are all zero.
func uuid(b []byte) string {
	if len(b) < 16 || FirstNonZero(b[:16]) < 0 {
		return ""
	}
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
}
