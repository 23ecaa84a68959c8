package diskgrow

import (
	"errors"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition/edit"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/inspect"
)

// checkShrink refuses a smaller size unless it only removes space after the last partition.
func (p *Plan) checkShrink(was int64) error {
	size, parts := p.request.Size, p.Before.Parts
	if len(parts) == 0 {
		return fault.New(fault.Range, "the disk has %d bytes and no partitions, so Holdfast cannot tell how much of it is in use: a smaller "+
			"size could cut off its data; do not specify a smaller --size", was)
	}
	last := parts[0]
	for _, part := range parts {
		if pinned[part.Type] == dynamicDisk {
			return fault.New(fault.Unsupported,
				"%s is %s, which may keep its metadata at the end of the disk: do not resize the disk", part, dynamicDisk)
		}
		if part.End() > last.End() {
			last = part
		}
	}
	if least := p.Before.Table.MinSize(); size < least {
		return fault.New(fault.Range, "%s ends at %s, so the disk cannot be smaller than %d bytes: use at least that size, or first shrink "+
			"the partition in the virtual machine", last, storage.Bytes(last.End()), least)
	}
	p.note("the last %s of the source are left out; they belong to no partition", storage.Bytes(was-size))
	return nil
}

// checkSectorSize refuses a change after which the partition table would be read with a different sector size. That can happen because an
// MBR's sector size is inferred from the disk's content.
func (p *Plan) checkSectorSize(now *edit.Table) error {
	if now.SectorSize == p.Before.Table.SectorSize {
		return nil
	}
	return fault.New(fault.Unsupported, "cannot determine whether the partition table uses sectors of %d or of %d bytes: "+
		"omit --grow-partition, and grow the partition in the virtual machine", p.Before.Table.SectorSize, now.SectorSize)
}

// checkSameContent refuses a partition that is no longer recognized after growing, such as a RAID member with its superblock at the end.
func (p *Plan) checkSameContent(before string) error {
	if before == "" || before == p.Part.Content {
		return nil
	}
	return fault.New(fault.Unsupported, "%s contains %s, whose metadata is at its end and would not be found after growing: "+
		"omit --grow-partition and --grow-fs, and grow it in the virtual machine", p.Part, before)
}

// checkHibernation refuses to change a disk that contains a hibernated system, which would resume with the old layout in its memory.
func (p *Plan) checkHibernation(disk content.Disk) error {
	parts := p.Before.Parts
	if p.Before.Table.Kind == "" {
		parts = []inspect.Part{p.Part}
	}
	moves := len(p.Moves) > 0
	for _, part := range parts {
		affected := moves || part.Number == p.Part.Number
		switch {
		case hasLinuxHibernation(part) && (moves || p.request.GrowFS):
			return fault.New(fault.Precondition, "%s contains a hibernated Linux: start the virtual machine and shut it down first", part)
		case part.Content == "BitLocker" && affected:
			p.note("%s is encrypted with BitLocker, so Holdfast cannot see whether Windows is hibernated: it must have been shut down with "+
				"`shutdown /s /t 0`. Windows may ask for the recovery key", part)
		case part.Content == "ntfs" && affected:
			if err := p.checkNTFS(disk, part); err != nil {
				return err
			}
		}
	}
	return nil
}

func hasLinuxHibernation(part inspect.Part) bool {
	const kind = "hibernation"
	return part.Content == kind ||
		part.Group != nil && slices.ContainsFunc(part.Group.Volumes, func(v inspect.Logical) bool { return v.Content == kind })
}

func (p *Plan) checkNTFS(disk content.Disk, part inspect.Part) error {
	v, err := openNTFS(content.Section(content.Resized(disk, max(disk.Size(), part.End())), part.Start, part.Size))
	if errors.Is(err, fault.NotFound) {
		p.note("%s has an NTFS boot sector, but no file table (MFT)", part)
		return nil
	}
	hibernated := false
	if err == nil {
		hibernated, err = v.isHibernated()
	}
	switch {
	case err != nil:
		return fault.New(fault.Precondition, "cannot check whether the NTFS in %s is hibernated: run `chkdsk /f` in Windows first: %w", part, err)
	case hibernated:
		return fault.New(fault.Precondition, "the NTFS in %s is hibernated or still in use (Windows Fast Startup causes this): start Windows, "+
			"and shut it down with `shutdown /s /t 0`", part)
	}
	return nil
}
