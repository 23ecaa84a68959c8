package storage

import (
	"regexp"
	"slices"
	"strings"
)

// DiskID uniquely identifies a disk for its lifetime. It is the world-wide ID as the kernel prints it ("naa.5000c500a1b2c3d4",
// "eui.0025385b71b00001") or, for a disk without one, "serial." followed by vendor, model and serial number. It is never a device name,
// because those change.
type DiskID string

// VolumeDisk returns the ID of a device-mapper volume that is used as a disk. The ID is based on the device-mapper name ("hf--media-data"),
// which the volume's creator chose.
func VolumeDisk(name string) DiskID { return DiskID(volumePrefix + name) }

const volumePrefix = "volume."

// OfVolume reports whether the ID belongs to a device-mapper volume.
func (id DiskID) OfVolume() bool { return strings.HasPrefix(string(id), volumePrefix) }

// PartitionDisk returns the ID of a partition that is used as a disk. It is based on the partition's UUID (PARTUUID).
func PartitionDisk(uuid string) DiskID { return DiskID(partitionPrefix + strings.ToLower(uuid)) }

// LogicalVolumeDisk returns the ID of an administrator's logical volume that is used as a disk. It is based on the volume's UUID.
func LogicalVolumeDisk(uuid string) DiskID { return DiskID(logicalPrefix + uuid) }

const (
	partitionPrefix = "partuuid."
	logicalPrefix   = "lv."
)

// OfPart reports whether the ID belongs to a partition, or to a logical volume outside Holdfast's stacks.
func (id DiskID) OfPart() bool {
	return strings.HasPrefix(string(id), partitionPrefix) || strings.HasPrefix(string(id), logicalPrefix)
}

var partitionName = regexp.MustCompile(`^(/dev/)?((sd|vd|xvd)[a-z]+|(nvme[0-9]+n|mmcblk|md|loop)[0-9]+p)[0-9]+$`)

// IsPartitionName reports whether name is the kernel's name of a partition, such as sda3 or /dev/nvme0n1p3.
func IsPartitionName(name string) bool { return partitionName.MatchString(name) }

// partitionLink matches the links that udev creates for partitions.
var partitionLink = regexp.MustCompile(`^/dev/disk/by-(partuuid/|partlabel/|(id|path)/.+-part[0-9]+$)`)

// IsPartPath reports whether a path can only be the stable name of a partition or a logical volume.
func IsPartPath(path string) bool {
	below, inDev := strings.CutPrefix(path, "/dev/")
	group, _, _ := strings.Cut(below, "/")
	return partitionLink.MatchString(path) || inDev && strings.Count(below, "/") == 1 && group != "disk" && group != "block" && group != "md"
}

// Disk is a block device of a node, as of the last scan.
type Disk struct {
	ID             DiskID      `json:"id"`     // "" if the disk has no identifier
	Name           string      `json:"name"`   // the current kernel name: "sdb"
	Device         string      `json:"device"` // the device number, such as "8:16"
	ByID           []string    `json:"by_id,omitempty"`
	ByPath         []string    `json:"by_path,omitempty"`
	WWN            string      `json:"wwn,omitempty"`
	Serial         string      `json:"serial,omitempty"`
	Vendor         string      `json:"vendor,omitempty"`
	Model          string      `json:"model,omitempty"`
	Bus            string      `json:"bus,omitempty"` // "sata", "sas", "nvme", "usb", ...
	Size           Bytes       `json:"size_bytes"`
	LogicalSector  int         `json:"logical_sector_bytes"`
	PhysicalSector int         `json:"physical_sector_bytes"`
	Rotational     bool        `json:"rotational"`
	ReadOnly       bool        `json:"read_only"`
	Removable      bool        `json:"removable"`
	Partitions     []Partition `json:"partitions,omitempty"` // as the kernel sees them
	Holders        []string    `json:"holders,omitempty"`    // devices built on this one or its partitions
	Slaves         []string    `json:"slaves,omitempty"`     // devices that this one is built on
	Mounts         []string    `json:"mounts,omitempty"`     // mount points of the disk or its partitions
	Contents       []Content   `json:"contents,omitempty"`
	Reasons        []Reason    `json:"reasons,omitempty"`

	Parent  string   `json:"parent,omitempty"`  // for a partition: its disk's current kernel name
	Aliases []string `json:"aliases,omitempty"` // for a partition or logical volume: other stable paths, such as /dev/VG/LV
}

// Free reports whether the disk is available for use.
func (d Disk) Free() bool { return len(d.Reasons) == 0 }

// HasOSDOf reports whether the disk has an OSD label that either names the cluster with the given fsid or does not name any cluster.
func (d Disk) HasOSDOf(fsid string) bool {
	return slices.ContainsFunc(d.Contents, func(c Content) bool { return c.OSD != nil && (c.OSD.FSID == "" || c.OSD.FSID == fsid) })
}

