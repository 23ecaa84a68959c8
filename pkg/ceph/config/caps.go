package config

import (
	"fmt"
	"regexp"
	"strings"
)

// Names of the pools and the file system that a cluster starts with.
const (
	PoolRBD        = "rbd"
	PoolRecords    = ".holdfast"
	PoolMeta       = "cephfs.meta"
	PoolData       = "cephfs.data"
	Filesystem     = "cephfs"
	SubvolumeGroup = "csi"
	NamespaceNotes = "nodes" // in PoolRecords: where nodes record their Ceph clients
	NamespaceLost  = "lost"  // in PoolRecords: each object is a JSON array with an entry for each volume or snapshot that has no data
)

// The Ceph users of CSI.
const (
	Admin       = "client.admin"
	Provisioner = "client.hf-csi-provisioner"
	Node        = "client.hf-csi-node"
)

// Monitors is the name of the cephx entity that all monitors share.
const Monitors = "mon."

// Coordinator is the Ceph user of the coordinators.
const Coordinator = "client.hf-coordinator"

// The capabilities of the daemons are those in Ceph's manual deployment guide.
func monCaps() Caps { return Caps{"mon": "allow *"} }
func mgrCaps() Caps { return Caps{"mon": "allow profile mgr", "osd": "allow *", "mds": "allow *"} }
func osdCaps() Caps {
	return Caps{"mon": "allow profile osd", "mgr": "allow profile osd", "osd": "allow *"}
}

// rgwCaps does not allow creating pools, because Holdfast creates the gateway's pools.
func rgwCaps() Caps {
	return Caps{"mon": "allow r", "mgr": "allow rw", "osd": "allow rwx tag rgw *=*"}
}

func adminCaps() Caps {
	return Caps{"mon": "allow *", "mgr": "allow *", "osd": "allow *", "mds": "allow *"}
}
func mdsCaps() Caps {
	return Caps{"mon": "allow profile mds", "mgr": "allow profile mds", "osd": "allow rw tag cephfs *=*", "mds": "allow"}
}

// subvolumeCommands are the manager commands that the controller's CephFS backend uses. They are listed individually because "allow module
// volumes rw" would also allow `fs volume rm`, which deletes a whole file system.
var subvolumeCommands = [...]string{
	"fs subvolumegroup create",
	"fs subvolume create", "fs subvolume info", "fs subvolume ls", "fs subvolume resize", "fs subvolume rm",
	"fs subvolume snapshot create", "fs subvolume snapshot info", "fs subvolume snapshot ls", "fs subvolume snapshot rm",
	"fs subvolume snapshot clone", "fs clone status", "fs clone cancel",
	"fs quiesce", // from Ceph 19 on
}

// unfenceCap allows removing a single client (an address with its nonce) from the blocklist, but not clearing the list. "profile rbd"
// already allows adding a client.
const unfenceCap = "allow command 'osd blocklist' with blocklistop=rm addr regex '^[^/]+/[0-9]+$'"

// repeerCap allows re-peering a PG. That is the only way to make an OSD drop a stale watch, which remains if a client dies while it
// registers the watch.
const repeerCap = "allow command 'pg repeer'"

// cephCSIJournalCap grants access to ceph-csi's journal of a file system's volumes, for adopted volumes. That namespace of the metadata
// pool contains nothing else.
const cephCSIJournalCap = "allow rw namespace=csi tag cephfs metadata="

// Volumes lists the file systems and pools for CSI volumes.
type Volumes struct {
	Filesystems []string
	Pools       []string // the pools for RBD images
}

// FirstVolumes returns the file systems and pools of a new cluster.
func FirstVolumes() Volumes {
	return Volumes{Filesystems: []string{Filesystem}, Pools: []string{PoolRBD}}
}

// expandCaps expands format once per name, and joins the results.
func expandCaps(format string, names []string) string {
	var list []string
	for _, name := range names {
		list = append(list, strings.ReplaceAll(format, "{}", name))
	}
	return strings.Join(list, ", ")
}

// ProvisionerCaps returns the CSI controller's capabilities: RBD images, the records, and subvolumes with their files, which it copies. The
// flag "p" allows setting layouts and quotas, and "s" taking snapshots. It cannot change pools, users or settings.
func ProvisionerCaps(in Volumes) Caps {
	var mgr []string
	for _, filesystem := range in.Filesystems {
		for _, name := range subvolumeCommands {
			mgr = append(mgr, fmt.Sprintf("allow command '%s' with vol_name=%s", name, filesystem))
		}
	}
	return Caps{
		"mon": "profile rbd, " + expandCaps("allow r fsname={}", in.Filesystems) + ", " + unfenceCap + ", " + repeerCap,
		"osd": expandCaps("profile rbd pool={}", in.Pools) + ", allow rwx pool=" + PoolRecords + ", " + expandCaps(cephCSIJournalCap+"{}",
			in.Filesystems) + ", " + expandCaps("allow rw tag cephfs data={}", in.Filesystems),
		"mds": expandCaps("allow rwps fsname={} path=/volumes", in.Filesystems),
		"mgr": strings.Join(mgr, ", "),
	}
}

