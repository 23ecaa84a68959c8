package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

const earlyReply = "mds_early_reply"

// TurnOffEarlyReplies makes the MDS journal a change before it confirms it, unless an administrator has chosen a value. It reports whether
// the replies are off.
func TurnOffEarlyReplies(ctx context.Context, c ceph.Cluster) (areOff bool, err error) {
	options, err := commands.ConfigDump(ctx, c)
	chosen := slices.DeleteFunc(options, func(o commands.Option) bool { return o.Name != earlyReply })
	if err == nil && len(chosen) == 0 {
		err = commands.ConfigSet(ctx, c, "mds", earlyReply, "false")
	}
	if err != nil {
		return false, fmt.Errorf("turn %s off: %w", earlyReply, err)
	}
	return !slices.ContainsFunc(chosen, func(o commands.Option) bool { return o.Value != "false" }), nil
}
