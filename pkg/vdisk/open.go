// Package vdisk reads, converts, checks and grows virtual disks: VMware's VMDK, VirtualBox's VDI, raw files and block devices. It can also
// read QEMU's qcow2. It only opens the files that it is given, and files next to them that an image refers to.
package vdisk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/vdisk/qcow2"
	"github.com/holdfast-storage/holdfast/pkg/vdisk/raw"
	"github.com/holdfast-storage/holdfast/pkg/vdisk/vdi"
	"github.com/holdfast-storage/holdfast/pkg/vdisk/vmdk"
)

// Format is a disk image format.
type Format string

// Formats.
const (
	VMDK  Format = "vmdk"
	VDI   Format = "vdi"
	Raw   Format = "raw"
	QCOW2 Format = "qcow2"
)

// Options control how an image is opened.
type Options struct {
	// Format is the file's format; "" detects it. Detection is unsafe for an untrusted raw disk, whose owner can write a header that refers
	// to other files.
	Format Format
	// ParentDirs are additional folders in which the parents of snapshots are searched.
	ParentDirs []string
}

// Image is an open disk with all its parents.
type Image struct {
	content.Disk
	Path      string
	Member    string // in an OVA
	Format    Format
	Subformat string   // the vendor's name for it: "monolithicSparse", "dynamic"
	Parents   []string // the nearest parent comes first
	Files     []string // all files of the disk, excluding parents
	FileBytes int64    // their total length

	top    content.Disk // without parents
	parent *parentRef   // nil: none
	chain  []*Image     // the parents
}

// parentRef identifies an image's parent, either as VMware does (file name and CID) or as VirtualBox does (UUIDs). Both methods can occur
// in any format.
type parentRef struct {
	hint string // the parent's file name
	cid  uint32

	identifiers // if zero, the hint and the CID are used
}

// identifiers are the UUIDs that VirtualBox gives an image. The modified field changes with every write; zero means unknown.
type identifiers struct{ uuid, modified vdi.UUID }

// maxParents limits the length of a chain. VMware allows 32 snapshots.
const maxParents = 64

