package sfdisk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

const (
	bootCodeSize = 440              // the boot code's size in sector 0
	maxGapSize   = 16 * storage.MiB // how much of the gap before the first partition is compared
)

// editAndVerify runs an edit of a disk's table, and checks that it has changed only the partitions for which edited returns true. The other
// entries, the boot code and the gap before the first partition must be unchanged. Boot loaders and a stack's description are stored in
// that gap. The content of partitions cannot be compared, because they may be in use.
func (t Tool) editAndVerify(ctx context.Context, disk string, edited func(Partition) bool, edit func() error) error {
	file, err := os.Open(disk)
	if err != nil {
		return err
	}
	defer file.Close()
	before, err := t.Read(ctx, disk)
	if err != nil {
		return err
	}
	gap, err := ReadGap(file)
	if err != nil && !errors.Is(err, fault.NotFound) { // only the backup table is intact, so the gap is unknown
		return err
	}
	gap.To = max(gap.From, min(gap.To, gap.From+maxGapSize))
	old, err := readBootCodeAndGap(file, gap)
	if err != nil {
		return err
	}
	if err := edit(); err != nil {
		return err
	}
	after, err := t.Read(ctx, disk)
	if err != nil {
		return err
	}
	for _, p := range after.Partitions { // a new partition may have taken a part of the gap
		gap.To = max(gap.From, min(gap.To, p.Start))
	}
	now, err := readBootCodeAndGap(file, gap)
	switch {
	case err != nil:
		return err
	case !bytes.HasPrefix(old, now):
		return fault.New(fault.Aborted,
			"editing the partition table unexpectedly changed the boot code of disk %s, or the bytes %d to %d before its first partition",
			disk, gap.From, gap.To)
	case after.GUID != before.GUID || !slices.Equal(slices.DeleteFunc(after.Partitions, edited), slices.DeleteFunc(before.Partitions, edited)):
		return fault.New(fault.Aborted, "the edit unexpectedly changed other entries in the partition table of %s", disk)
	}
	return nil
}

// readBootCodeAndGap returns the boot code, followed by the gap.
func readBootCodeAndGap(disk io.ReaderAt, gap Gap) ([]byte, error) {
	data, err := io.ReadAll(io.MultiReader(
		io.NewSectionReader(disk, 0, bootCodeSize), io.NewSectionReader(disk, int64(gap.From), int64(gap.To-gap.From))))
	if err != nil {
		return nil, fmt.Errorf("read the start of the disk: %w", err)
	}
	return data, nil
}