// Because reports whether the code is among the reasons why the disk is not free.
func (d Disk) Because(code ReasonCode) bool {
	for _, r := range d.Reasons {
		if r.Code == code {
			return true
		}
	}
	return false
}

// Why joins the reasons' messages for display.
func (d Disk) Why() string {
	texts := make([]string, len(d.Reasons))
	for i, r := range d.Reasons {
		texts[i] = r.Message
	}
	return strings.Join(texts, "; ")
}

// Partition is a partition known to the kernel.
type Partition struct {
	Name  string `json:"name"`
	Start Bytes  `json:"start_bytes"`
	Size  Bytes  `json:"size_bytes"`
}

// Content describes one item that was recognised on a disk, such as a file system.
type Content struct {
	Kind   string `json:"kind"` // "ext4", "lvm2", "gpt", "bluestore", "data", ...
	Offset int64  `json:"offset_bytes"`
	UUID   string `json:"uuid,omitempty"`
	Label  string `json:"label,omitempty"` // a file system's label, or the name of an array, volume group or pool
	Detail string `json:"detail,omitempty"`
	Used   Bytes  `json:"used_bytes,omitempty"` // space used by a file system, if its superblock records it
	OSD    *OSD   `json:"osd,omitempty"`
}

// OSD is the content of the label on an OSD's disk.
type OSD struct {
	FSID string `json:"fsid"`           // the cluster's fsid; "" if not in the label
	ID   string `json:"id"`             // the OSD's number; "" if not in the label
	UUID string `json:"uuid,omitempty"` // the OSD's UUID
	Size Bytes  `json:"size_bytes"`     // size that the OSD uses; less than the device's after the device has grown; 0 if not in the label

	Ready     bool `json:"ready"`               // the OSD's creation was completed
	Encrypted bool `json:"encrypted,omitempty"` // this is the encryption layer's label, which has fewer fields

	SeparateDB bool   `json:"separate_db,omitempty"` // the OSD cannot start without its DB device
	DBOf       string `json:"db_of,omitempty"`       // the cluster's fsid, if this is the label of a separate DB device
	OnClaim    bool   `json:"on_claim,omitempty"`    // the device is the volume of a PersistentVolumeClaim, so no agent manages the OSD
}

// ReasonCode is a machine-readable reason why a disk is not free.
type ReasonCode string

// The reasons, in the order in which they are reported.
const (
	ReasonKind       ReasonCode = "kind"        // not a local disk: loop, ram, zram, nbd, rbd, drbd, dm, md, a CD drive
	ReasonCeph       ReasonCode = "ceph"        // an OSD, of this cluster or of another
	ReasonMounted    ReasonCode = "mounted"     // the disk or one of its partitions is mounted
	ReasonSwap       ReasonCode = "swap"        // the disk is in use as swap
	ReasonHeld       ReasonCode = "held"        // LVM, md, dm-crypt or the like uses the disk or a partition
	ReasonContent    ReasonCode = "content"     // the disk holds a file system, LVM, md, LUKS or the like
	ReasonTable      ReasonCode = "table"       // a partition table, intact or damaged
	ReasonPartitions ReasonCode = "partitions"  // the kernel lists partitions on the disk
	ReasonData       ReasonCode = "data"        // unrecognised data
	ReasonMultipath  ReasonCode = "multipath"   // another device has the same identity
	ReasonHidden     ReasonCode = "hidden"      // one path of a multipath device
	ReasonReadOnly   ReasonCode = "read-only"   //
	ReasonRemovable  ReasonCode = "removable"   //
	ReasonZoned      ReasonCode = "zoned"       // host-managed zones do not accept random writes
	ReasonSize       ReasonCode = "size"        // too small, or no medium
	ReasonNoIdentity ReasonCode = "no-identity" // neither WWN nor serial number
	ReasonBusy       ReasonCode = "busy"        // a process has the disk open exclusively or locked
	ReasonUnknown    ReasonCode = "unknown"     // a query to the kernel or the disk failed
)

// Wipeable reports whether wiping the disk resolves the reason. Any other reason means that the disk is in use, is unsuitable, or could
// not be inspected.
func (c ReasonCode) Wipeable() bool {
	return c == ReasonCeph || c == ReasonContent || c == ReasonTable || c == ReasonPartitions || c == ReasonData
}

// HasUnknownContents reports whether the disk has data that Holdfast cannot describe: data without a known signature, or an OSD that it
// cannot identify. The user could not judge what a wipe destroys, so no message proposes one.
func (d Disk) HasUnknownContents() bool {
	return d.Because(ReasonData) || d.Because(ReasonUnknown) ||
		slices.ContainsFunc(d.Contents, func(c Content) bool { return c.OSD != nil && c.OSD.UUID == "" })
}

// Reason explains why a disk is not free.
type Reason struct {
	Code    ReasonCode `json:"code"`
	Message string     `json:"message"`
}
