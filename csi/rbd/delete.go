package rbd

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/luks"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// The image of a deleted volume is moved to the trash. If it still has snapshots, it is renamed instead, and is then called a tombstone.
// Both operations are fast. Later, Reap empties the trash, frees the tombstones' own data, and removes the tombstones that are no longer
// needed.

// Delete moves the image to the trash, or makes it a tombstone.
func (b *Backend) Delete(ctx context.Context, site clustermap.Site, r *record.Record) error {
	if r.Foreign != nil {
		return b.deleteForeign(ctx, site, r)
	}
	err := b.remove(ctx, site, r)
	if errors.Is(err, errNoPool) {
		return nil
	}
	if err != nil {
		return err
	}
	return deletionStartedError(dropOwnSnapshot(ctx, site, r))
}

func (b *Backend) remove(ctx context.Context, site clustermap.Site, r *record.Record) error {
	pool, err := poolOf(ctx, site, r)
	if err != nil {
		return err
	}
	images := site.Cluster.Images(pool, r.Context["radosNamespace"])
	err = removeFrom(ctx, images, r)
	if !errors.Is(err, fault.Precondition) {
		return explainMissingCaps(err, pool)
	}
	left, leaveErr := leaveLeftover(ctx, site, images, ceph.ImageRef{Pool: pool, Image: r.BackendName()}, r.Context["radosNamespace"])
	if leaveErr != nil || !left {
		return errors.Join(err, leaveErr)
	}
	return removeFrom(ctx, images, r)
}

func removeFrom(ctx context.Context, images ceph.Images, r *record.Record) error {
	name := r.BackendName()
	snapshots, err := images.Snapshots(ctx, name)
	grave := len(snapshots) > 0
	if err == nil && !grave {
		if grave, err = isRenameInterrupted(ctx, images, r); err != nil {
			return err
		}
	}
	switch {
	case errors.Is(err, fault.NotFound): // Remove clears a leftover name that no longer has an image
		err = images.Remove(ctx, name)
	case err != nil:
		return err
	case grave:
		err = renameToTombstone(ctx, images, r)
	default:
		err = images.Trash(ctx, name)
		if errors.Is(err, fault.Exhausted) { // in a full pool, the trash cannot get another entry
			err = images.Remove(ctx, name)
		}
	}
	switch {
	case errors.Is(err, fault.NotFound):
		return nil
	case errors.Is(err, fault.Busy):
		return fmt.Errorf("%w: %s", err, users(ctx, images, name))
	default:
		return err
	}
}

// isRenameInterrupted reports whether a rename to a tombstone was interrupted, which leaves the image with both names. Such an image must
// not move to the trash, even if its last snapshot is gone by now. The move would remove only one name, and the other would remain forever.
func isRenameInterrupted(ctx context.Context, images ceph.Images, r *record.Record) (bool, error) {
	_, err := images.Info(ctx, volumeid.TombstoneName(r.Incarnation))
	if errors.Is(err, fault.NotFound) {
		return false, nil
	}
	return err == nil, err
}

// renameToTombstone renames the image to a tombstone. Unlike a move to the trash, a rename ignores watchers, so this function checks for
// them. The tombstone's name contains the incarnation, so any other image with that name was not created by Holdfast.
func renameToTombstone(ctx context.Context, images ceph.Images, r *record.Record) error {
	if err := images.Unused(ctx, r.BackendName()); err != nil {
		return err
	}
	tombstone := volumeid.TombstoneName(r.Incarnation)
	err := images.Rename(ctx, r.BackendName(), tombstone)
	if errors.Is(err, fault.Exists) {
		return fault.New(fault.Precondition,
			"cannot rename the image to %s for deletion, because another image has that name: inspect both with `rbd info`, "+
				"and rename the other image: %v",
			tombstone, err)
	}
	return err
}

// users describes the clients that have the image open, for an error message.
func users(ctx context.Context, images ceph.Images, name string) string {
	watchers, err := images.Watchers(ctx, name)
	if err != nil || len(watchers) == 0 {
		return "a client had the image open a moment ago"
	}
	addresses := make([]string, len(watchers))
	for i, w := range watchers {
		addresses[i] = w.Address
	}
	return "in use by the client at " + strings.Join(addresses, ", ") + "; unmount the volume there"
}

// ownNamePattern matches the names of Holdfast's images and tombstones.
var ownNamePattern = regexp.MustCompile(`^hf-(gone-)?([0-9a-f]{32})$`)

// removals is the number of images that are freed concurrently. Freeing one at a time cannot keep up with callers that delete in
// parallel, and freeing four does not measurably slow down volume creation.
const removals = 4

// reapLease is the lease that is held while a pool's deleted images are freed.
const reapLease = "holdfast.reap"

// Reap frees deleted images in all pools that may contain images, because a clone in one pool can depend on a tombstone in another. It
// ignores the trash entries of other programs. Only one controller clears a pool at a time: librbd aborts the process if two controllers
// remove the same image.
func (b *Backend) Reap(
	ctx context.Context, site clustermap.Site, deleted func(context.Context, string) (bool, error),
) (more bool, err error) {
	pools, err := site.Cluster.Pools(ctx)
	if err != nil {
		return false, err
	}
	for again := true; again; {
		again, more = false, false
		for _, p := range pools {
			if !p.MayHoldImages() {
				continue
			}
			some, wait, poolErr := clearPool(ctx, site, p.Name, deleted)
			again, more, err = again || some, more || wait, errors.Join(err, poolErr)
		}
		if err != nil {
			return true, err
		}
	}
	return more, nil
}

