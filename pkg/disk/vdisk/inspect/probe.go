package inspect

import (
	"io"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// firstPartition is the usual offset of a disk's first partition, in bytes.
const firstPartition = 1 << 20

// probe identifies the content that starts at the beginning of a range of the disk.
func probe(disk io.ReaderAt, start, size int64) (kind, label string, err error) {
	found, displaced, err := identify(disk, start, size)
	if displaced {
		return "", "", err
	}
	return found.Kind, found.Label, err
}

// identify returns the most informative signature in a range of the disk. The result `displaced` is true if the signature is not at the
// start of the range, but at the usual offset of a first partition.
func identify(disk io.ReaderAt, start, size int64) (best storage.Content, displaced bool, err error) {
	found, err := signature.Probe(io.NewSectionReader(disk, start, size), size)
	if len(found) == 0 || found[0].Kind == signature.Data {
		return best, false, err
	}
	best = found[0]
	if best.Kind == signature.DOS && len(found) > 1 && hasBootSector(found[1].Kind) {
		best = found[1] // the file system's boot code was mistaken for MBR entries
	}
	if best.Offset >= firstPartition && best.Offset < firstPartition+signature.Head && size-best.Offset > signature.Tail {
		displaced = true
	}
	return best, displaced, err
}

// hasBootSector reports whether a file system starts with a sector that has the signature of an MBR.
func hasBootSector(kind string) bool {
	return slices.Contains([]string{"ntfs", "vfat", "exfat", "refs", "BitLocker"}, kind)
}
