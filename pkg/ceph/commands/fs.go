package commands

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// FSPools is one file system in the response to "fs ls".
type FSPools struct {
	Name         string   `json:"name"`
	MetadataPool string   `json:"metadata_pool"`
	DataPools    []string `json:"data_pools"` // the first is the default
}

// FSList returns the file systems with their pools.
func FSList(ctx context.Context, c Conn) ([]FSPools, error) {
	return monJSON[[]FSPools](ctx, c, "fs ls", nil)
}

// Filesystem is one file system in the response to "fs dump".
type Filesystem struct {
	ID     int64 `json:"id"`
	MDSMap struct {
		Name  string `json:"fs_name"`
		Max   int    `json:"max_mds"`
		Flags int    `json:"flags"`
		In    []int  `json:"in"` // the file system's ranks
		// Failed lists the ranks that wait for a server.
		Failed []int `json:"failed"`
		// StandbysWanted is the number of standbys and followers below which Ceph warns.
		StandbysWanted int `json:"standby_count_wanted"`
		// Stopped lists the former ranks that were shut down cleanly.
		Stopped []int `json:"stopped"`
		// Info lists the metadata servers that hold a rank or follow one as standby-replay. Each process has a key of its own.
		Info map[string]MDS `json:"info"`
	} `json:"mdsmap"`
}

// MDS is a metadata server of a file system.
type MDS struct {
	Name  string `json:"name"`
	Rank  int    `json:"rank"`
	State string `json:"state"`
	// LaggySince is set if the server sends no beacons. Without a standby, a dead server keeps its rank and its state.
	LaggySince string `json:"laggy_since"`
}

func (m MDS) isActive() bool { return m.State == "up:active" && m.LaggySince == "" }

func (m MDS) isFollowing() bool { return m.State == "up:standby-replay" && m.LaggySince == "" }

// fsMap is the response to "fs dump".
type fsMap struct {
	Standbys    []named      `json:"standbys"`
	Filesystems []Filesystem `json:"filesystems"`
}

// FSDump returns the file systems with their metadata servers.
func FSDump(ctx context.Context, c Conn) ([]Filesystem, error) {
	dump, err := monJSON[fsMap](ctx, c, "fs dump", nil)
	return dump.Filesystems, err
}

// Active counts the active metadata servers.
func (f Filesystem) Active() (n int) {
	for _, server := range f.MDSMap.Info {
		if server.isActive() {
			n++
		}
	}
	return n
}

// ServersOfAllRanks returns the names of the active metadata servers, or nil if a rank has none.
func (f Filesystem) ServersOfAllRanks() (names []string) {
	for _, server := range f.MDSMap.Info {
		if server.isActive() {
			names = append(names, server.Name)
		}
	}
	if len(names) < len(f.MDSMap.In) {
		return nil
	}
	return names
}

// CountUnservedRanks counts the ranks that have neither a responsive server nor a follower. Damaged ranks take no server, and do not count.
func (f Filesystem) CountUnservedRanks() int {
	unserved := map[int]bool{}
	for _, rank := range f.MDSMap.Failed {
		unserved[rank] = true
	}
	for _, server := range f.MDSMap.Info {
		unserved[server.Rank] = true
	}
	for _, server := range f.MDSMap.Info {
		if server.LaggySince == "" {
			delete(unserved, server.Rank)
		}
	}
	return len(unserved)
}

// FollowersOfServedRanks returns the sorted names of the standby-replay servers whose rank has an active server.
func (f Filesystem) FollowersOfServedRanks() (names []string) {
	servers := slices.Collect(maps.Values(f.MDSMap.Info))
	for _, server := range servers {
		if server.isFollowing() && slices.ContainsFunc(servers, func(m MDS) bool { return m.Rank == server.Rank && m.isActive() }) {
			names = append(names, server.Name)
		}
	}
	slices.Sort(names)
	return names
}

// IsOnline reports whether a metadata server serves the root directory, which belongs to rank 0.
func (f Filesystem) IsOnline() bool {
	for _, server := range f.MDSMap.Info {
		if server.Rank == 0 && server.isActive() {
			return true
		}
	}
	return false
}

