package convert

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// rookSettings lists the other keys that Rook reads from a "config" section.
var rookSettings = []string{"osdsPerDevice", "encryptedDevice", "metadataDevice", "databaseSizeMB", "deviceClass"}

// convertDiskSettings moves each "config" entry to the level (cluster, node or device) at which Holdfast supports it. In Rook, a device's
// entry overrides its node's, which overrides the cluster's.
func (c diskConverter) convertDiskSettings(storage *node, scopes []scope) {
	nodes := storage.get("nodes").list()
	levels := append([]*node{storage}, nodes...)
	for _, level := range slices.Clone(levels) {
		levels = append(levels, level.get("devices").list()...)
	}
	for _, level := range levels {
		config := level.get("config")
		c.drop(config, "storeType journalSizeMB", "all OSDs use BlueStore")
		c.drop(config, "walSizeMB", "the WAL is stored with the DB and has no separate size")
		c.dropCRUSHSettings(config)
		for _, key := range config.keys() {
			if !slices.Contains(rookSettings, key) {
				c.warn(config.take(key), "this key is dropped, because neither Rook nor Holdfast reads it")
			}
		}
		if class := config.get("deviceClass"); !class.isEmpty() && !class.hasVariable() && !crush.IsClassName(class.str()) {
			c.refuse(class, "want a device class such as ssd, of letters, digits, '-', '_' and '.'")
		}
		switch count := config.take("osdsPerDevice"); {
		case count.isNull() || count.str() == "1":
			c.note(count, Dropped, "Holdfast always creates one OSD per disk")
		case c.InPlace:
			c.warn(count, "existing OSDs stay, but a new disk gets only one OSD")
		default:
			c.refuse(count, "Holdfast creates one OSD per disk: remove this field, or list partitions in devices")
		}
	}
	c.convertEncryption(storage, scopes, levels)
	c.checkDBSettings(storage, levels)
	for _, s := range scopes {
		c.convertDBDevice(storage, s)
	}
	for _, level := range levels[1+len(nodes):] {
		c.note(level.get("config").take("metadataDevice"), Changed, "it moves to the config of the node or the cluster")
		c.note(level.get("config").take("databaseSizeMB"), Changed, "all OSDs that share the node's metadataDevice get the largest of the "+
			"specified DB sizes")
	}
	if c.nvmePool != nil {
		c.classifyNVMe(storage, scopes)
	}
}

func (c diskConverter) dropCRUSHSettings(config *node) {
	if root := config.take("crushRoot"); root.isEmpty() || root.str() == "default" {
		c.note(root, Dropped, "all OSDs are below the CRUSH root named default")
	} else {
		c.refuse(root, "all OSDs are below the CRUSH root named default: remove this field, and separate the disks by config.deviceClass")
	}
	for _, key := range []string{"initialWeight", "primaryAffinity"} {
		c.warn(config.take(key), "this key is dropped, because Holdfast's plans decide how much data and how many reads each OSD gets")
	}
}

// settingsOf returns the "config" entry that applies to each listed device of a scope, or the one that applies to all its disks.
func settingsOf(storage *node, s scope, key string) (all []*node) {
	inherited := cmp.Or(s.settings.get("config", key), storage.get("config", key))
	for _, device := range s.devices() {
		all = append(all, cmp.Or(device.get("config", key), inherited))
	}
	if all == nil {
		return []*node{inherited}
	}
	return all
}

func (c diskConverter) convertEncryption(storage *node, scopes []scope, levels []*node) {
	const key = "encryptedDevice"
	var all []*node
	for _, s := range scopes {
		inherited := cmp.Or(s.settings.get("config", key), storage.get("config", key))
		for _, setting := range settingsOf(storage, s, key) {
			if setting.str() == "false" && inherited.str() == "true" { // at most, a device turns encryption on
				c.warn(setting, "Rook encrypts this disk although its field is false, and so does Holdfast")
				setting = inherited
			}
			all = append(all, setting)
		}
	}
	on := slices.DeleteFunc(slices.Clone(all), func(n *node) bool { return n.isNull() || n.str() == "false" })
	for _, n := range on {
		if n.str() != "true" {
			c.refuse(n, `want "true" or "false"`)
		} else if len(on) < len(all) {
			c.refuse(n, "either all OSDs are encrypted or none: set it only in storage.config, and remove it from all nodes and devices")
		}
	}
	for _, level := range levels[1:] {
		c.note(level.get("config").take(key), Changed, "this setting moves to storage.config, and applies to all disks")
	}
	if len(on) > 0 {
		storage.ensure("config").set(key, "true")
	} else if len(all) > 0 && storage.get("config", key) != nil {
		storage.get("config").set(key, "false")
	}
}

