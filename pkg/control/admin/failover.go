package admin

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// failoverPause is the time in which a restarted metadata server takes a rank, if it can.
const failoverPause = time.Minute

// RankFailover finds a metadata server for a rank that has lost both its own and the one that followed its journal, for example because
// they shared a node. Ceph gives a rank only to its own follower or to a plain standby. A follower that is failed restarts as a plain
// standby. The zero value is ready to use; calls must not overlap.
type RankFailover struct {
	last time.Time
}

// Run returns the names of the servers that it has failed.
func (r *RankFailover) Run(ctx context.Context, c commands.Conn, s Snapshot) (failed []string, err error) {
	_, hasFailedRank := s.Status.Health.Checks["FS_WITH_FAILED_MDS"]
	if s.Stale() || !hasFailedRank && !s.Status.HasSilentMDS() || time.Since(r.last) < failoverPause {
		return nil, nil
	}
	all, err := commands.FSDump(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("list the file systems: %w", err)
	}
	for _, fs := range all {
		followers := fs.FollowersOfServedRanks()
		if IsStopped(&fs) {
			continue
		}
		for _, name := range followers[:min(len(followers), fs.CountUnservedRanks())] {
			r.last = time.Now()
			if err := commands.MDSFail(ctx, c, name); err != nil {
				return failed, fmt.Errorf("restart mds.%s as a standby: %w", name, err)
			}
			failed = append(failed, name)
		}
	}
	return failed, nil
}
