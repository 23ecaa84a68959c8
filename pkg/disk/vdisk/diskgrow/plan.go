// Package diskgrow resizes a virtual disk together with its partitions and file systems. A Plan is a read-only view of the finished disk. A
// conversion writes that view to a new file. InPlace instead applies the changes to the original image, using a journal.
//
// Invariant: the image is not written before the whole plan, including the grown file system, is complete. The package must not import
// the CLI.
package diskgrow

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition/edit"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/inspect"
)

// Request specifies the new size of the disk, and what should grow inside it.
type Request struct {
	Size          int64 // bytes
	GrowPartition bool
	Partition     int // 0 selects the last partition
	GrowFS        bool
	Volume        string // the logical volume to grow; "" for the only growable one
}

// Move is a partition that moves. From and To are byte offsets.
type Move struct {
	Number int   `json:"number"`
	From   int64 `json:"from_bytes"`
	To     int64 `json:"to_bytes"`
}

// Plan describes the changes inside a disk.
type Plan struct {
	Before *inspect.Layout `json:"before"`
	After  *inspect.Layout `json:"after"`
	Moves  []Move          `json:"moves,omitempty"`
	Growth *inspect.Growth `json:"file_system,omitempty"`
	Unused int64           `json:"unused_bytes"` // bytes left unused at the end of the disk after growing
	Notes  []string        `json:"notes,omitempty"`
	Part   inspect.Part    `json:"-"` // the grown partition

	request Request
	shift   edit.Shift
	edits   *content.Overlay // the new table and boot sectors, over the resized disk with the moved partitions
}

// New plans a request that grows a partition or a file system, or makes the disk smaller. It only reads the disk.
func New(disk content.Disk, r Request) (*Plan, error) {
	p := &Plan{request: r}
	var err error
	if p.Before, err = inspect.Look(disk); err != nil && r.Size > disk.Size() { // the image may be truncated after its last data
		if p.Before, err = inspect.Look(content.Resized(disk, r.Size)); err == nil {
			err = p.checkTruncated(disk.Size())
		}
	}
	if err != nil {
		return nil, err
	}
	if r.Size < disk.Size() {
		if err := p.checkShrink(disk.Size()); err != nil {
			return nil, err
		}
	}
	if p.Before.Table.Kind == "" {
		err = p.planWhole(disk)
	} else {
		err = p.planTable(disk)
	}
	if err == nil {
		err = p.checkHibernation(disk)
	}
	if err == nil && r.GrowFS {
		err = p.planFileSystem()
	}
	return p, err
}

func (p *Plan) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// checkTruncated accepts a disk that ends inside its last partition, as images for routers and single-board computers do.
func (p *Plan) checkTruncated(size int64) error {
	for _, part := range p.Before.Table.Partitions {
		switch {
		case part.Start >= size:
			return fault.New(fault.Precondition, "the image ends before the start of partition %d: download or copy it again", part.Number)
		case part.End() > size:
			p.note("the image ends %s before the end of partition %d, and the rest is filled with zeros: if the file should be longer, "+
				"download or copy it again", storage.Bytes(part.End()-size), part.Number)
		}
	}
	return nil
}

// planWhole plans for a disk without a partition table.
func (p *Plan) planWhole(disk content.Disk) (err error) {
	switch {
	case p.Before.Lost != "":
		return fault.New(fault.Precondition, "the disk has no partition table, but %s starts at 1 MiB: first restore the table, for example "+
			"with `testdisk`", p.Before.Lost)
	case p.Before.Whole == "":
		return fault.New(fault.NotFound, "the disk has no partition table and no file system that Holdfast recognizes: "+
			"omit --grow-partition and --grow-fs")
	case !p.request.GrowFS || p.request.Partition != 0:
		return fault.New(fault.NotFound, "the disk has no partition table, and %s fills it: use --grow-fs without --grow-partition",
			p.Before.Whole)
	}
	p.edits = content.NewOverlay(content.Resized(disk, p.request.Size))
	if p.After, err = inspect.Look(p.edits); err != nil {
		return err
	}
	if p.Part, err = inspect.WholePart(p.edits); err != nil {
		return err
	}
	return p.checkSameContent(p.Before.Whole)
}

// planTable plans for a disk with a partition table.
func (p *Plan) planTable(disk content.Disk) (err error) {
	if p.request.GrowFS && !p.request.GrowPartition {
		return fault.New(fault.Invalid, `the disk has partitions, so --grow-fs requires --grow-partition with a partition number or "last"`)
	}
	mended := content.NewOverlay(disk) // the only good copy of a GPT may be at the old end
	if p.Before.Table.DiskSize == disk.Size() {
		if err := edit.MendPrimary(mended, disk.Size()); err != nil {
			return err
		}
	}
	resized := content.Resized(mended, p.request.Size)
	p.edits = content.NewOverlay(resized)
	if p.request.GrowPartition {
		return p.growPartition(resized, p.request.Size > disk.Size())
	}
	if err := edit.Mend(p.edits, p.request.Size); err != nil {
		return err
	}
	p.After, err = inspect.Look(p.edits)
	return err
}

