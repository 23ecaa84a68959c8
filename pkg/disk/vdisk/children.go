package vdisk

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/osfile"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/qcow2"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vdi"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vhd"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vmdk"
)

// snapshotFolder is where VirtualBox stores the snapshots of a virtual machine, in the folder of its disks.
const snapshotFolder = "Snapshots"

// neighbour holds the information in an image file's header or descriptor. The image's data is not opened, because a snapshot whose extents
// are missing, damaged or of an unknown type is still a snapshot.
type neighbour struct {
	path    string
	uuid    vdi.UUID
	cid     uint32
	parent  parentRef
	backing string   // the parent of a qcow2, VHD or VHDX image
	extents []string // the extent paths in a VMDK's descriptor

	// withLinks sets these.
	realName   string
	file       fs.FileInfo
	parentFile fs.FileInfo // the file in the same folder that has the parent's name; may be nil
}

// withLinks looks up where the names of the file and of its parent lead.
func (n neighbour) withLinks() neighbour {
	n.realName = filepath.Base(followLink(n.path))
	n.file, _ = os.Stat(n.path)
	if name := baseName(cmp.Or(n.backing, n.parent.hint)); name != "" {
		n.parentFile, _ = os.Stat(filepath.Join(filepath.Dir(n.path), name))
	}
	return n
}

// readNeighbour reads a file's header. If formats are given, a file of any other format is only read far enough to see that.
func readNeighbour(path string, formats ...Format) (neighbour, error) {
	n := neighbour{path: path}
	file, err := os.OpenFile(path, os.O_RDONLY|osfile.NonBlock, 0)
	if err != nil {
		return n, err
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return n, err
	}
	disk := blob.Dense(file, info.Size())
	if len(formats) > 0 {
		if head, err := blob.Head(disk); err != nil || !slices.Contains(formats, formatOf(head)) {
			return n, err
		}
	}
	return peek(path, disk)
}

// peek reads the header or the descriptor of the file that has the given path.
func peek(path string, file content.Disk) (neighbour, error) {
	n := neighbour{path: path}
	head, err := blob.Head(file)
	if err != nil {
		return n, err
	}
	switch format := formatOf(head); format {
	case VHD, VHDX:
		open := map[Format]func(content.Disk) (*vhd.Disk, error){VHD: vhd.OpenVHD, VHDX: vhd.OpenVHDX}[format]
		var d *vhd.Disk
		if d, err = open(file); err == nil && d.Parent != nil {
			n.backing = d.Parent.Path
		}
	case VDI:
		n.uuid, n.parent.uuid = vdi.Lineage(append(head, make([]byte, 512)...))
	case QCOW2:
		n.backing, err = qcow2.BackingFile(file)
	default:
		d := vmdk.Peek(file)
		n.cid = d.CID
		n.uuid, _ = vdi.ParseUUID(d.Settings["ddb.uuid.image"]) // zero if the descriptor has no UUID
		n.parent.hint, n.parent.cid = d.ParentHint, d.ParentCID
		if !d.HasParent() {
			n.parent.uuid, _ = vdi.ParseUUID(d.Settings["ddb.uuid.parent"])
		}
		for _, e := range d.Extents {
			n.extents = append(n.extents, filepath.Join(filepath.Dir(path), baseName(e.File)))
		}
	}
	return n, err
}

