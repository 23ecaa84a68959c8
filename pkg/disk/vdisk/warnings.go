package vdisk

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/qcow2"
)

// CheckCurrent returns fault.Precondition if the image is known not to have the disk's present content: it has newer snapshots, or it or a
// parent is marked as corrupt, is truncated, differs from its checksum or is being written.
func (i *Image) CheckCurrent() error {
	if i.AsIs {
		return nil
	}
	r, _ := i.relatives() // an unreadable neighbour proves nothing; Snapshots reports it
	if len(r.newest) > 0 {
		return fault.New(fault.Precondition, "%s contains the disk as it was before a snapshot or linked clone: use the newest file, %s",
			i.Path, strings.Join(r.newest, " or "))
	}
	for _, layer := range i.layers() {
		if layer.MarkedCorrupt() {
			return fault.New(fault.Precondition, "QEMU has marked %s as corrupt: repair a copy of it with `qemu-img check -r all`", layer.Path)
		}
		if flaws := layer.flaws(); len(flaws) > 0 {
			return fault.New(fault.Precondition, "%s: %s: copy or download it again", layer.Path, flaws[0])
		}
	}
	if err := i.checkNoWriters(); err != nil {
		return fault.New(fault.Precondition, "%v", err)
	}
	return nil
}

// Warnings returns the reasons why the content of the image or of a parent may be wrong, although it can be read.
func (i *Image) Warnings() (list []string) {
	for _, layer := range i.layers() {
		if layer.assumed != "" {
			list = append(list, fmt.Sprintf("%s is used as the backing file of %s, which records the path %q. If that is a different disk, "+
				"the content is wrong: specify the recorded directory with --parent-dir", layer.assumed, layer.Path, layer.parent.hint))
		}
		for _, text := range layer.flaws() {
			list = append(list, layer.Path+": "+text)
		}
	}
	if err := i.checkNoWriters(); err != nil {
		list = append(list, err.Error()+", because its content may be inconsistent")
	}
	return list
}

// flaws lists the signs of a bad copy or download that the format's own structure does not show.
func (i *Image) flaws() []string {
	list := slices.Clone(i.mismatches)
	if d, ok := i.top.(*qcow2.Disk); ok {
		if n := d.MissingBytes(); n > 0 {
			list = append(list, fmt.Sprintf("the last cluster lacks %d bytes, so the file is truncated", n))
		}
	}
	return list
}
