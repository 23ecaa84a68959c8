package diskgrow

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition/edit"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/inspect"
)

// InPlace changes an image in place, or finishes an interrupted change.
type InPlace struct {
	Path    string
	Options vdisk.Options
	DryRun  bool
	// Request returns the requested change, given the disk's original size in bytes. After an interruption, the argument is the size before
	// the first attempt.
	Request func(was int64) (Request, error)
	// Approve is called before the first write. An error cancels the change.
	Approve  func(*Plan) error
	Progress vdisk.Progress
}

// Result is the outcome of InPlace. Sizes are bytes.
type Result struct {
	Was, Size int64
	Plan      *Plan // nil if only the disk grew, or if an interrupted change was finished
	Resumed   bool
}

// journalPath returns the name of an image's journal.
func journalPath(image string) string {
	if resolved, err := filepath.EvalSymlinks(image); err == nil {
		image = resolved
	}
	return image + ".holdfast-journal"
}

// HasJournal reports whether an in-place change of the image was interrupted.
func HasJournal(image string) bool {
	_, err := os.Lstat(journalPath(image))
	return err == nil
}

// CheckFinished is like inspect.CheckFinished, but its error also names the journal of the image that contains the disk.
func CheckFinished(disk content.Disk, image string) error {
	switch err := inspect.CheckFinished(disk); {
	case !errors.Is(err, fault.Precondition):
		return err
	case HasJournal(image):
		return fmt.Errorf("%w, and keep the journal file %s until the command has finished", err, journalPath(image))
	default:
		return fmt.Errorf("%w after you have restored the missing journal file %s, or restore the image from a backup", err, journalPath(image))
	}
}

// Run holds the image's locks from planning until the journal is removed.
func (c InPlace) Run(ctx context.Context) (r Result, err error) {
	err = vdisk.Edit(c.Path, c.Options, func(disk *vdisk.Editor) error {
		r.Was = disk.Size()
		if info, err := os.Lstat(journalPath(c.Path)); err == nil && !info.Mode().IsRegular() {
			return fault.New(fault.Precondition, "%s is reserved for the resize journal, but is not a regular file: remove it", journalPath(c.Path))
		}
		file, err := os.OpenFile(journalPath(c.Path), os.O_RDWR, 0)
		if errors.Is(err, fs.ErrNotExist) {
			return c.start(ctx, disk, &r)
		}
		if err != nil {
			return err
		}
		err = c.resume(ctx, disk, file, &r)
		if err = errors.Join(err, file.Close()); err != nil {
			return fmt.Errorf("resume the interrupted resize from the journal %s: %w", file.Name(), err)
		}
		if !r.Resumed {
			return c.start(ctx, disk, &r)
		}
		return c.removeJournal()
	})
	return r, err
}

// resume replays the journal if the interrupted change has already overwritten data on the disk. Otherwise the change is planned again,
// because a virtual machine may have used the disk since.
func (c InPlace) resume(ctx context.Context, disk *vdisk.Editor, file *os.File, r *Result) error {
	j, err := readJournal(file)
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	ours, err := j.hasMarked(disk)
	switch {
	case err != nil:
		return err
	case !ours && (j.Phase == marked || disk.Size() != j.Was && disk.Size() != j.Size):
		return fault.New(fault.Precondition, "the disk was replaced or changed after the interruption: if you have restored it from a backup, "+
			"remove the journal")
	}
	finished, err := j.hasFinished(disk)
	if err != nil {
		return err
	}
	r.Was, r.Size, r.Resumed = j.Was, j.Size, ours || finished
	request, err := c.Request(j.Was)
	switch {
	case err != nil:
		return err
	case r.Resumed && request.Size != j.Size:
		return fault.New(fault.Precondition, "the interrupted command requested a different size: first repeat the command with --size %d",
			j.Size)
	case !ours && r.Resumed:
		err = CheckFinished(disk, c.Path)
	}
	if err != nil || c.DryRun {
		return err
	}
	// This also syncs the last writes of a killed process, which must be durable before the journal is removed.
	if err := disk.Recover(); err != nil || !ours {
		return err
	}
	return j.replay(ctx, disk, c.Progress)
}

// start plans the change and carries it out.
func (c InPlace) start(ctx context.Context, disk *vdisk.Editor, r *Result) error {
	request, err := c.Request(r.Was)
	if err != nil {
		return err
	}
	r.Size = request.Size
	if err := errors.Join(CheckFinished(disk, c.Path), checkEditable(disk, r.Size)); err != nil {
		return err
	}
	if !request.GrowPartition && !request.GrowFS {
		if !c.DryRun {
			err = disk.Grow(r.Size)
		}
		if err != nil {
			return err
		}
		return c.removeJournal()
	}
	if r.Plan, err = New(disk, request); err != nil || c.DryRun {
		return err
	}
	if err := c.Approve(r.Plan); err != nil {
		return err
	}
	if err := c.apply(ctx, disk, r); err != nil {
		return err
	}
	return c.removeJournal()
}

// checkEditable refuses to shrink a disk, or to exceed its format's limit. It also refuses to enlarge a disk whose only intact GPT is the
// backup at the end.
func checkEditable(disk *vdisk.Editor, size int64) error {
	if size < disk.Size() {
		return fault.New(fault.Range, "the disk has %d bytes and cannot shrink in place: use `holdfast image convert` with --size", disk.Size())
	}
	if err := disk.CanGrow(size); err != nil {
		return err
	}
	mended := content.NewOverlay(disk)
	if err := edit.MendPrimary(mended, disk.Size()); err == nil && len(mended.Changed()) > 0 {
		return fault.New(fault.Precondition, "the primary GPT is damaged: repair it with `gdisk` first, or use `holdfast image convert`")
	}
	return nil
}

// apply writes the journal, enlarges the disk and replays the journal.
func (c InPlace) apply(ctx context.Context, disk *vdisk.Editor, r *Result) error {
	if !HasJournal(c.Path) {
		if err := disk.Check(); err != nil {
			return err
		}
	}
	var j *journal
	var file *os.File
	fileSystem := r.Plan.growsHere()
	err := r.Plan.WithDisk(ctx, c.Path, c.Progress, func(finished content.Disk) (err error) {
		if file, err = os.OpenFile(journalPath(c.Path), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
			return err
		}
		if j, err = r.Plan.writeJournal(file, r.Was, finished, fileSystem); err != nil {
			return err
		}
		return durable.SyncDir(filepath.Dir(file.Name()))
	})
	if file != nil {
		defer func() { _ = file.Close() }() // everything is synced by then
	}
	if err == nil {
		err = disk.Grow(r.Size)
	}
	if err != nil {
		return err
	}
	if err := j.replay(ctx, disk, c.Progress); err != nil {
		return fmt.Errorf("the resize is unfinished: keep the journal %s, and repeat the command before you use the disk: %w", file.Name(), err)
	}
	return nil
}

func (c InPlace) removeJournal() error {
	if c.DryRun || !HasJournal(c.Path) {
		return nil
	}
	path := journalPath(c.Path)
	if err := os.Remove(path); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}
