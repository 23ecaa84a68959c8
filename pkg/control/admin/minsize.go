package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// minSizesKey stores, by pool ID, the min_size that AllowSingleCopyWrites has lowered.
const minSizesKey = "holdfast/min-sizes"

// CanLowerMinSize reports whether AllowSingleCopyWrites would change a pool.
func CanLowerMinSize(p commands.Pool) bool { return p.Type != crush.Erasure && p.MinSize > 1 }

// BlockedPGs holds the IDs of PGs that are below their pool's min_size, by the pool's name.
type BlockedPGs map[string][]string

// FindBlockedPGs returns the PGs that AllowSingleCopyWrites would make available.
func FindBlockedPGs(ctx context.Context, c commands.Conn) (BlockedPGs, error) {
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("list the pools: %w", err)
	}
	blocked := BlockedPGs{}
	for _, p := range m.Pools {
		if !CanLowerMinSize(p) {
			continue
		}
		pgs, err := commands.PoolPGs(ctx, c, p.Name)
		if err != nil {
			return nil, fmt.Errorf("list the placement groups of pool %s: %w", p.Name, err)
		}
		for _, pg := range pgs {
			if pg.State.BelowMinSize() {
				blocked[p.Name] = append(blocked[p.Name], pg.ID)
			}
		}
	}
	return blocked, nil
}

// CheckServing returns fault.Busy until the manager reports all these PGs as active, and no other PG of their pools as below min_size.
// PGs that are inactive for another reason do not count.
func (b BlockedPGs) CheckServing(ctx context.Context, c commands.Conn) error {
	for _, pool := range slices.Sorted(maps.Keys(b)) {
		pgs, err := commands.PoolPGs(ctx, c, pool)
		if err != nil {
			return fmt.Errorf("list the placement groups of pool %s: %w", pool, err)
		}
		states := map[string]pgstate.State{}
		for _, pg := range pgs {
			states[pg.ID] = pg.State
			if pg.State.BelowMinSize() {
				return fault.New(fault.Busy, "PG %s of pool %s is %s", pg.ID, pool, pg.State)
			}
		}
		for _, id := range b[pool] {
			if !states[id].Serving() {
				return fault.New(fault.Busy, "PG %s of pool %s is %s", id, pool, cmp.Or(states[id], "unknown"))
			}
		}
	}
	return nil
}

// AllowSingleCopyWrites lowers the min_size of all replicated pools to 1, until RestoreMinSizes.
func AllowSingleCopyWrites(ctx context.Context, c commands.Conn) error {
	m, former, err := readMinSizes(ctx, c)
	if err != nil {
		return err
	}
	pools := slices.DeleteFunc(m.Pools, func(p commands.Pool) bool { return !CanLowerMinSize(p) })
	if len(pools) == 0 {
		return nil
	}
	for _, p := range pools {
		former[p.ID] = p.MinSize
	}
	if err := storeJSON(ctx, c, minSizesKey, former); err != nil {
		return err
	}
	for _, p := range pools {
		if err := commands.PoolSet(ctx, c, p.Name, "min_size", "1"); err != nil {
			return fmt.Errorf("lower the min_size of pool %s: %w", p.Name, err)
		}
	}
	return nil
}

// RestoreMinSizes undoes AllowSingleCopyWrites once all copies are back. Until then, it returns what it waits for.
func RestoreMinSizes(ctx context.Context, c commands.Conn) (waits string, err error) {
	m, former, err := readMinSizes(ctx, c)
	if err != nil || len(former) == 0 {
		return "", err
	}
	status, err := commands.GetStatus(ctx, c)
	if err != nil {
		return "", err
	}
	// A new manager can first report the states from before the failure. The OSD map does not depend on it.
	isCurrent := status.MgrMap.Available && !slices.ContainsFunc(m.OSDs, commands.OSD.Missing)
	if !isCurrent || !status.PGMap.All(pgstate.State.Complete) {
		return "writes need only one copy until the missing copies are back", nil
	}
	for _, p := range m.Pools {
		if was := min(former[p.ID], p.Size); p.MinSize == 1 && was > 1 {
			if err := commands.PoolSet(ctx, c, p.Name, "min_size", strconv.Itoa(was)); err != nil {
				return "", fmt.Errorf("restore the min_size of pool %s: %w", p.Name, err)
			}
		}
	}
	return "", commands.ConfigKeyRemove(ctx, c, minSizesKey)
}

func readMinSizes(ctx context.Context, c commands.Conn) (commands.OSDMap, map[int64]int, error) {
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return m, nil, fmt.Errorf("list the pools: %w", err)
	}
	former := map[int64]int{}
	return m, former, loadJSON(ctx, c, minSizesKey, &former)
}
