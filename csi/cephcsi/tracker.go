package cephcsi

import (
	"context"
	"errors"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// trackerPrefix is the name prefix of the object in which ceph-csi counts the volumes backed by a snapshot. The snapshot's handle follows
// the prefix (ceph-csi: internal/cephfs/store/backingsnapshot.go). The object's omap has one key per volume and one key for the snapshot
// itself. The snapshot's key remains after the last volume is gone (ceph-csi: internal/util/reftracker/v1).
const trackerPrefix = "rt-backingsnapshot-"

// Showing returns the volumes that are backed by a CephFS snapshot. The handles parameter lists all of the snapshot's possible handles, one
// for each alias of the cluster. The error is fault.Precondition if the reference count cannot be interpreted.
func (j *Journal) Showing(ctx context.Context, pool int64, handles []string) ([]string, error) {
	var volumes []string
	for _, handle := range handles {
		keys, err := j.pairs(ctx, pool, trackerPrefix+handle, "")
		if errors.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if len(keys) == 0 {
			return nil, fault.New(fault.Precondition,
				"ceph-csi's object %s%s has no keys: cannot determine whether any volumes depend on the snapshot",
				trackerPrefix, handle)
		}
		for key := range keys {
			if !slices.Contains(handles, key) {
				volumes = append(volumes, key)
			}
		}
	}
	slices.Sort(volumes)
	return volumes, nil
}

// Forget removes the reference count of a deleted snapshot, if there is one.
func (j *Journal) Forget(ctx context.Context, pool int64, handles []string) error {
	name, ok := j.pools[pool]
	if !ok {
		return nil
	}
	for _, handle := range handles {
		err := j.cluster.Omaps(name, j.namespace).Remove(ctx, trackerPrefix+handle)
		if err != nil && !errors.Is(err, fault.NotFound) {
			return err
		}
	}
	return nil
}
