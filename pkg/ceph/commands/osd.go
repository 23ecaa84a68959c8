package commands

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// OSDUsage is one OSD in the response to "osd df".
type OSDUsage struct {
	ID          int     `json:"id"`
	Name        string  `json:"name"`
	KB          int64   `json:"kb"`
	UsedKB      int64   `json:"kb_used"`
	Utilization float64 `json:"utilization"` // in percent
	Status      string  `json:"status"`      // "up", "down" or "destroyed"
}

// PoolShare is the data of one pool on one OSD, as that OSD has last reported it.
type PoolShare struct {
	Pool   int64 `json:"poolid"`
	OSD    int   `json:"osd"`
	Stored int64 `json:"data_stored"`
}

// PoolShares returns the figures from which Ceph computes the data of each pool.
func PoolShares(ctx context.Context, c Conn) ([]PoolShare, error) {
	dump, err := mgrJSON[struct {
		Shares []PoolShare `json:"pool_statfs"`
	}](ctx, c, "pg dump", args{"dumpcontents": []string{"osds"}})
	return dump.Shares, err
}

// Traffic counts the KiB that clients have ever read and written in a pool.
type Traffic struct {
	Read    int64 `json:"num_read_kb"`
	Written int64 `json:"num_write_kb"`
}

// PoolTraffic returns the counters by pool. They lack the PGs that have not reported to the manager.
func PoolTraffic(ctx context.Context, c Conn) (map[int64]Traffic, error) {
	dump, err := mgrJSON[struct {
		Pools []struct {
			ID  int64   `json:"poolid"`
			Sum Traffic `json:"stat_sum"`
		} `json:"pool_stats"`
	}](ctx, c, "pg dump", args{"dumpcontents": []string{"pools"}})
	all := map[int64]Traffic{}
	for _, p := range dump.Pools {
		all[p.ID] = p.Sum
	}
	return all, err
}

// OSDDF returns how full each OSD is, according to the manager.
func OSDDF(ctx context.Context, c Conn) ([]OSDUsage, error) {
	usage, err := mgrJSON[struct {
		Nodes []OSDUsage `json:"nodes"`
	}](ctx, c, "osd df", nil)
	return usage.Nodes, err
}

// OSDCommitLatencies returns the time that each OSD has recently needed to store a write, by its ID. It is 0 for an idle OSD.
func OSDCommitLatencies(ctx context.Context, c Conn) (map[int]time.Duration, error) {
	type infos struct {
		OSDs []struct {
			ID    int `json:"id"`
			Stats struct {
				Commit float64 `json:"commit_latency_ms"`
			} `json:"perf_stats"`
		} `json:"osd_perf_infos"`
	}
	perf, err := mgrJSON[struct {
		Wrapped infos `json:"osdstats"`
		infos
	}](ctx, c, "osd perf", nil)
	latencies := map[int]time.Duration{}
	for _, osd := range append(perf.Wrapped.OSDs, perf.OSDs...) {
		latencies[osd.ID] = time.Duration(osd.Stats.Commit * float64(time.Millisecond))
	}
	return latencies, err
}

// Tree is the response to "osd tree".
type Tree struct {
	Nodes []TreeNode `json:"nodes"`
	// Stray lists the OSDs that are in no CRUSH bucket.
	Stray []TreeNode `json:"stray"`
}

// TreeNode is an OSD or a bucket of the CRUSH map.
type TreeNode struct {
	ID     int     `json:"id"` // negative for a bucket
	Type   string  `json:"type"`
	Status string  `json:"status"` // for OSDs only: up, down or destroyed
	Class  string  `json:"device_class"`
	Weight float64 `json:"crush_weight"` // TiB; for OSDs only

	Name     string `json:"name"`
	Children []int  `json:"children"`
}

// OSDTree returns the CRUSH hierarchy.
func OSDTree(ctx context.Context, c Conn) (Tree, error) {
	return monJSON[Tree](ctx, c, "osd tree", nil)
}

