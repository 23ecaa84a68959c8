package operator

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// diskSelection selects the disks of a node for a cluster.
type diskSelection struct {
	pods.Selection
	// rest is set if all other blank disks are selected too, once a user approves them.
	rest bool
	// devices holds regular expressions that match /dev/NAME, and names holds regular expressions that match NAME. Kernel names change
	// between boots, so a disk selected this way also needs an approval, which records the disk's identity.
	devices, names []string
	// partitions holds the kernel names of partitions. An agent reports a partition only if it gets its name.
	partitions []string
}

func (w diskSelection) any() bool {
	return w.approvesAny() || len(w.Matches)+len(w.Disks)+len(w.Paths) > 0
}

// approvesAny reports whether the user can approve a disk even if it is not selected by a stable name or property.
func (w diskSelection) approvesAny() bool { return w.rest || len(w.devices)+len(w.names) > 0 }

// keepsApproval reports whether a disk's approval still applies. An approval expires once the spec no longer has any selector that could
// require an approval.
func (w diskSelection) keepsApproval(id string) bool {
	return w.approvesAny() || len(w.Paths) > 0 || len(w.Matches)+len(w.Disks) > 0 && disk.IsByPlace(storage.DiskID(id)) ||
		len(w.Disks) > 0 && storage.DiskID(id).OfPart()
}

// matchTag starts the approval of a disk that its match selects, but that may be a PersistentVolume. It expires when the match changes.
const matchTag = "match:"

// approvalOf returns a disk's entry in status.disksApproved, without its node.
func (w diskSelection) approvalOf(id string) string {
	if w.keepsApproval(id) {
		return id
	}
	return fmt.Sprintf("%s%08x/%s", matchTag, crc32.ChecksumIEEE([]byte(strings.Join(w.Matches, "\n"))), id)
}

// approvedDisk returns the disk of an entry, and whether the approval still applies.
func (w diskSelection) approvedDisk(entry string) (id string, applies bool) {
	if !strings.HasPrefix(entry, matchTag) {
		return entry, w.keepsApproval(entry)
	}
	_, id, _ = strings.Cut(entry, "/")
	return id, w.approvalOf(id) == entry
}

// wantsApproval reports whether the user is asked to approve a disk.
func (w diskSelection) wantsApproval(d observe.BlankDisk) bool {
	matches := func(expressions []string, text string) bool {
		return slices.ContainsFunc(expressions, func(expression string) bool {
			matched, _ := regexp.MatchString(expression, text) // the API server rejects invalid expressions
			return matched
		})
	}
	return w.rest || d.Matches && (len(w.Matches) > 0 || w.keepsApproval(string(d.ID))) ||
		matches(w.names, d.Name) || matches(w.devices, "/dev/"+d.Name)
}

// selectorsOf returns the disk selectors for a node. Selectors in the node's entry in spec.Nodes replace the cluster-wide selectors. If
// spec.Nodes lists only other nodes, the result is empty.
func selectorsOf(spec v1alpha1.StorageSpec, node string) (n v1alpha1.StorageNode) {
	if len(spec.Nodes) > 0 {
		i := slices.IndexFunc(spec.Nodes, func(n v1alpha1.StorageNode) bool { return n.Name == node })
		if i < 0 {
			return n
		}
		if n = spec.Nodes[i]; n.Match+n.DeviceFilter+n.DevicePathFilter != "" || n.Devices != nil || n.UseAllDevices != nil {
			return n
		}
	}
	n.Match, n.Devices, n.UseAllDevices = spec.Match, spec.Devices, &spec.UseAllDevices
	n.DeviceFilter, n.DevicePathFilter = spec.DeviceFilter, spec.DevicePathFilter
	return n
}

// diskSelectionOf returns the disk selection for a node. The caller passes the approved disks of all nodes, as recorded in the cluster's
// status.
func diskSelectionOf(spec v1alpha1.StorageSpec, node string, approved []string) diskSelection {
	n := selectorsOf(spec, node)
	w := diskSelection{rest: n.UseAllDevices != nil && *n.UseAllDevices}
	w.Classes = classRules(spec, node, n.Devices)
	if n.Match != "" {
		w.Matches = []string{n.Match}
	}
	if n.DeviceFilter != "" {
		w.names = []string{n.DeviceFilter}
	}
	if n.DevicePathFilter != "" {
		w.Paths, w.devices = []string{n.DevicePathFilter}, []string{n.DevicePathFilter}
	}
	for _, d := range n.Devices {
		if strings.HasPrefix(d.Name, "/dev/disk/") || disk.IsPartPath(d.Name) {
			w.Disks = append(w.Disks, d.Name)
		} else {
			w.names = append(w.names, "^"+regexp.QuoteMeta(strings.TrimPrefix(d.Name, "/dev/"))+"$")
		}
		if storage.IsPartitionName(d.Name) {
			w.partitions = append(w.partitions, strings.TrimPrefix(d.Name, "/dev/"))
		}
	}
	for _, one := range approved {
		at, entry, _ := strings.Cut(one, "/")
		if id, applies := w.approvedDisk(entry); at == node && applies {
			w.Disks = append(w.Disks, id)
		}
	}
	return w
}

// nodeConfig returns the settings for a node's new OSDs. The node's values override the cluster's.
func nodeConfig(spec v1alpha1.StorageSpec, node string) (c v1alpha1.StorageConfig) {
	if spec.Config != nil {
		c = *spec.Config
	}
	if i := slices.IndexFunc(spec.Nodes, func(n v1alpha1.StorageNode) bool { return n.Name == node }); i >= 0 {
		own := spec.Nodes[i].Config
		c.DeviceClass, c.MetadataDevice = cmp.Or(own["deviceClass"], c.DeviceClass), cmp.Or(own["metadataDevice"], c.MetadataDevice)
		c.DatabaseSizeMB = cmp.Or(own["databaseSizeMB"], c.DatabaseSizeMB)
	}
	return c
}

// ignoredKeyWarnings reports the keys of spec.storage.config that have no effect: Rook's unsupported ones, and mistyped ones.
func ignoredKeyWarnings(spec v1alpha1.StorageSpec) []string {
	if spec.Config == nil || spec.Config.IgnoredKeys == "" {
		return nil
	}
	return []string{fmt.Sprintf("spec.storage.config: ignored keys: %.200s. Only deviceClass, encryptedDevice, metadataDevice and "+
		"databaseSizeMB are supported", spec.Config.IgnoredKeys)}
}

// classRules returns the device classes of a node's new OSDs. A device's class overrides its node's.
func classRules(spec v1alpha1.StorageSpec, node string, devices []v1alpha1.StorageDevice) (rules []string) {
	if others := nodeConfig(spec, node).DeviceClass; others != "" {
		rules = append(rules, others)
	}
	for _, d := range devices {
		if class := d.Config["deviceClass"]; class != "" {
			rules = append(rules, d.Name+"="+class)
		}
	}
	return rules
}

// missingNodes lists the nodes in spec.storage.nodes that do not exist, as entries for status.disksLeft.
func missingNodes(spec v1alpha1.StorageSpec, known []string) (list []v1alpha1.DiskLeft) {
	for _, n := range spec.Nodes {
		if !slices.Contains(known, n.Name) {
			list = append(list, v1alpha1.DiskLeft{
				Node: n.Name, Disk: "all disks", Why: "spec.storage.nodes: no node has this name: see `kubectl get nodes`",
			})
		}
	}
	slices.SortFunc(list, func(a, b v1alpha1.DiskLeft) int { return cmp.Compare(a.Node, b.Node) })
	return list
}
