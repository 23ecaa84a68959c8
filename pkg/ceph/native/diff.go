package native

import (
	"context"

	"github.com/ceph/go-ceph/rbd"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Diff runs librbd's iteration in a separate goroutine and calls fn in the caller's goroutine, so that fn is never called after Diff has
// returned.
func (i *images) Diff(ctx context.Context, name, since, snapshot string, from, to uint64, fn func(ceph.Extent) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	batches := make(chan []ceph.Extent)
	done := make(chan error, 1)
	go func() {
		done <- i.openAt(ctx, "compare snapshots of", name, snapshot, func(image *rbd.Image) error {
			return compare(ctx, image, since, from, to, batches)
		})
	}()
	for {
		select {
		case batch := <-batches:
			for _, extent := range batch {
				if err := fn(extent); err != nil {
					cancel()
					<-done //nolint:errcheck // the error only reports the cancellation
					return err
				}
			}
		case err := <-done:
			return err
		}
	}
}

// batchSize is the number of extents that are passed to the caller at once.
const batchSize = 256

// compare sends the extents that changed between the given earlier snapshot and the snapshot at which the image is open. It works in two
// passes, because the fast-diff feature only handles whole objects. The first pass finds the changed objects, and needs no reads if the
// image has an object map. The second pass finds the changed parts of those objects.
func compare(ctx context.Context, image *rbd.Image, since string, from, to uint64, batches chan<- []ceph.Extent) error {
	size, err := image.GetSize()
	if err != nil {
		return err
	}
	if to == 0 || to > size {
		to = size
	}
	if from >= to {
		return nil
	}
	changed := &extents{}
	if err := changed.iterate(ctx, image, since, from, to, rbd.EnableWholeObject); err != nil {
		return err
	}
	exact := &extents{send: func(batch []ceph.Extent) bool {
		select {
		case batches <- batch:
			return true
		case <-ctx.Done():
			return false
		}
	}}
	for _, e := range changed.joined() {
		if err := exact.iterate(ctx, image, since, e.Offset, e.Offset+e.Length, rbd.DisableWholeObject); err != nil {
			return err
		}
	}
	exact.flush()
	return ctx.Err()
}

// extents collects extents in order and merges adjacent ones. If the send field is set, the extents are passed on to it.
type extents struct {
	list []ceph.Extent
	send func([]ceph.Extent) bool
}

func (x *extents) iterate(ctx context.Context, image *rbd.Image, since string, from, to uint64, whole rbd.DiffWholeObject) error {
	config := rbd.DiffIterateConfig{
		SnapName: since, Offset: from, Length: to - from, IncludeParent: rbd.IncludeParent, WholeObject: whole,
		Callback: func(offset, length uint64, exists int, _ any) int {
			if !x.add(ceph.Extent{Offset: offset, Length: length, Zero: exists == 0}) {
				return aborted
			}
			return interruptible(ctx)
		},
	}
	err := iterate(image, config)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// iterate is like DiffIterate, but can also start from a snapshot that belongs to a group.
func iterate(image *rbd.Image, config rbd.DiffIterateConfig) error {
	if !isGroupSnapshot(config.SnapName) {
		return image.DiffIterate(config)
	}
	id, err := snapshotID(image, config.SnapName)
	if err != nil {
		return err
	}
	return image.DiffIterateByID(rbd.DiffIterateByIDConfig{
		FromSnapID: id, Offset: config.Offset, Length: config.Length, IncludeParent: config.IncludeParent, WholeObject: config.WholeObject,
		Callback: config.Callback,
	})
}

func (x *extents) add(e ceph.Extent) bool {
	if last := len(x.list) - 1; last >= 0 {
		if l := &x.list[last]; l.Zero == e.Zero && l.Offset+l.Length == e.Offset {
			l.Length += e.Length
			return true
		}
	}
	ok := true
	if x.send != nil && len(x.list) >= batchSize {
		ok = x.flush()
	}
	x.list = append(x.list, e)
	return ok
}

func (x *extents) flush() bool {
	batch := x.list
	x.list = nil
	return len(batch) == 0 || x.send == nil || x.send(batch)
}

// joined returns the changed ranges, with adjacent ones merged.
func (x *extents) joined() []ceph.Extent {
	var list []ceph.Extent
	for _, e := range x.list {
		if last := len(list) - 1; last >= 0 && list[last].Offset+list[last].Length == e.Offset {
			list[last].Length += e.Length
			continue
		}
		list = append(list, e)
	}
	return list
}
