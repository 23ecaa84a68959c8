package rbd

import (
	"context"
	"errors"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Group snapshots are taken through an RBD group, which exists for as long as the snapshots do. The group has members only while the
// snapshots are being taken, because a member cannot join another group or be deleted.

// CanSnapshotTogether returns an error if librbd does not support the group operations.
func (b *Backend) CanSnapshotTogether(ctx context.Context, site clustermap.Site) error {
	return site.Cluster.ImageGroups(record.Pool, "").Supported(ctx)
}

// SnapshotTogether takes the snapshots while it holds the exclusive locks of all images.
func (b *Backend) SnapshotTogether(ctx context.Context, site clustermap.Site, group *record.Record, members []*record.Record) error {
	var images []ceph.ImageRef
	for _, r := range members {
		from, err := sourceOf(ctx, site, r)
		if err != nil {
			return err
		}
		if from.namespace != group.Context["radosNamespace"] {
			return fault.New(fault.Precondition,
				"the volumes are in different RADOS namespaces, %q and %q: all volumes of a group snapshot must be in the same namespace",
				group.Context["radosNamespace"], from.namespace)
		}
		if err := from.lockable(ctx); err != nil {
			return err
		}
		if _, err := checkSnapshotLimit(ctx, from.images, from.name, ""); err != nil {
			return err
		}
		if _, err := leaveLeftover(ctx, site, from.images, ceph.ImageRef{Pool: from.pool, Image: from.name}, from.namespace); err != nil {
			return err
		}
		images = append(images, ceph.ImageRef{Pool: from.pool, Image: from.name})
	}
	groups, err := groupsOf(ctx, site, group)
	if err != nil {
		return err
	}
	name, err := groups.Snapshot(ctx, group.BackendName(), images)
	if err != nil {
		return err
	}
	for _, r := range members {
		r.Origin.Snapshot = name
	}
	return nil
}

// lockable returns an error if the image lacks the exclusive-lock feature, because its clients cannot be paused without that feature.
func (s source) lockable(ctx context.Context) error {
	info, err := s.images.Info(ctx, s.name)
	if err == nil && !slices.Contains(info.Features, "exclusive-lock") {
		return fault.New(fault.Precondition, "image %s/%s lacks the exclusive-lock feature, which is needed to pause writes while the "+
			"snapshots are taken; unmount it and run `rbd feature enable %[1]s/%[2]s exclusive-lock`", shell.Quote(s.pool), shell.Quote(s.name))
	}
	return err
}

// leaveLeftover removes an image from one of Holdfast's RBD groups. The membership must be left over from an interrupted call: a running
// group snapshot would hold the volume's lease, but the caller holds that lease.
func leaveLeftover(
	ctx context.Context, site clustermap.Site, images ceph.Images, image ceph.ImageRef, namespace string,
) (left bool, err error) {
	at, err := images.Group(ctx, image.Image)
	if err != nil || !ownNamePattern.MatchString(at.Group) {
		return false, err
	}
	return true, site.Cluster.ImageGroups(at.Pool, namespace).Leave(ctx, at.Group, image)
}

// DeleteTogether removes the group with its snapshots.
func (b *Backend) DeleteTogether(ctx context.Context, site clustermap.Site, group *record.Record, _ []*record.Record) error {
	groups, err := groupsOf(ctx, site, group)
	if err == nil {
		err = groups.Remove(ctx, group.BackendName())
	}
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// groupsOf returns the RBD groups of the record's pool and namespace.
func groupsOf(ctx context.Context, site clustermap.Site, group *record.Record) (ceph.ImageGroups, error) {
	pool, err := poolOf(ctx, site, group)
	if err != nil {
		return nil, err
	}
	return site.Cluster.ImageGroups(pool, group.Context["radosNamespace"]), nil
}
