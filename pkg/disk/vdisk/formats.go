package vdisk

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/qcow2"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/raw"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vdi"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vhd"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vmdk"
)

func formatOf(head []byte) Format {
	switch {
	case vdi.Is(head):
		return VDI
	case qcow2.Is(head):
		return QCOW2
	case vhd.IsVHDX(head):
		return VHDX
	case vhd.IsVHD(head):
		return VHD
	case vmdk.IsSparse(head), vmdk.IsDescriptor(head):
		return VMDK
	}
	return Raw
}

// detect finds the format of the image's file.
func (i *Image) detect(file content.Disk) (Format, error) {
	head, err := blob.Head(file)
	if err != nil {
		return "", err
	}
	format, name := formatOf(head), cmp.Or(i.Member, i.Path)
	if info, err := os.Stat(i.Path); err == nil && !info.Mode().IsRegular() {
		name = "" // a device has no meaningful name, and no footer
	}
	if name != "" && file.Size() > raw.SectorSize && format == Raw {
		last, err := blob.Read(file, file.Size()-raw.SectorSize, raw.SectorSize, "the last sector")
		if err != nil || vhd.IsVHD(last) {
			return VHD, err
		}
	}
	if format != Raw {
		return format, nil
	}
	if i.Packed != "" && packedName.MatchString(name) {
		name = name[:len(name)-len(filepath.Ext(name))]
	}
	return Raw, isRaw(name, head)
}

// openFormat parses the image from its unpacked data, and closes that data on error. If the data is a whole file, the argument `plain` is
// that file.
func (i *Image) openFormat(file content.Disk, plain *filelock.File) (err error) {
	defer func() {
		if err != nil {
			_ = file.Close()
		}
	}()
	if i.Format == "" {
		if i.Format, err = i.detect(file); err != nil {
			return err
		}
	}
	var reader vmdk.File = file
	if plain != nil {
		reader = plain // its blocks can be shared without a search for holes
	}
	switch i.Format {
	case VDI:
		return i.openVDI(reader, file.Size())
	case VMDK:
		return i.openVMDK(reader, file.Size())
	case QCOW2:
		return i.openQCOW2(file)
	case VHD:
		return i.openVHD(vhd.OpenVHD(file))
	case VHDX:
		return i.openVHD(vhd.OpenVHDX(file))
	case Raw:
		i.Subformat, i.Padding = "flat", -file.Size()&(raw.SectorSize-1)
		i.top = content.Resized(file, file.Size()+i.Padding)
		return nil
	}
	return fault.New(fault.Invalid, "unknown format %q: want vmdk, vdi, qcow2, vhd, vhdx or raw", i.Format)
}

func (i *Image) openQCOW2(file content.Disk) error {
	d, err := qcow2.Open(file)
	if err != nil {
		return err
	}
	i.top, i.Subformat = d, "sparse"
	if name, format := d.Backing(); name != "" {
		if format == "vpc" { // QEMU's name
			format = string(VHD)
		}
		i.parent = &parentRef{hint: name, format: Format(format)}
	}
	return nil
}

func (i *Image) openVHD(d *vhd.Disk, err error) error {
	if err != nil {
		return err
	}
	i.top, i.Subformat = d, d.Subformat
	if d.Parent != nil {
		i.parent = &parentRef{hint: d.Parent.Path, format: i.Format}
	}
	return nil
}

// extent implements vmdk.Source.
func (i *Image) extent(name string) (content.Disk, error) {
	if i.Member != "" {
		return i.archivedExtent(name)
	}
	file, path, err := openBelow(filepath.Dir(i.Path), name)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	i.Files, i.FileBytes = append(i.Files, path), i.FileBytes+info.Size()
	i.stamps = append(i.stamps, stampOf(path, info))
	return raw.Section(file.File, 0, info.Size()), nil
}

// checkWritable refuses the kinds of images that Holdfast can read but not change in place.
func (i *Image) checkWritable() error {
	what := "a " + string(i.Format) + " image"
	switch {
	case i.Member != "":
		what = "a disk in an archive"
	case i.Packed != "":
		what = "an image that is compressed with " + i.Packed
	case i.Format == Raw || i.Format == VDI || i.Format == VMDK:
		return nil
	}
	return fault.New(fault.Unsupported, "%s cannot be grown in place: use `holdfast image convert` with --size", what)
}

func (i *Image) openVDI(file vdi.File, length int64) error {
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
	d, err := vmdk.Open(file, length, i.extent)
	if err != nil {
		return err
	}
	i.top, i.Subformat = d, d.CreateType
	parent, err := settingsOf(d, "parent", "parentmodification")
	switch {
	case err != nil:
		return errors.Join(err, d.Close())
	case d.HasParent():
		i.parent = &parentRef{hint: d.ParentHint, cid: d.ParentCID, format: VMDK}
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
