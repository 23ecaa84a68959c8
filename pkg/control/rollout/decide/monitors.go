// Package decide decides the next action in a multi-node Ceph cluster from its observed state. It stores no plan: the caller may crash
// after any action, and the next observation determines how to continue.
package decide

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Node is a machine that daemons may run on.
type Node struct {
	Name string
	Zone string // "" if unknown
	// Address is the node's address, for daemons on the host network; "" if unknown.
	Address string
	Not     string // why no new daemon may run there; "" if one may
	// Excluded is true if the administrator does not want this kind of daemon on the node. In that case, Node.Not is set too.
	Excluded bool
	// Reserved is true if the reason in Node.Not applies until the administrator changes the node or the placement. It is false for
	// temporary reasons such as a drain or an outage.
	Reserved bool
	// Preference ranks otherwise equal nodes for a monitor; the highest wins.
	Preference int64
	Ready      bool // the node's kubelet reports it as ready
	// Since holds the time at which the node's readiness last changed.
	Since time.Time

	Cordoned bool
	// Autoscaled is true if an autoscaler is about to remove the node. Cordoned is then true too.
	Autoscaled bool
	Anyway     bool // an administrator allows a drain regardless of the consequences
}

// monitorIDs are the names of a new cluster's monitors.
const monitorIDs = "abcde"

// PlaceMonitors returns the node of each monitor, by monitor ID. Monitors that already have a node keep it. Each remaining monitor goes to
// the zone with the fewest monitors, and within that zone to the node with the fewest monitors. Ties are broken by node name. A node only
// gets more than one monitor if the caller allows that. PlaceMonitors returns fault.Precondition if there are too few nodes.
func PlaceMonitors(want int, several bool, nodes []Node, have map[string]string) (map[string]string, error) {
	placed := maps.Clone(have)
	if placed == nil {
		placed = map[string]string{}
	}
	fit, zones := eligibleNodes(nodes)
	for id := range strings.SplitSeq(monitorIDs[:want], "") {
		if placed[id] != "" {
			continue
		}
		node, exists := pickMonitorNode(fit, zones, several, placed)
		if !exists {
			return nil, fault.New(fault.Precondition, "%d monitors need one node each, but only %d nodes can run a monitor%s",
				want, len(fit), ineligibleNodesText(nodes))
		}
		placed[id] = node
	}
	return placed, nil
}

// eligibleNodes returns the nodes that can run new daemons, and the zone of every node.
func eligibleNodes(nodes []Node) (fit []Node, zones map[string]string) {
	zones = map[string]string{}
	for _, n := range nodes {
		zones[n.Name] = n.Zone
		if n.Not == "" {
			fit = append(fit, n)
		}
	}
	return fit, zones
}

// pickMonitorNode chooses the node for one more monitor.
func pickMonitorNode(fit []Node, zones map[string]string, several bool, placed map[string]string) (string, bool) {
	free := slices.DeleteFunc(slices.Clone(fit), func(n Node) bool { return !several && countOnNode(placed, n.Name) > 0 })
	if len(free) == 0 {
		return "", false
	}
	return slices.MinFunc(free, func(a, b Node) int {
		return cmp.Or(
			cmp.Compare(countInZone(placed, zones, a.Zone), countInZone(placed, zones, b.Zone)),
			cmp.Compare(countOnNode(placed, a.Name), countOnNode(placed, b.Name)),
			cmp.Compare(b.Preference, a.Preference),
			cmp.Compare(a.Name, b.Name))
	}).Name, true
}

func countOnNode(placed map[string]string, node string) (n int) {
	for _, at := range placed {
		if at == node {
			n++
		}
	}
	return n
}

func countInZone(placed, zones map[string]string, zone string) (n int) {
	for _, at := range placed {
		if zones[at] == zone {
			n++
		}
	}
	return n
}

// ineligibleNodesText lists the nodes that cannot run new daemons, with the reasons.
func ineligibleNodesText(nodes []Node) string {
	var list []string
	for _, n := range nodes {
		if n.Not != "" {
			list = append(list, fmt.Sprintf("%s %s", n.Name, n.Not))
		}
	}
	if list == nil {
		return ""
	}
	return " (" + strings.Join(list, ", ") + ")"
}