// baseName returns the last element of a Unix or Windows path.
func baseName(path string) string { return path[strings.LastIndexAny(path, `/\`)+1:] }

func (n neighbour) isSnapshotOf(parent neighbour) bool {
	switch {
	case n.backing != "":
		return n.refersTo(n.backing, parent)
	case !n.parent.uuid.IsZero():
		return n.parent.uuid == parent.uuid
	}
	return n.parent.cid == parent.cid && n.refersTo(n.parent.hint, parent)
}

// refersTo reports whether a path that n records may mean the parent, by one of its names or by a link in n's folder.
func (n neighbour) refersTo(recorded string, parent neighbour) bool {
	name := baseName(recorded)
	return sameName(name, filepath.Base(parent.path)) || sameName(name, parent.realName) || os.SameFile(n.parentFile, parent.file)
}

// followLink returns the file that a symbolic link leads to. It returns any other path unchanged.
func followLink(path string) string {
	if info, err := os.Lstat(path); err == nil && info.Mode()&fs.ModeSymlink != 0 {
		if target, err := filepath.EvalSymlinks(path); err == nil {
			return target
		}
	}
	return path
}

// snapshotFolders lists the folders in which the snapshots of a file are searched.
func snapshotFolders(path string) []string {
	folders := []string{filepath.Dir(path), filepath.Join(filepath.Dir(path), snapshotFolder)}
	if other := filepath.Dir(followLink(path)); !SameFile(other, folders[0]) {
		folders = append(folders, other, filepath.Join(other, snapshotFolder))
	}
	return folders
}

// mayBeOverlay reports whether a file with an unspecific name may be a qcow2 overlay of an image. libvirt names the overlays of vm.qcow2
// after their snapshots, such as vm.before-upgrade.
func mayBeOverlay(name string, imagePaths ...string) bool {
	stem := func(path string) string {
		before, _, _ := strings.Cut(filepath.Base(path), ".")
		return before
	}
	return slices.Contains([]string{".img", ".qcow", ""}, strings.ToLower(filepath.Ext(name))) ||
		slices.ContainsFunc(imagePaths, func(image string) bool { return stem(image) == stem(name) })
}

// neighbours reads the images in a file's snapshotFolders. On error it still returns the readable ones.
func neighbours(path string) (list []neighbour, err error) {
	extensions := []string{".vmdk", ".vdi", ".qcow2"}
	target := followLink(path)
	if strings.Contains(strings.ToLower(filepath.Ext(path)+filepath.Ext(target)), "vhd") { // VHD snapshots can only have VHD parents
		extensions = append(extensions, ".vhd", ".avhd", ".vhdx", ".avhdx")
	}
	for _, folder := range snapshotFolders(path) {
		entries, listErr := os.ReadDir(folder)
		if !errors.Is(listErr, fs.ErrNotExist) && !errors.Is(listErr, syscall.ENOTDIR) {
			err = errors.Join(err, listErr)
		}
		for _, entry := range entries {
			other := filepath.Join(folder, entry.Name())
			anyFormat := !slices.Contains(extensions, strings.ToLower(filepath.Ext(other))) // only listed if it has a backing file
			if anyFormat && (!mayBeOverlay(other, path, target) || !isRegular(other)) || SameFile(other, path) {
				continue
			}
			var only []Format
			if anyFormat {
				only = []Format{QCOW2, VHD, VHDX}
			}
			if n, readErr := readNeighbour(other, only...); readErr == nil && (!anyFormat || n.backing != "") {
				list = append(list, n.withLinks())
			} else if !anyFormat && !errors.Is(readErr, fs.ErrNotExist) {
				err = errors.Join(err, readErr)
			}
		}
	}
	return list, err
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// relatives are the files that depend on an image file.
type relatives struct {
	descriptor string   // the descriptor of the VMDK that uses the file as an extent
	snapshots  []string // snapshots of the file or of that VMDK, oldest first
	newest     []string // the snapshots that have no snapshot of their own
}

func (i *Image) relatives() (r relatives, err error) {
	if info, err := os.Stat(i.Path); err != nil || !info.Mode().IsRegular() || i.Member != "" || i.Packed != "" {
		return r, err
	}
	own := neighbour{path: i.Path}
	if i.Format != Raw { // the guest can write the first bytes of a raw disk
		if own, err = readNeighbour(i.Path); err != nil {
			return r, err
		}
	}
	others, err := neighbours(i.Path)
	family := []neighbour{own.withLinks()}
	isOwn := func(extent string) bool {
		return SameFile(extent, i.Path) || sameName(extent, filepath.Clean(i.Path))
	}
	for _, n := range others {
		if i.Format == Raw && slices.ContainsFunc(n.extents, isOwn) {
			r.descriptor, family = n.path, append(family, n)
		}
	}
	for next := 0; next < len(family); next++ {
		known := len(family)
		for _, n := range others {
			if n.isSnapshotOf(family[next]) && !slices.Contains(r.snapshots, n.path) {
				r.snapshots, family = append(r.snapshots, n.path), append(family, n)
			}
		}
		if len(family) == known && slices.Contains(r.snapshots, family[next].path) {
			r.newest = append(r.newest, family[next].path)
		}
	}
	return r, err
}

// Snapshots lists the snapshots of the image in its folder, oldest first. If some files cannot be read, it returns an error along with a
// list that may be incomplete.
func (i *Image) Snapshots() ([]string, error) {
	r, err := i.relatives()
	return r.snapshots, err
}

// checkNoDependents refuses to grow a file that other files depend on, because descriptors and snapshots record the file's current size.
func (i *Image) checkNoDependents() error {
	r, err := i.relatives()
	switch {
	case len(r.snapshots) > 0:
		return fault.New(fault.Precondition, "%s is a snapshot of this disk, and growing the disk would invalidate it: first remove the "+
			"snapshots in your virtual machine manager, or create a larger disk from the newest snapshot with `holdfast image convert` and --size",
			r.snapshots[0])
	case r.descriptor != "":
		return fault.New(fault.Precondition, "%s is only the data file of %s, which stores the disk's size: use `holdfast image grow %s`",
			i.Path, r.descriptor, shell.Quote(r.descriptor))
	case err != nil && (i.Format != Raw || flatExtent.MatchString(i.Path)):
		return fmt.Errorf("check that no other file depends on %s: %w", i.Path, err)
	}
	return nil
}

// SameFile reports whether two paths lead to one existing file.
func SameFile(a, b string) bool {
	one, err := os.Stat(a)
	if err != nil {
		return false
	}
	other, err := os.Stat(b)
	return err == nil && os.SameFile(one, other)
}
