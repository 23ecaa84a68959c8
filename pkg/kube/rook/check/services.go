package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"

	"github.com/holdfast-storage/holdfast/pkg/control/admin"
)

// checkManagers lists the standby first.
func (c *check) checkManagers() {
	for i, id := range slices.Backward(c.ceph.managers) {
		if _, found := c.daemon("mgr", id); !found {
			c.refuse(Unsupported, "mgr."+id, copyInstead, "it has no Deployment, so it runs outside of Rook")
		} else if id != "a" && id != "b" {
			c.refuse(Preparation, "mgr."+id, "set spec.mgr.count of Rook's CephCluster to 1 or 2", "Holdfast runs only the managers a and b")
		}
		effect := "none: it is the standby"
		if i == 0 {
			effect = "new CephFS volumes and snapshots wait for a few seconds"
		}
		c.Restarts = append(c.Restarts, Restart{Daemon: "mgr." + id, Effect: effect})
	}
	c.checkAllListed("mgr", c.ceph.managers)
}

func (c *check) checkAllListed(kind string, ids []string) {
	for _, d := range c.daemons(kind) {
		if !slices.Contains(ids, d.daemonID()) {
			c.refuse(Unhealthy, d.String(), letRookWork, "Ceph does not list its daemon")
		}
	}
}

const filesystemLabel = "rook_file_system"

// checkMetadataServers lists the standbys first. Rook runs one for each active server, and Holdfast only with standby-replay.
func (c *check) checkMetadataServers() {
	kept, active := map[string]bool{}, map[string]bool{}
	for _, fs := range c.ceph.filesystems {
		name := fs.MDSMap.Name
		if !c.has("CephFilesystem", name) {
			c.refuse(Unsupported, "file system "+name, copyInstead, "no CephFilesystem describes it")
		} else if fs.Active() != fs.MDSMap.Max {
			c.refuse(Unhealthy, "file system "+name, waitOrFix, "%d of its %d ranks are active", fs.Active(), fs.MDSMap.Max)
		}
		for _, id := range admin.RanksOf(&fs).ServerIDs(name) {
			kept[id] = true
		}
		for server := range maps.Values(fs.MDSMap.Info) {
			active[server.Name] = server.State == "up:active"
		}
	}
	var standbys, ranks []Restart
	for _, id := range slices.Sorted(slices.Values(c.ceph.servers)) {
		if d, found := c.daemon("mds", id); !found {
			c.refuse(Unsupported, "mds."+id, copyInstead, "it has no Deployment, so it runs outside of Rook")
		} else if !c.has("CephFilesystem", d.Metadata.Labels[filesystemLabel]) {
			c.refuse(Unrecognized, d.String(), letRookWork, "no CephFilesystem describes it")
		}
		restart := Restart{Daemon: "mds." + id, Effect: "none: it is a standby"}
		if active[id] {
			restart.Effect = "its file system pauses until a standby has taken over"
		}
		if !kept[id] {
			restart.Effect += "; `finish` removes it, because a file system without activeStandby keeps one standby"
		}
		if active[id] {
			ranks = append(ranks, restart)
		} else {
			standbys = append(standbys, restart)
		}
	}
	c.Restarts = slices.Concat(c.Restarts, standbys, ranks)
	c.checkAllListed("mds", c.ceph.servers)
}

func (c *check) checkGateways() {
	for _, d := range c.daemons("rgw") {
		if !c.has("CephObjectStore", d.daemonID()) {
			c.refuse(Unrecognized, d.String(), letRookWork, "no CephObjectStore describes it")
		}
		effect := "S3 clients connect again, to a gateway that already runs"
		if d.pod().HostNetwork {
			effect = "S3 is down until the new gateway has the node's port, and clients that use a node's address may need another one"
			c.Differences = append(c.Differences, "S3 on a node's address needs a network plug-in that supports hostPort")
		}
		c.keepGatewayOptions(d.daemonID())
		c.Restarts = append(c.Restarts, Restart{Daemon: "rgw." + d.daemonID(), Effect: effect})
	}
	for _, o := range c.own() {
		isIndex := func(p commands.Pool) bool { return p.Name == o.Metadata.Name+".rgw.buckets.index" }
		if o.Kind == "CephObjectStore" && !slices.ContainsFunc(c.ceph.osdMap.Pools, isIndex) {
			c.refuse(Unsupported, o.String(), copyInstead, "it has no pools of its own")
		}
	}
}

// rooksGatewayOptions are those that Rook's operator sets for each gateway.
const rooksGatewayOptions = "rgw_realm rgw_zonegroup rgw_zone rgw_enable_usage_log rgw_log_nonexistent_bucket rgw_log_object_name_utc " +
	"rgw_run_sync_thread"

// keepGatewayOptions follows the change of a gateway's Ceph user. It only names the options in Ceph's database, which may be secret.
func (c *check) keepGatewayOptions(store string) {
	before, after := "client.rgw."+strings.ReplaceAll(store, "-", ".")+".a", "client.rgw."+store
	var kept map[string]any
	if cluster := c.converted("CephCluster", state.ClusterName); cluster != nil {
		config, _ := mapAt(cluster, "spec")["cephConfig"].(map[string]any)
		if kept, _ = config[before].(map[string]any); kept != nil {
			maps.Copy(mapAt(config, after), kept)
		}
	}
	var lost []string
	for _, o := range c.ceph.options {
		isSet := slices.ContainsFunc(c.ceph.options, func(other commands.Option) bool { return other.Section == after && other.Name == o.Name })
		if o.Section == before && !isSet && kept[o.Name] == nil && !slices.Contains(strings.Fields(rooksGatewayOptions), o.Name) {
			lost = append(lost, o.Name)
		}
	}
	if len(lost) > 0 {
		c.Differences = append(c.Differences, fmt.Sprintf("these options of %s stop applying, unless you also set them for %s: %s", before, after,
			strings.Join(lost, ", ")))
	}
}

func (c *Cluster) has(kind, name string) bool {
	return slices.ContainsFunc(c.own(), func(o object) bool { return o.Kind == kind && o.Metadata.Name == name })
}
