//go:build linux

package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks one-machine members kubernetes

// OutdatedMountCheck reports mounts whose helper process has the unsafe settings of an earlier version. It is a note, because an upgrade
// always leaves such mounts, and only their users can end them.
func OutdatedMountCheck(mounts, action string) health.Check {
	return health.Check{
		Code: string(codes.VolumeOutdated), Severity: health.Info, Action: action,
		Message: fmt.Sprintf("%s: attached in user space with the settings of an earlier version, with which ceph-fuse can return old data, "+
			"and an outage of two minutes causes I/O errors; %s", mounts, action),
	}
}

// NodesWithOutdatedMounts returns the sorted names of the nodes whose notes list such a mount. It reads every note, and waits for OSDs.
func NodesWithOutdatedMounts(ctx context.Context, c ceph.Cluster) (nodes []string, err error) {
	notes, err := fence.Notes(c, "").List(ctx, "")
	if IsMissingRecord(ctx, c, err) && len(notes) == 0 {
		return nil, nil
	}
	for _, stored := range notes {
		n := stored.Value
		isOutdated := func(client fence.Client) bool { return attach.IsOutdated(client.Mounter, n.Current) }
		if n.Fenced == nil && n.Attaching == "" && slices.ContainsFunc(n.Clients, isOutdated) {
			nodes = append(nodes, strings.TrimPrefix(string(n.Node), fence.NodePrefix))
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes), err
}
