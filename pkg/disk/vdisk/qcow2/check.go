package qcow2

import (
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// Check reads both levels of tables, decompresses all compressed clusters, and returns at most limit findings. It ignores the refcounts,
// which do not affect the content.
func (d *Disk) Check(limit int) ([]string, error) {
	c := checker{Disk: d, found: blob.Findings{Limit: limit}, plain: make([]byte, d.cluster()), taken: map[int64]uint64{}}
	if d.MarkedCorrupt() {
		c.found.Add(fault.New(fault.Invalid, "QEMU has marked the image as corrupt: repair a copy of it with `qemu-img check -r all`"))
	}
	for number := int64(0); number < d.l1Size && !c.found.Done(); number++ {
		if d.tableOffset(number) == 0 {
			continue
		}
		if t, err := d.table(number); c.found.Add(err) && c.take(t.at) {
			c.checkTable(t)
		}
	}
	return c.found.List, c.found.Err
}

type checker struct {
	*Disk
	found blob.Findings
	plain []byte
	taken map[int64]uint64 // one bit for each cluster of the file
}

// take records that a cluster of the file is in use, and reports whether it was free.
func (c *checker) take(at int64) bool {
	word, bit := at>>c.clusterBits/64, uint64(1)<<(at>>c.clusterBits%64)
	if c.taken[word]&bit != 0 {
		return c.found.Add(fault.New(fault.Invalid, "two entries of the qcow2 tables point to the cluster at byte %d", at))
	}
	c.taken[word] |= bit
	return true
}

func (c *checker) checkTable(t table) {
	units := c.cluster() >> c.unitBits()
	for index := int64(0); index < c.cluster()/c.entrySize() && !c.found.Done(); index++ {
		stored := false
		for unit := index * units; unit < (index+1)*units; unit++ {
			m, err := c.lookup(t, unit)
			if !c.found.Add(err) {
				break
			}
			if m.packed > 0 {
				c.found.Add(c.decompress(m, c.plain))
				break
			}
			if m.kind == content.Data && !stored {
				stored = true
				c.take(m.at)
			}
		}
	}
}

// MissingBytes returns how many bytes of the disk lie in the file's last cluster, but past the end of the file. QEMU reads them as zeros.
func (d *Disk) MissingBytes() int64 {
	bits := d.unitBits()
	last := d.length >> bits << bits
	skip := map[int64]bool{0: true} // a damaged L1 table may point to one L2 table millions of times
	for number := int64(0); number < d.l1Size && last < d.length; number++ {
		if skip[d.tableOffset(number)] {
			continue
		}
		skip[d.tableOffset(number)] = true
		t, err := d.table(number) // Check reports damaged tables
		for unit := int64(0); err == nil && unit < d.covered()>>bits; unit++ {
			if m, err := d.lookup(t, unit); err == nil && m.kind == content.Data && m.packed == 0 && m.at == last {
				inDisk := min(1<<bits, d.size-number*d.covered()-unit<<bits)
				return max(0, last+inDisk-d.length)
			}
		}
	}
	return 0
}
