package vdisk

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/osfile"
)

// Fill writes a disk's content to a block device, which must be large enough and read as all zeros. Zeros are skipped, so the device stays
// thin. It then syncs the device, reads everything back and compares it.
func Fill(ctx context.Context, from content.Disk, path string, progress Progress) error {
	device, err := filelock.OpenDevice(path, os.O_RDWR) // fails if the device is mounted
	if err != nil {
		return err
	}
	if err := fill(ctx, from, device, &flat{out: device}, progress); err != nil {
		_ = device.Close()
		return fmt.Errorf("fill %s: %w", path, err)
	}
	return device.Close()
}

func fill(ctx context.Context, from content.Disk, device *os.File, w writer, progress Progress) error {
	size, err := device.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if size < from.Size() {
		return fault.New(fault.Range, "the device has %d bytes, but the disk needs %d", size, from.Size())
	}
	// Writing and comparing each count as half of the progress.
	part := func(before int64) Progress {
		return func(done, total int64) {
			if progress != nil {
				progress((before+done)/2, total)
			}
		}
	}
	if err := pump(ctx, from, w, part(0)); err != nil {
		return err
	}
	if _, err := w.Finish(); err != nil {
		return err
	}
	if err := device.Sync(); err != nil {
		return fmt.Errorf("sync: %w", err)
	}
	// Drop the page cache, so that the comparison reads from the device.
	if err := osfile.DropDeviceCache(device); err != nil {
		return fmt.Errorf("drop the page cache: %w", err)
	}
	return pump(ctx, from, &comparer{with: device}, part(from.Size()))
}

// comparer is a writer that compares instead of writing.
type comparer struct{ with io.ReaderAt }

// Pack returns the whole chunk as one piece. The comparison happens in Put, which receives the chunk's offset.
func (*comparer) Pack(chunk []byte, pieces []content.Piece) []content.Piece {
	return append(pieces, content.Piece{Data: chunk})
}

func (c *comparer) Put(off int64, pieces []content.Piece) error {
	for _, p := range pieces {
		got := make([]byte, len(p.Data))
		if n, err := c.with.ReadAt(got, off); n < len(got) {
			return fmt.Errorf("read back: %w", err)
		}
		if !bytes.Equal(got, p.Data) {
			return fault.New(fault.Unavailable, "the data that was read back differs from what was written")
		}
	}
	return nil
}

func (*comparer) Finish() (int64, error) { return 0, nil }
