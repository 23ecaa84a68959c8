package stacksteps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition/sfdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// descriptionSlot is one of a disk's two slots for a description.
type descriptionSlot struct {
	at          storage.Bytes
	free        bool // the slot is empty, or its description may be overwritten
	description stack.Description
	err         error // why the slot has no valid description
}

// page describes the gap between a disk's partition table and its first partition.
type page struct {
	id    string // the disk's ID, for messages
	path  string
	table string // the GUID of the partition table
	first string // the first partition's name
	slots [2]descriptionSlot
}

// readPage reads both slots. It returns fault.NotFound for a disk without a partition table, and fault.Precondition if the table or the
// first partition overlaps the slots.
func readPage(r io.ReaderAt) (page, error) {
	gap, err := sfdisk.ReadGap(r)
	if err != nil {
		return page{}, err
	}
	p := page{table: gap.GUID, first: gap.Name}
	if gap.From > stack.DescriptionAt || gap.To < stack.DescriptionAt+2*stack.DescriptionRoom {
		return p, fault.New(fault.Precondition,
			"not enough space for the stack's metadata: the gap between the partition table and the disk's first partition spans bytes %d to %d, "+
				"but bytes %d to %d are needed",
			gap.From, gap.To, stack.DescriptionAt, stack.DescriptionAt+2*stack.DescriptionRoom)
	}
	buf := make([]byte, stack.DescriptionRoom)
	for i, at := range stack.DescriptionPlaces() {
		if _, err := r.ReadAt(buf, int64(at)); err != nil {
			return p, fmt.Errorf("read the on-disk metadata of a storage stack: %w", err)
		}
		description, err := stack.ParseDescription(buf)
		blank := errors.Is(err, fault.NotFound) && signature.FirstNonZero(buf) < 0
		p.slots[i] = descriptionSlot{at: at, free: err == nil || blank || errors.Is(err, fault.Invalid), description: description, err: err}
	}
	return p, nil
}

// newest returns the slot with the current description, or false if there is none.
func (p page) newest() (descriptionSlot, bool) {
	a, b := p.slots[0], p.slots[1]
	if a.err != nil || b.err == nil && b.description.Serial > a.description.Serial {
		a = b
	}
	return a, a.err == nil
}

// next returns the slot for a new description. The current one is kept until the new one is completely written.
func (p page) next() (descriptionSlot, error) {
	now, exists := p.newest()
	for _, one := range p.slots {
		if errors.Is(one.err, fault.Unsupported) {
			return one, one.err
		}
		if one.free && (!exists || one.at != now.at) {
			return one, nil
		}
	}
	return descriptionSlot{}, fault.New(fault.Precondition,
		"there is unrecognized data between the disk's partition table and its first partition")
}

// Described reads the stack description on a disk, and the GUID of the disk's partition table. If the disk has no description, it returns
// fault.Precondition for a disk that belongs to a stack, and fault.NotFound for any other disk.
func Described(path string) (stack.Description, string, error) {
	f, err := os.Open(path)
	if err != nil {
		return stack.Description{}, "", fmt.Errorf("read the on-disk metadata of a storage stack: %w", err)
	}
	defer f.Close()
	p, err := readPage(f)
	if errors.Is(err, fault.Precondition) {
		return stack.Description{}, p.table, fault.As(fault.NotFound, err)
	}
	if err != nil {
		return stack.Description{}, p.table, err
	}
	now, exists := p.newest()
	if exists {
		return now.description, p.table, nil
	}
	for _, one := range p.slots {
		if !errors.Is(one.err, fault.NotFound) {
			return stack.Description{}, p.table, one.err
		}
	}
	if strings.HasPrefix(p.first, stack.NamePrefix) {
		return stack.Description{}, p.table, fault.New(fault.Precondition,
			"the disk belongs to a storage stack (its first partition is called %s), but an older version of Holdfast created it without on-disk "+
				"metadata. The data is intact: run `mdadm --assemble --scan` and `vgchange --activate y`, then mount the volume", p.first)
	}
	return stack.Description{}, p.table, now.err
}

// Describe writes a description to each of a stack's disks that is attached and partitioned. It assigns the serial, and skips disks that
// already have the same content. If a disk has no space for the description, the error names that disk, and the other disks are still
// written.
func (m *Machine) Describe(ctx context.Context, d stack.Description, disks []stack.Disk) error {
	var pages []page
	var left []error
	for _, disk := range disks {
		p, err := m.page(ctx, disk)
		if errors.Is(err, fault.NotFound) {
			continue // the disk is missing, or is not currently part of the stack
		}
		if err != nil {
			left = append(left, fmt.Errorf("cannot write the storage stack's description to disk %s: %w", disk.ID, err))
			continue
		}
		pages = append(pages, p)
	}
	var newest stack.Description
	for _, p := range pages {
		if now, exists := p.newest(); exists && now.description.UUID() == d.UUID() && now.description.Serial > newest.Serial {
			newest = now.description
		}
	}
	d.Serial = newest.Serial
	if newest.Serial == 0 || !newest.Same(d) {
		d.Serial++
	}
	data, err := d.Encode()
	if err != nil {
		return errors.Join(append(left, err)...)
	}
	for _, p := range pages {
		if now, exists := p.newest(); exists && now.description.Serial == d.Serial && now.description.Same(d) {
			continue
		}
		if err := p.write(data); err != nil {
			left = append(left, fmt.Errorf("cannot write the storage stack's description to disk %s: %w", p.id, err))
		}
	}
	return errors.Join(left...)
}

// page reads the gap after the partition table on one of a stack's disks. It returns fault.NotFound if the disk does not have the stack's
// partition table.
func (m *Machine) page(ctx context.Context, disk stack.Disk) (page, error) {
	found, err := m.Devices.Find(ctx, disk.ID)
	if err != nil {
		return page{}, err
	}
	f, err := os.Open(found.Path)
	if err != nil {
		return page{}, err
	}
	defer f.Close()
	p, err := readPage(f)
	if err != nil && !errors.Is(err, fault.Precondition) {
		return p, err
	}
	if p.table != disk.GUID {
		return p, fault.New(fault.NotFound, "disk %s has a different partition table than expected", disk.ID)
	}
	p.id, p.path = string(disk.ID), found.Path
	return p, err
}

// write writes a description. It first checks the opened device again, because the device name may now refer to a different disk.
func (p page) write(data []byte) error {
	f, err := os.OpenFile(p.path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	now, err := readPage(f)
	if err == nil && now.table != p.table {
		err = fault.New(fault.NotFound, "%s now refers to a different disk", p.path)
	}
	var to descriptionSlot
	if err == nil {
		to, err = now.next()
	}
	if err != nil {
		return errors.Join(err, f.Close())
	}
	_, err = f.WriteAt(data, int64(to.at))
	return errors.Join(err, f.Sync(), f.Close())
}
