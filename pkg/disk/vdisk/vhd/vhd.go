package vhd

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// The footer is the last sector of every VHD. A dynamic or differencing image has a copy in its first sector.
const (
	cookie           = "conectix"
	footerSize       = 512
	atHeaderOffset   = 16
	atCurrentSize    = 48
	atDiskType       = 60
	atFooterChecksum = 64
	atUniqueID       = 68
)

// The header of a dynamic or differencing image.
const (
	headerCookie     = "cxsparse"
	headerSize       = 1024
	atTableOffset    = 16
	atTableEntries   = 28
	atBlockSize      = 32
	atHeaderChecksum = 36
	atParentID       = 40
	atParentName     = 64
	atLocators       = 576
	locatorSize      = 24
	locators         = 8
)

// unallocated is the table's entry for a block that was never written.
const unallocated = 0xffffffff

// IsVHD reports whether a file's first or last sector is the footer of a VHD.
func IsVHD(sector []byte) bool { return bytes.HasPrefix(sector, []byte(cookie)) }

// isIntact reports whether a structure has its cookie and its checksum, which is the complement of the sum of all other bytes.
func isIntact(raw []byte, cookie string, atChecksum int) bool {
	var sum uint32
	for n, b := range raw {
		if n < atChecksum || n >= atChecksum+4 {
			sum += uint32(b)
		}
	}
	return bytes.HasPrefix(raw, []byte(cookie)) && binary.BigEndian.Uint32(raw[atChecksum:]) == ^sum
}

// OpenVHD reads a VHD. On success the disk owns the file.
func OpenVHD(file content.Disk) (*Disk, error) {
	d := &Disk{file: &blob.File{Disk: file}, sector: 512, highBitFirst: true}
	d.bitmaps.Limit = 32
	footer, err := d.readFooter()
	if err != nil {
		return nil, err
	}
	be := binary.BigEndian
	kind := be.Uint32(footer[atDiskType:])
	// The geometry can only approximate the size. Hyper-V, Azure and VirtualBox use the size field.
	d.size, d.ID = int64(be.Uint64(footer[atCurrentSize:])), hex.EncodeToString(footer[atUniqueID:][:16])
	d.Subformat = map[uint32]string{2: fixed, 3: dynamic, 4: differencing}[kind]
	switch {
	case d.size <= 0 || d.size > 1<<50 || d.size%512 != 0:
		return nil, fault.New(fault.Invalid, "the VHD's size (footer byte %d) is %d, but must be a positive multiple of 512",
			atCurrentSize, d.size)
	case d.Subformat == "":
		return nil, fault.New(fault.Invalid, "the VHD's type (footer byte %d) is %d, but must be 2, 3 or 4", atDiskType, kind)
	case d.Subformat != fixed:
		return d, d.readTable(int64(be.Uint64(footer[atHeaderOffset:])))
	case d.size > file.Size()-footerSize || len(d.damage) > 0:
		return nil, fault.New(fault.Invalid, "the fixed VHD should have %d bytes and a footer, but the file has %d bytes: it is truncated",
			d.size, file.Size())
	}
	d.blockSize, d.locate = d.size, func(int64) (block, error) { return block{}, nil }
	return d, nil
}

func (d *Disk) readFooter() ([]byte, error) {
	footer, err := blob.Read(d.file, max(0, d.file.Size()-footerSize), footerSize, "the VHD footer")
	if err != nil || isIntact(footer, cookie, atFooterChecksum) {
		return footer, err
	}
	d.damage = append(d.damage, fault.New(fault.Invalid, "the file's last sector is not a valid VHD footer: it is truncated or damaged"))
	footer, err = blob.Read(d.file, 0, footerSize, "the copy of the VHD footer")
	if err == nil && !isIntact(footer, cookie, atFooterChecksum) {
		err = fault.New(fault.Invalid, "neither the last nor the first sector is a VHD footer with a correct checksum: the file is damaged")
	}
	return footer, err
}

// readTable reads the header at an offset, and the block allocation table.
func (d *Disk) readTable(at int64) error {
	header, err := blob.Read(d.file, at, headerSize, "the VHD header (its offset is at footer byte 16)")
	if err != nil {
		return err
	}
	be := binary.BigEndian
	d.blockSize = int64(be.Uint32(header[atBlockSize:]))
	if !isIntact(header, headerCookie, atHeaderChecksum) {
		return fault.New(fault.Invalid, "the VHD header at byte %d has a wrong signature or checksum: the file is damaged", at)
	}
	if d.blockSize < 512 || d.blockSize > 256<<20 || d.blockSize&(d.blockSize-1) != 0 {
		return fault.New(fault.Invalid, "the VHD's block size at byte %d is %d, but must be a power of two from 512 to 256 MiB",
			at+atBlockSize, d.blockSize)
	}
	blocks, given := (d.size+d.blockSize-1)/d.blockSize, int64(be.Uint32(header[atTableEntries:]))
	if given < blocks || 4*blocks > maxTable {
		return fault.New(fault.Invalid, "the VHD's table size at byte %d is %d entries: the disk needs %d, and at most %d are supported",
			at+atTableEntries, given, blocks, maxTable/4)
	}
	table, err := blob.Read(d.file, int64(be.Uint64(header[atTableOffset:])), 4*blocks, "the VHD's block allocation table")
	if err != nil {
		return err
	}
	bitmapSize := ((d.blockSize/512+7)/8 + 511) &^ 511
	d.locate = func(number int64) (block, error) {
		sector := int64(be.Uint32(table[4*number:]))
		switch {
		case sector == unallocated:
			return block{kind: content.Hole}, nil
		case sector*512 < footerSize+headerSize:
			return block{}, fault.New(fault.Invalid, "block %d of the VHD is at sector %d, inside the header: the table is damaged", number, sector)
		case d.Parent == nil: // the sectors that the bitmap omits must contain zeros
			return block{at: sector*512 + bitmapSize}, nil
		}
		return block{at: sector*512 + bitmapSize, bitmap: sector * 512}, nil
	}
	if d.Subformat == differencing {
		d.Parent = &Parent{Path: d.parentPath(header), IDs: []string{hex.EncodeToString(header[atParentID:][:16])}}
	}
	return nil
}

// parentPath returns the parent's name from the header, or else from one of Windows' locators.
func (d *Disk) parentPath(header []byte) string {
	be := binary.BigEndian
	path := decodeUTF16(header[atParentName:atLocators], be)
	for n := 0; n < locators && path == ""; n++ {
		locator := header[atLocators+n*locatorSize:]
		if platform := string(locator[:4]); platform == "W2ru" || platform == "W2ku" {
			raw, _ := blob.Read(d.file, int64(be.Uint64(locator[16:])), min(int64(be.Uint32(locator[8:])), 64<<10), "a locator")
			path = decodeUTF16(raw, binary.LittleEndian) // empty if the locator is damaged
		}
	}
	return path
}
