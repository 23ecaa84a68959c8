package convert

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// selectors lists Rook's disk selectors. In Rook, a node inherits each selector that it does not set from the cluster, and only the first
// selector that has a value is used. Holdfast combines all selectors of a node, and uses the cluster's selectors only for a node that has
// none.
var selectors = []string{"devices", "deviceFilter", "devicePathFilter", "useAllDevices"}

// scope is a group of disks that have the same settings: those of one listed node, or of all nodes.
type scope struct {
	settings *node // the node with the scope's own config: an entry of "nodes", or "storage"
	selects  *node // the node with the selector: settings or "storage"; nil if no disk is selected
}

func (s scope) devices() []*node { return s.selects.get("devices").list() }

// convertStorage leaves each node with the one selector that Rook uses for it.
func (c diskConverter) convertStorage(storage *node) {
	var nodes []*node
	storage.get("nodes").filter(func(n *node) bool {
		if repeats(nodes, n, "name") {
			c.note(n, Dropped, "this node is listed more than once, and Rook uses only its first entry")
			return false
		}
		nodes = append(nodes, n)
		return true
	})
	for _, level := range append([]*node{storage}, nodes...) {
		c.drop(level, "match", "Rook ignores this field; it is dropped so that Holdfast does not select additional disks")
	}
	var scopes []scope
	switch {
	case storage.get("useAllNodes").isTrue():
		c.drop(storage, "nodes", "Rook ignores this list if useAllNodes is true, which is the default of its chart")
		scopes = []scope{{storage, c.keepSelector(storage, storage)}}
	case len(nodes) == 0:
		storage.take("useAllNodes")
	default:
		for _, n := range nodes {
			scopes = append(scopes, scope{n, c.keepSelector(n, storage)})
			c.convertNodeName(n)
			c.dropFeature(n.take("resources"), "all OSDs use resources.osd")
		}
	}
	if slices.ContainsFunc(scopes, func(s scope) bool { return s.selects == storage }) {
		c.keepSelector(storage, storage)
	} else {
		for _, key := range selectors {
			c.dropKey(storage, key, "Rook does not apply this selector to any node")
		}
	}
	scopes = slices.DeleteFunc(scopes, func(s scope) bool { return s.selects == nil })
	if len(scopes) == 0 && !hasAny(storage, "storageClassDeviceSets volumeClaimTemplates") {
		c.warn(storage, "Rook selects no disk with these settings, so the output selects none: spec.storage needs useAllNodes or nodes, "+
			"and a disk selector such as deviceFilter")
	} else if len(scopes) > 0 {
		c.warnBeside(storage, "Holdfast uses only blank disks, so Rook's OSDs are safe; but while Rook runs, both may claim a new or wiped "+
			"disk: "+
			"give Rook and Holdfast different disks")
	}
	for _, s := range scopes {
		c.convertSelector(s.selects)
	}
	if store := storage.get("store"); store.isZero() || store.get("type").str() == "bluestore" {
		c.drop(storage, "store", "all OSDs use BlueStore")
	}
	c.convertDiskSettings(storage, scopes)
}

// convertNodeName replaces a node's label kubernetes.io/hostname, by which Rook lists it, by its name.
func (c diskConverter) convertNodeName(entry *node) {
	name := entry.get("name")
	switch actual, known := c.NodeNames[name.str()]; {
	case known && actual != name.str():
		c.note(entry.set("name", actual), Changed, "it becomes %s, the name of the Node with this label kubernetes.io/hostname", actual)
	case known:
	case c.NodeNames != nil:
		c.warn(name, "no Node has this name or hostname, so this entry selects no disk in Rook")
	case !name.hasVariable() && !objectName.MatchString(name.str()):
		c.warn(name, "no Node can have this name, so this entry selects no disk: list each node as `kubectl get nodes` shows it")
	default:
		c.warn(name, "Rook matches the label kubernetes.io/hostname: check that this is also the Node's name")
	}
}

// keepSelector removes the selectors that Rook does not use from the given level. It returns the node that holds the selector
// that Rook uses, or nil.
func (c diskConverter) keepSelector(level, storage *node) (owner *node) {
	used := ""
	for _, key := range selectors {
		from := level
		if level.get(key) == nil {
			from = storage
		}
		if !from.get(key).isZero() {
			owner, used = from, key
			break
		}
	}
	for _, key := range selectors {
		switch {
		case owner == nil || owner == level && key == used:
		case level.get(key).isZero() && (level == storage || owner == level):
			level.take(key) // useAllDevices: false is the default
		case owner == level && level.get(key).at.byDefault:
			c.note(level.get(used), Changed, "the chart's default useAllDevices: true is removed, because Rook ignores it if this field is set")
			level.take(key)
		case owner == level:
			c.dropKey(level, key, "Rook ignores it, because "+used+" is set; Holdfast would use the disks of both fields")
		default:
			c.dropKey(level, key, "Rook ignores it, because the cluster's "+used+" is set")
		}
	}
	// Prevent the node from inheriting the cluster's selectors if it has none of its own, or only a variable that may expand to nothing.
	if level != storage && (owner == nil || owner == level && level.get(used).hasVariable()) {
		level.set("useAllDevices", false)
	}
	return owner
}

