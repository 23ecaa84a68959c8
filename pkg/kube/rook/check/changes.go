package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

func (c *check) listLostFeatures() {
	add := func(applies bool, text string) {
		if applies {
			c.Differences = append(c.Differences, text)
		}
	}
	modules := c.ceph.status.MgrMap.Modules
	add(slices.Contains(modules, "dashboard"), "Ceph's dashboard is turned off: Holdfast's web page replaces it")
	add(slices.Contains(modules, "rook"), "the manager's module rook is turned off, and `ceph orch` with it")
	add(slices.Contains(modules, "prometheus") || len(c.daemons("exporter")) > 0,
		"Rook's metrics end: dashboards and alerts need Holdfast's (docs/guides/monitoring.md)")
	add(c.rookCluster().Spec.LogCollector.Enabled, "daemons write no more log files on the nodes, only the logs of their pods")
	add(len(c.daemons("crashcollector")) > 0, "crash reports are in the logs of the pods, not in `ceph crash ls`")
}

// listLaterChanges compares Ceph's pools with the objects that describe them.
func (c *check) listLaterChanges() {
	sizes := c.wantedSizes()
	var scaled, unmanaged []string
	for _, p := range c.ceph.osdMap.Pools {
		size, described := sizes[p.Name]
		if store, _, is := strings.Cut(p.Name, ".rgw."); is && !described {
			size, described = sizes[store+".rgw."]
		}
		switch {
		case !described && !strings.HasPrefix(p.Name, "."):
			unmanaged = append(unmanaged, p.Name)
			continue
		case size > 0 && size != p.Size:
			c.Later = append(c.Later, fmt.Sprintf("pool %s has the size %d, and its object asks for %d: the change waits for your approval",
				p.Name, p.Size, size))
		}
		c.Plan.Pools = append(c.Plan.Pools, p.Name)
		if p.Autoscaler == "on" {
			scaled = append(scaled, p.Name)
		}
	}
	const listed = 5
	if len(scaled) > 0 {
		c.Later = append(c.Later, "Ceph's autoscaler is turned off for "+plural.List(scaled, listed)+": their PGs change only by plans")
	}
	if len(unmanaged) > 0 {
		c.Later = append(c.Later, "no object describes these pools, so they stay as they are: "+plural.List(unmanaged, listed))
	}
	c.Later = append(c.Later, "Holdfast creates the pool "+config.PoolRecords+" for its records, whose PGs count towards Ceph's limit",
		"Rook's toolbox is removed: run `kubectl holdfast ceph`, or set spec.toolbox.enabled",
		"Ceph's balancer is turned off, because Holdfast's plans balance the data",
		"plans may propose other numbers of PGs for the pools, and wait for your approval",
		"Ceph refuses to delete pools (mon_allow_pool_delete), and new OSDs get their weight from Holdfast (osd_crush_initial_weight)")
}

// wantedSizes returns the copies of each pool, or 0 for an erasure code. STORE.rgw. stands for the metadata pools of an object store.
func (c *check) wantedSizes() map[string]int {
	sizes := map[string]int{}
	for _, o := range c.own() {
		switch name, spec := o.Metadata.Name, c.resourceOf(o).Spec; o.Kind {
		case "CephBlockPool":
			sizes[cmp.Or(spec.Name, name)] = spec.Replicated.Size
		case "CephFilesystem":
			sizes[name+"-metadata"] = spec.MetadataPool.Replicated.Size
			for i, pool := range spec.DataPools {
				sizes[name+"-"+cmp.Or(pool.Name, fmt.Sprint("data", i))] = pool.Replicated.Size
			}
		case "CephObjectStore":
			sizes[name+".rgw."], sizes[name+".rgw.buckets.data"] = spec.MetadataPool.Replicated.Size, spec.DataPool.Replicated.Size
		}
	}
	return sizes
}
