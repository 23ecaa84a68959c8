package config

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Client names a machine or a Kubernetes cluster that uses volumes without being part of the Ceph cluster. Each client has two Ceph
// users, which can reach only the client's RADOS namespaces and subvolume group.
type Client string

const clientPrefix = "client-"

// clientName excludes dots and colons, which separate the parts of user names and namespaces.
var clientName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$`)

// Check returns fault.Invalid unless the name is valid.
func (c Client) Check() error {
	if !clientName.MatchString(string(c)) {
		return fault.New(fault.Invalid,
			"invalid client name %q: use 1 to 32 lowercase letters, digits and hyphens, and start and end with a letter or digit", string(c))
	}
	return nil
}

// Namespace returns the name of the client's RBD namespace, of its subvolume group, and of the RADOS namespace of its CephFS data.
func (c Client) Namespace() string { return clientPrefix + string(c) }

// ClientOfNamespace is the inverse of Namespace.
func ClientOfNamespace(namespace string) (Client, bool) {
	name, ok := strings.CutPrefix(namespace, clientPrefix)
	return Client(name), ok && Client(name).Check() == nil
}

// ClientOfUser is the inverse of Provisioner and Node.
func ClientOfUser(user string) (Client, bool) {
	name, _, _ := strings.Cut(strings.TrimPrefix(user, "client.hf-client."), ".")
	c := Client(name)
	return c, user == c.Provisioner() || user == c.Node()
}

// ProbeNamespace returns the namespace in PoolRecords for the client's test writes.
func (c Client) ProbeNamespace() string { return "probe." + c.Namespace() }

// Provisioner returns the name of the Ceph user for the client's CSI controller.
func (c Client) Provisioner() string { return "client.hf-client." + string(c) + ".provisioner" }

// Node returns the name of the Ceph user that attaches the client's volumes.
func (c Client) Node() string { return "client.hf-client." + string(c) + ".node" }

// Users returns the client's provisioner and node, without keys. They may use the default file system and the given RBD pools.
//
// Unlike NodeCaps, the node's caps do not allow reading the whole file system. It therefore cannot read deleted files in a snapshot that
// it mounts with backingSnapshot.
func (c Client) Users(pools []string) []Entity {
	own := c.Namespace()
	mon := "profile rbd, allow r fsname=" + Filesystem
	images := expandCaps("profile rbd pool={} namespace="+own, pools)
	files := fmt.Sprintf("allow rw namespace=%s tag cephfs data=%s", own, Filesystem)
	notes := NamespaceNotes + "." + own
	records := []string{notes, "fences." + own, c.ProbeNamespace()}
	for _, driver := range []string{"rbd.", "cephfs."} {
		records = append(records, driver+own, driver+own+":snapshots", driver+own+":groups")
	}
	return []Entity{
		{Name: c.Provisioner(), Caps: Caps{
			"mon": mon + ", " + unfenceCap + ", " + repeerCap,
			"osd": images + ", " + expandCaps("allow rwx pool="+PoolRecords+" namespace='{}'", records) + ", " + files,
			"mds": fmt.Sprintf("allow rwp fsname=%s path=/volumes/%s", Filesystem, own),
			"mgr": c.subvolumeCaps(),
		}},
		{Name: c.Node(), Caps: Caps{
			"mon": mon,
			"osd": fmt.Sprintf("%s, %s, allow rw pool=%s namespace=%s", images, files, PoolRecords, notes),
			"mds": fmt.Sprintf("allow rw fsname=%s path=/volumes/%s", Filesystem, own),
		}},
	}
}

// subvolumeCaps limits the manager's subvolume commands to the client's group.
func (c Client) subvolumeCaps() string {
	var grants []string
	for _, name := range subvolumeCommands {
		grant := fmt.Sprintf("allow command '%s' with vol_name=%s group_name=%s", name, Filesystem, c.Namespace())
		switch name {
		case "fs subvolumegroup create": // a group that the client recreated would lack its RADOS namespace
		case "fs quiesce": // its members may be in any group
		case "fs subvolume snapshot clone":
			grants = append(grants, grant+" target_group_name="+c.Namespace())
		default:
			grants = append(grants, grant)
		}
	}
	return strings.Join(grants, ", ")
}
