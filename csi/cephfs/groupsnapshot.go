package cephfs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
)

// The clients are quiesced for at most quiesceTimeout, plus quiescePerVolume for each volume.
const (
	quiesceTimeout   = 30 * time.Second
	quiescePerVolume = time.Second
)

// CanSnapshotTogether returns an error if the cluster cannot quiesce subvolumes.
func (b *Backend) CanSnapshotTogether(ctx context.Context, site clustermap.Site) error {
	list, err := site.Cluster.Filesystems(ctx)
	if err != nil || len(list) == 0 {
		return err
	}
	return site.Cluster.Subvolumes(list[0].Name, site.Entry.SubvolumeGroup).CanQuiesce(ctx)
}

// place identifies a subvolume group in a file system. One quiesce command covers the subvolumes of one place.
type place struct{ filesystem, group string }

// SnapshotTogether takes ordinary snapshots while no client can write to any of the volumes.
func (b *Backend) SnapshotTogether(ctx context.Context, site clustermap.Site, group *record.Record, members []*record.Record) (err error) {
	names, sources := map[place][]string{}, make([]snapshotSource, len(members))
	for i, r := range members { // do this before quiescing, because each manager command is slow
		if sources[i], err = locate(ctx, site, r); err != nil {
			return err
		}
		at := place{r.Context["fsName"], r.Group}
		names[at] = append(names[at], sources[i].name)
	}
	limit := quiesceTimeout + time.Duration(len(members))*quiescePerVolume
	var resume []func(context.Context) error
	for at, list := range names {
		subvolumes, set := site.Cluster.Subvolumes(at.filesystem, at.group), fmt.Sprintf("%s-%d", group.BackendName(), len(resume))
		resume = append(resume, func(ctx context.Context) error { return subvolumes.Resume(ctx, set) })
		if err := subvolumes.Quiesce(ctx, set, list, limit); err != nil {
			_ = releaseQuiesce(ctx, resume) // release this quiesce set too: the command may have succeeded although its response was lost
			return err
		}
	}
	for i, r := range members {
		if err := sources[i].take(ctx, r); err != nil {
			_ = releaseQuiesce(ctx, resume)
			return err
		}
	}
	return releaseQuiesce(ctx, resume)
}

// releaseQuiesce lets the clients write again, even if ctx is done. It returns fault.Aborted if the quiesce had already expired for some
// clients.
func releaseQuiesce(ctx context.Context, resume []func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), quiesceTimeout)
	defer cancel()
	var err error
	for _, fn := range resume {
		err = errors.Join(err, fn(ctx))
	}
	return err
}

// DeleteTogether removes the snapshots one by one. It returns fault.Busy if Ceph's manager is cloning a snapshot; the other snapshots may
// already be removed by then.
func (b *Backend) DeleteTogether(ctx context.Context, site clustermap.Site, _ *record.Record, members []*record.Record) error {
	var err error
	for _, r := range members {
		err = errors.Join(err, b.DeleteSnapshot(ctx, site, r))
	}
	return err
}