const needsApproval = "Holdfast creates new OSDs on these disks only after you approve them (docs/reference/operator-reference.md)"

// convertSelector rewrites the only selector that is left at the given level.
func (c diskConverter) convertSelector(level *node) {
	if filter := level.get("deviceFilter"); filter.str() == "all" { // Rook's internal spelling of useAllDevices
		c.note(level.take("deviceFilter"), Changed, "it becomes useAllDevices")
		level.put("useAllDevices", newScalar(filter.at, true))
	}
	c.convertPartitionFilter(level)
	if all := level.get("useAllDevices"); all.isTrue() {
		c.warn(all, needsApproval+", and never on partitions")
	}
	switch filter := cmp.Or(level.get("deviceFilter"), level.get("devicePathFilter")); {
	case mentionsPartition.MatchString(filter.str()):
		c.refuse(filter, "a filter selects only whole disks: list partitions in devices, and remove the filter")
	case mentionsVirtualDevice.MatchString(filter.str()):
		c.refuse(filter, "a filter selects only whole disks: list logical volumes in devices, as /dev/VG/LV, and remove the filter")
	case filter == level.get("deviceFilter") && strings.Contains(filter.str(), "/") && !strings.Contains(filter.str(), "|"):
		c.warn(filter, "this filter selects no disk, because it is compared with names such as sdb: use devicePathFilter for paths")
	case filter == level.get("deviceFilter"):
		c.warn(filter, needsApproval+", and never on partitions")
	case kernelPath.MatchString(filter.str()):
		c.warn(filter, "kernel device names can change after a reboot, so "+needsApproval)
	}
	for _, device := range level.get("devices").list() {
		if path := device.take("fullpath"); path != nil {
			device.put("name", path)
			c.note(path, Changed, "this path moves to the device's name field")
		}
		switch name := device.get("name"); {
		case virtualDevice.MatchString(name.str()):
			c.refuse(name, noVirtualDevices)
		case kernelName.MatchString(name.str()):
			c.warn(name, "kernel device names can change after a reboot, so "+needsApproval)
		}
	}
}

// convertPartitionFilter turns a filter that only lists the kernel names of partitions into devices.
func (c diskConverter) convertPartitionFilter(level *node) {
	filter := level.get("deviceFilter")
	var devices []*node
	for alternative := range strings.SplitSeq(filter.str(), "|") {
		name := strings.Trim(alternative, "^$()")
		if !storage.IsPartitionName(name) || strings.Contains(name, "/") {
			return
		}
		device := newMap(filter.at)
		device.put("name", newScalar(filter.at, name))
		devices = append(devices, device)
	}
	level.put("devices", newList(filter.at, devices...))
	c.note(level.take("deviceFilter"), Changed, "it becomes devices with exactly these names, because a filter selects only whole disks")
}

// isPart reports whether a device's name is that of a partition or a logical volume.
func isPart(name string) bool { return storage.IsPartitionName(name) || storage.IsPartPath(name) }

const noVirtualDevices = "Holdfast does not use md arrays or device-mapper devices by this name: name a disk, a partition, or a logical " +
	"volume as /dev/VG/LV"

var (
	virtualDevice = regexp.MustCompile(`^(/dev/)?(md|dm-)[0-9]|^/dev/md/`)
	kernelName    = regexp.MustCompile(`^(/dev/)?[^/$]+$`)
	kernelPath    = regexp.MustCompile(`^\^?/dev/(sd|vd|xvd|nvme)`)
	// mentionsVirtualDevice matches a filter for md arrays or device-mapper devices.
	mentionsVirtualDevice = regexp.MustCompile(`(^|[(|^]|/dev/|by-id/)(md[0-9\[.\\/-]|md$|dm-|mapper/)`)
	// mentionsPartition matches a filter with the link of a partition, or with a kernel name that requires a partition's number.
	mentionsPartition = regexp.MustCompile(`(^|[-.*+?^(|)\]])part([0-9\[.(\\$]|label|uuid|$)|` +
		`(^|[(|^]|/dev/)((sd|vd|xvd)([a-z.]|\[[a-z-]+\])[+*]?([0-9]|\[[0-9-]+\]|\\d)|(nvme|mmcblk)[0-9\[.\\][dn0-9\[\].+*\\-]*p)([^*?{]|$)`)
)
