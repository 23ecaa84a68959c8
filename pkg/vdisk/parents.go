package vdisk

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/vdisk/vdi"
	"github.com/holdfast-storage/holdfast/pkg/vdisk/vmdk"
)

// opener opens the chain of an image's parents.
type opener struct {
	options Options
	seen    []os.FileInfo
}

// chain opens the image's parents and layers the image over them.
func (o *opener) chain(top *Image) error {
	child := top
	for child.wantsParent() {
		if err := o.recordVisit(child.Path); err != nil {
			return err
		}
		parent, err := o.find(child)
		if err != nil {
			return err
		}
		if err := o.checkParentUnchanged(child, parent); err != nil {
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
func (o *opener) recordVisit(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	for _, other := range o.seen {
		if os.SameFile(info, other) {
			return fault.New(fault.Invalid, "the chain of parent images of %s contains a cycle", path)
		}
	}
	if o.seen = append(o.seen, info); len(o.seen) > maxParents {
		return fault.New(fault.Invalid, "the image has more than %d parent images", maxParents)
	}
	return nil
}

// find opens the parent. The hint is a path on the machine that took the snapshot, so only its last element is used. The file must be next
// to the image or in one of ParentDirs.
func (o *opener) find(child *Image) (*Image, error) {
	folders := append([]string{filepath.Dir(child.Path)}, o.options.ParentDirs...)
	if !child.parent.uuid.IsZero() || child.Format == VDI {
		return o.findByUUID(child, folders)
	}
	name := baseName(child.parent.hint)
	if name == "" || name == "." || name == ".." {
		return nil, fault.New(fault.Invalid, "%s is a snapshot that does not name its parent (parentFileNameHint)", child.Path)
	}
	for _, folder := range folders {
		parent, err := openOne(filepath.Join(folder, name), Options{Format: VMDK})
		if !errors.Is(err, os.ErrNotExist) {
			return parent, err
		}
	}
	return nil, fault.New(fault.NotFound, "%s is a snapshot of %q, which is not in %s: specify its directory with --parent-dir",
		child.Path, child.parent.hint, strings.Join(folders, ", "))
}

// findByUUID searches for an image that has the parent's UUID and has not been modified since the snapshot. The search is needed because
// VirtualBox does not record the parent's file name.
func (o *opener) findByUUID(child *Image, folders []string) (*Image, error) {
	want := child.parent.identifiers
	for _, folder := range folders {
		names, err := virtualBoxImages(folder)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			has, err := identifiersOf(name)
			if err != nil || has.uuid != want.uuid || !want.modified.IsZero() && !has.modified.IsZero() && has.modified != want.modified {
				continue // unrelated files may be unreadable
			}
			return openOne(name, Options{})
		}
	}
	return nil, fault.New(fault.NotFound, "%s is a snapshot of the image with the UUID %s and the modification UUID %s, which is not in %s: "+
		"specify its directory with --parent-dir", child.Path, want.uuid, want.modified, strings.Join(folders, ", "))
}

// virtualBoxImages lists the VDI and VMDK files in a folder.
func virtualBoxImages(folder string) ([]string, error) {
	var all []string
	for _, pattern := range []string{"*.[vV][dD][iI]", "*.[vV][mM][dD][kK]"} {
		names, err := filepath.Glob(filepath.Join(escape(folder), pattern))
		if err != nil {
			return nil, err
		}
		all = append(all, names...)
	}
	return all, nil
}

// identifiersOf reads the UUIDs of the image at path.
func identifiersOf(path string) (identifiers, error) {
	if strings.EqualFold(filepath.Ext(path), ".vdi") {
		uuid, modified, err := vdi.ID(path)
		return identifiers{uuid, modified}, err
	}
	i, err := openOne(path, Options{Format: VMDK})
	if err != nil {
		return identifiers{}, err
	}
	found, err := i.identifiers()
	return found, errors.Join(err, i.Close())
}

// identifiers returns the image's own UUIDs, or zero if it has none.
func (i *Image) identifiers() (identifiers, error) {
	switch d := i.top.(type) {
	case *vdi.Image:
		return identifiers{d.UUID, d.Modified}, nil
	case *vmdk.Disk:
		return settingsOf(d, "image", "modification")
	}
	return identifiers{}, nil
}

func escape(folder string) string {
	return strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`).Replace(folder)
}

// checkParentUnchanged refuses a parent that was changed after the snapshot was taken.
func (o *opener) checkParentUnchanged(child, parent *Image) error {
	d, ok := parent.top.(*vmdk.Disk)
	if ok && child.parent.uuid.IsZero() && child.parent.cid != d.CID {
		return fault.New(fault.Precondition, "%s was changed after the snapshot %s was taken (its CID is %08x, but the snapshot expects %08x): "+
			"combining them would produce a corrupt disk",
			parent.Path, child.Path, d.CID, child.parent.cid)
	}
	return nil
}
