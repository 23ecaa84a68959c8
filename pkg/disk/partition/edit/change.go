package edit

import (
	"bytes"
	"fmt"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// change is an edit of a table: a list of writes that is checked as a whole before the first one is done, and verified afterwards.
type change struct {
	disk   Device
	writes []write
}

type write struct {
	at   int64
	data []byte
}

func (w write) end() int64 { return w.at + int64(len(w.data)) }

func (c *change) write(at int64, data []byte) { c.writes = append(c.writes, write{at, data}) }

// setSectors changes the length of entry n in the MBR or extended boot record at the byte offset record. The entry's end in cylinder, head
// and sector form is set to the value for "too large" (UEFI 2.10, section 5.2.1). The boot code, the disk signature and the other entries
// are not written.
func (c *change) setSectors(record int64, n int, sectors int64) {
	entry := record + atEntries + int64(n)*entrySize
	c.write(entry+atEndCHS, []byte{0xfe, 0xff, 0xff})
	c.write(entry+atSectors, le.AppendUint32(nil, uint32(sectors)))
}

// setStart is like setSectors, but changes the entry's first sector.
func (c *change) setStart(record int64, n int, sector int64) {
	entry := record + atEntries + int64(n)*entrySize
	for _, field := range []int64{atStartCHS, atEndCHS} {
		c.write(entry+field, []byte{0xfe, 0xff, 0xff})
	}
	c.write(entry+atStart, le.AppendUint32(nil, uint32(sector)))
}

// check rejects a change that would write into a partition. That can happen with a damaged table, or with an image that ends at the end of
// its last partition.
func (c *change) check(partitions []Partition) error {
	for _, w := range c.writes {
		for _, p := range partitions {
			if !p.Extended && p.Start > 0 && w.at < p.End() && w.end() > p.Start { // ISO images have a partition that starts at 0
				return fault.New(fault.Precondition, "the partition table needs bytes %d to %d, which belong to partition %d: "+
					"nothing was changed; make the disk larger, or repair the table", w.at, w.end(), p.Number)
			}
		}
	}
	return nil
}

// guardSize is the number of bytes before and after each write that are verified to be unchanged. Boot loaders are stored within that
// distance of a table.
const guardSize = 2 << 20

// expected returns the content that the areas around the writes must have afterwards.
func (c *change) expected(size int64) ([]write, error) {
	var areas []write
	for _, w := range c.writes {
		if n := len(areas); n > 0 && w.at >= areas[n-1].at && w.end() <= areas[n-1].end() {
			continue
		}
		from := max(0, w.at-guardSize)
		data, err := readBytes(c.disk, from, min(size, w.end()+guardSize)-from)
		if err != nil {
			return nil, err
		}
		areas = append(areas, write{from, data})
	}
	for _, area := range areas {
		for _, w := range c.writes {
			if from, to := max(w.at, area.at), min(w.end(), area.end()); from < to {
				copy(area.data[from-area.at:], w.data[from-w.at:to-w.at])
			}
		}
	}
	return areas, nil
}

// apply checks, writes and verifies the change. The partitions parameter lists the table's partitions after the change.
func (c *change) apply(size int64, partitions []Partition) error {
	if err := c.check(partitions); err != nil {
		return err
	}
	areas, err := c.expected(size)
	if err != nil {
		return err
	}
	for _, w := range c.writes {
		if _, err := c.disk.WriteAt(w.data, w.at); err != nil {
			return fmt.Errorf("write the partition table at byte %d: %w", w.at, err)
		}
	}
	for _, area := range areas {
		if err := compare(c.disk, area); err != nil {
			return err
		}
	}
	return nil
}

func compare(disk io.ReaderAt, want write) error {
	got, err := readBytes(disk, want.at, int64(len(want.data)))
	if err != nil || bytes.Equal(got, want.data) {
		return err
	}
	first := 0
	for got[first] == want.data[first] {
		first++
	}
	return fault.New(fault.Aborted, "after the partition table was written, byte %d of the disk does not have the expected value",
		want.at+int64(first))
}
