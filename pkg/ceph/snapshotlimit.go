package ceph

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// MaxSnapshotsOption limits the snapshots of a CephFS directory, and DefaultMaxSnapshots is Ceph's value.
const (
	MaxSnapshotsOption  = "mds_max_snaps_per_dir"
	DefaultMaxSnapshots = 100
)

// MaxSnapshots returns the value that the monitors' configuration gives MaxSnapshotsOption.
func MaxSnapshots(ctx context.Context, c Cluster) (int, error) {
	out, err := c.Mon(ctx, map[string]any{"prefix": "config get", "who": "mds", "key": MaxSnapshotsOption}, nil)
	if err != nil {
		return 0, fmt.Errorf("read %s: %w", MaxSnapshotsOption, err)
	}
	return strconv.Atoi(strings.Trim(string(out), "\" \n"))
}
