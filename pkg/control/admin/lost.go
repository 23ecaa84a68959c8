package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks one-machine members kubernetes

// CountLostVolumes returns how many volumes and snapshots the CSI controllers have listed as having no data. It waits for OSDs.
func CountLostVolumes(ctx context.Context, c ceph.Cluster) (n int, err error) {
	notes := c.Notes(config.PoolRecords, config.NamespaceLost)
	names, err := notes.List(ctx)
	if IsMissingRecord(ctx, c, err) {
		return 0, nil
	}
	for _, name := range names {
		var entries []json.RawMessage
		data, failed := notes.Read(ctx, name)
		if failed == nil {
			failed = json.Unmarshal(data, &entries)
		}
		n += len(entries)
		if !errors.Is(failed, fault.NotFound) {
			err = errors.Join(err, failed)
		}
	}
	if err != nil {
		return n, fmt.Errorf("read the list of lost volumes: %w", err)
	}
	return n, nil
}

// IsMissingRecord reports whether a read has failed because its object does not exist, or because the cluster has no pool for records yet.
func IsMissingRecord(ctx context.Context, c ceph.Cluster, err error) bool {
	if !errors.Is(err, fault.Precondition) {
		return errors.Is(err, fault.NotFound)
	}
	pools, err := c.Pools(ctx)
	return err == nil && !slices.ContainsFunc(pools, func(p ceph.PoolInfo) bool { return p.Name == config.PoolRecords })
}

// LostVolumeChecks reports volumes and snapshots whose data is missing. The action is the command that names them.
func LostVolumeChecks(n int, action string) []health.Check {
	if n <= 0 {
		return nil
	}
	return []health.Check{{
		Code: string(codes.VolumeLost), Severity: health.Err, Action: action, Count: n,
		Message: fmt.Sprintf("volumes or snapshots were removed outside of Holdfast, and their data is missing: the last search found %d", n),
	}}
}
