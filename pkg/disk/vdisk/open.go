// Package vdisk reads, converts, checks and grows virtual disks: VMware's VMDK, VirtualBox's VDI, QEMU's qcow2, raw files and block
// devices. It can also read Microsoft's VHD and VHDX, compressed images and archives. It only opens the files that it is given, and files
// next to them that an image refers to.
package vdisk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/qcow2"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/raw"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/unpack"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vdi"
)

// Format is a disk image format.
type Format string

// Formats.
const (
	VMDK  Format = "vmdk"
	VDI   Format = "vdi"
	Raw   Format = "raw"
	QCOW2 Format = "qcow2"
	VHD   Format = "vhd"
	VHDX  Format = "vhdx"
)

// Options control how an image is opened.
type Options struct {
	// Format is the file's format; "" detects it. Detection is unsafe for an untrusted raw disk, whose owner can write a header that refers
	// to other files.
	Format Format
	// ParentDirs are additional folders in which the parents of snapshots are searched.
	ParentDirs []string
	// TempDir is the folder in which a compressed image is unpacked while it is open; "" means $TMPDIR or /var/tmp.
	TempDir string
	// UnpackLimit is the most bytes that a compressed file may unpack to, including zeros; 0 means DefaultUnpackLimit.
	UnpackLimit int64
	// Unpacking receives the progress of unpacking, in compressed bytes; it may be nil.
	Unpacking Progress
	// SkipChecksums saves reading the whole disk of an OVA, for a caller that only describes it.
	SkipChecksums bool
}

// Image is an open disk with all its parents.
type Image struct {
	content.Disk
	Path      string
	Member    string // in an archive
	Packed    string // "gzip", "xz" or "zstd" if the file or the member is compressed
	Format    Format
	Subformat string   // the vendor's name for it: "monolithicSparse", "dynamic"
	Parents   []string // the nearest parent comes first
	Files     []string // all files of the disk, excluding parents
	FileBytes int64    // their total length
	Padding   int64    // the bytes of zeros that complete the last sector of a raw file
	AsIs      bool     // the user accepts any content: CheckCurrent and CheckUnchanged return nil

	stamps     []stamp  // of Files
	verifies   bool     // archive members are compared with the manifest
	mismatches []string // the result of that comparison

	top      content.Disk    // without parents
	parent   *parentRef      // nil: none
	chain    []*Image        // the parents
	archive  *unpack.Archive // the archive that contains the image; only valid during Open
	borrowed bool            // a child image owns the archive
	assumed  string          // the file that is used as the parent, if it is neither at the recorded path nor verified by an ID
}

// parentRef identifies an image's parent, either as VMware does (file name and CID) or as VirtualBox does (UUIDs). Both methods can occur
// in any format.
type parentRef struct {
	hint   string // the parent's file name
	cid    uint32
	format Format // "" if the child does not record it

	identifiers // if zero, the hint and the CID are used
}

// identifiers are the UUIDs that VirtualBox gives an image. The modified field changes with every write; zero means unknown.
type identifiers struct{ uuid, modified vdi.UUID }

// maxParents limits the length of a chain. VMware allows 32 snapshots.
const maxParents = 64

// Open opens an image and its parents. To select a member of an archive, append its name: disk.ova:disk1.vmdk.
func Open(path string, options Options) (*Image, error) {
	top, err := openOne(path, options)
	if err != nil {
		return nil, err
	}
	o := opener{options: options, opened: []*Image{top}}
	defer o.releaseArchives()
	if err := o.chain(top); err != nil {
		_ = top.Close()
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return top, nil
}

// Piece implements content.Pieces.
func (i *Image) Piece(off int64) (content.Span, io.ReaderAt, error) {
	s, err := i.Span(off)
	return s, i.Disk, err
}

// SectorSize is the logical sector size in bytes if the image is a block device, and 0 otherwise.
func (i *Image) SectorSize() int64 { return content.SectorSize(i.top) }

// MarkedCorrupt reports whether the program that last wrote the image has found it damaged.
func (i *Image) MarkedCorrupt() bool {
	d, ok := i.top.(*qcow2.Disk)
	return ok && d.MarkedCorrupt()
}

// layers returns the image and its parents.
func (i *Image) layers() []*Image { return append([]*Image{i}, i.chain...) }

// AllFiles lists the files of the disk and of its parents.
func (i *Image) AllFiles() []string {
	all := slices.Clone(i.Files)
	for _, parent := range i.chain {
		all = append(all, parent.Files...)
	}
	return all
}

// openOne opens an image without its parents. The caller must release its archive.
func openOne(path string, options Options) (*Image, error) {
	file, member, err := openFile(path)
	if err != nil {
		return nil, err
	}
	if err := lockShared(file); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return load(file, file.Name(), member, options)
}

// openFile opens a file. If the path is ARCHIVE:MEMBER, it opens the archive.
func openFile(path string) (*filelock.File, string, error) {
	file, err := filelock.Open(path, os.O_RDONLY, 0)
	if err == nil {
		return file, "", nil
	}
	for n := len(path) - 2; n > 0; n-- {
		if path[n] != ':' {
			continue
		}
		if info, statErr := os.Stat(path[:n]); statErr == nil && info.Mode().IsRegular() {
			file, err = filelock.Open(path[:n], os.O_RDONLY, 0)
			return file, path[n+1:], err
		}
	}
	return nil, "", err
}

// load reads the image in a locked file, without its parents. It closes the file on error.
func load(file *filelock.File, path, member string, options Options) (*Image, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	i := &Image{Path: path, Format: options.Format, Files: []string{path}, stamps: []stamp{stampOf(path, info)}}
	if err := i.open(file, member, options); err != nil {
		i.releaseArchive()
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	i.Disk = i.top
	return i, nil
}

func (i *Image) releaseArchive() {
	if i.archive != nil {
		_ = i.archive.Close() // it was only read
		i.archive = nil
	}
}

// open decompresses the file and then extracts the image from an archive, as needed. If the format is explicitly raw, open does neither,
// unless an archive member is specified.
func (i *Image) open(plain *filelock.File, member string, options Options) (err error) {
	if i.FileBytes, err = plain.Seek(0, io.SeekEnd); err != nil { // also works for a block device
		return errors.Join(err, plain.Close())
	}
	outer := options
	if member != "" {
		outer.Format = ""
	}
	var head []byte
	file, err := i.decompress(raw.Section(plain.File, 0, i.FileBytes), outer)
	if err == nil {
		head, err = blob.Head(file)
	}
	switch {
	case err != nil:
		return errors.Join(err, file.Close())
	case member != "" || options.Format != Raw && formatOf(head) == Raw && unpack.IsTar(head):
		return i.openArchive(file, member, options)
	case i.Packed != "":
		plain = nil
	}
	return i.openFormat(file, plain)
}
