package rebalance

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
)

// fullnessChecks lists the warnings that block data movement, in addition to errors.
var fullnessChecks = []string{"OSD_NEARFULL", "OSD_BACKFILLFULL", "OSD_FULL", "POOL_NEARFULL", "POOL_BACKFILLFULL"}

// relevantCheckPrefixes lists the name prefixes of health checks about data, space and OSDs. Ceph also reports other problems as errors,
// such as old key types or a failed manager module. Those must not block data movement.
var relevantCheckPrefixes = []string{
	"BLUEFS_", "BLUESTORE_", "DEVICE_", "MDS_DAMAGE", "MON_DISK_", "OBJECT_", "OSD_", "PG_", "POOL_", "SLOW_OPS",
}

// Trouble returns why no further wave may start, or "". The possible reasons are a health error about data, space or OSDs, a nearly full
// OSD, too many missing copies, or a new manager that cannot count them yet. The last argument is the fraction of all copies that may be
// missing. Copies that a wave is moving do not count as missing, because Ceph reports them as misplaced, not degraded. Muted checks (`ceph
// health mute`) are ignored, because running a plan may be the way to free space in a nearly full cluster. Missing copies are ignored if a
// plan may be needed to restore them.
func Trouble(ctx context.Context, c commands.Conn, degraded float64) (string, error) {
	now, err := ceph.LookAtPGs(ctx, c)
	if err != nil {
		return "", err
	}
	return trouble(ctx, c, now, degraded, false)
}

// trouble is like Trouble, but takes a PG summary that was already fetched.
func trouble(ctx context.Context, c commands.Conn, now ceph.PGs, degraded float64, addsSpace bool) (string, error) {
	data, err := c.Mon(ctx, map[string]any{"prefix": "health"}, nil)
	if err != nil {
		return "", err
	}
	var health struct {
		Checks map[string]struct {
			Severity string `json:"severity"`
			Muted    bool   `json:"muted"`
		} `json:"checks"`
	}
	if err := json.Unmarshal(data, &health); err != nil {
		return "", fmt.Errorf("read health from %.200q: %w", data, err)
	}
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(health.Checks)), func(name string) bool {
		return health.Checks[name].Muted || addsSpace && slices.Contains(fullnessChecks, name)
	})
	errors := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return health.Checks[name].Severity != "HEALTH_ERR" || !slices.ContainsFunc(relevantCheckPrefixes, func(beginning string) bool {
			return strings.HasPrefix(name, beginning)
		})
	})
	if len(errors) > 0 {
		return "HEALTH_ERR: " + strings.Join(errors, ", "), nil
	}
	for _, name := range names {
		if slices.Contains(fullnessChecks, name) {
			return name, nil
		}
	}
	if now.Partial {
		return "the manager has restarted, and not all OSDs have reported their PGs to it", nil
	}
	if now.Degraded == 0 || now.Lacking <= degraded {
		return "", nil
	}
	if needed, err := recoveryNeedsPlan(ctx, c, now); err != nil || needed {
		return "", err
	}
	return fmt.Sprintf("%d objects are degraded", now.Degraded), nil
}

// recoveryNeedsPlan reports whether Ceph has recovered all that it can, while an OSD has no weight. If that OSD is new, it may be the
// only place for the missing copies, and it gets its weight only from the paused plan or from the next one.
func recoveryNeedsPlan(ctx context.Context, c commands.Conn, now ceph.PGs) (bool, error) {
	if now.Busy {
		return false, nil
	}
	cluster, err := survey.ReadMaps(ctx, c)
	return err == nil && !awaitsOSD(cluster.OSDs) && len(cluster.Weightless()) > 0, err
}
