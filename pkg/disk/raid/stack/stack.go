// Package stack maps a layout to real disks: partitions, md arrays, an LVM volume group with one logical volume, and a file system or an
// OSD. It plans how such a storage stack is created and grown. It is pure: a plan contains every name, size and offset, so package
// stacksteps, which executes it, makes no choices.
//
// Invariant: a Stack describes exactly what is on its disks, and a plan contains the hash of the Stack that it is based on.
//
// It must not import anything that accesses a machine.
package stack

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
)

// Metadata overhead of a stack, in bytes.
const (
	// Head is the amount of space that md reserves at the start of each member. It holds the superblock and the bitmap or partial parity
	// log. It also lets a reshape shift the data instead of using a backup file (mdadm(8), --data-offset). In a measurement, a reshape from
	// four disks to five used 0.22 MiB of this space, or about one stripe (Linux 6.1, mdadm 4.2, chunks of 64 KiB).
	Head = layout.Head
	// Edge is the space for the partition table at each end of a disk, rounded up to the alignment.
	Edge = layout.Edge
	// Extent is LVM's default extent size.
	Extent = 4 * storage.MiB
	// PVHead is LVM's default metadata area at the start of an array.
	PVHead = storage.MiB
)

// Chunk is the chunk size of RAID5 and RAID6. When mdadm converts a mirror to RAID5, it uses chunks of at most 64 KiB (mdadm's Grow.c).
const Chunk = 64 * storage.KiB

// NamePrefix starts the names of the partitions, arrays and volume groups that plans create.
const NamePrefix = "hf-"

// maxPartitions is the number of entries in a standard GPT (UEFI 2.10, 5.3.2).
const maxPartitions = 128

// Consistency is how an array keeps its copies or parity consistent across a crash (md(4), sysfs consistency_policy).
type Consistency string

// The policies.
const (
	Resync Consistency = "resync" // everything is synced after a crash
	// Bitmap resyncs only the regions with pending writes. A disk that returns receives only the writes that it missed.
	Bitmap Consistency = "bitmap"
	// PPL, the partial parity log, occurs only in stored stacks and plans. Such an array gets a bitmap without a plan.
	PPL Consistency = "ppl"
)

// consistency returns the policy for a level.
func consistency(level layout.Level) Consistency {
	if level == layout.Single {
		return Resync // one member has nothing to sync with, and a write-intent bitmap would prevent adding members later
	}
	return Bitmap
}

// Partition is the partition that a slice uses on one disk.
type Partition struct {
	Disk   plan.DiskID   `json:"disk"`
	Number int           `json:"number"` // the number in the partition table, starting at 1
	Slice  int           `json:"slice"`  // the slice's number, starting at 1
	Start  storage.Bytes `json:"start_bytes"`
	Size   storage.Bytes `json:"size_bytes"`
	UUID   string        `json:"uuid"` // the partition's UUID in the partition table, lower case
	Name   string        `json:"name"` // the name in the partition table, at most 36 characters
}

// Array is a slice's md array.
type Array struct {
	Name        string        `json:"name"` // the NAME in /dev/md/NAME
	UUID        string        `json:"uuid"`
	Level       layout.Level  `json:"level"`
	Size        storage.Bytes `json:"component_size_bytes"` // the size of the data on each member
	Members     []Partition   `json:"members"`
	Consistency Consistency   `json:"consistency"`
}

// Capacity returns the size of the array.
func (a Array) Capacity() storage.Bytes {
	return layout.Slice{Size: a.Size, Level: a.Level, Members: make([]string, len(a.Members))}.Capacity()
}

// Usable returns the array's size in bytes, rounded down to whole LVM extents.
func (a Array) Usable() storage.Bytes {
	return (a.Capacity() - PVHead) / Extent * Extent
}

// Volume is the logical volume at the top of a stack.
type Volume struct {
	Group      string `json:"group"`                 // LVM volume group
	Name       string `json:"name"`                  // logical volume
	FileSystem string `json:"file_system,omitempty"` // ext4 or xfs; "" for none
	MountPoint string `json:"mount_point,omitempty"`
	OSD        *OSD   `json:"osd,omitempty"` // set if the volume holds an OSD instead of a file system
}

// OSD is an OSD on the volume, which grows with it.
type OSD struct {
	UUID  string `json:"uuid"`            // derived by New
	Class string `json:"class,omitempty"` // device class; "" lets Ceph choose
}

// Disk is a disk of a stack.
type Disk struct {
	ID   plan.DiskID   `json:"id"`
	Size storage.Bytes `json:"size_bytes"`
	GUID string        `json:"guid"` // the GUID of the disk's partition table, lower case
}

// Stack is a storage layout together with the disks that it uses.
type Stack struct {
	Name string `json:"name"`
	UUID string `json:"uuid"`
	// Generation counts the plans. It is an input to the UUIDs that a plan derives, so a disk that was removed and added again gets new
	// UUIDs.
	Generation int           `json:"generation"`
	Layout     layout.Layout `json:"layout"`
	Disks      []Disk        `json:"disks"`
	Arrays     []Array       `json:"arrays"` // one per slice, in the layout's order
	Volume     Volume        `json:"volume"`
}

