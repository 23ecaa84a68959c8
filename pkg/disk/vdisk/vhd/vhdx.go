package vhd

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// The regions and the metadata items of a VHDX.
const (
	regionTable    = "2dc27766-f623-4200-9d64-115e9bfd4a08"
	regionMetadata = "8b7ca206-4790-4b9a-b8fe-575f050f886e"

	itemParameters     = "caa16737-fa36-4d43-b3b6-33f0aa44e76b"
	itemSize           = "2fa54224-cd1b-4876-b211-5dbed83bf4b8"
	itemDiskID         = "beca12ab-b2e6-4523-93ef-c309e000c746"
	itemLogicalSector  = "8141bf1d-a96f-4709-ba47-f233a8faab5f"
	itemPhysicalSector = "cda348c7-445d-4471-9cc9-e9885251c556"
	itemParentLocator  = "a8d35f2d-b30b-454d-abf7-d3d84834ab0c"
)

// The states of a block, in the lowest three bits of its entry.
const (
	stateNotPresent = 0
	stateUnmapped   = 3 // the states 1 to 3 all read as zeros
	statePresent    = 6
	statePartial    = 7
)

const (
	mib        = 1 << 20
	tableSize  = 64 << 10 // size of the region and metadata tables; also the distance between the headers
	maxEntries = 2047     // in either table
	page       = 4096     // the size of a header, and the alignment of log entries
)

// IsVHDX reports whether a file starts with the signature of a VHDX.
func IsVHDX(head []byte) bool { return bytes.HasPrefix(head, []byte("vhdxfile")) }

// guid formats a GUID, whose first three groups are little-endian.
func guid(b []byte) string {
	le := binary.LittleEndian
	return fmt.Sprintf("%08x-%04x-%04x-%x-%x", le.Uint32(b), le.Uint16(b[4:]), le.Uint16(b[6:]), b[8:10], b[10:16])
}

// hasChecksum reports whether a structure starts with its signature and its CRC-32C.
func hasChecksum(raw []byte, signature string) bool {
	table := crc32.MakeTable(crc32.Castagnoli)
	sum := crc32.Update(crc32.Checksum([]byte(signature+"\x00\x00\x00\x00"), table), table, raw[8:])
	return string(raw[:4]) == signature && binary.LittleEndian.Uint32(raw[4:]) == sum
}

// OpenVHDX reads a VHDX. On success the disk owns the file.
func OpenVHDX(file content.Disk) (*Disk, error) {
	d := &Disk{file: &blob.File{Disk: file}}
	d.bitmaps.Limit = 32
	if err := d.readHeader(); err != nil {
		return nil, err
	}
	regions, err := d.readRegions()
	if err != nil {
		return nil, err
	}
	items, err := d.readMetadata(regions[regionMetadata])
	if err != nil {
		return nil, err
	}
	if err := d.setParameters(items); err != nil {
		return nil, err
	}
	return d, d.readBlockTable(regions[regionTable])
}

// readHeader reads the newer of the two headers. One of them is invalid if its update was interrupted.
func (d *Disk) readHeader() error {
	le := binary.LittleEndian
	var header []byte
	for _, at := range []int64{tableSize, 2 * tableSize} {
		raw, err := blob.Read(d.file, at, page, "the VHDX header")
		if err != nil {
			return err
		}
		if hasChecksum(raw, "head") && (header == nil || le.Uint64(raw[8:]) > le.Uint64(header[8:])) {
			header = raw
		}
	}
	if header == nil {
		return fault.New(fault.Invalid, "both VHDX headers, at 64 and 128 KiB, have a wrong signature or checksum: the file is damaged")
	}
	if version := le.Uint16(header[66:]); version != 1 {
		return fault.New(fault.Unsupported, "the VHDX version is %d: only 1 is supported", version)
	}
	d.ID = guid(header[32:]) // changes when the disk's data does
	return d.checkLogEmpty(header[48:64], int64(le.Uint64(header[72:])), int64(le.Uint32(header[68:])))
}

