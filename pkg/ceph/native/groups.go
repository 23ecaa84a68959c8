package native

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/ceph/go-ceph/rados"
	"github.com/ceph/go-ceph/rbd"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// imageGroups implements ceph.ImageGroups on librbd.
type imageGroups struct {
	cluster         *cluster
	pool, namespace string
}

var _ ceph.ImageGroups = (*imageGroups)(nil)

// groupSnapshot is the name of the single snapshot that each of Holdfast's groups has.
const groupSnapshot = "together"

func (g *imageGroups) path(group string) string {
	return (&images{pool: g.pool, namespace: g.namespace}).path(group)
}

func (g *imageGroups) do(ctx context.Context, verb, group string, fn func(*rados.IOContext) error) error {
	return do(ctx, g.cluster, verb+" RBD group "+g.path(group), func() error { return g.cluster.withPool(g.pool, g.namespace, fn) })
}

// Supported checks whether librbd can clone from group snapshots. As a probe, it calls another librbd function of the same release on a
// nonexistent group. go-ceph reports whether librbd has that function.
func (g *imageGroups) Supported(ctx context.Context) error {
	err := g.do(ctx, "look up", groupSnapshot, func(ioctx *rados.IOContext) error {
		_, err := rbd.GroupSnapGetInfo(ioctx, groupSnapshot, groupSnapshot)
		return err
	})
	if errors.Is(err, rbd.ErrNotImplemented) {
		return fault.New(fault.Unsupported, "Ceph's client library is older than release 19, and cannot clone the snapshots of a group")
	}
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

func (g *imageGroups) Snapshot(ctx context.Context, group string, members []ceph.ImageRef) (name string, err error) {
	if err := g.Supported(ctx); err != nil {
		return "", err
	}
	err = g.do(ctx, "take snapshots of", group, func(ioctx *rados.IOContext) error {
		if err := rbd.GroupCreate(ioctx, group); err != nil {
			return fmt.Errorf("create the group: %w", err)
		}
		for _, m := range members {
			if err := g.join(ioctx, group, m); err != nil {
				return err
			}
		}
		if err := rbd.GroupSnapCreate(ioctx, group, groupSnapshot); err != nil {
			return fmt.Errorf("take the snapshots: %w", err)
		}
		info, err := rbd.GroupSnapGetInfo(ioctx, group, groupSnapshot)
		if err != nil {
			return fmt.Errorf("list the snapshots: %w", err)
		}
		name = info.SnapName
		for _, m := range members { // remove the images again: a member cannot be deleted or join another group
			if err := g.leave(ioctx, group, m); err != nil {
				return err
			}
		}
		return nil
	})
	return name, err
}

// join adds an image to the group. librbd returns EEXIST for an image that is in another group.
func (g *imageGroups) join(ioctx *rados.IOContext, group string, m ceph.ImageRef) error {
	return g.cluster.withPool(m.Pool, g.namespace, func(at *rados.IOContext) error {
		err := rbd.GroupImageAdd(ioctx, group, at, m.Image)
		if errno(err) == syscall.EEXIST {
			return fault.New(fault.Precondition,
				"image %s/%s belongs to another RBD group; remove it from that group with `rbd group image remove`: %v",
				m.Pool, m.Image, err)
		}
		if err != nil {
			return fmt.Errorf("add image %s/%s: %w", m.Pool, m.Image, err)
		}
		return nil
	})
}

func (g *imageGroups) leave(ioctx *rados.IOContext, group string, m ceph.ImageRef) error {
	err := g.cluster.withPool(m.Pool, g.namespace, func(at *rados.IOContext) error { return rbd.GroupImageRemove(ioctx, group, at, m.Image) })
	if err != nil && errno(err) != syscall.ENOENT {
		return fmt.Errorf("remove image %s/%s from the group: %w", m.Pool, m.Image, err)
	}
	return nil
}

func (g *imageGroups) Leave(ctx context.Context, group string, m ceph.ImageRef) error {
	return g.do(ctx, "leave", group, func(ioctx *rados.IOContext) error { return g.leave(ioctx, group, m) })
}

// Remove removes the snapshots first, because they are unreachable without their group.
func (g *imageGroups) Remove(ctx context.Context, group string) error {
	return g.do(ctx, "remove", group, func(ioctx *rados.IOContext) error {
		existing, err := rbd.GroupList(ioctx) // librbd silently succeeds for a group that does not exist
		if err != nil {
			return fmt.Errorf("list groups: %w", err)
		}
		if !slices.Contains(existing, group) {
			return fault.New(fault.NotFound, "the RBD group does not exist")
		}
		snapshots, err := rbd.GroupSnapList(ioctx, group)
		if err != nil {
			return fmt.Errorf("list its snapshots: %w", err)
		}
		for _, s := range snapshots {
			if err := rbd.GroupSnapRemove(ioctx, group, s.Name); err != nil && errno(err) != syscall.ENOENT {
				return fmt.Errorf("remove its snapshots: %w", err)
			}
		}
		return rbd.GroupRemove(ioctx, group)
	})
}

func (i *images) Group(ctx context.Context, name string) (ceph.GroupRef, error) {
	var at ceph.GroupRef
	err := i.open(ctx, "find the group of", name, true, func(image *rbd.Image) (err error) {
		at, err = i.groupOf(image)
		return err
	})
	return at, err
}

func (i *images) groupOf(image *rbd.Image) (ceph.GroupRef, error) {
	group, err := image.GetGroup()
	if err != nil {
		return ceph.GroupRef{}, fmt.Errorf("find its group: %w", err)
	}
	if group.Name == "" {
		return ceph.GroupRef{}, nil
	}
	pool, err := i.cluster.conn.GetPoolByID(group.PoolID)
	if err != nil {
		return ceph.GroupRef{}, fmt.Errorf("find the pool of its group %s: %w", group.Name, err)
	}
	return ceph.GroupRef{Pool: pool, Group: group.Name}, nil
}

// isGroupSnapshot reports whether a snapshot belongs to a group. librbd names those ".group.POOL_GROUP_SNAPSHOT" (src/librbd/api/Group.cc),
// and only finds them by ID.
func isGroupSnapshot(snapshot string) bool { return strings.HasPrefix(snapshot, ".group.") }

// snapshotID returns the ID of a group's snapshot, or rbd.ErrNotFound.
func snapshotID(image *rbd.Image, snapshot string) (uint64, error) {
	list, err := image.GetSnapshotNames()
	if err != nil {
		return 0, fmt.Errorf("list snapshots: %w", err)
	}
	for _, s := range list {
		if s.Name == snapshot {
			return s.Id, nil
		}
	}
	return 0, fmt.Errorf("snapshot %s: %w", snapshot, rbd.ErrNotFound)
}

// openSnapshot opens an image at a snapshot, which a group may have taken.
func openSnapshot(ioctx *rados.IOContext, name, snapshot string) (*rbd.Image, error) {
	if !isGroupSnapshot(snapshot) {
		return rbd.OpenImageReadOnly(ioctx, name, snapshot)
	}
	image, err := rbd.OpenImageReadOnly(ioctx, name, rbd.NoSnapshot)
	if err != nil {
		return nil, err
	}
	id, err := snapshotID(image, snapshot)
	if err == nil {
		err = image.SetSnapByID(id)
	}
	if err != nil {
		return nil, thenClose(image, err)
	}
	return image, nil
}

// cloneImage creates an image from a snapshot, which may belong to a group.
func cloneImage(source *rados.IOContext, from ceph.ImageSnapshotRef, to *rados.IOContext, name string, options *rbd.ImageOptions) error {
	if !isGroupSnapshot(from.Snapshot) {
		return rbd.CloneImage(source, from.Image, from.Snapshot, to, name, options)
	}
	parent, err := rbd.OpenImageReadOnly(source, from.Image, rbd.NoSnapshot)
	if err != nil {
		return err
	}
	id, err := snapshotID(parent, from.Snapshot)
	if err := thenClose(parent, err); err != nil {
		return err
	}
	return rbd.CloneImageByID(source, from.Image, id, to, name, options)
}