// NodeCaps returns a node's capabilities: opening RBD images, reading and writing below /volumes of the file systems, and recording its
// clients. A node cannot read the volume records.
//
// A node also gets read access to the whole file system, because it must read snapshots that contain deleted files. The MDS keeps such
// files in its stray directory, and refuses a user that is restricted to another path (Session::check_access). This exposes no additional
// file data, because a node can already read and write the whole data pool.
//
// The read-only grant for the whole file system must come first. Newer clients (such as Ceph 18.2.7) check their own capabilities before
// changing a file, and use the last matching path (ceph_mds_check_access in Linux's fs/ceph/mds_client.c).
func NodeCaps(in Volumes) Caps {
	return Caps{
		"mon": "profile rbd, " + expandCaps("allow r fsname={}", in.Filesystems),
		"osd": expandCaps("profile rbd pool={}", in.Pools) + ", " + expandCaps("allow rw tag cephfs data={}",
			in.Filesystems) + ", allow rw pool=" + PoolRecords + " namespace=" + NamespaceNotes,
		"mds": expandCaps("allow r fsname={}, allow rw fsname={} path=/volumes", in.Filesystems),
	}
}

// CoordinatorCaps returns the coordinators' capabilities: reading, moving PGs, creating and changing pools, turning off the manager's
// balancer, and reading the list of new OSDs.
func CoordinatorCaps() Caps {
	return Caps{
		"mon": "allow r, allow command 'osd pg-upmap-items', allow command 'osd rm-pg-upmap-items', allow command 'osd setcrushmap', " +
			"allow command 'osd set' with key=norebalance, allow command 'osd unset' with key=norebalance, " +
			"allow command 'osd crush rule create-replicated', allow command 'osd erasure-code-profile set', allow command 'osd pool create', " +
			"allow command 'osd pool set', allow command 'osd pool application enable', allow command 'osd pool application set', " +
			"allow command 'config-key get' with key=holdfast/osds-new",
		"mgr": "allow r, allow command 'balancer off'",
	}
}

// Agent is the Ceph user of the node agents, in clusters whose daemons run in containers.
const Agent = "client.hf-agent"

// AgentCaps returns the capabilities for creating and removing OSDs. An agent can read the keys of OSDs, but no others.
func AgentCaps() Caps {
	commands := []string{
		"'osd new'", "'osd in'", "'osd out'", "'osd crush reweight'", "'osd crush rm-device-class'", "'osd crush set-device-class'",
		"'auth get-key' with entity prefix osd.", "'config-key get' with key prefix dm-crypt/osd/",
		"'config-key set' with key prefix holdfast/osd-node/", "'config-key set' with key prefix holdfast/node-disks/",
	}
	return Caps{
		"mon": "allow r, allow command " + strings.Join(commands, ", allow command "),
		"mgr": "allow r, allow command 'osd ok-to-stop', allow command 'osd safe-to-destroy', allow command 'osd destroy', " +
			"allow command 'osd purge'",
	}
}

// rbdPool matches the pool names in OSD capabilities.
var rbdPool = regexp.MustCompile(`profile rbd pool=([^, ]+(?: +namespace=[^, ]+)?)`)

// RBDPools lists the pools for which the capabilities grant the rbd profile. A grant for a single namespace is listed as "POOL
// namespace=NAME", so that the restriction is preserved when the capabilities are rewritten.
func (c Caps) RBDPools() (pools []string) {
	for _, found := range rbdPool.FindAllStringSubmatch(c["osd"], -1) {
		pools = append(pools, found[1])
	}
	return pools
}

// Entities returns every entity of a cluster with these daemons, without keys.
func Entities(daemons []Ref) []Entity {
	list := []Entity{
		{Name: Monitors, Caps: monCaps()},
		{Name: Admin, Caps: adminCaps()},
		{Name: Provisioner, Caps: ProvisionerCaps(FirstVolumes())},
		{Name: Node, Caps: NodeCaps(FirstVolumes())},
	}
	for _, d := range daemons {
		if caps := CapsOf(d); caps != nil {
			list = append(list, Entity{Name: d.Name(), Caps: caps})
		}
	}
	return list
}

// CapsOf returns a daemon's own capabilities; nil for monitors, which share one entity.
func CapsOf(d Ref) Caps {
	switch d.Kind {
	case Mgr:
		return mgrCaps()
	case OSD:
		return osdCaps()
	case MDS:
		return mdsCaps()
	case RGW:
		return rgwCaps()
	default:
		return nil
	}
}
