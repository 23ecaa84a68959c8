package cephfs

import (
	"context"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// attributeWork is the progress of CompleteCopy for one incarnation of a volume.
type attributeWork struct {
	incarnation string
	copy        ceph.AttributeCopy
}

// CompleteCopy adds what Ceph's clone lacks to a volume that was just created from a snapshot; see ceph.Subvolumes. The site must have
// a node's user. If ctx ends first, the next call continues. It returns the number of entries that cannot be copied exactly.
func (b *Backend) CompleteCopy(ctx context.Context, site clustermap.Site, r *record.Record) (inexact int, err error) {
	if r.Origin.Path == "" {
		return 0, fault.New(fault.Unsupported, "the snapshot's files cannot be read directly")
	}
	work := b.swapWork(r.Name, attributeWork{})
	if work.incarnation != r.Incarnation {
		work = attributeWork{r.Incarnation, subvolumes(site, r).CopyAttributes(r.Origin.Path, r.Context["subvolumePath"])}
	}
	if inexact, err = work.copy.Continue(ctx); err != nil && ctx.Err() != nil {
		b.swapWork(r.Name, work)
	}
	return inexact, err
}

// swapWork replaces a volume's unfinished work, and returns the earlier one. The zero value stands for none.
func (b *Backend) swapWork(volume string, work attributeWork) attributeWork {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.attributes == nil {
		b.attributes = map[string]attributeWork{}
	}
	earlier := b.attributes[volume]
	delete(b.attributes, volume)
	if work.copy != nil {
		b.attributes[volume] = work
	}
	return earlier
}
