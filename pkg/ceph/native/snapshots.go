package native

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"syscall"

	"github.com/ceph/go-ceph/rados"
	"github.com/ceph/go-ceph/rbd"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

func (i *images) CreateSnapshot(ctx context.Context, name, snapshot string) error {
	return i.open(ctx, "create snapshot "+snapshot+" of", name, false, func(image *rbd.Image) error {
		_, err := image.CreateSnapshot(snapshot)
		return err
	})
}

func (i *images) RemoveSnapshot(ctx context.Context, name, snapshot string) error {
	return i.open(ctx, "remove snapshot "+snapshot+" of", name, false, func(image *rbd.Image) error {
		err := image.GetSnapshot(snapshot).Remove()
		if !errors.Is(err, rbd.ErrNotFound) {
			return err
		}
		if finishErr := finishRemoval(image, snapshot); finishErr != nil {
			return finishErr
		}
		return err
	})
}

// finishRemoval frees snapshots whose removal was interrupted. It matches them by their former or their current name. librbd first moves a
// snapshot into the trash namespace, even without clones (src/librbd/operation/SnapshotRemoveRequest.cc), and nothing else removes it from
// that namespace.
func finishRemoval(image *rbd.Image, snapshot string) error {
	found, err := image.GetSnapshotNames()
	if err != nil {
		return err
	}
	for _, s := range found {
		if kind, err := image.GetSnapNamespaceType(s.Id); err != nil || kind != rbd.SnapNamespaceTypeTrash {
			continue
		}
		if was, err := image.GetSnapTrashNamespace(s.Id); err != nil || was != snapshot && s.Name != snapshot {
			continue
		}
		if err := image.RemoveSnapByID(s.Id); err != nil && !isRemovalDeferred(err) && !errors.Is(err, rbd.ErrNotFound) {
			return fmt.Errorf("finish its removal: %w", err)
		}
	}
	return nil
}

// isRemovalDeferred reports whether err means that a removed snapshot cannot be freed yet. EBUSY means that clones need the snapshot; it is
// freed with the last clone. EROFS means that a client has mapped the image exclusively, which librbd notices before it checks for clones.
// In that case, the snapshot is freed with the image.
func isRemovalDeferred(err error) bool {
	code := errno(err)
	return code == syscall.EBUSY || code == syscall.EROFS
}

func (i *images) Snapshots(ctx context.Context, name string) ([]ceph.ImageSnapshot, error) {
	var list []ceph.ImageSnapshot
	err := i.do(ctx, "list snapshots of", name, func(ioctx *rados.IOContext) error {
		image, err := rbd.OpenImageReadOnly(ioctx, name, rbd.NoSnapshot)
		if err != nil {
			return err
		}
		list, err = snapshotsOf(ioctx, image)
		return thenClose(image, err)
	})
	return list, err
}

func snapshotsOf(ioctx *rados.IOContext, image *rbd.Image) ([]ceph.ImageSnapshot, error) {
	found, err := image.GetSnapshotNames()
	if err != nil {
		return nil, err
	}
	var list []ceph.ImageSnapshot
	for _, s := range found {
		kind, err := image.GetSnapNamespaceType(s.Id)
		if err != nil {
			return nil, fmt.Errorf("get namespace of snapshot %s: %w", s.Name, err)
		}
		next := ceph.ImageSnapshot{Name: s.Name, ID: s.Id, Size: storage.Bytes(s.Size), Removed: kind == rbd.SnapNamespaceTypeTrash}
		if next.Removed {
			next.Unneeded = hasNoClones(ioctx, image, s.Id)
		}
		list = append(list, next)
	}
	return list, nil
}

// hasNoClones reports whether a snapshot has no clones. It returns false on any error. Removing the last clone normally frees a removed
// snapshot, but librbd ignores a failure in that step (src/librbd/image/DetachChildRequest.cc).
//
// The number of clones is the u32 at the end of the result of the class method snapshot_get (u64 snapshot -> cls::rbd::SnapshotInfo,
// version 1).
func hasNoClones(ioctx *rados.IOContext, image *rbd.Image, snapshot uint64) bool {
	id, err := image.GetId()
	if err != nil {
		return false
	}
	response, err := callHeader(ioctx, headerObject+id, "snapshot_get", binary.LittleEndian.AppendUint64(nil, snapshot))
	return err == nil && len(response) > 10 && response[0] == 1 && binary.LittleEndian.Uint32(response[len(response)-4:]) == 0
}

func (i *images) Clone(ctx context.Context, name string, from ceph.ImageSnapshotRef, spec ceph.ImageSpec) error {
	parent := &images{cluster: i.cluster, pool: from.Pool, namespace: from.Namespace}
	verb := fmt.Sprintf("clone snapshot %s of image %s to", from.Snapshot, parent.path(from.Image))
	return i.do(ctx, verb, name, func(to *rados.IOContext) error {
		options, err := imageOptions(spec)
		if err != nil {
			return err
		}
		defer options.Destroy()
		if err := options.SetUint64(rbd.ImageOptionCloneFormat, 2); err != nil {
			return fmt.Errorf("set image options: %w", err)
		}
		return i.cluster.withPool(from.Pool, from.Namespace, func(source *rados.IOContext) error {
			return cloneImage(source, from, to, name, options)
		})
	})
}

// parentOf returns the parent snapshot of a clone, or the zero value.
func parentOf(image *rbd.Image) (ceph.ImageSnapshotRef, error) {
	parent, err := image.GetParent()
	if errors.Is(err, rbd.ErrNotFound) {
		return ceph.ImageSnapshotRef{}, nil
	}
	if err != nil {
		return ceph.ImageSnapshotRef{}, fmt.Errorf("get parent: %w", err)
	}
	return ceph.ImageSnapshotRef{
		Pool: parent.Image.PoolName, Namespace: parent.Image.PoolNamespace, Image: parent.Image.ImageName,
		Snapshot: parent.Snap.SnapName,
	}, nil
}
