package vdisk

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"uuid"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/qcow2"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/raw"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vdi"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vmdk"
)

// Target describes the output of a conversion.
type Target struct {
	Path      string
	Format    Format // VDI, VMDK, QCOW2 or Raw
	Subformat string // for VMDK: monolithicSparse (default), streamOptimized, monolithicFlat or vmfs
	Size      int64  // the new disk's size in bytes; 0 means the source's size
	Overwrite bool   // replace an existing file
	Device    Device // if not nil, Path is a block device that is overwritten
	// Source, if not nil, is checked after the last read. If it has changed, no file gets the target's name.
	Source *Image
}

func (t *Target) verify() error {
	if t.Source == nil {
		return nil
	}
	return t.Source.CheckUnchanged()
}

// Progress receives the progress of a conversion, in bytes of the disk.
type Progress func(done, total int64)

// chunk is the number of bytes that are read, packed and written at a time: one block of a VDI, or sixteen grains of a VMDK.
const chunk = 1 << 20

// writer writes one format. Pack is called concurrently and returns the non-zero parts of a chunk. Put and Finish are called in disk order.
// Finish returns the final file length.
type writer interface {
	Pack(chunk []byte, pieces []content.Piece) []content.Piece
	Put(off int64, pieces []content.Piece) error
	Finish() (length int64, err error)
}

var (
	_ writer = (*vdi.Writer)(nil)
	_ writer = (*vmdk.Sparse)(nil)
	_ writer = (*vmdk.Stream)(nil)
	_ writer = (*flat)(nil)
)

// Check validates the target for a source of size bytes, and fills in defaults.
func (t *Target) Check(size int64) error {
	if t.Size == 0 {
		t.Size = size
	}
	switch {
	case t.Size < size:
		return fault.New(fault.Range, "the disk has %d bytes: a smaller size of %d would truncate its contents", size, t.Size)
	case t.Size%vmdk.SectorSize != 0:
		return fault.New(fault.Invalid, "%d bytes is not a multiple of the sector size %d", t.Size, vmdk.SectorSize)
	case t.Device != nil && t.Format != Raw:
		return fault.New(fault.Invalid, "%s is a block device, which can only have the format raw", t.Path)
	case t.Format == VMDK && t.Subformat == "":
		t.Subformat = "monolithicSparse"
	case t.Format == VMDK && !slices.Contains(vmdkSubformats(), t.Subformat):
		return fault.New(fault.Unsupported, "cannot write a VMDK with subformat %q: want one of %s", t.Subformat, vmdkSubformats())
	case t.Format != VMDK && t.Subformat != "":
		return fault.New(fault.Invalid, "only the VMDK format has subformats")
	case t.Format == VMDK && strings.ContainsAny(filepath.Base(t.Path), "\"\n\r"):
		return fault.New(fault.Invalid, "the name %q contains a quote or a line break, which a VMDK's descriptor cannot store",
			filepath.Base(t.Path))
	case t.Format != VDI && t.Format != VMDK && t.Format != QCOW2 && t.Format != Raw:
		return fault.New(fault.Invalid, "cannot write the format %q: want vdi, vmdk, qcow2 or raw", t.Format)
	}
	return nil
}

// Makeable runs Convert's checks for a source of size bytes, without creating anything.
func (t *Target) Makeable(size int64) error {
	if err := t.Check(size); err != nil || t.Device != nil {
		return err
	}
	return errors.Join(t.checkPathFree(), t.checkDataFileFree())
}

// Convert writes the content of a disk to a new file. The file has a temporary name until it is complete and synced, so an interruption
// leaves nothing under the target's name.
func Convert(ctx context.Context, from content.Disk, target Target, progress Progress) error {
	return convert(ctx, from, target, nil, progress)
}

// convert is like Convert, but calls a hook just before the final rename: see output.naming.
func convert(ctx context.Context, from content.Disk, target Target, naming func(*os.File) error, progress Progress) (err error) {
	if err := target.Check(from.Size()); err != nil {
		return err
	}
	if target.Device != nil {
		return convertToDevice(ctx, from, target, progress)
	}
	if target.DataFile() != "" {
		return convertFlat(ctx, from, target, naming, progress)
	}
	out, err := create(target.Path, target.Overwrite)
	if err != nil {
		return err
	}
	out.beforeRename = func(file *os.File) error {
		if err := target.verify(); err != nil || naming == nil {
			return err
		}
		return naming(file)
	}
	defer func() {
		if err != nil {
			out.discard()
		}
	}()
	if target.Format == Raw && tryClone(from, out) {
		return out.commit(target.Size)
	}
	from = content.Resized(from, target.Size)
	out.shares, _ = from.(content.Pieces)
	w, err := target.writer(out)
	if err != nil {
		return err
	}
	if err := pump(ctx, from, w, progress); err != nil {
		return err
	}
	length, err := w.Finish()
	if err != nil {
		return fmt.Errorf("finish %s: %w", target.Path, err)
	}
	return out.commit(length)
}

// tryClone shares a raw disk's blocks with the new file if the file system supports it, and reports whether it did.
func tryClone(from content.Disk, out *output) bool {
	if i, ok := from.(*Image); ok && len(i.Parents) == 0 {
		from = i.top
	}
	d, ok := from.(*raw.Disk)
	return ok && d.Clone(out.file.File)
}

func (t *Target) writer(out *output) (writer, error) {
	switch {
	case t.Format == Raw:
		return &flat{out: out, size: t.Size}, nil
	case t.Format == VDI:
		return vdi.NewWriter(out, t.Size, newUUID(), newUUID())
	case t.Format == QCOW2:
		return qcow2.NewWriter(out, t.Size)
	case t.Subformat == "streamOptimized":
		return vmdk.NewStream(out, t.Size, filepath.Base(t.Path), newCID())
	}
	return vmdk.NewSparse(out, t.Size, filepath.Base(t.Path), newCID())
}

// newUUID returns a random UUID in the byte order of a VDI, where the first three groups are little-endian.
func newUUID() vdi.UUID {
	u := vdi.UUID(uuid.NewV4())
	slices.Reverse(u[0:4])
	slices.Reverse(u[4:6])
	slices.Reverse(u[6:8])
	return u
}

// newCID returns a random content ID. It avoids the value that means "no parent", and VMware's initial value.
func newCID() uint32 {
	var b [4]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint32(b[:])&0x7fffffff | 2
}

// flat writes a sparse raw file.
type flat struct {
	out  io.WriterAt
	size int64
}

// flatPage is the smallest run of zeros that becomes a hole, in bytes.
const flatPage = 32 << 10

func (f *flat) Pack(chunk []byte, pieces []content.Piece) []content.Piece {
	return content.Pack(chunk, flatPage, pieces)
}

func (f *flat) Put(off int64, pieces []content.Piece) error {
	for _, p := range pieces {
		if err := p.Write(f.out, off, off+int64(p.At)); err != nil {
			return err
		}
	}
	return nil
}

func (f *flat) Finish() (int64, error) { return f.size, nil }
