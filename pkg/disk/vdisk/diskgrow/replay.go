package diskgrow

import (
	"context"
	"fmt"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// maxWindow limits the bytes that are moved between two updates of the journal.
const maxWindow = 256 << 20

// writableDisk is a disk that is changed in place, with the crash semantics of content.Editable.
type writableDisk interface {
	content.Disk
	io.WriterAt
	Sync() error
}

// replay applies the journal to a disk that has already been resized. It is used both for the first attempt and after a crash. Every step
// can be repeated.
func (j *journal) replay(ctx context.Context, disk writableDisk, progress vdisk.Progress) error {
	var key []byte
	err := j.eachPatch(func(data []byte, _ int64) error {
		if key == nil {
			key = data
		}
		return nil
	})
	if err != nil {
		return err
	}
	// A killed process may have written a header that is not durable yet.
	if err := j.file.Sync(); err != nil {
		return err
	}
	if j.Phase != applied {
		if err := j.move(ctx, disk, progress); err != nil {
			return err
		}
		if err := j.patch(ctx, disk); err != nil {
			return err
		}
	}
	if _, err := disk.WriteAt(key, j.Key); err != nil {
		return err
	}
	return disk.Sync()
}

// move copies the range in windows, starting at its end. A window is never longer than the distance of the move, so it does not overwrite
// its own source, and can be copied again until the journal records the next window.
func (j *journal) move(ctx context.Context, disk writableDisk, progress vdisk.Progress) error {
	for left := j.Left; left > 0; {
		if err := ctx.Err(); err != nil {
			return err
		}
		length := min(left, j.By, maxWindow)
		from := j.From + left - length
		to := from + j.By
		safe := to >= j.From+j.Length // the window's destination is past the end of all old partitions
		err := content.Diff(content.Section(disk, from, length), content.Section(disk, to, length), func(p []byte, off int64) error {
			if !safe {
				if err := j.checkpoint(disk, left); err != nil {
					return err
				}
				safe = true
			}
			_, err := disk.WriteAt(p, to+off)
			return err
		})
		if err != nil {
			return fmt.Errorf("move the data at offset %d: %w", from, err)
		}
		left -= length
		if progress != nil {
			progress(j.Length-left, j.Length)
		}
	}
	return j.checkpoint(disk, 0)
}

// checkpoint records that only `left` bytes have yet to move, and writes the marker to the disk. Old content may be overwritten afterwards.
func (j *journal) checkpoint(disk writableDisk, left int64) error {
	if err := disk.Sync(); err != nil {
		return err
	}
	j.Left = left
	if err := j.save(); err != nil || j.Phase != prepared {
		return err
	}
	if _, err := disk.WriteAt(j.mark(), j.Key); err != nil {
		return err
	}
	if err := disk.Sync(); err != nil {
		return err
	}
	j.Phase = marked
	return j.save()
}

// patch clears the vacated range, and writes the patches except for the key sector.
func (j *journal) patch(ctx context.Context, disk writableDisk) error {
	write := func(data []byte, off int64) error {
		before, after := min(max(j.Key-off, 0), int64(len(data))), min(max(j.Key+sectorSize-off, 0), int64(len(data)))
		if _, err := disk.WriteAt(data[:before], off); err != nil {
			return err
		}
		if _, err := disk.WriteAt(data[after:], off+after); err != nil {
			return err
		}
		return ctx.Err()
	}
	vacated := min(j.Length, j.By)
	err := content.Diff(content.Blank(vacated), content.Section(disk, j.From, vacated), func(p []byte, off int64) error {
		return write(p, j.From+off)
	})
	if err == nil {
		err = j.eachPatch(write)
	}
	if err == nil {
		err = disk.Sync()
	}
	if err != nil {
		return err
	}
	j.Phase = applied
	return j.save()
}
