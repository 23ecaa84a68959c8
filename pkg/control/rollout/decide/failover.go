package decide

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Monitor is a monitor of a cluster that has a quorum. It is recorded in two places: the operator's monitor list, which daemons are
// configured from, and Ceph's monitor map.
type Monitor struct {
	ID, Node string
	// Listed is true if the monitor is in the operator's list and has a pod.
	Listed bool
	// Joins marks a monitor that is in the operator's list but has never been in the quorum.
	Joins bool
	// Mapped is true if the monitor is in the monitor map, and so counts towards the majority.
	Mapped bool
	// Works is set if the monitor is in the quorum.
	Works bool
	// Lost is true if the monitor has been out of the quorum for so long that it must be replaced.
	Lost bool
	// Leaves is the reason why a working monitor must be removed, after a successor has joined if one is needed. It is "" if the monitor
	// stays.
	Leaves string
}

// Monitors holds the input of NextMonitor.
type Monitors struct {
	Want    int
	Several bool // a node may run more than one monitor
	Nodes   []Node
	All     []Monitor
	Last    string // the most recently assigned monitor ID
	Avoid   string // the node on which a monitor last failed to start
}

// Verb is an action on a monitor.
type Verb string

// Each action changes either the operator's list or the monitor map, never both. After a crash, the next action can therefore be derived by
// comparing the list with the map.
const (
	// Enter is the action that adds a monitor from the monitor map to the operator's list.
	Enter  Verb = "enter"
	Add    Verb = "add"    // add a new monitor to the list; it then joins automatically
	Joined Verb = "joined" // record that the monitor is in the quorum
	Remove Verb = "remove" // remove the monitor from the monitor map
	Forget Verb = "forget" // remove the monitor from the list and delete its pod
)

// Act describes the next action on a monitor. An empty Verb means that there is nothing to do now.
type Act struct {
	Verb     Verb
	ID, Node string
	Why      string // the reason for the action or for waiting
}

// NextMonitor returns the next action towards the wanted number of working monitors. A lost monitor is removed after its replacement has
// joined, or before a replacement that did not start is stopped; see abandon.
func NextMonitor(m Monitors) Act {
	var mapped, works, sound int
	for _, one := range m.All {
		switch {
		case one.Mapped && !one.Listed:
			return Act{Verb: Enter, ID: one.ID, Why: "the monitor is in the monitor map"}
		case one.Listed && !one.Mapped && !one.Joins:
			return Act{Verb: Forget, ID: one.ID, Why: "the monitor has left the monitor map"}
		case one.Joins && one.Works:
			return Act{Verb: Joined, ID: one.ID, Why: "the monitor is in the quorum"}
		}
		mapped, works = mapped+count(one.Mapped), works+count(one.Works)
		sound += count(!one.Lost && !one.Joins && !m.mustMove(one))
	}
	if works <= mapped/2 {
		return Act{Why: "the monitors have no quorum"}
	}
	for _, one := range m.All {
		switch {
		case !one.Joins:
		case one.Mapped && one.Lost: // the monitor joined, but failed before it was seen in the quorum
			return removeMonitor(one, mapped, works, "it did not start")
		case one.Lost:
			return m.abandon(one, mapped, works)
		default: // even if it is no longer needed: it may add itself to the map at any moment, and is safe to remove only afterwards
			return Act{Why: fmt.Sprintf("mon.%s on %s is joining the quorum", one.ID, one.Node)}
		}
	}
	if len(m.All) > m.Want {
		one := slices.MaxFunc(m.All, func(a, b Monitor) int {
			return cmp.Or(count(a.Lost)-count(b.Lost), count(!a.Works)-count(!b.Works), count(m.mustMove(a))-count(m.mustMove(b)),
				compareIDs(a.ID, b.ID))
		})
		reason := fmt.Sprintf("%d monitors are requested", m.Want)
		if one.Lost {
			reason = "it is lost, and another monitor has replaced it"
		} else if m.mustMove(one) {
			reason = cmp.Or(one.Leaves, "its node no longer matches spec.placement")
		}
		return removeMonitor(one, mapped, works, reason)
	}
	if sound < m.Want {
		return m.add(m.Want - sound)
	}
	if i := slices.IndexFunc(m.All, func(one Monitor) bool { return !one.Works }); i >= 0 {
		reason := "is out of the quorum, and will be replaced if it does not rejoin"
		if slices.ContainsFunc(m.Nodes, func(n Node) bool { return n.Name == m.All[i].Node && n.Cordoned }) {
			reason = "is out of the quorum during the maintenance"
		}
		return Act{Why: fmt.Sprintf("mon.%s on %s %s", m.All[i].ID, m.All[i].Node, reason)}
	}
	return Act{}
}