// Open opens an image and its parents. To select a member of an OVA file, append its name: disk.ova:disk1.vmdk.
func Open(path string, options Options) (*Image, error) {
	top, err := openOne(path, options)
	if err != nil {
		return nil, err
	}
	o := opener{options: options}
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

// openOne opens an image without its parents.
func openOne(path string, options Options) (*Image, error) {
	file, member, err := openFile(path)
	if err != nil {
		return nil, err
	}
	i := &Image{Path: file.Name(), Format: options.Format}
	if err = lockShared(file); err == nil {
		err = i.open(file, member)
	}
	if err != nil {
		_ = file.Close()
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	i.Disk = i.top
	return i, nil
}

// openFile opens a file. If the path names a member of an OVA, it opens the OVA.
func openFile(path string) (*os.File, string, error) {
	file, err := os.Open(path)
	if !errors.Is(err, os.ErrNotExist) {
		return file, "", err
	}
	if n := strings.LastIndex(strings.ToLower(path), ".ova:"); n >= 0 {
		file, err = os.Open(path[:n+4])
		return file, path[n+5:], err
	}
	return nil, "", err
}

func (i *Image) open(file *os.File, member string) error {
	head := make([]byte, 512)
	n, err := file.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	head = head[:n]
	looked := i.Format == "" // an explicit format overrides detection
	if looked {
		i.Format = formatOf(head)
	}
	length, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	i.Files, i.FileBytes = []string{file.Name()}, length
	switch {
	case member != "" || looked && i.Format == Raw && isTar(head):
		return i.openOVA(file, member)
	case i.Format == VDI:
		return i.openVDI(file, length)
	case i.Format == VMDK:
		return i.openVMDK(file, length)
	case i.Format == QCOW2:
		i.Subformat = "sparse"
		i.top, err = qcow2.Open(file, length)
	case i.Format == Raw:
		i.Subformat = "flat"
		if looked {
			err = isRaw(file, head, length)
		}
		if err == nil {
			i.top, err = raw.New(file)
		}
	default:
		err = fault.New(fault.Invalid, "unknown format %q: want vmdk, vdi, raw or qcow2", i.Format)
	}
	return err
}

func formatOf(head []byte) Format {
	switch {
	case vmdk.IsSparse(head), vmdk.IsDescriptor(head):
		return VMDK
	case vdi.Is(head):
		return VDI
	case qcow2.Is(head):
		return QCOW2
	}
	return Raw
}

func (i *Image) openVDI(file *os.File, length int64) error {
	d, err := vdi.Open(file, length)
	if err != nil {
		return err
	}
	i.top, i.Subformat = d, map[uint32]string{vdi.Dynamic: "dynamic", vdi.Fixed: "fixed", vdi.Differencing: "differencing"}[d.Type]
	if d.Type == vdi.Differencing {
		i.parent = &parentRef{identifiers: identifiers{d.Parent, d.ParentModified}}
	}
	return nil
}

func (i *Image) openVMDK(file vmdk.File, length int64) error {
	folder := filepath.Dir(i.Path)
	beside := func(name string) (*os.File, error) {
		if i.Member != "" {
			return nil, fault.New(fault.Unsupported, "a disk in an archive refers to the external file %q", name)
		}
		path, err := resolveInFolder(folder, name)
		if err != nil {
			return nil, err
		}
		extent, err := openBelow(folder, path)
		if err != nil {
			return nil, err
		}
		if info, err := extent.Stat(); err == nil {
			i.FileBytes += info.Size()
		}
		i.Files = append(i.Files, path)
		return extent, nil
	}
	d, err := vmdk.Open(file, length, beside)
	if err != nil {
		return err
	}
	i.top, i.Subformat = d, d.CreateType
	parent, err := settingsOf(d, "parent", "parentmodification")
	switch {
	case err != nil:
		return errors.Join(err, d.Close())
	case d.HasParent():
		i.parent = &parentRef{hint: d.ParentHint, cid: d.ParentCID}
	case !parent.uuid.IsZero(): // VirtualBox records the parent only as a UUID
		i.parent = &parentRef{identifiers: parent}
	}
	return nil
}

// settingsOf reads two of VirtualBox's UUIDs from a VMDK's descriptor: ddb.uuid.NAME.
func settingsOf(d *vmdk.Disk, uuid, modified string) (identifiers, error) {
	var found identifiers
	for name, into := range map[string]*vdi.UUID{uuid: &found.uuid, modified: &found.modified} {
		text := d.Settings["ddb.uuid."+name]
		if text == "" {
			continue
		}
		id, err := vdi.ParseUUID(text)
		if err != nil {
			return found, fmt.Errorf("ddb.uuid.%s: %w", name, err)
		}
		*into = id
	}
	return found, nil
}

// resolveInFolder resolves a file name that an image refers to. The file must be in or below the image's folder. Otherwise an untrusted
// image could pull any local file into the converted disk.
func resolveInFolder(folder, name string) (string, error) {
	clean := filepath.Clean(filepath.FromSlash(strings.ReplaceAll(name, `\`, "/")))
	if !filepath.IsLocal(clean) {
		return "", fault.New(fault.Precondition,
			"the image refers to the file %q, which is outside its directory %s: if you trust the image, "+
				"move the file there and correct the descriptor",
			name, folder)
	}
	return filepath.Join(folder, clean), nil
}

// openBelow opens a file in the folder, following only links that stay inside it. It does not block on a FIFO or device.
func openBelow(folder, path string) (*os.File, error) {
	root, err := os.OpenRoot(folder)
	if err != nil {
		return nil, err
	}
	defer func() { _ = root.Close() }()
	name, err := filepath.Rel(folder, path)
	if err != nil {
		return nil, err
	}
	file, err := root.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	return file, lockShared(file)
}

// lockShared takes a shared lock, so that no other Holdfast process grows the image while it is read. Devices are locked too.
func lockShared(file *os.File) error {
	if err := unix.Flock(int(file.Fd()), unix.LOCK_SH|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		return fault.New(fault.Busy, "%s is being changed by another process", file.Name())
	}
	return nil // on a file system without locks, no other process holds any
}