// clearPool makes one pass over a pool's deleted images. It sets wait to true if an image is in use, or if another controller is clearing
// the pool.
func clearPool(
	ctx context.Context, site clustermap.Site, pool string, deleted func(context.Context, string) (bool, error),
) (some, wait bool, err error) {
	images := site.Cluster.Images(pool, site.Entry.RadosNamespace)
	work := record.Work{
		Objects: site.Cluster.Objects(pool, site.Entry.RadosNamespace), Object: ceph.ImageDirectory, Name: reapLease, Owner: "controller",
	}
	alone, err := record.Alone(ctx, site.Cluster, work, func(ctx context.Context) error {
		freed, open, trashErr := emptyTrash(ctx, images, deleted)
		buried, held, graveErr := clearTombstones(ctx, images)
		some, wait = freed || buried, open || held
		return errors.Join(trashErr, graveErr)
	})
	if !alone && (errors.Is(err, fault.NotFound) || errors.Is(err, fault.Denied)) {
		return false, false, nil // the pool never had an image, or this user has no access to it
	}
	return some, wait || !alone, err
}

// emptyTrash frees Holdfast's images in the trash. It sets wait to true if a client still has one of the images open.
func emptyTrash(
	ctx context.Context, images ceph.Images, deleted func(context.Context, string) (bool, error),
) (freed, wait bool, err error) {
	list, err := images.Trashed(ctx)
	if err != nil {
		return false, false, err
	}
	var some, open atomic.Bool
	var group errgroup.Group // one failure does not cancel the other removals: librbd cannot interrupt them
	group.SetLimit(removals)
	for _, t := range list {
		name := ownNamePattern.FindStringSubmatch(t.Name)
		if name == nil {
			continue
		}
		gone := name[1] != "" // a tombstone, which only Holdfast moves to the trash
		if !gone {
			if gone, err = deleted(ctx, name[2]); err != nil {
				return some.Load(), open.Load(), errors.Join(err, group.Wait())
			}
		}
		if !gone {
			continue
		}
		group.Go(func() error {
			switch err := free(ctx, images, t.ID, name[2]); {
			case err == nil, errors.Is(err, fault.NotFound):
				some.Store(true)
			case errors.Is(err, fault.Busy):
				open.Store(true)
			default:
				return err
			}
			return nil
		})
	}
	err = group.Wait()
	return some.Load(), open.Load(), err
}

// free removes an image from the trash. An image with snapshots is restored as a tombstone instead. That happens only if a controller that
// lost its lease took a snapshot while the image moved to the trash.
func free(ctx context.Context, images ceph.Images, id, incarnation string) error {
	err := images.RemoveTrashed(ctx, id)
	if errors.Is(err, fault.Precondition) {
		return images.Restore(ctx, id, volumeid.TombstoneName(incarnation))
	}
	return err
}

// clearTombstones shrinks tombstones, and moves them to the trash if they have no snapshots. It sets wait to true if a client has a
// tombstone open. If one tombstone fails, for example because an administrator added it to an RBD group, the others are still processed.
func clearTombstones(ctx context.Context, images ceph.Images) (moved, wait bool, err error) {
	names, err := images.List(ctx)
	if err != nil {
		return false, false, err
	}
	var failed error
	for _, name := range names {
		if match := ownNamePattern.FindStringSubmatch(name); match == nil || match[1] == "" {
			continue
		}
		switch gone, err := clearTombstone(ctx, images, name); {
		case ctx.Err() != nil:
			return moved, wait, ctx.Err()
		case errors.Is(err, fault.Busy):
			wait = true
		case err != nil && !errors.Is(err, fault.NotFound):
			failed = errors.Join(failed, err)
		default:
			moved = moved || gone
		}
	}
	return moved, wait, failed
}

func clearTombstone(ctx context.Context, images ceph.Images, name string) (gone bool, err error) {
	snapshots, err := images.Snapshots(ctx, name)
	if err != nil {
		return false, err
	}
	needed := len(snapshots)
	for _, s := range snapshots {
		if !s.Unneeded {
			continue
		}
		if err := images.RemoveSnapshot(ctx, name, s.Name); err != nil && !errors.Is(err, fault.NotFound) {
			return false, err
		}
		needed--
	}
	if needed == 0 {
		err := images.Trash(ctx, name)
		return err == nil, err
	}
	return false, freeTombstoneData(ctx, images, name)
}

// freeTombstoneData frees a tombstone's own data by shrinking the image to the size of a LUKS header. Since Ceph 18, librbd refuses to open
// an encrypted clone whose parent is smaller than that, although it reads only the parent's snapshot. Tombstones created by earlier
// versions of Holdfast may have size 0.
func freeTombstoneData(ctx context.Context, images ceph.Images, name string) error {
	info, err := images.Info(ctx, name)
	if err != nil || info.Size == luks.HeaderSize {
		return err
	}
	if info.Size > 0 {
		if err := images.Resize(ctx, name, 0); err != nil {
			return err
		}
	}
	return images.Resize(ctx, name, luks.HeaderSize)
}
