package native

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/ceph/go-ceph/rados"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/placement/cephjson"
)

// cluster is one connection.
type cluster struct {
	conn        *rados.Conn
	to          ceph.Endpoint
	as          ceph.Credentials
	dialer      *Dialer
	forget      func()
	renew       func() bool
	createdAt   time.Time
	manager     *manager
	pools       *memo[[]ceph.PoolInfo]
	filesystems *memo[[]ceph.Filesystem]

	mu      sync.Mutex
	active  int       // calls in progress
	used    time.Time // when the last call finished
	retired bool      // accepts no new calls, and closes after the last running call
}

// enter registers a call. It returns false if the connection is retired.
func (c *cluster) enter() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.retired {
		c.active++
	}
	return !c.retired
}

// leave marks a call as finished. After the last call on a retired connection, leave closes the connection.
func (c *cluster) leave() {
	c.mu.Lock()
	c.active--
	c.used = time.Now()
	last := c.retired && c.active == 0
	c.mu.Unlock()
	if last {
		c.shutdown()
	}
}

// retire refuses further calls. It returns false if the connection was already retired.
func (c *cluster) retire() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.retired {
		return false
	}
	c.retired = true
	c.active++ // the caller must call leave
	return true
}

// unused reports whether the connection has been idle for d.
func (c *cluster) unused(d time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.active == 0 && time.Since(c.used) >= d
}

// Renew implements ceph.Cluster.
func (c *cluster) Renew() bool { return c.renew() }

var _ ceph.Cluster = (*cluster)(nil)

func (c *cluster) Objects(pool, namespace string) ceph.Objects {
	return &objects{cluster: c, pool: pool, namespace: namespace}
}

func (c *cluster) Images(pool, namespace string) ceph.Images {
	return &images{cluster: c, pool: pool, namespace: namespace}
}

func (c *cluster) ImageGroups(pool, namespace string) ceph.ImageGroups {
	return &imageGroups{cluster: c, pool: pool, namespace: namespace}
}

func (c *cluster) Subvolumes(filesystem, group string) ceph.Subvolumes {
	return &subvolumes{cluster: c, filesystem: filesystem, group: group}
}

func (c *cluster) FSID(ctx context.Context) (string, error) {
	return call(ctx, c, "get the cluster's fsid", c.conn.GetFSID)
}

func (c *cluster) Mon(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	line, err := encodeCommand(cmd)
	if err != nil {
		return nil, err
	}
	return call(ctx, c, fmt.Sprintf("monitor command %q", cmd["prefix"]), func() ([]byte, error) {
		out, status, err := c.conn.MonCommandWithInputBuffer(line, input)
		return repaired(cmd, out), withStatus(err, "monitor", status)
	})
}

func (c *cluster) Mgr(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	line, err := encodeCommand(cmd)
	if err != nil {
		return nil, err
	}
	// For a quiesce, the manager does not mount the file system, and the release must not be delayed.
	if filesystem, isOfVolumes := cmd["vol_name"].(string); isOfVolumes && cmd["prefix"] != "fs quiesce" {
		if err := c.awaitMDS(ctx, filesystem); err != nil {
			return nil, fmt.Errorf("manager command %q: %w", cmd["prefix"], err)
		}
	}
	bounded, cancel := c.manager.withIdleTimeout(ctx, c.dialer.timeouts.Mon)
	defer cancel()
	out, status, err := c.manager.command(bounded, line, input)
	if err != nil {
		err = managerError(err, status)
		if _, isOfVolumes := cmd["vol_name"]; isOfVolumes && ctx.Err() == nil && bounded.Err() != nil {
			err = c.blameForCephFS(ctx, err)
		} else {
			err = timeoutError(ctx, bounded, "manager (run `ceph mgr fail` to fail over)", err)
		}
		return nil, fmt.Errorf("manager command %q: %w", cmd["prefix"], err)
	}
	return repaired(cmd, out), nil
}

// repaired replaces the unquoted inf and nan that Ceph 18 writes into JSON responses, so that no decoder has to handle them. The response
// to `config-key get` is a user's stored value, and is returned unchanged.
func repaired(cmd map[string]any, response []byte) []byte {
	if cmd["prefix"] == "config-key get" {
		return response
	}
	return cephjson.Repair(response)
}

// encodeCommand encodes cmd as JSON, with "format": "json" added.
func encodeCommand(cmd map[string]any) ([]byte, error) {
	full := map[string]any{"format": "json"}
	maps.Copy(full, cmd)
	line, err := json.Marshal(full)
	if err != nil {
		return nil, fmt.Errorf("encode command: %w", err)
	}
	return line, nil
}

// managerError classifies an error from the manager. For a while after it starts, the manager reports the commands of its modules as
// unsupported, so that error is treated as temporary.
func managerError(err error, status string) error {
	if err != nil && strings.Contains(status, "Traceback (most recent call last)") {
		return exceptionError(status)
	}
	err = withStatus(err, "manager", status)
	if errno(err) == syscall.EOPNOTSUPP && strings.Contains(status, "is not enabled/loaded") {
		// Drop the errno, which would be classified as unsupported, and Ceph's advice to enable a module that is always on.
		if strings.Contains(status, "Module 'volumes'") {
			return fault.New(fault.Unavailable, "the Ceph manager is starting, and has not loaded its volumes module yet: try again shortly")
		}
		return fault.New(fault.Unavailable, "%s", err.Error())
	}
	return classify(err)
}

