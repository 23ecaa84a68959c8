package disk

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// Inside lists the contents of a partition.
type Inside struct {
	storage.Partition

	// Contents is ordered outermost first: an array, the volume group on it, its volumes, and their file systems.
	Contents []storage.Content
}

// String describes the partition, such as `sdb3 (3.9 TB): md "nas:2", lvm2 "vg1", volume "data", btrfs "photos" with 2.1 TB of data`.
func (i Inside) String() string {
	words := make([]string, 0, len(i.Contents))
	for _, c := range i.Contents {
		word := c.Kind
		if c.Label != "" {
			word += fmt.Sprintf(" %q", c.Label)
		}
		if c.OSD != nil {
			word = signature.DescribeOSD(*c.OSD)
		}
		if c.Used > 0 {
			word += fmt.Sprintf(" with %s of data", c.Used.Decimal())
		}
		words = append(words, word)
	}
	if len(words) == 0 {
		words = []string{"nothing"}
	}
	return fmt.Sprintf("%s (%s): %s", i.Name, i.Size.Decimal(), strings.Join(words, ", "))
}

// Inside inspects the partitions of a disk, so that a user can decide whether they are still needed.
func (s *Scanner) Inside(ctx context.Context, d storage.Disk) ([]Inside, error) {
	if len(d.Partitions) == 0 {
		return nil, nil
	}
	file, err := s.openDirect(&facts{Disk: d})
	if err != nil {
		return nil, fmt.Errorf("inspect the partitions of disk %s: %w", d.ID, err)
	}
	defer file.Close()
	reader := &directReader{file: file, size: int64(d.Size)}
	var list []Inside
	for _, p := range d.Partitions {
		if ctx.Err() != nil {
			return list, ctx.Err()
		}
		part := io.NewSectionReader(reader, int64(p.Start), int64(p.Size))
		list = append(list, Inside{p, signature.Inside(part, int64(p.Size))})
	}
	return list, nil
}
