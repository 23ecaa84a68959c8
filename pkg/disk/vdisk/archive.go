package vdisk

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/unpack"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vmdk"
)

// DefaultUnpackLimit is the default of Options.UnpackLimit, in bytes.
const DefaultUnpackLimit = unpack.DefaultLimit

func (o Options) unpacking() unpack.Config {
	return unpack.Config{Dir: o.TempDir, Limit: o.UnpackLimit, Progress: o.Unpacking}
}

// decompress returns the content of a compressed file and closes the file. It returns any other file as it is.
func (i *Image) decompress(file content.Disk, options Options) (content.Disk, error) {
	head, err := blob.Head(file)
	method := unpack.Method(head)
	if err != nil || method == "" || options.Format == Raw {
		return file, err
	}
	plain, err := options.unpacking().Decompress(file, method)
	if err != nil {
		return file, err
	}
	_ = file.Close() // it was only read
	i.Packed = method
	return plain, nil
}

// diskName matches the names of disks in archives. oVirt names a disk by its UUID.
var diskName = regexp.MustCompile(`(?i)(\.(vmdk|vdi|qcow2?|a?vhdx?|img|raw)|(^|/)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})` +
	`(\.(gz|xz|zst))?$`)

// disksIn lists the disks of an archive: the members that look like a disk image, except those that are an extent or a parent of another
// member.
func disksIn(archive *unpack.Archive) []string {
	var disks []string
	parts := map[string]bool{}
	for _, name := range archive.Names() {
		file := archive.Peek(name)
		head, _ := blob.Head(file)
		if formatOf(head) == Raw && !diskName.MatchString(name) {
			continue
		}
		disks = append(disks, name)
		n, _ := peek(name, file) // any damage is reported when the disk is opened
		if vmdk.IsSparse(head) {
			n.extents = nil // its only extent is the file itself, possibly under an earlier name
		}
		for _, part := range append(n.extents, n.backing, n.parent.hint) {
			if other := path.Join(path.Dir(name), baseName(part)); part != "" && !sameName(other, name) {
				parts[strings.ToLower(other)] = true
			}
		}
	}
	return slices.DeleteFunc(disks, func(name string) bool { return parts[strings.ToLower(name)] })
}

// openArchive opens a disk in a tar archive, such as an OVA or a Vagrant box. Without a name, the archive must contain exactly one disk.
func (i *Image) openArchive(file content.Disk, name string, options Options) (err error) {
	if i.archive, err = options.unpacking().OpenArchive(file); err != nil {
		_ = file.Close()
		return err
	}
	disks := disksIn(i.archive)
	choice := fmt.Sprintf("select one by adding its name after a colon: %s:%s", i.Path, strings.Join(disks, ", :"))
	switch {
	case name == "" && len(disks) == 0:
		return fault.New(fault.Invalid, "the archive contains no disk image: list its files with `tar tf`, and add the disk's name after a colon")
	case name == "" && len(disks) > 1:
		return fault.New(fault.Invalid, "the archive contains several disks: %s", choice)
	case name == "":
		name = disks[0]
	}
	member, err := matchName(i.archive.Names(), path.Clean(name))
	if member == "" {
		return cmp.Or(err, fault.New(fault.NotFound, "the archive has no file %q: %s", name, choice))
	}
	return i.openMember(member, options)
}

// openMember opens a member of the image's archive.
func (i *Image) openMember(name string, options Options) error {
	i.verifies = !options.SkipChecksums
	file, err := i.openVerified(name)
	if err != nil {
		return err
	}
	i.Member, i.FileBytes = name, file.Size()
	if file, err = i.decompress(file, options); err != nil {
		_ = file.Close()
		return err
	}
	return i.openFormat(file, nil)
}

// openVerified opens a file of the image's archive, and records whether it differs from the manifest.
func (i *Image) openVerified(name string) (content.Disk, error) {
	file, err := i.archive.Open(name)
	if err != nil || !i.verifies {
		return file, err
	}
	mismatches, err := i.archive.Verify(name, file)
	if err != nil {
		_ = file.Close()
		return nil, err
	}
	i.mismatches = append(i.mismatches, mismatches...)
	return file, nil
}

// sibling returns the archive entry for a file name that the image refers to, or "" if there is none.
func (i *Image) sibling(name string) (string, error) {
	clean, local := localName(name)
	if !local {
		return "", nil
	}
	return matchName(i.archive.Names(), path.Join(path.Dir(i.Member), filepath.ToSlash(clean)))
}

// archivedExtent implements vmdk.Source for a disk in an archive.
func (i *Image) archivedExtent(name string) (content.Disk, error) {
	member, err := i.sibling(name)
	if member == "" {
		return nil, cmp.Or(err, fault.New(fault.Unsupported, "a disk in an archive refers to the external file %q", name))
	}
	file, err := i.openVerified(member)
	if err == nil {
		i.FileBytes += file.Size()
	}
	return file, err
}
