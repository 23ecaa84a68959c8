//go:build linux

package imagecmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"sync"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// rbdDisk is an RBD image as a content.Disk. Its session is replaced after a reconnect.
type rbdDisk struct {
	mu      sync.Mutex
	size    int64
	read    func(p []byte, off int64) error
	extents func(off, length int64) ([]volumeapi.ImageExtent, error)

	from, to int64 // the byte range for which extents are cached below
	known    []volumeapi.ImageExtent
}

var _ content.Disk = (*rbdDisk)(nil)

func (d *rbdDisk) use(ctx context.Context, s *volumeapi.Session, size int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.size = size
	d.read = func(p []byte, off int64) error { return s.Read(ctx, p, off) }
	d.extents = func(off, length int64) ([]volumeapi.ImageExtent, error) { return s.Extents(ctx, off, length) }
}

func (d *rbdDisk) Size() int64 { return d.size }

func (*rbdDisk) Close() error { return nil }

// ReadAt implements content.Disk. p must not exceed the maximum size of a request.
func (d *rbdDisk) ReadAt(p []byte, off int64) (int, error) {
	if off >= d.size {
		return 0, io.EOF
	}
	short := p[:min(int64(len(p)), d.size-off)]
	if err := d.read(short, off); err != nil {
		return 0, err
	}
	if len(short) < len(p) {
		return len(short), io.EOF
	}
	return len(p), nil
}

// Span implements content.Disk.
func (d *rbdDisk) Span(off int64) (content.Span, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if off < d.from || off >= d.to {
		length := min(volumeapi.ImageExtentsLimit, d.size-off)
		known, err := d.extents(off, length)
		if err != nil {
			return content.Span{}, err
		}
		d.from, d.to, d.known = off, off+length, known
	}
	s := content.Span{Offset: off, Length: d.to - off, Kind: content.Hole}
	at, _ := slices.BinarySearchFunc(d.known, off, func(e volumeapi.ImageExtent, off int64) int {
		return cmp.Compare(e.Offset+e.Length, off+1)
	})
	if at == len(d.known) { // no cached extent ends after off
		return s, nil
	}
	e := d.known[at]
	if e.Offset > off {
		return content.Clip(s, e.Offset), nil
	}
	s.Kind = content.Data
	return content.Clip(s, e.Offset+e.Length), nil
}
