package metrics

import (
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/health"
)

// Cluster is the observed state of a Ceph cluster.
type Cluster struct {
	FSID    string
	DataDir string // only set for a single-machine cluster
	Health  health.Level
	Checks  []health.Check
	Age     float64 // seconds since Ceph reported this state; -1 if it never did
	Total   int64   // the raw capacity, in bytes
	Used    int64
	Avail   int64
	OSDs    []OSD
	Pools   []Pool
}

// OSD is one OSD.
type OSD struct {
	ID     int
	Up, In bool
	Used   int64 // in bytes
	Size   int64 // 0 if the manager has not reported Size and Used
}

// Pool describes one pool. Its byte counts are user data, before replication.
type Pool struct {
	Name              string
	Stored, Available int64
}

var (
	clusterInfo   = Describe("holdfast_cluster_info", "The cluster.", "fsid", "data_dir")
	clusterHealth = Describe("holdfast_cluster_health", "Health of the cluster (1 for the current state).", "state")
	clusterCheck  = Describe("holdfast_cluster_check", "1 for each failing check.", "code", "severity", "ceph")
	clusterAge    = Describe("holdfast_cluster_observation_age_seconds",
		"Time since Ceph's status was last read; -1 if it has not been read yet.")
	clusterBytes  = Describe("holdfast_cluster_bytes", "Raw capacity of the cluster in bytes, labelled by how it is used.", "kind")
	osdUp         = Describe("holdfast_osd_up", "Whether an OSD is up.", "osd")
	osdIn         = Describe("holdfast_osd_in", "Whether an OSD is in (receives data).", "osd")
	osdUsed       = Describe("holdfast_osd_used_bytes", "Used bytes of an OSD.", "osd")
	osdSize       = Describe("holdfast_osd_size_bytes", "Size of an OSD.", "osd")
	poolStored    = Describe("holdfast_pool_stored_bytes", "Bytes stored in a pool, before replication.", "pool")
	poolAvailable = Describe("holdfast_pool_available_bytes", "Bytes that can still be stored in a pool, before replication.", "pool")
)

// isClusterMetric reports whether a metric is one of the above.
func isClusterMetric(name string) bool {
	switch name {
	case "holdfast_cluster_info", "holdfast_cluster_health", "holdfast_cluster_check", "holdfast_cluster_observation_age_seconds",
		"holdfast_cluster_bytes":
		return true
	default:
		return strings.HasPrefix(name, "holdfast_osd_") || strings.HasPrefix(name, "holdfast_pool_")
	}
}

// Tell sets the cluster's metrics.
func (c Cluster) Tell(v Values) {
	v.Set(clusterInfo, 1, c.FSID, c.DataDir)
	v.OneHot(clusterHealth, string(c.Health), []string{string(health.OK), string(health.Warn), string(health.Err), string(health.Unknown)})
	seen := map[string]bool{}
	for _, check := range c.Checks {
		if key := check.Code + " " + string(check.Severity) + " " + check.Ceph; !seen[key] {
			seen[key] = true
			v.Set(clusterCheck, 1, check.Code, string(check.Severity), check.Ceph)
		}
	}
	v.Set(clusterAge, c.Age)
	if c.Age < 0 {
		return // export nothing, because zero would be misleading
	}
	v.Set(clusterBytes, float64(c.Total), "total")
	v.Set(clusterBytes, float64(c.Used), "used")
	v.Set(clusterBytes, float64(c.Avail), "available")
	for _, osd := range c.OSDs {
		id := strconv.Itoa(osd.ID)
		v.Set(osdUp, Truth(osd.Up), id)
		v.Set(osdIn, Truth(osd.In), id)
		if osd.Size > 0 {
			v.Set(osdUsed, float64(osd.Used), id)
			v.Set(osdSize, float64(osd.Size), id)
		}
	}
	for _, p := range c.Pools {
		v.Set(poolStored, float64(p.Stored), p.Name)
		v.Set(poolAvailable, float64(p.Available), p.Name)
	}
}
