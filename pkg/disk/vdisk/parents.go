package vdisk

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vdi"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vhd"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vmdk"
)

// opener opens the chain of an image's parents.
type opener struct {
	options Options
	opened  []*Image // the image and its parents so far
}

func (o *opener) releaseArchives() {
	for _, i := range o.opened {
		if i.archive != nil && !i.borrowed {
			i.releaseArchive()
		}
		i.archive = nil
	}
}

// chain opens the image's parents and layers the image over them.
func (o *opener) chain(top *Image) error {
	child := top
	for child.wantsParent() {
		parent, err := o.find(child)
		if err != nil {
			return err
		}
		if err := cmp.Or(o.recordVisit(parent), o.checkParentUnchanged(child, parent)); err != nil {
			return errors.Join(err, parent.Close())
		}
		top.Parents, top.chain = append(top.Parents, parent.Path), append(top.chain, parent)
		top.Disk = content.Over(top.Disk, parent.top)
		child = parent
	}
	return nil
}

func (i *Image) wantsParent() bool { return i.parent != nil }

// recordVisit rejects a chain that has a cycle or is too long.
func (o *opener) recordVisit(parent *Image) error {
	cycle := slices.ContainsFunc(o.opened, parent.is)
	switch o.opened = append(o.opened, parent); {
	case cycle:
		return fault.New(fault.Invalid, "the chain of parent images of %s contains a cycle", parent.Path)
	case len(o.opened) > maxParents+1:
		return fault.New(fault.Invalid, "the image has more than %d parent images", maxParents)
	}
	return nil
}

func (i *Image) is(other *Image) bool {
	return i.Member == other.Member && SameFile(i.Path, other.Path)
}

// find opens the parent. The file must be in the image's archive, or below its folder or one of ParentDirs. The recorded path is used if
// it leads there. Otherwise only its last element is used, because the path may be from the machine that took the snapshot.
func (o *opener) find(child *Image) (*Image, error) {
	folders := append([]string{filepath.Dir(child.Path)}, o.options.ParentDirs...)
	if !child.parent.uuid.IsZero() || child.Format == VDI {
		return o.findByUUID(child, folders)
	}
	name := baseName(child.parent.hint)
	if name == "" || name == "." || name == ".." {
		return nil, fault.New(fault.Invalid, "%s is a snapshot that does not name its parent (parentFileNameHint)", child.Path)
	}
	if parent, err := o.findInArchive(child, name); parent != nil || err != nil {
		return parent, err
	}
	if folder, below, ok := child.recordedParentIn(folders); ok {
		if file, path, err := openBelow(folder, below); err == nil { // otherwise the search below reports the error
			return load(file, path, "", o.optionsFor(child.parent.format))
		}
	}
	names := []string{name}
	recorded, local := localName(child.parent.hint)
	if local && recorded != name && !strings.Contains(recorded, ":") {
		names = []string{recorded, name}
	}
	var refused error
	for _, folder := range folders {
		for _, name := range names {
			file, path, err := openBelow(folder, name)
			switch {
			case errors.Is(err, os.ErrNotExist):
			case err != nil:
				refused = cmp.Or(refused, err)
			case name != child.parent.hint && SameFile(path, child.Path): // the parent has the same name in another folder
				_ = file.Close()
			default:
				if child.Format == QCOW2 && name != recorded { // the other formats record their parent's ID
					child.assumed = path
				}
				return load(file, path, "", o.optionsFor(child.parent.format))
			}
		}
	}
	if refused != nil {
		return nil, fmt.Errorf("open the parent of %s: %w; if it is in another directory, specify that with --parent-dir", child.Path, refused)
	}
	return nil, fault.New(fault.NotFound, "%s is a snapshot of %q, which is not in %s: specify its directory with --parent-dir",
		child.Path, child.parent.hint, strings.Join(folders, ", "))
}