// checkDBSettings also checks the levels that select no disk, as the operator does.
func (c diskConverter) checkDBSettings(storage *node, levels []*node) {
	if !slices.ContainsFunc(levels, func(level *node) bool { return !level.get("config", "metadataDevice").isEmpty() }) {
		return
	}
	for _, level := range levels {
		if device := level.get("config", "metadataDevice"); !device.isEmpty() && storage.get("config", "encryptedDevice").str() == "true" {
			c.refuse(device, "a metadataDevice cannot be combined with encryption: remove one of them")
		}
		size := level.get("config", "databaseSizeMB")
		if mib, err := strconv.ParseUint(size.str(), 10, 32); !size.isEmpty() && !size.hasVariable() && (err != nil || mib > 0 && mib < 1024) {
			c.refuse(size, "want a number of at least 1024")
		}
	}
}

// convertDBDevice gives a scope one metadataDevice, because Holdfast cannot set one for an individual disk.
func (c diskConverter) convertDBDevice(storage *node, s scope) {
	all := settingsOf(storage, s, "metadataDevice")
	with := slices.DeleteFunc(slices.Clone(all), (*node).isEmpty)
	if len(with) == 0 {
		return
	}
	device := with[0]
	switch other := slices.IndexFunc(with, func(n *node) bool { return n.str() != device.str() }); {
	case other >= 0:
		c.refuse(with[other], "the OSDs of a node share one metadataDevice: name the same whole disk for all of them")
	case virtualDevice.MatchString(device.str()):
		c.refuse(device, noVirtualDevices)
	case isPart(device.str()) && len(all) > 1:
		c.refuse(device, "a partition or logical volume holds the DB of only one OSD: name a whole disk, or remove this field")
	case len(with) < len(all) && c.osdDomain != nil:
		c.refuse(device, "all OSDs of a node would depend on this device, and a pool has the failureDomain osd: "+
			"remove the metadataDevice, or change the pool's failureDomain")
	case len(with) < len(all):
		c.warn(device, "ALL disks of the node now use this metadataDevice, even those that had none: if it fails, all the node's OSDs are lost")
	}
	if kernelName.MatchString(device.str()) {
		c.warn(device, "kernel device names can change after a reboot, so the node's new OSDs wait until you approve this device "+
			"(docs/guides/osd-devices.md)")
	}
	size, largest := (*node)(nil), uint64(0)
	for _, n := range settingsOf(storage, s, "databaseSizeMB") {
		mib, _ := strconv.ParseUint(n.str(), 10, 32) // checkDBSettings refuses other texts
		if n != nil && mib >= largest {
			size, largest = n, mib
		}
	}
	if isPart(device.str()) && len(all) == 1 {
		c.warn(device, "the DB of one OSD uses all of this device, so the node gets no further OSD: for more, name a whole disk")
		if largest > 0 {
			size = newScalar(size.at, "0")
			c.warn(size, "this size has no effect on a partition or logical volume, so the output has 0")
		}
	}
	for key, n := range map[string]*node{"metadataDevice": device, "databaseSizeMB": size} {
		if n != nil && n != storage.get("config", key) && n != s.settings.get("config", key) {
			s.settings.ensure("config").put(key, n)
		}
	}
}

// classifyNVMe sets the class nvme where a selector names NVMe disks. Rook assigns that class automatically, whereas Ceph
// would classify them as ssd.
func (c diskConverter) classifyNVMe(storage *node, scopes []scope) {
	found, unknown := false, false
	for _, s := range scopes {
		classes := settingsOf(storage, s, "deviceClass")
		for i, class := range classes {
			level, selector := s.settings, cmp.Or(s.selects.get("deviceFilter"), s.selects.get("devicePathFilter"))
			if devices := s.devices(); len(devices) > 0 {
				level, selector = devices[i], devices[i].get("name")
			}
			switch {
			case !class.isEmpty():
				found = found || class.str() == "nvme" || class.hasVariable()
			case namesOnlyNVMe(selector.str()):
				found = true
				c.note(level.ensure("config").set("deviceClass", "nvme"), Added, "the device class is set to nvme, because a pool needs that class "+
					"and Ceph would classify these disks as ssd")
			default:
				unknown = true
			}
		}
	}
	const why = "Ceph classifies NVMe disks as ssd, and the disk selectors do not always show which disks are NVMe: " +
		"set config.deviceClass for those disks"
	if !found && len(scopes) > 0 && !c.InPlace { // existing OSDs keep their class
		c.refuse(c.nvmePool, why+", or use the device class ssd in the pool")
	} else if unknown {
		c.warn(c.nvmePool, why)
	}
}

// namesOnlyNVMe reports whether each alternative of a name or a regular expression mentions nvme. Alternatives in parentheses count as one.
func namesOnlyNVMe(selector string) bool {
	depth := 0
	outer := strings.Map(func(r rune) rune {
		switch {
		case r == '(':
			depth++
		case r == ')':
			depth--
		case depth == 0 || !strings.Contains(selector, "|"):
			return r
		}
		return -1
	}, selector)
	return !slices.ContainsFunc(strings.Split(outer, "|"), func(part string) bool { return !strings.Contains(part, "nvme") })
}
