package vdisk

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/osfile"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/qcow2"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/raw"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vdi"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vhd"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vmdk"
)

// CanGrow returns an error if the image cannot grow to size bytes.
func (i *Image) CanGrow(size int64) error {
	if err := cmp.Or(i.checkWritable(), checkNotLockedByVMware(i.Path)); err != nil {
		return err
	}
	switch {
	case size%raw.SectorSize != 0:
		return fault.New(fault.Invalid, "%d bytes is not a multiple of the sector size %d", size, raw.SectorSize)
	case size < i.Size():
		return fault.New(fault.Range, "the disk has %d bytes and cannot shrink to %d", i.Size(), size)
	case len(i.Parents) > 0:
		return fault.New(fault.Unsupported,
			"a snapshot cannot grow in place: convert it to a standalone disk with `holdfast image convert` and --size")
	case i.Format == VMDK && i.Subformat != "monolithicSparse" && i.Subformat != "monolithicFlat" && i.Subformat != "vmfs":
		return fault.New(fault.Unsupported, "a disk with subformat %s cannot be grown in place: use `holdfast image convert` with --size",
			i.Subformat)
	}
	return nil
}

// Grow enlarges the disk in an image to size bytes, in place. After an interruption, the image is valid and has either the old or the new
// size. An image that is open for writing is refused. Afterwards, locks keep out only other Holdfast processes and QEMU.
func Grow(path string, options Options, size int64) error { return grow(path, options, size, false) }

// Growable runs Grow's checks without changing anything.
func Growable(path string, options Options, size int64) error { return grow(path, options, size, true) }

func grow(path string, options Options, size int64, dry bool) error {
	i, err := Open(path, options)
	if err != nil {
		return err
	}
	err = i.CanGrow(size)
	if err == nil && size > i.Size() {
		err = i.checkNoDependents()
	}
	flatFile := ""
	if d, ok := i.top.(*vmdk.Disk); ok && err == nil && i.Subformat != "monolithicSparse" {
		flatFile, err = soleFlat(i, d)
	}
	if closeErr := i.Close(); err == nil {
		err = closeErr
	}
	sparse := i.Format == VMDK && flatFile == "" // an interrupted run may have left something to clean up
	if err != nil || size == i.Size() && !sparse {
		return err
	}
	if flatFile != "" {
		return growFlat(i, flatFile, size, dry)
	}
	return withLockedFile(i.Path, dry, func(file content.Editable, length int64) error {
		switch i.Format {
		case VDI:
			return vdi.Grow(file, length, size)
		case VMDK:
			return vmdk.Grow(file, length, size)
		default:
			return extend(file, length, size)
		}
	})
}

// dryRunFile is a file for dry runs. Any change returns errDryRunWrite.
type dryRunFile struct{ *os.File }

var errDryRunWrite = errors.New("internal error: attempt to modify the file during a dry run")

func (dryRunFile) WriteAt([]byte, int64) (int, error) { return 0, errDryRunWrite }
func (dryRunFile) Truncate(int64) error               { return errDryRunWrite }
func (dryRunFile) Sync() error                        { return errDryRunWrite }

// withLockedFile opens a file for writing, locks it, and calls do. A dry run stops at the first change.
func withLockedFile(path string, dry bool, do func(file content.Editable, length int64) error) error {
	if err := checkNotWritten(path); err != nil {
		return err
	}
	locked, err := filelock.Open(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer locked.Close() // everything is synced by then
	if err := locked.TryLock(filelock.Exclusive); err != nil {
		return fault.New(fault.Busy, "%s is in use by another process: %v", path, err)
	}
	file := locked.File
	if err := lockOutQEMU(file); err != nil {
		return err
	}
	defer osfile.UnlockRange(file, qemuLocks, qemuLocksSpan)
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fault.New(fault.Unsupported, "%s is not a regular file: grow a device with the tool that created it", path)
	}
	var changed content.Editable = file
	if dry {
		changed = dryRunFile{file}
	}
	if err := do(changed, info.Size()); err != nil && !errors.Is(err, errDryRunWrite) {
		return fmt.Errorf("%s: %w", path, explainWrite(err))
	}
	return nil
}

