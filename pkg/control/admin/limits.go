package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// Limits are a pool's quotas and compression. A quota of 0 means no limit.
type Limits struct {
	MaxBytes   storage.Bytes
	MaxObjects int64
	// Options are pool options by name. Only the compression options are applied. A compression option that is not listed is reset to its
	// default.
	Options map[string]string
	// KeepsOthers leaves a quota of 0, and an option that is not listed, as the pool has it.
	KeepsOthers bool
}

// compression maps each compression option of a pool to the value that unsets it.
var compression = map[string]string{
	"compression_mode": "unset", "compression_algorithm": "unset", "compression_required_ratio": "0",
	"compression_min_blob_size": "0", "compression_max_blob_size": "0",
}

// EnsureLimits sets the quotas and the compression of a pool, if it exists.
func EnsureLimits(ctx context.Context, c commands.Conn, name string, limits Limits) error {
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return fmt.Errorf("read the quotas of pool %s: %w", name, err)
	}
	pool, exists := m.Pool(name)
	if !exists {
		return nil
	}
	for _, quota := range []struct {
		field            string
		current, desired int64
	}{{"max_bytes", pool.MaxBytes, int64(limits.MaxBytes)}, {"max_objects", pool.MaxObjects, limits.MaxObjects}} {
		if quota.current == quota.desired || quota.desired == 0 && limits.KeepsOthers {
			continue
		}
		if err := commands.PoolSetQuota(ctx, c, name, quota.field, quota.desired); err != nil {
			return fmt.Errorf("set the quota %s of pool %s: %w", quota.field, name, err)
		}
	}
	for _, option := range slices.Sorted(maps.Keys(compression)) {
		current, isSet := pool.Options[option]
		value, desired := limits.Options[option]
		if isSet == desired && (!isSet || sameValue(fmt.Sprint(current), value)) || !desired && limits.KeepsOthers {
			continue
		}
		if !desired {
			value = compression[option]
		}
		if err := commands.PoolSet(ctx, c, name, option, value); err != nil {
			return fmt.Errorf("set the option %s of pool %s: %w", option, name, err)
		}
	}
	return nil
}

// EnsurePoolFlags gives flags such as nodelete the value on, if the pool exists.
func EnsurePoolFlags(ctx context.Context, c commands.Conn, name string, flags []string, on bool) error {
	if len(flags) == 0 {
		return nil
	}
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return fmt.Errorf("read the flags of pool %s: %w", name, err)
	}
	pool, exists := m.Pool(name)
	for _, flag := range flags {
		if !exists || slices.Contains(strings.Split(pool.Flags, ","), flag) == on {
			continue
		}
		if err := commands.PoolSet(ctx, c, name, flag, strconv.FormatBool(on)); err != nil {
			return fmt.Errorf("change the flag %s of pool %s: %w", flag, name, err)
		}
	}
	return nil
}

// sameValue compares two values, numerically if they are numbers, because Ceph prints a value such as 0.9 with full precision.
func sameValue(a, b string) bool {
	x, err := strconv.ParseFloat(a, 64)
	y, other := strconv.ParseFloat(b, 64)
	return a == b || err == nil && other == nil && x == y
}
