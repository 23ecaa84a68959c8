// Package snapdiff asks Ceph what was written to a volume between two of its snapshots. It changes nothing in the cluster, reads no data of
// the volume, and needs no key of an encrypted one.
package snapdiff

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/rbd"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/changes"
)

// Cluster is the access to one Ceph cluster.
type Cluster struct {
	// Records needs the caps of the CSI controller, and Data those of a node.
	Records, Data  ceph.Cluster
	RadosNamespace string // of the cluster map's entry
}

// Request names two snapshots of a volume by their CSI names.
type Request struct {
	Driver          storage.Driver
	Volume          string // the volume's ID
	Since, Snapshot string
	// Progress grows while the comparison runs. It may be nil.
	Progress *atomic.Int64
}

const (
	// maxRanges limits the memory of a result to 16 MiB.
	maxRanges = 1 << 20
	// timeout ends a comparison that hangs, so that the backup can read all files instead.
	timeout = 6 * time.Hour
)

// Compare returns the changes, with the name of the earlier snapshot. It refuses the snapshots of another volume.
func (c Cluster) Compare(ctx context.Context, r Request) (changes.Set, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if r.Progress == nil {
		r.Progress = &atomic.Int64{}
	}
	since, err := c.snapshot(ctx, r, r.Since)
	if errors.Is(err, fault.NotFound) {
		return changes.Set{}, fault.New(fault.NotFound, changes.Deleted)
	}
	if err != nil {
		return changes.Set{}, err
	}
	snapshot, err := c.snapshot(ctx, r, r.Snapshot)
	if err != nil {
		return changes.Set{}, err
	}
	if !volumeid.HasExactDiff(since.Context, snapshot.Context) {
		return changes.Set{}, fault.New(fault.Precondition, "a snapshot was taken without the feature exclusive-lock, which the volume gets "+
			"when it is next mounted")
	}
	set := changes.Set{Since: r.Since}
	if r.Driver == storage.CephFS {
		set.Root, set.Ranges, err = c.compareFiles(ctx, since, snapshot, r.Progress)
	} else {
		set.Ranges, err = c.compareBlocks(ctx, since, snapshot, r.Progress)
	}
	return set, err
}

func (c Cluster) snapshot(ctx context.Context, r Request, name string) (*record.Record, error) {
	objects := c.Records.Objects(record.Pool, record.Namespace(r.Driver, c.RadosNamespace)+record.SnapshotSuffix)
	found, err := record.NewStore(objects, "").Read(ctx, volumeid.Hash(r.Driver, record.KindSnapshot, name))
	switch {
	case err != nil:
		return nil, err
	case found.State != record.Ready:
		return nil, fault.New(fault.NotFound, "snapshot %s is %s", name, found.State)
	case found.Origin == nil || found.Origin.Handle != r.Volume:
		return nil, fault.New(fault.Invalid, "snapshot %s was not taken of this volume", name)
	}
	return found, nil
}

func (c Cluster) compareBlocks(ctx context.Context, since, snapshot *record.Record, progress *atomic.Int64) (r changes.Ranges, err error) {
	err = (&rbd.Backend{}).Changed(ctx, clustermap.Site{Cluster: c.Data}, since, snapshot, 0, func(e ceph.Extent) error {
		progress.Add(1)
		if r = r.Add(e.Offset, e.Offset+e.Length); len(r) > maxRanges { // a discarded extent counts too
			r = r.Limit(maxRanges / 2)
		}
		return nil
	})
	return r, err
}

func (c Cluster) compareFiles(
	ctx context.Context, since, snapshot *record.Record, progress *atomic.Int64,
) (root uint64, r changes.Ranges, err error) {
	if since.Origin.Path == "" || snapshot.Origin.Path == "" {
		return 0, nil, fault.New(fault.Unsupported, "the files of the snapshots cannot be listed")
	}
	group := c.Data.Subvolumes(snapshot.Context["fsName"], snapshot.Group)
	found, err := group.ChangedFiles(ctx, since.Origin.Path, snapshot.Origin.Path, progress)
	for _, inode := range found.Inodes {
		r = r.Add(inode, inode+1)
	}
	return found.Root, r.Limit(maxRanges), err
}

// IsFull reports whether a pool with a volume's data refuses writes. Deleting the volume's files then frees no space while a snapshot has
// them.
func IsFull(ctx context.Context, c ceph.Cluster, volumeContext, parameters map[string]string) (bool, error) {
	names := []string{volumeContext["pool"], parameters["dataPool"]}
	if name := volumeContext["fsName"]; name != "" {
		filesystems, err := c.Filesystems(ctx)
		if err != nil {
			return false, err
		}
		for _, f := range filesystems {
			if f.Name == name {
				names = append(names, f.DataPools...)
			}
		}
	}
	pools, err := c.Pools(ctx)
	return slices.ContainsFunc(pools, func(p ceph.PoolInfo) bool { return p.Full && slices.Contains(names, p.Name) }), err
}
