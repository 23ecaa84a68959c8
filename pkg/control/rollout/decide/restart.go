package decide

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// Kind is a Ceph daemon type.
type Kind string

// The daemon types, in upgrade order.
const (
	Mon Kind = "mon"
	Mgr Kind = "mgr"
	OSD Kind = "osd"
	MDS Kind = "mds"
	RGW Kind = "rgw"
)

var order = []Kind{Mon, Mgr, OSD, MDS, RGW}

// Daemon is a daemon and its current image.
type Daemon struct {
	Kind  Kind
	Name  string
	Image string
	Host  string // the node that the daemon is bound to; "" for none
	Ready bool   // the daemon's pod is ready
	// Missed is set if Ceph already considers the daemon down.
	Missed bool
	// Domain names the failure domain that its host shares with other hosts, such as "zone a". It is "" if each host is a domain of its own.
	Domain string
	// ID is the daemon's ID in Ceph, such as "3" for osd.3.
	ID string
}

// Place returns the daemon's failure domain: Domain, or else Host.
func (d Daemon) Place() string { return cmp.Or(d.Domain, d.Host) }

// LacksStandby reports whether other would have to take over from d, but is not working.
func (d Daemon) LacksStandby(other Daemon) bool {
	return (d.Kind == Mgr || d.Kind == MDS) && other.Kind == d.Kind && other.Name != d.Name && !other.Ready
}

// State is the cluster's state as reported by Ceph.
type State struct {
	Quorum  int  // the number of monitors in the quorum; 0 if none responds
	Manager bool // a manager is active
	Serving bool // every file system has its active metadata servers
	Down    int  // the number of OSDs that are in but down
	Safe    bool // all data has the required number of copies
	// Damaged is true if the copies of a PG differ or objects are missing. Unknown is true if a PG is stale or has not reported yet.
	Damaged, Unknown bool
	// Cordoned names a node with OSDs or monitors on which a drain may be in progress, or is "" if there is none.
	Cordoned string
}

// WhyNotRestart returns why a daemon must not restart now with the given image, or "" if it may. A restart requires that all other daemons
// work and that no data is degraded, so Ceph tolerates the outage. A daemon that is already down may always restart.
func WhyNotRestart(d Daemon, image string, all []Daemon, s State) string {
	if d.Missed {
		return ""
	}
	monitors := 0
	for _, other := range all {
		if other.Kind == Mon {
			monitors++
		}
		if reason := restartBlocker(other, d, image); reason != "" {
			return reason
		}
	}
	switch {
	// A daemon that stops on the cordoned node is not rescheduled, and stopping a daemon elsewhere would cause a second outage.
	case s.Cordoned != "":
		return s.Cordoned + " is cordoned: uncordon that node when its maintenance is finished"
	case s.Quorum == 0:
		return "the monitors do not respond"
	case s.Quorum < monitors:
		return "a monitor is not in the quorum"
	case !s.Manager:
		return "no manager is active"
	case !s.Serving:
		return "a file system has no active metadata server"
	case s.Down > 0:
		return "an OSD is down"
	case s.Damaged:
		return "a placement group is damaged: `ceph health detail` names it, and `ceph pg repair` repairs an inconsistent one"
	case s.Unknown:
		return "the state of a placement group is unknown"
	case !s.Safe:
		return "some data is degraded (copies are missing)"
	}
	return ""
}

// NextOSDs returns the pending OSDs to restart next. It picks all pending OSDs of one failure domain, because Ceph tolerates losing them
// together. A partly restarted domain comes first, then the other domains by name.
func NextOSDs(pending, all []Daemon) []Daemon {
	left := map[string][]Daemon{}
	for _, d := range pending {
		left[d.Place()] = append(left[d.Place()], d)
	}
	if len(left) == 0 {
		return nil
	}
	have := map[string]int{}
	for _, d := range all {
		if d.Kind == OSD {
			have[d.Place()]++
		}
	}
	begun := func(host string) int {
		if have[host] > len(left[host]) {
			return 0
		}
		return 1
	}
	host := slices.MinFunc(slices.Collect(maps.Keys(left)), func(a, b string) int { return cmp.Or(begun(a)-begun(b), cmp.Compare(a, b)) })
	next := left[host]
	slices.SortFunc(next, func(a, b Daemon) int { return cmp.Compare(a.Name, b.Name) })
	return next
}

// Order compares daemon types by upgrade order.
func Order(a, b Kind) int { return slices.Index(order, a) - slices.Index(order, b) }

// restartBlocker returns why d must wait for the other daemon.
func restartBlocker(other, d Daemon, image string) string {
	switch {
	case Order(other.Kind, d.Kind) < 0 && image != d.Image && image != other.Image:
		return other.Name + " must be updated to the new image first"
	case d.LacksStandby(other):
		return fmt.Sprintf("%s is not working", other.Name)
	case other.Name == d.Name || other.Kind != d.Kind || other.Ready:
		return ""
	case (d.Kind == OSD || d.Kind == Mon) && !other.Missed:
		return other.Name + " is not ready" // Ceph will soon report it as up or down
	default:
		return ""
	}
}