// abandon gives up a new monitor that has not joined in time. It may still add itself to the map just before it stops, so the working
// monitors have to be a majority even then. If they would not be, a lost monitor leaves the map first. A single monitor has no such option.
func (m Monitors) abandon(late Monitor, mapped, works int) Act {
	hasNode := slices.ContainsFunc(m.Nodes, func(n Node) bool { return n.Name == late.Node })
	if !hasNode || mapped == 1 || works > (mapped+1)/2 {
		return Act{Verb: Forget, ID: late.ID, Why: "it did not start"}
	}
	if i := slices.IndexFunc(m.All, func(one Monitor) bool { return one.Mapped && one.Lost }); i >= 0 {
		return removeMonitor(m.All[i], mapped, works, fmt.Sprintf("it is lost, and its replacement mon.%s did not start", late.ID))
	}
	return Act{Why: fmt.Sprintf("mon.%s on %s did not start, and cannot be stopped safely while another monitor is out of the quorum",
		late.ID, late.Node)}
}

// mustMove reports whether a monitor leaves, or is on an excluded node. Moves wait while any member is out of the quorum.
func (m Monitors) mustMove(one Monitor) bool {
	return (one.Leaves != "" || slices.ContainsFunc(m.Nodes, func(n Node) bool { return n.Name == one.Node && n.Excluded })) &&
		!slices.ContainsFunc(m.All, func(other Monitor) bool { return !other.Works && !other.Joins })
}

// removeMonitor removes a monitor from the map if the remaining ones have a quorum.
func removeMonitor(one Monitor, mapped, works int, reason string) Act {
	if stay, of := works-count(one.Works), mapped-1; stay <= of/2 {
		return Act{
			Why: fmt.Sprintf("mon.%s should be removed because %s. Without it, only %d of %d monitors would be up, which is not a majority: "+
				"start the others", one.ID, reason, stay, of),
		}
	}
	return Act{Verb: Remove, ID: one.ID, Why: reason}
}

// add chooses the ID and node of a new monitor. The number of monitors only increases if all missing monitors can be placed, because two
// monitors tolerate no more failures than one.
func (m Monitors) add(missing int) Act {
	placed, last, reason, replaces := map[string]string{}, m.Last, fmt.Sprintf("%d monitors are requested", m.Want), false
	for _, one := range m.All {
		placed[one.ID], last = one.Node, NewestID(last, one.ID)
		if one.Lost {
			reason, replaces = fmt.Sprintf("mon.%s on %s is lost", one.ID, one.Node), true
		} else if m.mustMove(one) {
			reason, replaces = fmt.Sprintf("mon.%s must move, because %s", one.ID,
				cmp.Or(one.Leaves, one.Node+" no longer matches spec.placement")), true
		}
	}
	fit, zones := eligibleNodes(m.Nodes)
	node, exists := pickMonitorNode(slices.DeleteFunc(slices.Clone(fit), func(n Node) bool {
		return n.Name == m.Avoid
	}), zones, m.Several, placed)
	if !exists {
		node, exists = pickMonitorNode(fit, zones, m.Several, placed)
	}
	if !exists {
		return Act{Why: fmt.Sprintf("%s, and no other node can run a monitor%s", reason, ineligibleNodesText(m.Nodes))}
	}
	free := len(slices.DeleteFunc(slices.Clone(fit), func(n Node) bool { return countOnNode(placed, n.Name) > 0 }))
	if !replaces && !m.Several && free < missing {
		return Act{
			Why: fmt.Sprintf("%s (%d more than there are now), but only %d other nodes can run a monitor%s",
				reason, missing, free, ineligibleNodesText(m.Nodes)),
		}
	}
	return Act{Verb: Add, ID: NextID(last), Node: node, Why: reason}
}

func count(is bool) int {
	if is {
		return 1
	}
	return 0
}

// compareIDs orders monitor IDs as they are assigned: a, b, ..., z, aa.
func compareIDs(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b)) }

// NewestID returns the monitor ID that was assigned later.
func NewestID(a, b string) string {
	if compareIDs(a, b) < 0 {
		return b
	}
	return a
}

// NextID returns the ID after last, or the first ID for "". IDs are never reused, because the store of a removed monitor may still exist.
func NextID(last string) string {
	digits := []byte(last)
	for i := len(digits) - 1; i >= 0; i-- {
		if digits[i] < 'z' {
			digits[i]++
			return string(digits)
		}
		digits[i] = 'a'
	}
	return "a" + string(digits)
}

// Coordinators returns which coordinator joins the raft cluster and which one leaves it; "" for none. Each coordinator runs next to a
// monitor.
func Coordinators(monitors []Monitor, members []string) (joins, leaves string) {
	for _, one := range monitors {
		if one.Listed && one.Works && !slices.Contains(members, one.ID) {
			return one.ID, ""
		}
	}
	for _, id := range members {
		if !slices.ContainsFunc(monitors, func(one Monitor) bool { return one.ID == id }) {
			return "", id
		}
	}
	return "", ""
}
