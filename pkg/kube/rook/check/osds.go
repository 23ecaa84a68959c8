package check

import (
	"maps"
	"regexp"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

func (c *check) checkOSDs() {
	var restarts []Restart
	effect := "its placement groups pause for a few seconds"
	if i := slices.IndexFunc(c.ceph.osdMap.Pools, func(p commands.Pool) bool { return p.Size <= p.MinSize }); i >= 0 {
		effect = "pools without a spare copy, such as " + c.ceph.osdMap.Pools[i].Name + ", pause until it is back"
	}
	for _, o := range c.ceph.osdMap.OSDs {
		name := "osd." + strconv.Itoa(o.ID)
		d, found := c.daemon("osd", strconv.Itoa(o.ID))
		switch {
		case o.Up != 1 || o.In != 1:
			c.refuse(Unhealthy, name, "start it, or finish its removal as Rook's guide to OSDs describes", "it is down or out")
		case !found:
			c.refuse(Unsupported, name, copyInstead, "it has no Deployment, so it runs outside of Rook")
		case c.ceph.osdMap.MayKeepDown(o.ID):
			c.refuse(Preparation, "Ceph", "unset the flag if it is no longer needed", "the flag noup would keep a restarted OSD down")
		}
		if found && c.checkOSD(o, d) {
			restarts = append(restarts, Restart{name, c.nodeOf(d), effect})
			c.checkLocation(o.ID, c.nodeOf(d))
		}
	}
	c.Restarts = append(c.Restarts, restarts...)
	for _, d := range c.daemons("osd") {
		id, err := strconv.Atoi(d.daemonID())
		if _, exists := c.ceph.osdMap.OSD(id); err != nil || !exists {
			c.refuse(Unrecognized, d.String(), "finish the OSD's removal as Rook's guide to OSDs describes", "Ceph has no such OSD")
		}
	}
}

// plainDevice matches the nodes of disks and of their partitions.
var plainDevice = regexp.MustCompile(`^/dev/((sd|vd|xvd)[a-z]+[0-9]*|(nvme[0-9]+n|mmcblk|loop|ubd[a-z])[0-9]*(p[0-9]+)?)$`)

// mappedDevice matches a logical volume, and the open LUKS volume on one.
var mappedDevice = regexp.MustCompile(`^/dev/dm-[0-9]+$`)

// isEncrypted also asks the monitors, because some versions of Rook label every OSD on LVM as unencrypted.
func (c *check) isEncrypted(d deployment) bool {
	return d.Metadata.Labels["encrypted"] == "true" || c.hasKey(d)
}

func (c *check) hasKey(d deployment) bool {
	return slices.Contains(c.ceph.storedKeys, commands.LUKSKeyName(d.variable("ROOK_OSD_UUID")))
}

// checkOSD reports whether the OSD is of a kind that Holdfast can start.
func (c *check) checkOSD(o commands.OSD, d deployment) bool {
	name := "osd." + strconv.Itoa(o.ID)
	devices := c.devicesOf(o.ID)
	if problem := c.whyUnsupported(d, devices); problem != "" {
		c.refuse(Unsupported, name, copyInstead, "%s", problem)
		return false
	}
	hasDB, isLVM, dataDevice := devices.HasDB == "1", d.variable("ROOK_CV_MODE") == "lvm", plainDevice
	if isLVM {
		dataDevice = mappedDevice
	}
	switch {
	case d.variable("ROOK_OSD_UUID") != o.UUID:
		c.refuse(Unrecognized, name, letRookWork, "its Deployment names another UUID than Ceph")
	case devices.Store != "bluestore" || devices.HasWAL != "0" || !hasDB && devices.HasDB != "0" || !dataDevice.MatchString(devices.DataPath):
		c.refuse(Unrecognized, name, copyInstead, "Ceph does not report it as BlueStore on the kind of device that its Deployment names: "+
			"its device is %q", devices.DataPath)
	case hasDB && isLVM && mappedDevice.MatchString(devices.DBPath):
		text := "additional OSDs on " + c.nodeOf(d) + " need another metadataDevice, because LVM has the present one"
		if !slices.Contains(c.Differences, text) {
			c.Differences = append(c.Differences, text)
		}
	case hasDB && !storage.IsPartitionName(devices.DBPath):
		c.refuse(Unsupported, name, copyInstead, "its DB is on %q, which is not a partition", devices.DBPath)
	case c.isEncrypted(d) && !c.hasKey(d):
		c.refuse(Unsupported, name, copyInstead, "the monitors do not have its encryption key")
	}
	return true
}

func (c *check) whyUnsupported(d deployment, devices commands.OSDDevices) string {
	switch mode := d.variable("ROOK_CV_MODE"); {
	case d.usesClaim() || d.Metadata.Labels["ceph.rook.io/pvc"] != "":
		return "it is on a PersistentVolumeClaim"
	case mode != "raw" && mode != "lvm":
		return "its Deployment does not name the mode of ceph-volume"
	case !c.isEncrypted(d) && d.Metadata.Labels["encrypted"] != "false":
		return "Rook has not labelled it as encrypted or unencrypted"
	case c.isEncrypted(d) && mode != "lvm":
		return "it is encrypted without LVM"
	case c.isEncrypted(d) && devices.HasDB == "1":
		return "it has an encrypted DB device"
	case devices.HasWAL == "1":
		return "it has a separate WAL device"
	}
	return ""
}

func (c *check) devicesOf(id int) (devices commands.OSDDevices) {
	if i := slices.IndexFunc(c.ceph.devices, func(d commands.OSDDevices) bool { return d.ID == id }); i >= 0 {
		devices = c.ceph.devices[i]
	}
	return devices
}

// checkLocation records the host bucket of an OSD's node. Holdfast has one bucket for each node, and one node for each bucket.
func (c *check) checkLocation(id int, node string) {
	name, host, hosts := "osd."+strconv.Itoa(id), c.hostOf(id), c.Plan.CrushHosts
	switch reported := c.devicesOf(id).Host; {
	case host == "":
		c.refuse(Unsupported, name, copyInstead, "it is not in exactly one host below the CRUSH root named default")
	case node == "":
	case reported != node:
		c.refuse(Unrecognized, name, letRookWork, "it has reported the node %q, and Rook runs it on %s", reported, node)
	case hosts[node] != host && (hosts[node] != "" || slices.Contains(slices.Collect(maps.Values(hosts)), host)):
		c.refuse(Unsupported, name, copyInstead, "its CRUSH host %s does not have exactly the OSDs of the node %s", host, node)
	default:
		hosts[node] = host
	}
}

// hostOf returns "" unless an OSD has one path to the root named default, and that starts with a host.
func (c *check) hostOf(id int) string {
	var above []commands.TreeNode
	for range c.ceph.tree.Nodes { // the tree is no deeper than that
		parents := slices.DeleteFunc(slices.Clone(c.ceph.tree.Nodes), func(n commands.TreeNode) bool { return !slices.Contains(n.Children, id) })
		if len(parents) == 0 && len(above) > 1 && above[0].Type == "host" && above[len(above)-1].Name == "default" {
			return above[0].Name
		}
		if len(parents) != 1 {
			break
		}
		above, id = append(above, parents[0]), parents[0].ID
	}
	return ""
}