// checkLogEmpty refuses an image whose log has entries, because the tables may be outdated until the log is replayed.
func (d *Disk) checkLogEmpty(id []byte, from, length int64) error {
	if content.IsZero(id) {
		return nil
	}
	for at := int64(0); at < length; at += page {
		entry, err := blob.Read(d.file, from+at, 48, "the VHDX log")
		if err != nil {
			return err
		}
		if string(entry[:4]) == "loge" && bytes.Equal(entry[32:], id) {
			return fault.New(fault.Precondition, "the VHDX was not closed cleanly, and its log must be replayed: shut down the virtual machine, "+
				"attach and detach the disk in Windows, or run `qemu-img check -r all` on a copy")
		}
	}
	return nil
}

// region is a range of the file, in bytes.
type region struct{ from, length int64 }

func (d *Disk) readRegions() (map[string]region, error) {
	le := binary.LittleEndian
	for _, at := range []int64{3 * tableSize, 4 * tableSize} {
		table, err := blob.Read(d.file, at, tableSize, "the VHDX region table")
		if err != nil {
			return nil, err
		}
		count := le.Uint32(table[8:])
		if !hasChecksum(table, "regi") || count > maxEntries {
			d.damage = append(d.damage, fault.New(fault.Invalid, "the VHDX region table at byte %d has a wrong signature or checksum", at))
			continue
		}
		regions := map[string]region{}
		for n := range count {
			entry := table[16+32*n:]
			id := guid(entry)
			if le.Uint32(entry[28:])&1 != 0 && id != regionTable && id != regionMetadata {
				return nil, fault.New(fault.Unsupported, "the VHDX requires the unknown region %s", id)
			}
			regions[id] = region{int64(le.Uint64(entry[16:])), int64(le.Uint32(entry[24:]))}
		}
		return regions, nil
	}
	return nil, fault.New(fault.Invalid,
		"both VHDX region tables, at 192 and 256 KiB, have a wrong signature or checksum: the file is damaged")
}

// readMetadata returns the known items by their GUIDs.
func (d *Disk) readMetadata(r region) (map[string][]byte, error) {
	table, err := blob.Read(d.file, r.from, tableSize, "the VHDX metadata table")
	if err != nil {
		return nil, err
	}
	le := binary.LittleEndian
	count := int(le.Uint16(table[10:]))
	if string(table[:8]) != "metadata" || count > maxEntries {
		return nil, fault.New(fault.Invalid, "the VHDX has no valid metadata table at byte %d: the file is damaged", r.from)
	}
	const required = 1 << 2
	items := map[string][]byte{}
	for n := range count {
		entry := table[32+32*n:]
		switch id := guid(entry); id {
		case itemParameters, itemSize, itemLogicalSector, itemParentLocator:
			at, length := r.from+int64(le.Uint32(entry[16:])), min(int64(le.Uint32(entry[20:])), mib)
			if items[id], err = blob.Read(d.file, at, length, "the VHDX metadata item "+id); err != nil {
				return nil, err
			}
		case itemDiskID, itemPhysicalSector:
		default:
			if le.Uint32(entry[24:])&required != 0 {
				return nil, fault.New(fault.Unsupported, "the VHDX requires the unknown metadata item %s", id)
			}
		}
	}
	return items, nil
}

