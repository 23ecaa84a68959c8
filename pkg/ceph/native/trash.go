package native

import (
	"context"
	"errors"
	"syscall"

	"github.com/ceph/go-ceph/rados"
	"github.com/ceph/go-ceph/rbd"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

func (i *images) Rename(ctx context.Context, name, to string) error {
	return i.do(ctx, "rename", name, func(ioctx *rados.IOContext) error {
		err := withDirectoryEntry(ioctx, name, func() error { return rbd.GetImage(ioctx, name).Rename(to) })
		if errors.Is(err, rbd.ErrExist) {
			return finishRename(ioctx, name, to, err)
		}
		return err
	})
}

// Trash checks for watchers itself, because librbd 16.2 moves an image to the trash even if an idle client has it open. That client simply
// hands over the exclusive lock on request. If a client opens the image after the check, RemoveTrashed detects it, because librbd does
// check for watchers during removal.
func (i *images) Trash(ctx context.Context, name string) error {
	return i.do(ctx, "move to the trash", name, func(ioctx *rados.IOContext) error {
		image, err := rbd.OpenImageReadOnly(ioctx, name, rbd.NoSnapshot)
		switch {
		case errors.Is(err, rbd.ErrNotFound): // a half-created or half-removed image has no clients
		case err != nil:
			return err
		default:
			if err := thenClose(image, i.checkUnused(ctx, ioctx, image)); err != nil {
				return err
			}
		}
		return withDirectoryEntry(ioctx, name, func() error { return rbd.GetImage(ioctx, name).Trash(0) })
	})
}

func (i *images) Trashed(ctx context.Context) ([]ceph.TrashedImage, error) {
	var list []ceph.TrashedImage
	err := i.do(ctx, "list trashed", "", func(ioctx *rados.IOContext) error {
		found, err := rbd.GetTrashList(ioctx)
		for _, t := range found {
			list = append(list, ceph.TrashedImage{ID: t.Id, Name: t.Name, Since: t.DeletionTime})
		}
		return err
	})
	return list, err
}

// RemoveTrashed ignores the deferment time. Trash sets none, and the clock of the client that trashed the image may be ahead.
func (i *images) RemoveTrashed(ctx context.Context, id string) error {
	return i.do(ctx, "remove trashed", id, func(ioctx *rados.IOContext) error {
		err := rbd.TrashRemove(ioctx, id, true)
		switch errno(err) {
		case syscall.ENOTEMPTY:
			visible, lookErr := hasVisibleSnapshot(ioctx, id)
			if lookErr == nil && visible {
				return fault.New(fault.Precondition, "the image has snapshots: %v", err)
			}
			return errors.Join(err, lookErr)
		case syscall.EBUSY:
			if image, openErr := rbd.OpenImageByIdReadOnly(ioctx, id, rbd.NoSnapshot); openErr == nil &&
				thenClose(image, i.checkNoWatchers(ctx, ioctx, image)) == nil {
				return rbd.TrashRemove(ioctx, id, true)
			}
			return err
		default:
			return err
		}
	})
}

// hasVisibleSnapshot reports whether an image in the trash has a visible snapshot. librbd returns the same error for visible snapshots as
// for hidden snapshots that clones need.
func hasVisibleSnapshot(ioctx *rados.IOContext, id string) (visible bool, err error) {
	image, err := rbd.OpenImageByIdReadOnly(ioctx, id, rbd.NoSnapshot)
	if err != nil {
		return false, err
	}
	found, err := image.GetSnapshotNames()
	for _, s := range found {
		kind, kindErr := image.GetSnapNamespaceType(s.Id)
		visible = visible || kindErr == nil && kind == rbd.SnapNamespaceTypeUser
	}
	return visible, thenClose(image, err)
}

func (i *images) Restore(ctx context.Context, id, name string) error {
	return i.do(ctx, "restore trashed", id, func(ioctx *rados.IOContext) error {
		return rbd.TrashRestore(ioctx, id, name)
	})
}