// AddBucket creates an empty CRUSH bucket in an existing one.
func AddBucket(ctx context.Context, c Conn, kind, name, parentKind, parent string) error {
	return mon(ctx, c, "osd crush add-bucket", args{"name": name, "type": kind, "args": []string{parentKind + "=" + parent}})
}

// MoveBucket moves a CRUSH bucket into an existing one. Ceph starts to move the bucket's data at once.
func MoveBucket(ctx context.Context, c Conn, name, parentKind, parent string) error {
	return mon(ctx, c, "osd crush move", args{"name": name, "args": []string{parentKind + "=" + parent}})
}

// Rule is one CRUSH rule.
type Rule struct {
	ID   int    `json:"rule_id"`
	Name string `json:"rule_name"`
}

// CrushRules returns the rules of the CRUSH map.
func CrushRules(ctx context.Context, c Conn) ([]Rule, error) {
	return monJSON[[]Rule](ctx, c, "osd crush rule dump", nil)
}

// OSDKey returns an OSD's cephx key.
func OSDKey(ctx context.Context, c Conn, id int) (storage.Secret, error) {
	user, err := monJSON[struct {
		Key string `json:"key"`
	}](ctx, c, "auth get-key", args{"entity": "osd." + strconv.Itoa(id)})
	return storage.NewSecret(user.Key), err
}

// OSDStat is one OSD in the response to "pg dump osds".
type OSDStat struct {
	ID       int   `json:"osd"`
	DataKB   int64 `json:"kb_used_data"`
	Repaired int   `json:"num_shards_repaired"`
}

// OSDStats returns the statistics that the OSDs last sent to the manager.
func OSDStats(ctx context.Context, c Conn) ([]OSDStat, error) {
	stats, err := mgrJSON[struct {
		OSDs []OSDStat `json:"osd_stats"`
	}](ctx, c, "pg dump", args{"dumpcontents": []string{"osds"}})
	return stats.OSDs, err
}

// OSDHostname returns the host name that an OSD reported when it last started.
func OSDHostname(ctx context.Context, c Conn, id int) (string, error) {
	metadata, err := monJSON[struct {
		Host string `json:"hostname"`
	}](ctx, c, "osd metadata", args{"id": id})
	return metadata.Host, err
}

// OSDDevices describes the hardware that an OSD reported when it last started.
type OSDDevices struct {
	ID      int    `json:"id"`
	Host    string `json:"hostname"`
	Devices string `json:"devices"` // comma-separated kernel names of the whole disks that hold the OSD's data and DB
	// DeviceIDs has NAME=VENDOR_MODEL_SERIAL for each of these disks that has a serial number, separated by commas.
	DeviceIDs string `json:"device_ids"`

	Store string `json:"osd_objectstore"`
	// DataPath and DBPath are device nodes, such as /dev/sdb1 or /dev/dm-3. HasDB and HasWAL are "1" if there is a separate device.
	DataPath string `json:"bluestore_bdev_partition_path"`
	DBPath   string `json:"bluefs_db_partition_path"`
	HasDB    string `json:"bluefs_dedicated_db"`
	HasWAL   string `json:"bluefs_dedicated_wal"`
}

// AllOSDDevices returns the hardware of all OSDs.
func AllOSDDevices(ctx context.Context, c Conn) ([]OSDDevices, error) {
	return monJSON[[]OSDDevices](ctx, c, "osd metadata", nil)
}

func oneOSD(id int) args { return args{"ids": []string{strconv.Itoa(id)}} }

// OSDIn marks an OSD in.
func OSDIn(ctx context.Context, c Conn, id int) error { return mon(ctx, c, "osd in", oneOSD(id)) }

// OSDOut marks an OSD out.
func OSDOut(ctx context.Context, c Conn, id int) error { return mon(ctx, c, "osd out", oneOSD(id)) }