// IsJoinable reports whether metadata servers may take the file system's ranks (CEPH_MDSMAP_NOT_JOINABLE).
func (f Filesystem) IsJoinable() bool { return f.MDSMap.Flags&1 == 0 }

// AllowsStandbyReplay reports whether standby servers may follow the journals (CEPH_MDSMAP_ALLOW_STANDBY_REPLAY).
func (f Filesystem) AllowsStandbyReplay() bool { return f.MDSMap.Flags&(1<<5) != 0 }

// FSNew creates a file system. Ceph refuses a metadata pool that contains objects. Repeating the call with the same pools succeeds.
func FSNew(ctx context.Context, c Conn, name, metadataPool, dataPool string) error {
	return mon(ctx, c, "fs new", args{"fs_name": name, "metadata": metadataPool, "data": dataPool})
}

// FSRecover creates a file system with the given ID on pools that already contain a file system's data. No metadata server joins it until
// "joinable" is set.
func FSRecover(ctx context.Context, c Conn, name, metadataPool, dataPool string, id int) error {
	return mon(ctx, c, "fs new", args{
		"fs_name": name, "metadata": metadataPool, "data": dataPool, "force": true, "recover": true, "fscid": id,
	})
}

// FSSet changes a setting of a file system, such as max_mds.
func FSSet(ctx context.Context, c Conn, name, setting, value string) error {
	return mon(ctx, c, "fs set", args{"fs_name": name, "var": setting, "val": value})
}

// MDSFail removes a metadata server from the map. If it is running, it restarts as a standby. Use it only for a server without
// clients. Since Ceph 18.2.5, the monitors need the confirmation while any server has MDS_TRIM or MDS_CACHE_OVERSIZED, because a rank would
// then recover slowly. Earlier releases ignore it.
func MDSFail(ctx context.Context, c Conn, name string) error {
	return mon(ctx, c, "mds fail", args{"role_or_gid": name, confirmation: true})
}

// FSAddDataPool lets a file system store files in another pool.
func FSAddDataPool(ctx context.Context, c Conn, name, pool string) error {
	return mon(ctx, c, "fs add_data_pool", args{"fs_name": name, "pool": pool})
}

// Group names a subvolume group.
type Group struct{ Filesystem, Name string }

func (g Group) args() args { return args{"vol_name": g.Filesystem, "group_name": g.Name} }

// GroupCreate creates a group unless it exists. An empty pool name selects the file system's default data pool.
func GroupCreate(ctx context.Context, c Conn, g Group, pool string) error {
	a := g.args()
	if pool != "" {
		a["pool_layout"] = pool
	}
	return mgr(ctx, c, "fs subvolumegroup create", a)
}

// GroupQuota returns a group's quota, or 0 if it has none. Early versions of Ceph 16 lack the command, in which case the error is
// fault.Invalid or fault.Unsupported.
func GroupQuota(ctx context.Context, c Conn, g Group) (storage.Bytes, error) {
	info, err := mgrJSON[struct {
		Quota quota `json:"bytes_quota"`
	}](ctx, c, "fs subvolumegroup info", g.args())
	return storage.Bytes(info.Quota), err
}

// quota is a number of bytes, or the string "infinite".
type quota int64

func (q *quota) UnmarshalJSON(text []byte) error {
	if string(text) == `"infinite"` {
		return nil
	}
	return json.Unmarshal(text, (*int64)(q))
}

// GroupResize sets a group's quota. 0 removes it.
func GroupResize(ctx context.Context, c Conn, g Group, size storage.Bytes) error {
	a := g.args()
	a["new_size"] = "inf"
	if size > 0 {
		a["new_size"] = strconv.FormatInt(int64(size), 10)
	}
	return mgr(ctx, c, "fs subvolumegroup resize", a)
}

// GroupPin sets one kind of pin (export, distributed or random), which assigns a group's directories to metadata servers.
func GroupPin(ctx context.Context, c Conn, g Group, kind, setting string) error {
	a := g.args()
	a["pin_type"], a["pin_setting"] = kind, setting
	return mgr(ctx, c, "fs subvolumegroup pin", a)
}