// withStatus adds the daemon's status message to an error.
func withStatus(err error, daemon, status string) error {
	if status = strings.ReplaceAll(strings.TrimSpace(status), "\n", " "); err != nil && status != "" {
		return fmt.Errorf("%w (the %s reports: %s)", err, daemon, status)
	}
	return err
}

// osdDump is the part of `osd dump` that is used here.
type osdDump struct {
	FlagsSet []string `json:"flags_set"`
	Pools    []struct {
		ID           int64                     `json:"pool"`
		Name         string                    `json:"pool_name"`
		Flags        string                    `json:"flags_names"`
		Size         int                       `json:"size"`
		MinSize      int                       `json:"min_size"`
		PGs          int                       `json:"pg_num"`
		Applications map[string]map[string]any `json:"application_metadata"`
	} `json:"pools"`
}

type df struct {
	Pools []struct {
		ID    int64 `json:"id"`
		Stats struct {
			Stored   int64 `json:"stored"`
			MaxAvail int64 `json:"max_avail"`
		} `json:"stats"`
	} `json:"pools"`
}

func (c *cluster) monJSON(ctx context.Context, prefix string, into any) error {
	out, err := c.Mon(ctx, map[string]any{"prefix": prefix}, nil)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(out, into); err != nil {
		return fmt.Errorf("decode the response to %q: %w", prefix, err)
	}
	return nil
}

func (c *cluster) Pools(ctx context.Context) ([]ceph.PoolInfo, error) {
	pools, err := c.pools.get(ctx, c.queryPools)
	return slices.Clone(pools), err
}

func (c *cluster) queryPools(ctx context.Context) ([]ceph.PoolInfo, error) {
	var dump osdDump
	if err := c.monJSON(ctx, "osd dump", &dump); err != nil {
		return nil, err
	}
	var usage df
	if err := c.monJSON(ctx, "df", &usage); err != nil {
		return nil, err
	}
	return dump.withUsage(usage), nil
}

// withUsage lists the pools with their usage.
func (dump osdDump) withUsage(usage df) []ceph.PoolInfo {
	pools := make([]ceph.PoolInfo, 0, len(dump.Pools))
	for _, p := range dump.Pools {
		info := ceph.PoolInfo{
			ID: p.ID, Name: p.Name, Size: p.Size, MinSize: p.MinSize, PGs: p.PGs,
			Full: slices.Contains(strings.Split(p.Flags, ","), "full") || slices.Contains(dump.FlagsSet, "full"),
		}
		for application := range p.Applications {
			info.Applications = append(info.Applications, application)
		}
		sort.Strings(info.Applications)
		for _, u := range usage.Pools {
			if u.ID == p.ID {
				info.Stored, info.MaxAvail = storage.Bytes(u.Stats.Stored), storage.Bytes(u.Stats.MaxAvail)
			}
		}
		pools = append(pools, info)
	}
	sort.Slice(pools, func(i, j int) bool { return pools[i].Name < pools[j].Name })
	return pools
}

func (c *cluster) Filesystems(ctx context.Context) ([]ceph.Filesystem, error) {
	list, err := c.filesystems.get(ctx, c.queryFilesystems)
	return slices.Clone(list), err
}

// fsDump is the part of `fs dump` that is used here.
type fsDump struct {
	Filesystems []struct {
		ID     int64 `json:"id"`
		MDSMap struct {
			Name         string  `json:"fs_name"`
			MetadataPool int64   `json:"metadata_pool"`
			DataPools    []int64 `json:"data_pools"`
		} `json:"mdsmap"`
	} `json:"filesystems"`
}

func (c *cluster) queryFilesystems(ctx context.Context) ([]ceph.Filesystem, error) {
	var dump fsDump
	if err := c.monJSON(ctx, "fs dump", &dump); err != nil {
		return nil, err
	}
	var osds osdDump
	if err := c.monJSON(ctx, "osd dump", &osds); err != nil {
		return nil, err
	}
	return dump.withPools(osds), nil
}

// withPools lists the file systems with the names of their pools.
func (dump fsDump) withPools(osds osdDump) []ceph.Filesystem {
	poolName := map[int64]string{}
	for _, p := range osds.Pools {
		poolName[p.ID] = p.Name
	}
	var list []ceph.Filesystem
	for _, f := range dump.Filesystems {
		fs := ceph.Filesystem{ID: f.ID, Name: f.MDSMap.Name, MetadataPool: poolName[f.MDSMap.MetadataPool]}
		for _, id := range f.MDSMap.DataPools {
			fs.DataPools = append(fs.DataPools, poolName[id])
		}
		list = append(list, fs)
	}
	sort.Slice(list, func(i, j int) bool { return list[i].Name < list[j].Name })
	return list
}
