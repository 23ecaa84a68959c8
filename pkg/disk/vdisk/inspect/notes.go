package inspect

import (
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition/edit"
)

// servicePartitions are the types that hold no user data, by MBR code or GPT UUID (sfdisk --list-types).
var servicePartitions = map[string]string{
	windowsRecoveryMBR: "a recovery partition", windowsRecoveryGPT: "a recovery partition",
	"426F6F74-0000-11AA-AA11-00306543ECAC": "a recovery partition", "52637672-7900-11AA-AA11-00306543ECAC": "a recovery partition", // Apple
	"ef": "the EFI system partition", "C12A7328-F81F-11D2-BA4B-00A0C93EC93B": "the EFI system partition",
	"82": "a swap partition", "0657FD6D-A4AB-43C4-84E5-0933C84B4F4F": "a swap partition",
	"21686148-6449-6E6F-744E-656564454649": "a partition for the boot loader",
	"E3C9E316-0B5C-4DB8-817D-F92DF00215AE": "a reserved partition",
	"6A945A3B-1DD2-11B2-99A6-080020736631": "a reserved partition", // ZFS
}

// The types of the partition that holds the Windows Recovery Environment.
const (
	windowsRecoveryMBR = "27"
	windowsRecoveryGPT = "DE94BBA4-06D1-4D40-A16A-BFD50179D6AC"
)

// IsWindowsRecovery reports whether the partition has the type of Windows' recovery partition.
func (p Part) IsWindowsRecovery() bool {
	return p.Type == windowsRecoveryMBR || p.Type == windowsRecoveryGPT
}

// slack is the maximum number of bytes that alignment and the backup GPT leave free at the end of a disk.
const slack = 2 << 20

// Unused returns the unpartitioned bytes at the end of the disk, ignoring alignment gaps.
func (l *Layout) Unused() int64 {
	last, err := l.Find(0)
	if err != nil || l.Table.DiskSize-last.End() <= slack {
		return 0
	}
	return l.Table.DiskSize - last.End()
}

// Notes returns warnings for the user about the layout after a partition has grown.
func (l *Layout) Notes(grown Part) (notes []string) {
	if role := servicePartitions[grown.Type]; role != "" {
		note := fmt.Sprintf("the new space goes to partition %d, which is %s", grown.Number, role)
		if meant, ok := l.largestData(); ok {
			note += fmt.Sprintf("; you probably meant partition %[1]d: use --grow-partition %[1]d", meant.Number)
		}
		notes = append(notes, note)
	}
	if unused := storage.Bytes(l.Unused()); unused > 0 {
		next := slices.IndexFunc(l.Parts, func(p Part) bool { return !p.Extended && p.Start >= grown.End() })
		reason := "an MBR partition table cannot address that space"
		if next >= 0 && l.Table.DiskSize-l.Table.Usable <= slack {
			reason = fmt.Sprintf("partition %d can only grow up to the start of partition %d", grown.Number, l.Parts[next].Number)
		} else if l.Table.Kind == edit.GPT {
			reason = "the GPT reserves that space"
		}
		notes = append(notes, fmt.Sprintf("%s at the end of the disk stay unused: %s", unused, reason))
	}
	if l.Table.SectorSize > 512 {
		notes = append(notes, fmt.Sprintf("the partition table uses sectors of %d bytes: attach the disk with this logical sector size",
			l.Table.SectorSize))
	}
	return notes
}

func (l *Layout) largestData() (largest Part, found bool) {
	for _, p := range l.Parts {
		if !p.Extended && servicePartitions[p.Type] == "" && p.Size > largest.Size {
			largest, found = p, true
		}
	}
	return largest, found
}
