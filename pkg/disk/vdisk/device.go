package vdisk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/osfile"
)

// Device is a block device as the target of a conversion.
type Device interface {
	// Claim checks that the device's contents may be destroyed, and opens it exclusively for reading and writing. It is called just before
	// the first write. The caller closes the file.
	Claim(ctx context.Context) (*os.File, error)
}

// convertToDevice overwrites the start of a device with a disk, including the disk's zeros. It then reads the data back and compares it.
func convertToDevice(ctx context.Context, from content.Disk, target Target, progress Progress) error {
	device, err := target.Device.Claim(ctx)
	if err != nil {
		return err
	}
	w := &overwriter{flat: flat{out: device, size: target.Size}, zero: func(off, length int64) error { return zero(ctx, device, off, length) }}
	if err = fill(ctx, content.Resized(from, target.Size), device, w, progress); err == nil {
		err = target.verify()
	}
	if err != nil {
		return errors.Join(fmt.Errorf("write %s, which now contains an incomplete disk: %w", target.Path, err), filelock.Close(device))
	}
	osfile.RereadPartitions(device)
	return filelock.Close(device)
}

// overwriter writes to a device that contains old data, so it must also clear what lies between the chunks.
type overwriter struct {
	flat
	zero func(off, length int64) error
	next int64 // everything before this offset is written
}

func (*overwriter) Pack(chunk []byte, pieces []content.Piece) []content.Piece {
	return content.Pack(chunk, len(chunk), pieces)
}

func (w *overwriter) Put(off int64, pieces []content.Piece) error {
	if len(pieces) == 0 {
		return nil
	}
	if err := w.zero(w.next, off-w.next); err != nil {
		return err
	}
	w.next = off + int64(len(pieces[0].Data))
	return w.flat.Put(off, pieces)
}

func (w *overwriter) Finish() (int64, error) { return w.size, w.zero(w.next, w.size-w.next) }

// zero clears a range in steps, so that it can be cancelled on a slow device.
func zero(ctx context.Context, device *os.File, off, length int64) error {
	const step = 32 << 20
	for end := off + length; off < end; off += step {
		if err := ctx.Err(); err != nil {
			return err
		}
		if n := min(step, end-off); !osfile.Zero(device, off, n) {
			if _, err := io.NewOffsetWriter(device, off).Write(make([]byte, n)); err != nil {
				return fault.New(fault.Unavailable, "write zeros at offset %d: %w", off, err)
			}
		}
	}
	return nil
}
