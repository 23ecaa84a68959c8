package commands

import (
	"context"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// RawCapacity returns the total size of all OSDs.
func RawCapacity(ctx context.Context, c Conn) (storage.Bytes, error) {
	df, err := monJSON[struct {
		Stats struct {
			Total int64 `json:"total_bytes"`
		} `json:"stats"`
	}](ctx, c, "df", nil)
	return storage.Bytes(df.Stats.Total), err
}

// PoolCreate creates a replicated pool with the cluster's default size and rule. An existing pool stays as it is.
func PoolCreate(ctx context.Context, c Conn, pool string, pgs int) error {
	return mon(ctx, c, "osd pool create", poolCreateArgs(pool, pgs))
}

// PoolCreateWithRule is like PoolCreate, with a CRUSH rule and a number of copies.
func PoolCreateWithRule(ctx context.Context, c Conn, pool string, pgs int, rule string, size int) error {
	a := poolCreateArgs(pool, pgs)
	a["rule"], a["size"] = rule, size
	return mon(ctx, c, "osd pool create", a)
}

func poolCreateArgs(pool string, pgs int) args {
	return args{
		"pool": pool, "pool_type": "replicated", "pg_num": pgs, "pgp_num": pgs,
		"yes_i_really_mean_it": strings.HasPrefix(pool, "."), // Ceph reserves these pool names for internal use
	}
}

// PoolSet sets an option of a pool.
func PoolSet(ctx context.Context, c Conn, pool, option, value string) error {
	return mon(ctx, c, "osd pool set", args{"pool": pool, "var": option, "val": value})
}

// PoolSetSize sets the number of copies. A size of 1 also needs the option mon_allow_pool_size_one.
func PoolSetSize(ctx context.Context, c Conn, pool string, size int) error {
	return mon(ctx, c, "osd pool set", args{"pool": pool, "var": "size", "val": strconv.Itoa(size), "yes_i_really_mean_it": size == 1})
}

// PoolSetQuota sets max_bytes or max_objects. 0 removes the quota.
func PoolSetQuota(ctx context.Context, c Conn, pool, field string, limit int64) error {
	return mon(ctx, c, "osd pool set-quota", args{"pool": pool, "field": field, "val": strconv.FormatInt(limit, 10)})
}

// PoolEnableApplication tags a pool for an application, such as rbd. Ceph refuses a second application.
func PoolEnableApplication(ctx context.Context, c Conn, pool, application string) error {
	return mon(ctx, c, "osd pool application enable", args{"pool": pool, "app": application})
}

// PoolSetApplicationKey stores a value under an application that is enabled on the pool.
func PoolSetApplicationKey(ctx context.Context, c Conn, pool, application, key, value string) error {
	return mon(ctx, c, "osd pool application set", args{"pool": pool, "app": application, "key": key, "value": value})
}

// PoolRemoveApplicationKey removes a value from an application that is enabled on the pool.
func PoolRemoveApplicationKey(ctx context.Context, c Conn, pool, application, key string) error {
	return mon(ctx, c, "osd pool application rm", args{"pool": pool, "app": application, "key": key})
}

// CreateReplicatedRule creates a CRUSH rule that puts each copy into a different failure domain below the root "default".
func CreateReplicatedRule(ctx context.Context, c Conn, name, failureDomain string) error {
	return mon(ctx, c, "osd crush rule create-replicated", args{"name": name, "root": "default", "type": failureDomain})
}