// recordedParentIn returns the folder that contains the recorded path of the image's parent, and the path below that folder. It only
// compares names, so that an untrusted image cannot make Holdfast access a network share.
func (i *Image) recordedParentIn(folders []string) (folder, below string, ok bool) {
	recorded, _ := localName(i.parent.hint)
	if !filepath.IsAbs(recorded) {
		own, _ := filepath.Abs(filepath.Dir(i.Path))
		recorded = filepath.Join(own, recorded)
	}
	for _, folder := range folders {
		absolute, _ := filepath.Abs(folder)
		resolved, _ := filepath.EvalSymlinks(absolute)
		for _, base := range []string{absolute, resolved} {
			if below, err := filepath.Rel(base, recorded); err == nil && filepath.IsLocal(below) {
				return folder, below, !SameFile(filepath.Join(folder, below), i.Path) // an overlay may have been moved onto that path
			}
		}
	}
	return "", "", false
}

func (o *opener) optionsFor(format Format) Options {
	options := o.options
	options.Format = format
	return options
}

// findInArchive opens the parent if it is in the child's archive, and otherwise returns nil.
func (o *opener) findInArchive(child *Image, name string) (*Image, error) {
	if child.archive == nil {
		return nil, nil
	}
	member, err := child.sibling(name)
	if member == "" {
		return nil, err
	}
	parent := &Image{Path: child.Path, Format: child.parent.format, archive: child.archive, borrowed: true}
	if err := parent.openMember(member, o.optionsFor(parent.Format)); err != nil {
		return nil, fmt.Errorf("%s: %w", member, err)
	}
	parent.Disk = parent.top
	return parent, nil
}

// findByUUID searches for an image that has the parent's UUID and has not been modified since the snapshot. The search is needed because
// VirtualBox does not record the parent's file name.
func (o *opener) findByUUID(child *Image, folders []string) (*Image, error) {
	want := child.parent.identifiers
	for _, folder := range folders {
		entries, _ := os.ReadDir(folder) // the error below names the folders
		for _, entry := range entries {
			format := Format(strings.TrimPrefix(strings.ToLower(filepath.Ext(entry.Name())), "."))
			if format != VDI && format != VMDK {
				continue
			}
			file, path, err := openBelow(folder, entry.Name())
			if err != nil {
				continue // unrelated files may be unreadable
			}
			has := identifiersOf(file.File, format)
			if !has.uuid.IsZero() && has.uuid == want.uuid &&
				(want.modified.IsZero() || has.modified.IsZero() || has.modified == want.modified) {
				return load(file, path, "", o.optionsFor(format))
			}
			_ = file.Close()
		}
	}
	return nil, fault.New(fault.NotFound, "%s is a snapshot of the image with the UUID %s and the modification UUID %s, which is not in %s: "+
		"specify its directory with --parent-dir", child.Path, want.uuid, want.modified, strings.Join(folders, ", "))
}

// identifiersOf reads the UUIDs of an image. They are zero if the file has none, or cannot be read.
func identifiersOf(file *os.File, format Format) (found identifiers) {
	if format == VDI {
		found.uuid, found.modified, _ = vdi.ID(file.Name())
		return found
	}
	found, _ = settingsOf(&vmdk.Disk{Descriptor: *vmdk.Peek(file)}, "image", "modification")
	return found
}

// checkParentUnchanged refuses a parent that was changed after the snapshot was taken.
func (o *opener) checkParentUnchanged(child, parent *Image) error {
	if c, ok := child.top.(*vhd.Disk); ok {
		if p, ok := parent.top.(*vhd.Disk); !ok || !slices.Contains(c.Parent.IDs, p.ID) {
			return fault.New(fault.Precondition,
				"%s is not the parent of %s, or was changed after the snapshot was taken (the identifiers differ): "+
					"combining them would produce a corrupt disk", parent.Path, child.Path)
		}
	}
	d, ok := parent.top.(*vmdk.Disk)
	if ok && child.Format == VMDK && child.parent.uuid.IsZero() && child.parent.cid != d.CID {
		return fault.New(fault.Precondition, "%s was changed after the snapshot %s was taken (its CID is %08x, but the snapshot expects %08x): "+
			"combining them would produce a corrupt disk",
			parent.Path, child.Path, d.CID, child.parent.cid)
	}
	return nil
}
