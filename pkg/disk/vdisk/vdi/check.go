package vdi

import "fmt"

// Check validates the image's structure and returns at most limit findings, each with the offset of the field. The findings in `damage` may
// affect the content. The findings in `counts` are only wrong counters.
func (i *Image) Check(limit int) (damage, counts []string) {
	c := checker{Image: i, limit: limit, taken: make([]uint64, (i.length-min(i.length, int64(i.DataOffset)))/int64(i.BlockSize)/64+1)}
	var used, above uint32
	for n, entry := range i.blocks {
		if entry >= firstSpecialEntry {
			continue
		}
		used++
		if entry >= i.Allocated {
			above++
		}
		c.entry(n, entry)
	}
	if above > 0 || used != i.Allocated {
		counts = append(counts, fmt.Sprintf("the VDI header (byte %#x) lists %d allocated blocks, but the block map has %d entries in use, and "+
			"%d of them point beyond the allocated blocks",
			atAllocated, i.Allocated, used, above))
	}
	return c.found, counts
}

type checker struct {
	*Image
	limit int
	found []string
	taken []uint64 // one bit per block of the file
}

func (c *checker) report(format string, args ...any) {
	if len(c.found) < c.limit {
		c.found = append(c.found, fmt.Sprintf(format, args...))
	}
}

func (c *checker) entry(n int, entry uint32) {
	at := int64(c.MapOffset) + 4*int64(n)
	size := min(int64(c.BlockSize), c.Size()-int64(n)*int64(c.BlockSize))
	if end := c.blockAt(entry) + size; end > c.length {
		c.report("the VDI block map at byte %d: block %d points to file block %d, which ends at byte %d, but the file has only %d bytes",
			at, n, entry, end, c.length)
		return
	}
	if c.taken[entry/64]&(1<<(entry%64)) != 0 {
		c.report("the VDI block map at byte %d: block %d points to file block %d, which is already used by another block", at, n, entry)
	}
	c.taken[entry/64] |= 1 << (entry % 64)
}