func extend(file content.Editable, length, size int64) error {
	if size <= length {
		return nil
	}
	if err := file.Truncate(size); err != nil {
		return err
	}
	return file.Sync()
}

// soleFlat returns the extent file of a disk that consists of exactly one flat extent.
func soleFlat(i *Image, d *vmdk.Disk) (string, error) {
	if len(d.Extents) != 1 || d.Extents[0].Offset != 0 || len(i.Files) != 2 {
		return "", fault.New(fault.Unsupported, "a disk with several extents cannot be grown in place: use `holdfast image convert` with --size")
	}
	if descriptor := followLink(i.Path); descriptor != i.Path {
		below, _ := filepath.Rel(filepath.Dir(i.Path), i.Files[1])
		if !SameFile(filepath.Join(filepath.Dir(descriptor), below), i.Files[1]) {
			return "", fault.New(fault.Precondition, "%s is a link to %s, which describes another data file than %s: replace the link with a copy",
				i.Path, descriptor, i.Files[1])
		}
	}
	return i.Files[1], nil
}

// growFlat extends the flat file first and then changes the descriptor. Data past the disk's end is ignored, so this order is crash-safe.
func growFlat(i *Image, flatFile string, size int64, dry bool) error {
	err := withLockedFile(flatFile, dry, func(file content.Editable, length int64) error {
		// The file may have data past the end that was never part of the disk.
		if length > i.Size() {
			if err := file.Truncate(i.Size()); err != nil {
				return err
			}
		}
		return extend(file, min(length, i.Size()), size)
	})
	if err != nil {
		return err
	}
	if dry {
		return (&Target{Path: followLink(i.Path), Overwrite: true}).checkPathFree()
	}
	return i.writeDescriptor(size)
}

// writeDescriptor replaces the descriptor of a flat VMDK, for a disk of size bytes. Its owner, its mode and symbolic links to it stay.
func (i *Image) writeDescriptor(size int64) error {
	path := followLink(i.Path)
	old, err := os.Stat(path)
	if err != nil {
		return err
	}
	out, err := create(path, true)
	if err != nil {
		return err
	}
	osfile.CopyOwner(out.file.File, old)
	text := i.top.(*vmdk.Disk).Resized(size)
	if _, err := out.WriteAt(text, 0); err != nil {
		out.discard()
		return err
	}
	if err := out.commit(int64(len(text))); err != nil {
		out.discard()
		return err
	}
	return nil
}

// Check validates the structure of an image and its parents, and returns two lists of findings. The first lists damage that may affect the
// content. The second lists wrong counters, which do not affect it. Each list has at most limit entries per image.
func (i *Image) Check(limit int) (damage, counts []string, err error) {
	damage, counts, err = i.checkTop(limit)
	for _, parent := range i.chain {
		more, moreCounts, parentErr := parent.checkTop(limit)
		for _, text := range more {
			damage = append(damage, "parent "+parent.Path+": "+text)
		}
		for _, text := range moreCounts {
			counts = append(counts, "parent "+parent.Path+": "+text)
		}
		if parentErr != nil {
			err = errors.Join(err, fmt.Errorf("parent %s: %w", parent.Path, parentErr))
		}
	}
	return damage, counts, err
}

func (i *Image) checkTop(limit int) (damage, counts []string, err error) {
	switch d := i.top.(type) {
	case *qcow2.Disk:
		damage, err = d.Check(limit)
	case *vhd.Disk:
		damage, err = d.Check(limit)
	case *vdi.Image:
		damage, counts = d.Check(limit)
	case *vmdk.Disk:
		damage = d.Check(limit)
	default:
		if i.Padding > 0 {
			counts = append(counts, fmt.Sprintf("the last sector lacks %d bytes, which read as zeros: the file may be truncated", i.Padding))
		}
		err = content.Each(i.top, func(content.Span) error { return nil })
	}
	return append(damage, i.flaws()...), counts, err
}

// Allocated returns the bytes of data in the disk, including its parents.
func (i *Image) Allocated() (int64, error) {
	var sum int64
	err := content.Each(i.Disk, func(s content.Span) error {
		if s.Kind == content.Data {
			sum += s.Length
		}
		return nil
	})
	return sum, err
}
