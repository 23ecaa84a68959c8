package diskgrow

import (
	"bytes"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// Numbers of records in the master file table (MFT), and types of attributes (ntfs-3g, include/ntfs-3g/layout.h).
const (
	recordMFT     = 0
	recordLogFile = 2
	recordRoot    = 5

	attrList       = 0x20
	attrData       = 0x80
	attrIndexRoot  = 0x90
	attrIndexBlock = 0xa0
	attrEnd        = 0xffffffff

	recordMask = 1<<48 - 1 // a reference has the record's sequence number in its upper bits
)

// Limits, in bytes.
const (
	maxNTFSBlock = 64 << 10
	maxNTFSList  = 256 << 10
	maxNTFSIndex = 64 << 20
)

// ntfsVolume reads just enough of NTFS to detect hibernation. Sizes are bytes.
type ntfsVolume struct {
	disk                              content.Disk
	sector, cluster, recordSize, size int64
	mft                               ntfsStream
}

func damagedNTFS(what string) error { return fault.New(fault.Invalid, "NTFS has a damaged %s", what) }

// openNTFS reads the boot sector and locates the MFT. It returns fault.NotFound if the boot sector does not name an MFT.
func openNTFS(disk content.Disk) (*ntfsVolume, error) {
	boot := make([]byte, sectorSize)
	if err := content.ReadFull(disk, boot, 0); err != nil {
		return nil, err
	}
	v := &ntfsVolume{disk: disk, sector: int64(le.Uint16(boot[atSectorSize:]))}
	v.cluster = v.sector * int64(boot[0x0d])
	if boot[0x0d] > 0xf0 {
		v.cluster = v.sector << -int8(boot[0x0d])
	}
	v.recordSize = v.cluster * int64(boot[0x40])
	if boot[0x40] > 0xe0 {
		v.recordSize = 1 << -int8(boot[0x40])
	}
	v.size = int64(min(le.Uint64(boot[atNTFSSectors:]), 1<<45)) * v.sector
	first := le.Uint64(boot[0x30:])
	if first == 0 {
		return nil, fault.New(fault.NotFound, "the NTFS boot sector does not specify the location of the MFT")
	}
	if v.cluster < sectorSize || v.recordSize < sectorSize || v.recordSize > maxNTFSBlock || first > uint64(disk.Size()/v.cluster) {
		return nil, damagedNTFS("boot sector")
	}
	v.mft = ntfsStream{runs: []ntfsRun{{length: v.recordSize, from: int64(first) * v.cluster}}, size: v.recordSize}
	base, err := v.record(recordMFT)
	if err != nil {
		return nil, err
	}
	// The data runs in the MFT's base record locate the records that hold the MFT's remaining data runs.
	if v.mft, err = v.collect([][]byte{base}, attrData); err != nil {
		return nil, err
	}
	v.mft, err = v.open(recordMFT, attrData)
	return v, err
}

// isHibernated applies the two tests of ntfs-3g (libntfs-3g/volume.c): the signature of hiberfil.sys, and a log of version 2.0, which
// Windows only leaves on a volume that it has not dismounted.
func (v *ntfsVolume) isHibernated() (bool, error) {
	log, err := v.head(recordLogFile)
	if err != nil || len(log) >= 0x1e && string(log[:4]) == "RSTR" && le.Uint16(log[0x1c:]) >= 2 {
		return err == nil, err
	}
	references, err := v.findInRoot("hiberfil.sys")
	if err != nil {
		return false, err
	}
	for _, reference := range references {
		record, err := v.record(reference & recordMask)
		if err != nil {
			return false, err
		}
		if record[0x16]&1 == 0 || le.Uint16(record[0x10:]) != uint16(reference>>48) {
			continue // the entry is a leftover in an unused index block
		}
		head, err := v.head(reference & recordMask)
		if err != nil {
			return false, err
		}
		if signature := strings.ToLower(string(head[:min(4, len(head))])); signature == "hibr" || signature == "rstr" {
			return true, nil
		}
	}
	return false, nil
}

// head returns the first sector of a file.
func (v *ntfsVolume) head(number uint64) ([]byte, error) {
	s, err := v.open(number, attrData)
	if err != nil {
		return nil, err
	}
	return v.read(s, 0, min(s.size, sectorSize))
}

// findInRoot returns the references of all entries with an ASCII name in the root directory's index.
func (v *ntfsVolume) findInRoot(name string) ([]uint64, error) {
	root, err := v.open(recordRoot, attrIndexRoot)
	if err != nil {
		return nil, err
	}
	blocks, err := v.open(recordRoot, attrIndexBlock)
	if err != nil {
		return nil, err
	}
	if len(root.resident) < 0x20 {
		return nil, damagedNTFS("root directory")
	}
	size := int64(le.Uint32(root.resident[8:]))
	if size < sectorSize || size > maxNTFSBlock || blocks.size > maxNTFSIndex {
		return nil, damagedNTFS("root directory")
	}
	found := findInIndex(root.resident[0x10:], name)
	for at := int64(0); at+size <= blocks.size; at += size {
		block, err := v.read(blocks, at, size)
		if err != nil {
			return nil, err
		}
		if !bytes.HasPrefix(block, []byte("INDX")) {
			continue // never used
		}
		if !applyFixups(block) {
			return nil, damagedNTFS("block in the root directory")
		}
		found = append(found, findInIndex(block[0x18:], name)...)
	}
	return found, nil
}

// findInIndex searches the entries of a node that starts with an index header.
func findInIndex(node []byte, name string) (references []uint64) {
	const atNameLength, atName = 0x50, 0x52
	var want []byte
	for _, letter := range []byte(name) {
		want = append(want, letter, 0)
	}
	end := min(int64(le.Uint32(node[4:])), int64(len(node)))
	for rest := node[min(int64(le.Uint32(node)), end):end]; len(rest) >= atName; {
		length := int(le.Uint16(rest[8:]))
		if length < atName || length > len(rest) {
			break
		}
		if int(rest[atNameLength]) == len(name) && atName+len(want) <= length && bytes.EqualFold(rest[atName:][:len(want)], want) {
			references = append(references, le.Uint64(rest))
		}
		rest = rest[length:]
	}
	return references
}
