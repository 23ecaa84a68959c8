package vdisk

import (
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/qcow2"
)

// CheckCurrent returns fault.Precondition if the image is known not to have the disk's present content: it has newer snapshots, or it or a
// parent is marked as corrupt or is being written.
func (i *Image) CheckCurrent() error {
	r, _ := i.relatives() // an unreadable neighbour proves nothing; Snapshots reports it
	if len(r.newest) > 0 {
		return fault.New(fault.Precondition, "%s contains the disk as it was before a snapshot or linked clone: use the newest file, %s",
			i.Path, strings.Join(r.newest, " or "))
	}
	for _, layer := range append([]*Image{i}, i.chain...) {
		if layer.MarkedCorrupt() {
			return fault.New(fault.Precondition, "QEMU has marked %s as corrupt: repair a copy of it with `qemu-img check -r all`", layer.Path)
		}
		if isWrittenByQEMU(layer.Path) {
			return fault.New(fault.Precondition, "%s is open for writing in a virtual machine or another QEMU program: shut that down",
				layer.Path)
		}
	}
	return nil
}

// Warnings returns the reasons why the content of the image or of a parent may be wrong, although it can be read.
func (i *Image) Warnings() (list []string) {
	for _, layer := range append([]*Image{i}, i.chain...) {
		if layer.assumed != "" {
			list = append(list, fmt.Sprintf("%s is used as the backing file of %s, which records the path %q. If that is a different disk, "+
				"the content is wrong: specify the recorded directory with --parent-dir", layer.assumed, layer.Path, layer.parent.hint))
		}
		if text := layer.missingTail(); text != "" {
			list = append(list, layer.Path+": "+text)
		}
		if isWrittenByQEMU(layer.Path) {
			list = append(list, fmt.Sprintf("%s is open for writing in a virtual machine or another QEMU program, so its content may be "+
				"inconsistent: shut that down, and repeat the command", layer.Path))
		}
	}
	return list
}

// missingTail describes the data that is missing at the end of a qcow2 file, or returns "".
func (i *Image) missingTail() string {
	d, ok := i.top.(*qcow2.Disk)
	if !ok {
		return ""
	}
	if n := d.MissingBytes(); n > 0 {
		return fmt.Sprintf("the last cluster lacks %d bytes, which read as zeros: the file may be truncated", n)
	}
	return ""
}