// Capacity returns the size of the logical volume.
func (s Stack) Capacity() storage.Bytes {
	var sum storage.Bytes
	for _, a := range s.Arrays {
		sum += a.Usable()
	}
	return sum
}

// Parse decodes a stack, such as a plan's State.
func Parse(data []byte) (Stack, error) {
	var s Stack
	if err := json.Unmarshal(data, &s); err != nil {
		return Stack{}, fault.New(fault.Invalid, "read storage stack: %w", err)
	}
	return s, nil
}

// During returns the stack as it will be after a plan, plus the disks that the plan releases.
func During(p plan.Plan) (Stack, error) {
	s, err := Parse(p.State)
	for _, d := range p.Disks {
		if d.Use == plan.Release {
			s.Disks = append(s.Disks, Disk{ID: d.ID, Size: d.Size})
		}
	}
	return s, err
}

// deriveUUID computes a UUID from the stack's UUID and a purpose, so that plans are reproducible. The result is a version 8 UUID (RFC
// 9562).
func (s Stack) deriveUUID(what string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d/%s", s.UUID, s.Generation, what))
	sum[6], sum[8] = sum[6]&0x0f|0x80, sum[8]&0x3f|0x80
	t := hex.EncodeToString(sum[:16])
	return t[:8] + "-" + t[8:12] + "-" + t[12:16] + "-" + t[16:20] + "-" + t[20:]
}

// partitions lists the stack's partitions on a disk, in table order.
func (s Stack) partitions(disk plan.DiskID) []Partition {
	var list []Partition
	for _, a := range s.Arrays {
		for _, m := range a.Members {
			if m.Disk == disk {
				list = append(list, m)
			}
		}
	}
	slices.SortFunc(list, func(x, y Partition) int { return x.Number - y.Number })
	return list
}

// place returns the partition for a slice on a disk, after the existing ones.
func (s Stack) place(disk plan.DiskID, slice int, size storage.Bytes) Partition {
	p := Partition{
		Disk: disk, Number: 1, Slice: slice, Start: Edge, Size: size + Head,
		UUID: s.deriveUUID(fmt.Sprintf("partition/%s/%d", disk, slice)), Name: fmt.Sprintf(NamePrefix+"%s-%d", s.Name, slice),
	}
	if before := s.partitions(disk); len(before) > 0 {
		last := before[len(before)-1]
		p.Number, p.Start = last.Number+1, last.Start+last.Size
	}
	return p
}

// checkFits checks that each disk has room for its partitions and the stack's metadata.
func (s Stack) checkFits() error {
	for _, d := range s.Disks {
		existing := s.partitions(d.ID)
		if len(existing) > maxPartitions {
			return fault.New(fault.Range, "disk %s needs %d partitions, but a partition table allows at most %d", d.ID, len(existing), maxPartitions)
		}
		if len(existing) == 0 {
			continue
		}
		if last := existing[len(existing)-1]; last.Start+last.Size > d.Size-Edge {
			return fault.New(fault.Range, "disk %s: %d slices (RAID partitions) need %s of overhead, which exceeds the reserve of %s",
				d.ID, len(existing),
				Head*storage.Bytes(len(existing))+2*Edge, s.Layout.Policy.Reserve)
		}
	}
	return nil
}

// namePattern matches names that are valid for volume groups, arrays and partitions. (lvm(8) allows letters, digits and + _ . -; md allows
// 32 characters, including the prefix and the slice number.)
var namePattern = regexp.MustCompile(`^[a-z][a-z0-9]{0,15}$`)

func checkName(name string) error {
	if !namePattern.MatchString(name) {
		return fault.New(fault.Invalid,
			"invalid storage stack name %q: it must be a lower-case letter followed by at most 15 letters and digits", name)
	}
	return nil
}

func checkVolume(v Volume) error {
	switch v.FileSystem {
	case "ext4", "xfs", "":
	default:
		return fault.New(fault.Invalid, "unsupported file system %q: want ext4, xfs or none", v.FileSystem)
	}
	if v.OSD != nil && v.FileSystem != "" {
		return fault.New(fault.Invalid, "a volume can contain an OSD or %s, not both", v.FileSystem)
	}
	if v.FileSystem == "" && v.MountPoint != "" {
		return fault.New(fault.Invalid, "the mount point %s cannot be used: there is no file system to mount", v.MountPoint)
	}
	return nil
}

// clone copies the parts that planning modifies.
func (s Stack) clone() Stack {
	s.Disks, s.Arrays = slices.Clone(s.Disks), slices.Clone(s.Arrays)
	for i := range s.Arrays {
		s.Arrays[i].Members = slices.Clone(s.Arrays[i].Members)
	}
	return s
}