func (d *Disk) setParameters(items map[string][]byte) error {
	if len(items[itemParameters]) < 8 || len(items[itemSize]) < 8 || len(items[itemLogicalSector]) < 4 {
		return fault.New(fault.Invalid, "the VHDX metadata lacks the block size, the disk size or the sector size: the file is damaged")
	}
	le := binary.LittleEndian
	d.blockSize, d.size = int64(le.Uint32(items[itemParameters])), int64(le.Uint64(items[itemSize]))
	d.sector, d.Subformat = int64(le.Uint32(items[itemLogicalSector])), dynamic
	const leaveAllocated, hasParent = 1, 2
	switch flags := le.Uint32(items[itemParameters][4:]); {
	case d.blockSize < mib || d.blockSize > 256*mib || d.blockSize&(d.blockSize-1) != 0:
		return fault.New(fault.Invalid, "the VHDX block size is %d, but must be a power of two from 1 to 256 MiB", d.blockSize)
	case d.sector != 512 && d.sector != 4096:
		return fault.New(fault.Invalid, "the VHDX sector size is %d, but must be 512 or 4096", d.sector)
	case d.size <= 0 || d.size > 64<<40 || d.size%d.sector != 0:
		return fault.New(fault.Invalid, "the VHDX disk size is %d, but must be a positive multiple of %d up to 64 TiB", d.size, d.sector)
	case flags&hasParent != 0:
		d.Subformat, d.Parent = differencing, parseLocator(items[itemParentLocator])
	case flags&leaveAllocated != 0:
		d.Subformat = fixed
	}
	return nil
}

// parseLocator reads the parent locator, a list of keys and values. It skips entries that point outside the item.
func parseLocator(item []byte) *Parent {
	le := binary.LittleEndian
	text := func(at uint32, length uint16) string {
		if int64(at)+int64(length) > int64(len(item)) {
			return ""
		}
		return decodeUTF16(item[at:][:length], le)
	}
	const maxKeys = 32 // five are defined
	values := map[string]string{}
	for n := 0; n < maxKeys && 32+12*n <= len(item) && n < int(le.Uint16(item[18:])); n++ {
		entry := item[20+12*n:]
		values[text(le.Uint32(entry), le.Uint16(entry[8:]))] = text(le.Uint32(entry[4:]), le.Uint16(entry[10:]))
	}
	p := &Parent{Path: cmp.Or(values["relative_path"], values["absolute_win32_path"], values["volume_path"])}
	for _, key := range []string{"parent_linkage", "parent_linkage2"} {
		p.IDs = append(p.IDs, strings.ToLower(strings.Trim(values[key], "{}")))
	}
	return p
}

// readBlockTable reads the block allocation table. After the entries of each chunk of blocks comes the entry of the chunk's sector bitmap.
func (d *Disk) readBlockTable(r region) error {
	perChunk, blocks := (8*mib*d.sector)/d.blockSize, (d.size+d.blockSize-1)/d.blockSize
	entries := blocks + (blocks-1)/perChunk
	if d.Parent != nil {
		entries = (blocks + perChunk - 1) / perChunk * (perChunk + 1)
	}
	if 8*entries > min(r.length, maxTable) {
		return fault.New(fault.Invalid, "the VHDX block allocation table has %d bytes: the disk needs %d, and at most %d are supported",
			r.length, 8*entries, maxTable)
	}
	table, err := blob.Read(d.file, r.from, 8*entries, "the VHDX block allocation table")
	entry := func(index int64) (state, at int64) {
		value := int64(binary.LittleEndian.Uint64(table[8*index:]))
		return value & 7, value &^ (mib - 1)
	}
	d.locate = func(number int64) (block, error) {
		chunk := number / perChunk
		switch state, at := entry(number + chunk); {
		case state == stateNotPresent:
			return block{kind: content.Hole}, nil
		case state <= stateUnmapped:
			return block{kind: content.Zero}, nil
		case state == statePresent && at > 0:
			return block{at: at}, nil
		case state == statePartial && at > 0 && d.Parent != nil:
			if state, bitmap := entry(chunk*(perChunk+1) + perChunk); state == statePresent && bitmap > 0 {
				return block{at: at, bitmap: bitmap + number%perChunk*(d.blockSize/d.sector/8)}, nil
			}
		}
		return block{}, fault.New(fault.Invalid, "the entry of the VHDX block allocation table at byte %d is invalid: the file is damaged",
			r.from+8*(number+chunk))
	}
	return err
}
