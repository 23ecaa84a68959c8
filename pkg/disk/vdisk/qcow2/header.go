package qcow2

import (
	"encoding/binary"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// Offsets of the header's fields.
const (
	atVersion          = 4
	atBacking          = 8
	atClusters         = 20
	atSize             = 24
	atEncryption       = 32
	atL1Size           = 36
	atL1               = 40
	atRefcounts        = 48
	atRefcountClusters = 56
	atSnapshots        = 60
	headerSize         = 72 // of version 2
	atFeatures         = 72
	atRefcountOrder    = 96
	atHeaderLength     = 100
	headerSize3        = 104 // the shortest header of version 3
	atCompression      = 104
)

// The incompatible feature bits.
const (
	featureDirty       = 1 << iota // the refcounts may be stale, which does not affect reading
	featureCorrupt                 // QEMU has found damage
	featureDataFile                // the data is in another file
	featureCompression             // the header names the compression method
	featureSubclusters             // L2 entries have 16 bytes
	knownFeatures      = featureDirty | featureCorrupt | featureDataFile | featureCompression | featureSubclusters
)

// extensionBackingFormat is the type of the header extension that names the backing file's format.
const extensionBackingFormat = 0xe2792aca

// extensionBitmaps is the type of the header extension that locates the dirty bitmaps.
const extensionBitmaps = 0x23852875

// maxL1 limits the number of entries in the L1 table, so that the table takes at most 16 MiB of memory.
const maxL1 = 2 << 20

// layout holds the header's fields.
type layout struct {
	size                   int64
	clusterBits            uint
	l1Offset, l1Size       int64
	features               uint64
	zstd, bitmaps          bool
	snapshots              int
	backing, backingFormat string
}

func (l *layout) cluster() int64 { return 1 << l.clusterBits }

func (l *layout) hasSubclusters() bool { return l.features&featureSubclusters != 0 }

// entrySize is the size of an L2 entry, in bytes.
func (l *layout) entrySize() int64 {
	if l.hasSubclusters() {
		return 16
	}
	return 8
}

// covered is the number of the disk's bytes that one L2 table maps.
func (l *layout) covered() int64 { return l.cluster() / l.entrySize() << l.clusterBits }

func readLayout(file content.Disk) (l layout, err error) {
	head, err := blob.Read(file, 0, headerSize, "the qcow2 header")
	if err != nil {
		return l, err
	}
	be := binary.BigEndian
	version, bits, size := be.Uint32(head[atVersion:]), be.Uint32(head[atClusters:]), be.Uint64(head[atSize:])
	l = layout{
		size: int64(size), clusterBits: uint(bits), l1Offset: int64(be.Uint64(head[atL1:])), l1Size: int64(be.Uint32(head[atL1Size:])),
		snapshots: int(be.Uint32(head[atSnapshots:])),
	}
	switch {
	case !Is(head):
		return l, fault.New(fault.Invalid, "this is not a qcow2 image: it does not start with the signature QFI")
	case version != 2 && version != 3:
		return l, fault.New(fault.Unsupported, "the qcow version (header byte %d) is %d, not 2 or 3: convert the file with `qemu-img convert`",
			atVersion, version)
	case be.Uint32(head[atEncryption:]) != 0:
		return l, fault.New(fault.Unsupported, "the qcow2 image is encrypted: decrypt it with `qemu-img convert`")
	case bits < 9 || bits > 21:
		return l, fault.New(fault.Invalid, "the qcow2 cluster size (header byte %d) is 2^%d, but must be from 2^9 to 2^21", atClusters, bits)
	case l.l1Size > maxL1:
		return l, fault.New(fault.Invalid, "the qcow2 L1 table size (header byte %d) is %d entries, but at most %d are supported",
			atL1Size, l.l1Size, maxL1)
	case size == 0 || size > 1<<60 || size%512 != 0:
		return l, fault.New(fault.Invalid, "the qcow2 disk size (header byte %d) is %d, but must be a positive multiple of 512", atSize, size)
	case l.l1Offset == 0 || l.l1Offset%l.cluster() != 0:
		return l, fault.New(fault.Invalid, "the qcow2 L1 table (header byte %d) is at byte %d, which is not the start of a cluster",
			atL1, l.l1Offset)
	}
	if err := l.readRest(file, version); err != nil {
		return l, err
	}
	if needed := (l.size + l.covered() - 1) / l.covered(); l.l1Size < needed {
		return l, fault.New(fault.Invalid, "the qcow2 L1 table size (header byte %d) is %d entries, but the disk needs %d",
			atL1Size, l.l1Size, needed)
	}
	l.backing, err = BackingFile(file)
	if err == nil && l.backing == "" && be.Uint64(head[atBacking:]) != 0 && be.Uint32(head[atBacking+8:]) != 0 {
		err = fault.New(fault.Invalid, "the name of the qcow2 backing file (header byte %d) is too long, or outside the file", atBacking)
	}
	return l, err
}

// readRest reads the fields of version 3 and the header extensions, which are all in the first cluster.
func (l *layout) readRest(file content.Disk, version uint32) error {
	first, err := blob.Read(file, 0, max(headerSize3, min(l.cluster(), file.Size())), "the qcow2 header")
	if err != nil {
		return err
	}
	be := binary.BigEndian
	at := int64(headerSize)
	if version == 3 {
		l.features, at = be.Uint64(first[atFeatures:]), int64(be.Uint32(first[atHeaderLength:]))
		if at < headerSize3 || at > int64(len(first)) {
			return fault.New(fault.Invalid, "the qcow2 header length (header byte %d) is %d, but must be from %d to %d",
				atHeaderLength, at, headerSize3, len(first))
		}
	}
	method := byte(0)
	if at > atCompression {
		method = first[atCompression]
	}
	l.zstd = method == 1
	switch {
	case l.features&^knownFeatures != 0 || method > 1:
		return fault.New(fault.Unsupported, "the qcow2 image uses unknown features (%#x at header byte %d, compression method %d): "+
			"convert it with `qemu-img convert`", l.features, atFeatures, method)
	case l.features&featureDataFile != 0:
		return fault.New(fault.Unsupported, "the qcow2 image stores its data in an external file: merge the two with `qemu-img convert`")
	case l.hasSubclusters() && l.clusterBits < 14:
		return fault.New(fault.Invalid, "the qcow2 cluster size (header byte %d) is too small for subclusters", atClusters)
	}
	for at+8 <= int64(len(first)) {
		kind, length := be.Uint32(first[at:]), int64(be.Uint32(first[at+4:]))
		if at += 8; kind == 0 || length > int64(len(first))-at {
			break
		}
		l.bitmaps = l.bitmaps || kind == extensionBitmaps
		if kind == extensionBackingFormat {
			l.backingFormat = string(first[at : at+length])
		}
		at += (length + 7) &^ 7
	}
	return nil
}
