package disk

import (
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// reasons returns the reasons why the disk is not free, the most informative first. It is a pure function of the facts. Reasons that
// involve several disks are added by markDuplicateIDs.
func reasons(f facts, minSize storage.Bytes, fsid string) []storage.Reason {
	var all []storage.Reason
	add := func(code storage.ReasonCode, format string, args ...any) {
		all = append(all, storage.Reason{Code: code, Message: fmt.Sprintf(format, args...)})
	}
	if f.driver == "" {
		add(storage.ReasonKind, "%s", f.unsupportedReason)
	}
	if f.scsiType != "" && f.scsiType != "0" && f.scsiType != "14" {
		add(storage.ReasonKind, "it is a SCSI device of type %s, not a disk", f.scsiType)
	}
	for _, c := range f.Contents {
		code, text := describe(c, fsid)
		add(code, "%s", text)
	}
	if len(f.Mounts) > 0 {
		add(storage.ReasonMounted, "mounted at %s", strings.Join(f.Mounts, ", "))
	}
	if len(f.swaps) > 0 {
		add(storage.ReasonSwap, "swap in use: %s", strings.Join(f.swaps, ", "))
	}
	if len(f.heldBy) > 0 {
		add(storage.ReasonHeld, "used by %s", strings.Join(f.heldBy, ", "))
	}
	if used := partsOfCluster(f.parts, fsid); len(used) > 0 {
		add(storage.ReasonHeld, "OSDs of this cluster use %s", strings.Join(used, ", "))
	}
	if len(f.Slaves) > 0 && f.driver != "" && f.volume == "" && f.logical == nil {
		add(storage.ReasonKind, "it is a virtual device built on %s", strings.Join(f.Slaves, ", "))
	}
	if len(f.Partitions) > 0 {
		add(storage.ReasonPartitions, "%s", describePartitions(f))
	}
	return append(all, hardwareReasons(f, minSize)...)
}

// hardwareReasons returns the reasons that come from the properties of the disk itself.
func hardwareReasons(f facts, minSize storage.Bytes) []storage.Reason {
	var all []storage.Reason
	for _, r := range []struct {
		is   bool
		code storage.ReasonCode
		text string
	}{
		{f.hidden, storage.ReasonHidden, "it is one path of a multipath device"},
		{f.ReadOnly, storage.ReasonReadOnly, "it is read-only"},
		{f.Removable, storage.ReasonRemovable, "it is removable"},
		{f.zoned == "host-managed", storage.ReasonZoned, "it is a zoned device that does not support random writes"},
		{f.Size == 0 && f.driver != "", storage.ReasonSize, "it has no medium"},
		{f.Size > 0 && f.Size < minSize && f.driver != "" && f.volume == "", storage.ReasonSize, fmt.Sprintf("its size is %s: the minimum is %s",
			f.Size, minSize)},
		{f.ID == "" && f.driver != "", storage.ReasonNoIdentity, "it has neither a WWN nor a serial number, so it could not be identified later"},
		{f.busy != "", storage.ReasonBusy, f.busy},
	} {
		if r.is {
			all = append(all, storage.Reason{Code: r.code, Message: r.text})
		}
	}
	for _, text := range f.failedChecks {
		all = append(all, storage.Reason{Code: storage.ReasonUnknown, Message: "could not be checked: " + text})
	}
	return all
}

// describe returns the reason why a disk with the content c is not free.
func describe(c storage.Content, fsid string) (storage.ReasonCode, string) {
	text := c.Kind
	if c.Label != "" {
		text += fmt.Sprintf(" %q", c.Label)
	}
	if c.Detail != "" {
		text += " (" + c.Detail + ")"
	}
	switch {
	case c.OSD != nil && c.OSD.DBOf != "" && c.OSD.DBOf == fsid: // only the OSD's removal may wipe it
		return storage.ReasonHeld, "the DB of an OSD of this cluster"
	case c.OSD != nil:
		return storage.ReasonCeph, describeOSD(c, fsid)
	case c.Kind == signature.GPT || c.Kind == signature.DOS:
		return storage.ReasonTable, fmt.Sprintf("partition table %s: %s", c.Kind, c.Detail)
	case c.Kind == signature.Data:
		return storage.ReasonData, fmt.Sprintf("data of an unknown kind at byte %d", c.Offset)
	case c.Offset >= 1<<20:
		return storage.ReasonContent, fmt.Sprintf("%s at byte %d", text, c.Offset)
	default:
		return storage.ReasonContent, text
	}
}

func describeOSD(c storage.Content, fsid string) string {
	text := signature.DescribeOSD(*c.OSD)
	if c.Detail != "" {
		text += " (" + c.Detail + ")"
	}
	switch {
	case fsid != "" && c.OSD.FSID == fsid:
		return text + ", which is this cluster"
	case fsid != "" && c.OSD.FSID != "":
		return text + ", which is a different cluster"
	default:
		return text
	}
}

// describePartitions distinguishes real partitions from phantoms: the kernel can mistake BlueStore's label for an Atari or Acorn partition
// table.
func describePartitions(f facts) string {
	names := make([]string, len(f.Partitions))
	for i, p := range f.Partitions {
		names[i] = p.Name
	}
	list := strings.Join(names, ", ")
	table, blueStore := false, false
	for _, c := range f.Contents {
		table = table || c.Kind == signature.GPT || c.Kind == signature.DOS
		blueStore = blueStore || c.Kind == signature.BlueStore
	}
	switch {
	case table:
		return "it has partitions: " + list
	case blueStore:
		return fmt.Sprintf(
			"the kernel lists partitions (%s) that are not in any partition table: it mistook BlueStore's data for a partition table", list)
	default:
		return fmt.Sprintf("the kernel lists partitions (%s) that are not in any partition table", list)
	}
}
