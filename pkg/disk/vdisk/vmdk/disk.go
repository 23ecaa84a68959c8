package vmdk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// Source opens a file that a descriptor names, and returns its bytes as a disk of any length. The implementation decides which names are
// allowed, because an untrusted image may name any local file.
type Source func(name string) (content.Disk, error)

// Disk is a single VMDK disk, without its parents. If the disk has a parent, the caller must fill the disk's holes from that parent (see
// Descriptor.HasParent and content.Over).
type Disk struct {
	Descriptor
	extents []placedExtent
	size    int64
	flats   map[string]content.Disk // files that several extents may share, by the name that the extents use
}

// placedExtent is an extent with its offset on the disk.
type placedExtent struct {
	content.Disk
	from int64
	kind string
}

var _ content.Disk = (*Disk)(nil)

// IsSparse reports whether a file starts with the signature of a sparse extent.
func IsSparse(head []byte) bool {
	return bytes.HasPrefix(head, []byte("KDMV")) || bytes.HasPrefix(head, []byte("COWD")) || bytes.HasPrefix(head, []byte(seMagic))
}

// Open reads a disk from a file that is either a standalone descriptor or has an embedded descriptor. The length argument is the file's
// size in bytes. On success the disk owns the file and the extents. On error the extents are closed.
func Open(file File, length int64, source Source) (*Disk, error) {
	head := make([]byte, 4096)
	n, err := file.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	switch head = head[:n]; {
	case bytes.HasPrefix(head, []byte("KDMV")):
		return openHosted(file, length)
	case IsSparse(head):
		return nil, fault.New(fault.Invalid, "this file is only one extent of a VMDK: use the descriptor, the small text file that refers to it")
	case !IsDescriptor(head):
		return nil, fault.New(fault.Invalid, "this is not a VMDK: it does not start with the signature KDMV or with %q", "# Disk DescriptorFile")
	}
	return openDescribed(file, length, source)
}

// openHosted reads an extent with an embedded descriptor.
func openHosted(file File, length int64) (*Disk, error) {
	s, h, err := openSparse(file, length)
	if err != nil {
		return nil, err
	}
	if h.Descriptor == 0 || h.DescriptorSize == 0 {
		return nil, fault.New(fault.Invalid, "this file is only one extent of a VMDK: use the descriptor, the small text file that refers to it")
	}
	if h.Capacity == 0 {
		return nil, fault.New(fault.Invalid, "the VMDK header's capacity at byte %d is 0", atCapacity)
	}
	text, err := readAll(file, h.Descriptor*SectorSize, h.DescriptorSize*SectorSize, "the descriptor (its sector is at byte 28 of the header)")
	if err != nil {
		return nil, err
	}
	d, err := parseDescriptor(text)
	if err != nil {
		return nil, err
	}
	if len(d.Extents) != 1 {
		return nil, fault.New(fault.Unsupported, "the VMDK descriptor in a sparse file lists %d extents: only one is supported", len(d.Extents))
	}
	if h.Redundant != 0 && h.Flags&flagRedundant != 0 && h.Redundant != directoryEnd {
		s.redundant, err = readDirectory(file, length, h, h.Redundant, "the redundant grain directory (its sector is at byte 48 of the header)")
		if err != nil {
			return nil, err
		}
	}
	return &Disk{Descriptor: *d, extents: []placedExtent{{s, 0, "SPARSE"}}, size: s.capacity}, nil
}

func openDescribed(file File, length int64, source Source) (*Disk, error) {
	if length > maxDescriptor {
		return nil, fault.New(fault.Invalid, "a descriptor may have at most %d bytes, but this file has %d", maxDescriptor, length)
	}
	text, err := readAll(file, 0, length, "the descriptor")
	if err != nil {
		return nil, err
	}
	parsed, err := parseDescriptor(text)
	if err != nil {
		return nil, err
	}
	d := &Disk{Descriptor: *parsed}
	for n, e := range parsed.Extents {
		if err := d.add(e, source); err != nil {
			_ = d.closeExtents()
			return nil, fmt.Errorf("extent %d (%s): %w", n+1, e.File, err)
		}
	}
	return d, file.Close()
}

// add opens an extent and appends it to the disk.
func (d *Disk) add(e Extent, source Source) error {
	size := e.Sectors * SectorSize
	if e.Sectors > maxSectors-d.size/SectorSize {
		return fault.New(fault.Invalid, "the VMDK extents together have more than %d sectors", int64(maxSectors))
	}
	opened, err := d.openExtent(e, size, source)
	if err != nil {
		return err
	}
	d.extents = append(d.extents, placedExtent{opened, d.size, e.Type})
	d.size += size
	return nil
}

