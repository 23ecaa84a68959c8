package stack

import (
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Kinds of steps. Each has one type of arguments.
const (
	KindLabel         plan.Kind = "disk-label"     // DiskArgs: a partition table on a blank disk
	KindDiskGrow      plan.Kind = "disk-grow"      // DiskArgs: the table's backup moves to the disk's new end
	KindRelease       plan.Kind = "disk-release"   // DiskArgs: a removed disk is wiped, if it is still attached
	KindPartition     plan.Kind = "partition-add"  // PartitionArgs
	KindPartitionGrow plan.Kind = "partition-grow" // PartitionArgs
	KindCreate        plan.Kind = "array-create"   // ArrayArgs: including the initial sync
	KindRecover       plan.Kind = "array-recover"  // ArrayArgs: members are added and rebuilt from the others
	KindReshape       plan.Kind = "array-reshape"  // ArrayArgs: members are added, and data and parity are redistributed
	KindReplace       plan.Kind = "array-replace"  // ArrayArgs: a member is copied to its replacement while in use
	KindDrop          plan.Kind = "array-drop"     // ArrayArgs: a member is removed before its replacement is attached
	KindWiden         plan.Kind = "array-widen"    // ArrayArgs: a single-member array grows to its whole partition
	KindProtect       plan.Kind = "array-protect"  // ArrayArgs: the array gets its bitmap
	KindPVCreate      plan.Kind = "pv-create"      // PVArgs: an array joins the volume group; the first one creates it
	KindPVGrow        plan.Kind = "pv-grow"        // PVArgs
	KindVolumeCreate  plan.Kind = "volume-create"  // VolumeArgs
	KindVolumeGrow    plan.Kind = "volume-grow"    // VolumeArgs
	KindMakeFS        plan.Kind = "fs-make"        // VolumeArgs
	KindMount         plan.Kind = "fs-mount"       // VolumeArgs
	KindGrowFS        plan.Kind = "fs-grow"        // VolumeArgs
	KindMakeOSD       plan.Kind = "osd-make"       // VolumeArgs: an OSD is created on the volume and joins the cluster
	KindGrowOSD       plan.Kind = "osd-grow"       // VolumeArgs: the OSD uses all of the volume, and its CRUSH weight is updated
	KindAdopt         plan.Kind = "stack-adopt"    // AdoptArgs: this machine takes over an existing stack
)

// DiskArgs are the arguments of steps on whole disks.
type DiskArgs struct {
	Disk Disk `json:"disk"`
}

// PartitionArgs are the arguments of steps on partitions, with the target state.
type PartitionArgs struct {
	Partition Partition `json:"partition"`
	GUID      string    `json:"guid"` // the GUID of the disk's partition table
}

// ArrayArgs are the arguments of steps on arrays.
type ArrayArgs struct {
	Before Array      `json:"before"` // empty for a new array
	After  Array      `json:"after"`
	Leaves *Partition `json:"leaves,omitempty"`
	// MayLack lists the UUIDs of members that the same plan replaces. They may have failed already.
	MayLack []string `json:"may_lack,omitempty"`
	// Zeroed is true if all members read as zeros, so the array needs no initial sync.
	Zeroed bool `json:"zeroed,omitempty"`
}

// Joins returns the members that the step adds.
func (a ArrayArgs) Joins() []Partition {
	var list []Partition
	for _, m := range a.After.Members {
		if !a.Before.has(m.UUID) {
			list = append(list, m)
		}
	}
	return list
}

func (a Array) has(partition string) bool {
	for _, m := range a.Members {
		if m.UUID == partition {
			return true
		}
	}
	return false
}

// PVArgs are the arguments of steps on physical volumes.
type PVArgs struct {
	Group string `json:"group"`
	First bool   `json:"first,omitempty"` // this step creates the group
	Array Array  `json:"array"`
	// Bytes is the space that the array adds to the group.
	Bytes storage.Bytes `json:"usable_bytes"`
}

// VolumeArgs are the arguments of steps on the logical volume and its contents.
type VolumeArgs struct {
	Volume Volume        `json:"volume"`
	Bytes  storage.Bytes `json:"bytes"` // the size after the step
}

// AdoptArgs are the arguments of the step that adopts a stack.
type AdoptArgs struct {
	Stack Stack  `json:"stack"`
	Group string `json:"group"` // the volume group's previous name
	// Plan is the plan that was in progress, or nil. Verified is the number of its finished steps.
	Plan     *plan.Plan `json:"plan,omitempty"`
	Verified int        `json:"verified,omitempty"`
}
