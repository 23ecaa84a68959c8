package vdisktest

import (
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// Walk reads the start of each of a disk's first hundred spans, to find inputs that crash or hang a reader.
func Walk(d content.Disk) {
	buffer := make([]byte, 8<<10)
	count := 0
	_ = content.Each(d, func(s content.Span) error {
		if count++; count > 100 {
			return errors.New("enough")
		}
		_, err := d.ReadAt(buffer[:min(s.Length, int64(len(buffer)))], s.Offset)
		return err
	})
}