func (d *Disk) openExtent(e Extent, size int64, source Source) (content.Disk, error) {
	switch {
	case e.Access == "NOACCESS":
		return nil, fault.New(fault.Unsupported, "the VMDK extent's access mode is NOACCESS: it cannot be read")
	case e.Type == "ZERO":
		return zeroExtent(size), nil
	case e.Type == "FLAT" || e.Type == "VMFS":
		return d.openFlat(e, size, source)
	case e.Type != "SPARSE" && e.Type != "VMFSSPARSE" && e.Type != "SESPARSE":
		return nil, fault.New(fault.Unsupported, "extents of type %s are not supported: want FLAT, SPARSE, ZERO, VMFS, VMFSSPARSE or SESPARSE",
			e.Type)
	}
	file, err := d.openFile(e, source)
	if err != nil {
		return nil, err
	}
	opened, err := openMember(e, file, size)
	if err != nil {
		_ = file.Close()
	}
	return opened, err
}

// openFile opens an extent's file. Programs such as unzip may have left the file's name in the descriptor's character set.
func (d *Disk) openFile(e Extent, source Source) (content.Disk, error) {
	file, err := source(e.File)
	if stored, ok := d.stored[e.File]; err != nil && ok && stored != e.File {
		if file, otherErr := source(stored); otherErr == nil {
			return file, nil
		}
	}
	return file, err
}

func (d *Disk) openFlat(e Extent, size int64, source Source) (_ content.Disk, err error) {
	file, ok := d.flats[e.File]
	if !ok {
		if file, err = d.openFile(e, source); err != nil {
			return nil, err
		}
		if d.flats == nil {
			d.flats = map[string]content.Disk{}
		}
		d.flats[e.File] = file
	}
	if end := e.Offset*SectorSize + size; end > file.Size() {
		return nil, fault.New(fault.Invalid,
			"according to the descriptor, the extent ends at byte %d, but the file has only %d bytes: it is truncated", end, file.Size())
	}
	return blob.Join(nil, blob.Range{File: file, From: e.Offset * SectorSize, Length: size}), nil
}

func openMember(e Extent, file content.Disk, size int64) (s content.Disk, err error) {
	switch e.Type {
	case "SPARSE":
		s, _, err = openSparse(file, file.Size())
	case "SESPARSE":
		s, err = openSESparse(file)
	default:
		s, err = openCOWD(file, file.Size())
	}
	if err != nil {
		return nil, err
	}
	if s.Size() < size {
		return nil, fault.New(fault.Invalid, "the VMDK descriptor specifies %d bytes, but the file's capacity is %d", size, s.Size())
	}
	return content.Resized(s, size), nil
}

// Size implements content.Disk.
func (d *Disk) Size() int64 { return d.size }

// Close implements content.Disk.
func (d *Disk) Close() error { return d.closeExtents() }

func (d *Disk) closeExtents() error {
	var all error
	for _, e := range d.extents {
		all = errors.Join(all, e.Close())
	}
	for _, f := range d.flats {
		all = errors.Join(all, f.Close())
	}
	return all
}

// ReadAt implements content.Disk.
func (d *Disk) ReadAt(p []byte, off int64) (int, error) { return content.ReadAt(d, p, off) }

// Span implements content.Disk.
func (d *Disk) Span(off int64) (content.Span, error) {
	s, _, err := d.Piece(off)
	return s, err
}

// Piece implements content.Pieces.
func (d *Disk) Piece(off int64) (content.Span, io.ReaderAt, error) {
	n, exact := slices.BinarySearchFunc(d.extents, off, func(e placedExtent, off int64) int { return int(max(-1, min(1, e.from-off))) })
	if !exact {
		n--
	}
	e := d.extents[n]
	s, err := e.Span(off - e.from)
	s.Offset = off
	return s, content.Shifted{File: e.Disk, At: -e.from}, err
}

// zeroExtent is an extent of type ZERO.
type zeroExtent int64

func (n zeroExtent) Size() int64 { return int64(n) }

func (zeroExtent) Close() error { return nil }

func (n zeroExtent) ReadAt(p []byte, off int64) (int, error) { return content.ReadAt(n, p, off) }

func (n zeroExtent) Span(off int64) (content.Span, error) {
	return content.Span{Offset: off, Length: int64(n) - off, Kind: content.Zero}, nil
}

// Piece implements content.Pieces.
func (n zeroExtent) Piece(off int64) (content.Span, io.ReaderAt, error) {
	s, err := n.Span(off)
	return s, nil, err
}