// OSDDown marks an OSD down. An OSD that is running marks itself up again, and all its PGs peer.
func OSDDown(ctx context.Context, c Conn, id int) error { return mon(ctx, c, "osd down", oneOSD(id)) }

// OSDPurge removes an OSD from the cluster. The caller must have checked that it is safe to destroy: the manager treats
// yes_i_really_mean_it as force.
func OSDPurge(ctx context.Context, c Conn, id int) error {
	return mgr(ctx, c, "osd purge", args{"id": id, "yes_i_really_mean_it": true})
}

// OSDDestroy is like OSDPurge, but leaves the OSD's ID and its place in the CRUSH map for a replacement.
func OSDDestroy(ctx context.Context, c Conn, id int) error {
	return mgr(ctx, c, "osd destroy", args{"id": id, "yes_i_really_mean_it": true})
}

// OSDGiveUp is OSDDestroy if keepID is set, and otherwise OSDPurge, for an OSD whose copies may not have been restored. The monitors
// refuse an OSD that is up.
func OSDGiveUp(ctx context.Context, c Conn, id int, keepID bool) error {
	prefix := "osd purge"
	if keepID {
		prefix = "osd destroy"
	}
	return mgr(ctx, c, prefix, args{"id": id, "force": true})
}

// OSDCreateWithKeys adds an OSD to the map. The keys parameter is the JSON input for "osd new". If replace is not nil, it is the ID of the
// destroyed OSD to replace.
func OSDCreateWithKeys(ctx context.Context, c Conn, uuid string, replace *int, keys []byte) error {
	a := args{"uuid": uuid}
	if replace != nil {
		a["id"] = *replace
	}
	_, err := c.Mon(ctx, request("osd new", a), keys)
	return err
}

// OSDSetWeight sets an OSD's CRUSH weight, in TiB.
func OSDSetWeight(ctx context.Context, c Conn, id int, weight float64) error {
	number := strconv.FormatFloat(weight, 'f', -1, 64)
	if !strings.Contains(number, ".") { // Ceph refuses an integer where it expects a float
		number += ".0"
	}
	return mon(ctx, c, "osd crush reweight", args{"name": "osd." + strconv.Itoa(id), "weight": json.Number(number)})
}

// OSDAddWeightless puts an OSD into an existing CRUSH host, with the weight 0. An OSD that is in the map keeps its weight.
func OSDAddWeightless(ctx context.Context, c Conn, id int, host string) error {
	return mon(ctx, c, "osd crush create-or-move", args{"id": id, "weight": json.Number("0.0"), "args": []string{"host=" + host}})
}

// OSDSetClass replaces an OSD's device class. Ceph refuses to set a class while the OSD has another one.
func OSDSetClass(ctx context.Context, c Conn, id int, class string) error {
	ids := []string{"osd." + strconv.Itoa(id)}
	if err := mon(ctx, c, "osd crush rm-device-class", args{"ids": ids}); err != nil {
		return err
	}
	return mon(ctx, c, "osd crush set-device-class", args{"class": class, "ids": ids})
}

// SetNoOut sets or clears the flag noout for the OSDs of a CRUSH bucket, such as a host.
func SetNoOut(ctx context.Context, c Conn, bucket string, on bool) error {
	return setFlag(ctx, c, "noout", bucket, on)
}

// SetNoUp sets or clears the flag that keeps an OSD from being marked up.
func SetNoUp(ctx context.Context, c Conn, id int, on bool) error {
	return setFlag(ctx, c, "noup", "osd."+strconv.Itoa(id), on)
}

func setFlag(ctx context.Context, c Conn, flag, who string, on bool) error {
	prefix := "osd unset-group"
	if on {
		prefix = "osd set-group"
	}
	return mon(ctx, c, prefix, args{"flags": flag, "who": []string{who}})
}

// RemoveBucket removes an empty bucket from the CRUSH map.
func RemoveBucket(ctx context.Context, c Conn, name string) error {
	return mon(ctx, c, "osd crush remove", args{"name": name})
}
