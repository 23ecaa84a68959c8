package vdisk

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/qcow2"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vhd"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vmdk"
)

// DeclaredSectorSize returns the logical sector size that the format or the device states, or 0.
func (i *Image) DeclaredSectorSize() int64 {
	if d, ok := i.top.(*vhd.Disk); ok {
		return d.LogicalSectorSize()
	}
	if size, err := strconv.ParseInt(i.vmdkSetting("ddb.logicalSectorSize"), 10, 64); err == nil {
		return size
	}
	return i.SectorSize()
}

// NotConverted lists what the image holds besides the disk's current content and sector size. A conversion copies none of it.
func (i *Image) NotConverted() (list []string) {
	add := func(holds bool, text string) {
		if holds {
			list = append(list, text)
		}
	}
	if d, ok := i.top.(*qcow2.Disk); ok {
		add(d.InternalSnapshots() > 0, plural.Count(d.InternalSnapshots(), "internal snapshot")+", with any saved memory of the machine")
		add(d.HasBitmaps(), "the dirty bitmaps, so the next incremental backup must be a full one")
	}
	add(len(i.Parents) > 0, "the earlier states in its parents, which are merged into one disk")
	add(i.Member != "", "the rest of the archive, such as the virtual machine's settings")
	add(i.Format == VDI || i.Format == VHD || i.Format == VHDX || i.vmdkSetting("ddb.uuid")+i.vmdkSetting("ddb.uuid.image") != "",
		"the image's UUID, so the guest may see another serial number and other names in /dev/disk/by-id")
	adapter := i.vmdkSetting("ddb.adapterType")
	add(adapter != "" && !strings.EqualFold(adapter, "lsilogic"),
		fmt.Sprintf("the adapter type %.20q (a new VMDK has lsilogic): choose a controller that the guest has a driver for", adapter))
	heads, sectors := i.vmdkSetting("ddb.geometry.heads"), i.vmdkSetting("ddb.geometry.sectors")
	add(i.Format == VHD || heads != "" && (heads != "255" || sectors != "63"), "the CHS geometry, which only very old guests need")
	return list
}

// vmdkSetting returns a value of a VMDK's descriptor, or "".
func (i *Image) vmdkSetting(name string) string {
	d, ok := i.top.(*vmdk.Disk)
	if !ok {
		return ""
	}
	for key, value := range d.Settings {
		if strings.EqualFold(key, name) {
			return value
		}
	}
	return ""
}
