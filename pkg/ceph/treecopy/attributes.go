package treecopy

import (
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph/libcephfs"
)

// attributes are those that every type of file has.
type attributes struct {
	stat     libcephfs.Stat
	extended map[string]string
}

func readAttributes(from libcephfs.Inode, stat libcephfs.Stat) (attributes, error) {
	a := attributes{stat, map[string]string{}}
	names, err := from.XattrNames()
	for _, name := range names {
		if err == nil && !strings.HasPrefix(name, "ceph.") { // those describe the source's place in the cluster
			a.extended[name], err = from.Xattr(name)
		}
	}
	return a, err
}

// apply sets the mode last, because an ACL changes it.
func (a attributes) apply(to libcephfs.Inode) error {
	for name, value := range a.extended {
		if err := to.SetXattr(name, value); err != nil {
			return fmt.Errorf("attribute %q: %w", name, err)
		}
	}
	return to.SetStat(a.stat)
}

// setLayout stores the data of the source's own pool in the target's own pool. Any other pool was an administrator's choice, and stays.
func (c *copier) setLayout(to libcephfs.Inode, attribute string, wanted libcephfs.Layout) error {
	if wanted.ObjectSize == 0 {
		return nil
	}
	if wanted.Pool == c.from.Root.Layout().Pool {
		wanted.Pool = c.to.Root.Layout().Pool
	}
	if wanted == to.Layout() {
		return nil
	}
	pool, err := c.to.Mount.PoolName(wanted.Pool)
	if err == nil { // the MDS takes the RADOS namespace from the inherited layout
		err = to.SetXattr(attribute, fmt.Sprintf("stripe_unit=%d stripe_count=%d object_size=%d pool=%s",
			wanted.StripeUnit, wanted.StripeCount, wanted.ObjectSize, pool))
	}
	if err != nil {
		return fmt.Errorf("layout: %w", err)
	}
	return nil
}

// copyQuota omits the root's limit of bytes, which is the volume's size.
func (d *directory) copyQuota() error {
	attribute := "ceph.quota"
	if d.parent == nil {
		attribute = "ceph.quota.max_files"
	}
	quota, err := d.from.Xattr(attribute)
	if err == nil && quota != "" && quota != "0" {
		err = d.to.SetXattr(attribute, quota)
	}
	if err != nil {
		return fmt.Errorf("quota: %w", err)
	}
	return nil
}