// growPartition grows the selected partition, after moving the partitions that follow it.
func (p *Plan) growPartition(resized content.Disk, enlarged bool) error {
	old, err := p.Before.Find(p.request.Partition)
	if err != nil {
		return err
	}
	if err := p.movePartitions(resized, old, enlarged); err != nil {
		return err
	}
	if s := p.shift; s.Length > 0 && s.By == 0 && s.From>>20<<20 <= old.End() {
		p.note("%s keeps its size, because the disk has no free space for it", old)
		err = edit.Mend(p.edits, p.request.Size)
	} else {
		_, err = edit.Grow(p.edits, p.request.Size, old.Number)
	}
	if err != nil {
		return err
	}
	if p.After, err = inspect.Look(p.edits); err != nil {
		return err
	}
	if err := p.checkSectorSize(&p.After.Table); err != nil {
		return err
	}
	if p.Part, err = p.After.Find(old.Number); err != nil {
		return err
	}
	p.Unused, p.Notes = p.After.Unused(), append(p.Notes, p.After.Notes(p.Part)...)
	return p.checkSameContent(old.Content)
}

// planFileSystem decides how the content of the grown partition grows.
func (p *Plan) planFileSystem() error {
	way, atBoot := inspect.WayOf(p.Part.Content, p.Part.Device())
	p.Growth = &inspect.Growth{Kind: p.Part.Content, Way: way, AtBoot: atBoot}
	switch {
	case p.Part.Content == "swap":
		return fault.New(fault.Unsupported, "--grow-fs: %s contains swap, which cannot be grown: use --grow-partition with the number of "+
			"the partition that has your files, which `holdfast image info` shows", p.Part)
	case way == inspect.Never:
		p.Growth.Why = fmt.Sprintf("%s contains %s, which Holdfast cannot grow", p.Part, p.Part.Content)
	case way == inspect.Nothing:
		p.Growth.Why = fmt.Sprintf("%s contains no file system that Holdfast recognizes", p.Part)
	case way == inspect.AtBoot:
		p.Growth.Why = "it is encrypted. In the command below, NAME is the unlocked device that `lsblk` shows; if that device contains LVM, " +
			"use pvresize and `lvextend --resizefs` instead of resize2fs"
	case runtime.GOOS != "linux":
		p.Growth.Way, p.Growth.Why = inspect.AtBoot, fmt.Sprintf("Holdfast needs Linux to grow %s", p.Part.Content)
	case p.Part.Content == "ntfs":
		p.planNTFS()
	case p.Part.Group != nil:
		return p.planGroup()
	}
	return nil
}

// planNTFS skips a volume that already fills its partition, because ntfsresize refuses a volume that it has just grown.
func (p *Plan) planNTFS() {
	if v, err := openNTFS(content.Section(p.edits, p.Part.Start, p.Part.Size)); err == nil && v.size <= p.Part.Size &&
		p.Part.Size-v.size <= v.cluster+v.sector {
		p.Growth.Done, p.Growth.AtBoot = true, ""
		return
	}
	p.note("after ntfsresize has grown the file system, Windows checks it once at its next start")
}

// planGroup updates the layout with the logical volume's future size.
func (p *Plan) planGroup() error {
	v, err := p.Part.Group.Pick(p.request.Volume)
	if errors.Is(err, fault.Unsupported) {
		p.Growth.Way, p.Growth.Why = inspect.AtBoot, err.Error()
		return nil
	}
	if err != nil {
		return err
	}
	p.Growth.Kind = v.Content + " in lvm2"
	p.Part.Group.Extend(v.Name, p.Part.Size)
	return nil
}

// WithDisk passes the finished disk to the callback `use`. To grow a file system, it first copies the partition to a temporary directory
// next to the path `beside`, and runs the file system's tools on the copy.
func (p *Plan) WithDisk(ctx context.Context, beside string, progress vdisk.Progress, use func(content.Disk) error) error {
	if !p.growsHere() {
		return use(p.edits)
	}
	folder, done, err := vdisk.WorkFolder(beside)
	if err != nil {
		return err
	}
	defer done()
	work := vdisk.Target{Path: filepath.Join(folder, "partition.img"), Format: vdisk.Raw}
	if err := vdisk.Convert(ctx, content.Section(p.edits, p.Part.Start, p.Part.Size), work, progress); err != nil {
		return fmt.Errorf("copy %s to grow its file system: %w", p.Part, err)
	}
	growth, err := inspect.Tool{Run: command.System{}, Volume: p.request.Volume}.GrowFileSystem(ctx, work.Path, p.Part)
	if err != nil {
		return err
	}
	p.Growth = &growth
	grown, err := vdisk.Open(work.Path, vdisk.Options{Format: vdisk.Raw})
	if err != nil {
		return err
	}
	defer func() { _ = grown.Close() }()
	return use(content.Spliced(p.edits, p.Part.Start, grown))
}

func (p *Plan) growsHere() bool { return p.Growth != nil && p.Growth.Way.Here() && !p.Growth.Done }
