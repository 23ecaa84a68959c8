package disk

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// ByPlaceVariable is an environment variable. If it is "true", a disk without a WWN or a serial number is identified by its first link in
// /dev/disk/by-id or /dev/disk/by-path. It is not a flag, so that all commands in an agent's pod agree on the disks' IDs.
const ByPlaceVariable = "HOLDFAST_DISKS_BY_PLACE"

const portPrefix = "port."

// IsByPlace reports whether a disk's ID is based on where the disk is connected (see ByPlaceVariable). Another disk in the same port would
// get the same ID.
func IsByPlace(id storage.DiskID) bool { return strings.HasPrefix(string(id), portPrefix) }

// identify reads the disk's identifiers from sysfs. The files are the kernel's ABI (Documentation/ABI/testing/sysfs-block-device,
// sysfs-class-nvme, sysfs-devices-mmc), so udev is not needed.
func (f *facts) identify(d *directory) {
	switch {
	// Skip unsupported devices: a path of a multipath NVMe device reports the same identity as the device itself.
	case f.driver == "":
		return
	case f.volume != "":
		f.ID = storage.VolumeDisk(f.volume)
		return
	case strings.HasPrefix(f.Name, "nvme"):
		f.WWN, f.Serial, f.Model = f.readOptional(d, "wwid"), f.readOptional(d, "device/serial"), f.readOptional(d, "device/model")
	case strings.HasPrefix(f.Name, "vd"), strings.HasPrefix(f.Name, "xvd"):
		f.Serial = f.readOptional(d, "serial")
	case strings.HasPrefix(f.Name, "mmcblk"):
		f.WWN, f.Serial, f.Model = f.readOptional(d, "device/cid"), f.readOptional(d, "device/serial"), f.readOptional(d, "device/name")
	case f.driver == "sd":
		f.identifySCSI(d)
	default: // identified by its path: a loop device, or a User Mode Linux disk
		f.Serial = cmp.Or(f.readOptional(d, "loop/backing_file"), f.readOptional(d, "device/serial"), f.readOptional(d, "serial"))
	}
	f.WWN, f.Serial = dropPlaceholderID(f.WWN), dropPlaceholderID(f.Serial)
	f.ID = idOf(f.Disk)
}

func (f *facts) identifySCSI(d *directory) {
	f.WWN, f.Vendor, f.Model, f.scsiType = f.readOptional(d, "device/wwid"), f.readOptional(d, "device/vendor"), f.readOptional(d,
		"device/model"), f.readOptional(d, "device/type")
	// The Unit Serial Number page starts with a four-byte header (SPC-4, 7.8.13).
	page, err := d.raw("device/vpd_pg80")
	switch {
	case err == nil && len(page) > 4:
		f.Serial = collapseSpaces(string(page[4:]))
	case err != nil && !isAbsent(err):
		f.failedChecks = append(f.failedChecks, err.Error())
	}
}

// readOptional reads an optional file. Any error other than its absence counts as a failed check.
func (f *facts) readOptional(d *directory, name string) string {
	text, err := d.optional(name)
	if err != nil {
		f.failedChecks = append(f.failedChecks, err.Error())
	}
	return collapseSpaces(text)
}

func collapseSpaces(s string) string {
	return strings.Join(strings.FieldsFunc(strings.ToValidUTF8(s, "?"), func(r rune) bool { return r <= ' ' }), " ")
}

// placeholderID matches useless identifiers: all zeros, as some firmware reports, or C's "(null)".
var placeholderID = regexp.MustCompile(`^\(null\)$|^(naa\.|eui\.|nvme\.|uuid\.|0x)?[0-]*$`)

func dropPlaceholderID(id string) string {
	if placeholderID.MatchString(id) {
		return ""
	}
	return id
}

func idOf(d storage.Disk) storage.DiskID {
	switch {
	case d.WWN != "":
		return storage.DiskID(strings.ReplaceAll(d.WWN, " ", "_"))
	case d.Serial != "":
		return storage.DiskID("serial." + strings.ReplaceAll(strings.Trim(collapseSpaces(d.Vendor+" "+d.Model+" "+d.Serial), " "), " ", "_"))
	default:
		return ""
	}
}

// buses maps parts of a device's path in sysfs to bus names. The first match wins, so buses that are closer to the disk come first.
var buses = []struct{ part, bus string }{
	{"/usb", "usb"}, {"/nvme", "nvme"}, {"/virtio", "virtio"}, {"/mmc_host/", "mmc"}, {"/session", "iscsi"}, {"/rport-", "fc"},
	{"/end_device-", "sas"}, {"/ata", "sata"}, {"/vmbus", "hyperv"}, {"/vbd-", "xen"}, {"/tcm_loop", "loopback"}, {"/host", "scsi"},
	{"/virtual/", "virtual"},
}

func busOf(place string) string {
	for _, b := range buses {
		if strings.Contains(place, b.part) {
			return b.bus
		}
	}
	return ""
}

// busFabrics is NVMe over TCP, RDMA or Fibre Channel.
const busFabrics = "nvme-of"

// networkBuses are the buses of storage networks. A blank disk on such a bus is often a volume that belongs to a pod or to another machine.
var networkBuses = []string{"iscsi", "fc", busFabrics}

// overFabrics reports whether an NVMe disk has a controller that is not on PCIe. With multipath, the disk's device is the subsystem,
// which links to its controllers.
func overFabrics(d *directory) bool {
	controllers, _ := d.list("device")
	controllers = slices.DeleteFunc(controllers, func(name string) bool { return !strings.HasPrefix(name, "nvme") })
	return slices.ContainsFunc(append(controllers, "."), func(controller string) bool {
		transport, _ := d.optional("device/" + controller + "/transport")
		return slices.Contains([]string{"tcp", "rdma", "fc", "loop"}, transport)
	})
}
