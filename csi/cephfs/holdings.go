package cephfs

import (
	"context"
	"errors"
	"regexp"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// maxManagerCalls limits the concurrent manager commands during an orphan search, so that the search does not starve CSI calls.
const maxManagerCalls = 4

// ownNamePattern matches the names of Holdfast's subvolumes and snapshots.
var ownNamePattern = regexp.MustCompile(`^hf-([0-9a-f]{32})$`)

// Holdings lists the subvolumes and snapshots whose names follow Holdfast's naming scheme. In every file system, it searches the subvolume
// group that the cluster map names.
func (b *Backend) Holdings(ctx context.Context, site clustermap.Site) (record.Holdings, error) {
	var found record.Holdings
	filesystems, err := site.Cluster.Filesystems(ctx)
	if err != nil {
		return found, err
	}
	for _, fs := range filesystems {
		at := record.Location{ID: fs.ID, Name: fs.Name, Inner: site.Entry.SubvolumeGroup}
		list, err := holdingsIn(ctx, site.Cluster.Subvolumes(fs.Name, at.Inner), at)
		if errors.Is(err, fault.Denied) {
			found.Refused = append(found.Refused, "file system "+fs.Name)
			continue
		}
		if err != nil && !errors.Is(err, fault.NotFound) { // NotFound: the group does not exist yet
			return found, err
		}
		found.List, found.Locations = append(found.List, list...), append(found.Locations, at)
	}
	return found, nil
}

func holdingsIn(ctx context.Context, subvolumes ceph.Subvolumes, at record.Location) ([]record.Holding, error) {
	names, err := subvolumes.List(ctx)
	if err != nil {
		return nil, err
	}
	var mutex sync.Mutex
	var found []record.Holding
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxManagerCalls)
	for _, name := range names {
		match := ownNamePattern.FindStringSubmatch(name)
		if match == nil {
			continue
		}
		group.Go(func() error {
			snapshots, err := subvolumes.Snapshots(ctx, name)
			if err != nil && !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Aborted) && !errors.Is(err, fault.Unavailable) &&
				!errors.Is(err, fault.Precondition) {
				return err
			}
			mutex.Lock()
			defer mutex.Unlock()
			found = append(found, record.Holding{Kind: record.HoldingVolume, Name: name, Incarnation: match[1], Location: at})
			for _, s := range snapshots {
				if m := ownNamePattern.FindStringSubmatch(s); m != nil {
					found = append(found, record.Holding{Kind: record.HoldingSnapshot, Name: s, Incarnation: m[1], Of: name, Location: at})
				}
			}
			return nil
		})
	}
	err = group.Wait()
	return found, err
}

// Look fills in the details of h. It does not find the subvolume's clients, because Ceph lists them only to a user with unrestricted caps.
// The nodes' notes (see package fence) contain that information.
func (b *Backend) Look(ctx context.Context, site clustermap.Site, h *record.Holding) error {
	name := h.Name
	if h.Kind == record.HoldingSnapshot {
		name = h.Of
	}
	h.Looked = true
	group := site.Cluster.Subvolumes(h.Location.Name, h.Location.Inner)
	info, err := group.Info(ctx, name)
	if err == nil && h.Kind == record.HoldingVolume {
		h.Size = info.Used
		h.Kept, err = group.IsRetired(ctx, name)
	}
	if h.Gone = errors.Is(err, fault.NotFound); h.Gone {
		return nil
	}
	return err
}

// Discard removes h in the same way as a normal deletion would.
func (b *Backend) Discard(ctx context.Context, site clustermap.Site, h record.Holding) error {
	subvolumes := site.Cluster.Subvolumes(h.Location.Name, h.Location.Inner)
	var err error
	if h.Kind == record.HoldingSnapshot {
		err = subvolumes.RemoveSnapshot(ctx, h.Of, h.Name)
	} else {
		err = removeOrRetire(ctx, subvolumes, h.Name)
	}
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// Rewrap always fails, because CephFS volumes are not encrypted.
func (b *Backend) Rewrap(_ context.Context, _ clustermap.Site, r *record.Record) error {
	return fault.New(fault.Precondition, "%s %q is not encrypted", r.Kind, r.Name)
}

// Allocated returns the size of the subvolume's files.
func (b *Backend) Allocated(ctx context.Context, site clustermap.Site, r *record.Record) (storage.Bytes, error) {
	info, err := subvolumes(site, r).Info(ctx, r.BackendName())
	return info.Used, err
}

// Sparsify is not supported: CephFS frees the space of a file when the file is deleted.
func (b *Backend) Sparsify(_ context.Context, _ clustermap.Site, r *record.Record) error {
	return fault.New(fault.Unsupported,
		"volume %q is on CephFS, which frees the space of files as they are deleted: there is nothing to reclaim", r.Name)
}
