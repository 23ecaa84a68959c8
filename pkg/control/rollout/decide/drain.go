package decide

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Host is a node that runs OSDs or monitors. These daemons cannot be moved to another node.
type Host struct {
	Name string
	// Cordoned is true if the node is unschedulable, so a drain may follow.
	Cordoned bool
	// Anyway is set if an administrator allows the host's daemons to stop regardless of the consequences.
	Anyway bool
	// Needed explains why the host's daemons must not stop, or is "" if they may. The caller only has to set it for cordoned hosts.
	Needed string
	// Down lists the host's OSDs that are down but still in, such as "osd.1, osd.2".
	Down string
	// Runs is true if at least one of the host's daemons is running.
	Runs bool
	// Open is set if the host's daemons may be evicted.
	Open bool
	// Since holds the time at which eviction was last allowed. It is zero if eviction has not been allowed since the host was cordoned.
	Since time.Time
	// Stopped holds the time at which a drain stopped the host's OSDs. It is zero if no OSD is down.
	Stopped time.Time
	// Domain names the failure domain that the host shares with other hosts, such as "zone a". The cordoned hosts of a domain are drained
	// together, so the caller leaves the field empty if Ceph cannot lose all of them.
	Domain string
}

func (h Host) sharesDomain(other Host) bool {
	return h.Name == other.Name || h.Domain != "" && h.Domain == other.Domain
}

// Drains lists the hosts that may be drained now, and the reasons why the other hosts must wait.
type Drains struct {
	Open  []string
	Waits map[string]string // keyed by the name of the cordoned host
}

// idleCordonTimeout is how long a host that is cordoned but not being drained may block other hosts.
const idleCordonTimeout = 5 * time.Minute

// drainSwitchDelay is the delay between forbidding evictions on one host and allowing them on the next. It gives evictions that the API
// server has just admitted time to become visible.
const drainSwitchDelay = 30 * time.Second

// NextDrains allows the daemons of the cordoned hosts in one failure domain at a time to stop, and only while Ceph does not need them. If
// no daemon stops there for a while, the next domain gets its turn. A forced drain blocks all other drains. The caller passes the time at
// which it last withdrew a host's permission to evict.
func NextDrains(hosts []Host, closed, now time.Time) Drains {
	next := Drains{Waits: map[string]string{}}
	var queue []Host
	var open []Host
	forced := ""
	for _, h := range hosts {
		switch {
		case !h.Cordoned:
		case h.Anyway:
			next.Open = append(next.Open, h.Name)
			if h.Runs {
				forced = h.Name
			}
		case !h.Runs: // all its daemons are down already, so remaining pods may be evicted
			if reason := drainBlocker(h, hosts); reason != "" {
				next.Waits[h.Name] = reason
				continue
			}
			next.Open = append(next.Open, h.Name)
			continue
		default:
			queue = append(queue, h)
		}
		if h.Open && !h.Anyway {
			open = append(open, h)
		}
	}
	slices.SortFunc(queue, func(a, b Host) int { return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Name, b.Name)) })
	var ready []Host
	for _, h := range queue {
		if forced != "" {
			next.Waits[h.Name] = forced + " is being drained by force, and Ceph may not tolerate the loss of both nodes"
			continue
		}
		if reason := drainBlocker(h, hosts); reason != "" {
			next.Waits[h.Name] = reason
			continue
		}
		ready = append(ready, h)
	}
	if len(ready) == 0 {
		return next
	}
	turn := nextTurn(ready, now)
	openElsewhere := slices.ContainsFunc(open, func(h Host) bool { return !h.sharesDomain(turn) })
	for _, h := range ready {
		switch {
		case !h.sharesDomain(turn):
			next.Waits[h.Name] = fmt.Sprintf("%s is being drained first: uncordon that node when its maintenance is finished", turn.Name)
		case !h.Open && (openElsewhere || now.Sub(closed) < drainSwitchDelay):
			next.Waits[h.Name] = "another node was drained a moment ago"
		default:
			next.Open = append(next.Open, h.Name)
		}
	}
	return next
}

// nextTurn returns a host of the failure domain that may be drained. A domain in which eviction is already allowed keeps its turn, unless
// no drain is happening there and other domains are waiting.
func nextTurn(ready []Host, now time.Time) Host {
	for _, h := range ready {
		alone := !slices.ContainsFunc(ready, func(other Host) bool { return !other.sharesDomain(h) })
		if h.Open && (alone || h.Down != "" || now.Sub(h.Since) < idleCordonTimeout) {
			return h
		}
	}
	return ready[0]
}

// drainBlocker returns why a host must not be drained now, regardless of other pending drains.
func drainBlocker(h Host, hosts []Host) string {
	for _, other := range hosts {
		if other.sharesDomain(h) || other.Down == "" {
			continue
		}
		if other.Cordoned {
			return fmt.Sprintf("%s is being drained, and its %s is down: uncordon the node when its maintenance is finished", other.Name, other.Down)
		}
		return fmt.Sprintf(
			"%s on %s is down: the drain will continue when that daemon is up again, or when Ceph has recovered its data elsewhere",
			other.Down, other.Name)
	}
	return h.Needed
}

// Turn returns the host's state after eviction is allowed (if opens is true) or forbidden.
func (h Host) Turn(opens bool, now time.Time) Host {
	switch {
	case opens && !h.Open && (h.Since.IsZero() || h.Down == ""): // otherwise this is still the same drain
		h.Since = now
	case !opens && !h.Cordoned && h.Down == "":
		h.Since = time.Time{}
	}
	switch {
	case h.Down == "":
		h.Stopped = time.Time{}
	case h.Stopped.IsZero() && h.Cordoned:
		h.Stopped = now
	}
	h.Open = opens
	return h
}

// NoOut reports whether the host's OSDs should have the noout flag. They keep the flag until they are up again, but for no longer than
// limit. Ceph waits ten minutes before it marks an OSD out, so setting the flag after the OSDs have stopped is early enough.
func (h Host) NoOut(limit time.Duration, now time.Time) bool {
	return !h.Stopped.IsZero() && now.Sub(h.Stopped) < limit
}
