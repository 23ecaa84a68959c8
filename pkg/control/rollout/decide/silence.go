package decide

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// The silences that make a node dead. kubelet renews its Lease every 10 s, and TCP needs 13 s to recover from a gap of 10 s, so that a
// Lease can be 23 s old after such a gap.
const (
	LeaseLate    = 13 * time.Second
	LeaseSilence = 25 * time.Second
	CephSilence  = 10 * time.Second
	// MaxGap is the longest time between two observations. After a longer one the observer itself was cut off, and starts again.
	MaxGap = 6 * time.Second
)

// Silences measures for how long Kubernetes and Ceph have not heard each node. It is a pure function of its inputs. All times are readings
// of the observer's monotonic clock; no time stamp of another machine is used. The zero value knows no node.
type Silences struct {
	leasesAt time.Duration
	// After half of the nodes were late, the others get until this time to return as well.
	graceUntil time.Duration
	nodes      map[string]silence
}

type silence struct {
	lease      string
	leaseSince time.Duration
	renewals   int // since the Lease was last late

	heard     Heard
	isAsked   bool // since the Lease became late
	askedAt   time.Duration
	cephSince time.Duration
}

// Heard is what Ceph knows of a node at one time.
type Heard struct {
	// Answer changes whenever the node's CSI service responds. It is "" if the service cannot be asked.
	Answer string
	Daemon string // a daemon on the node that is up, or ""
}

// SawLeases takes the versions of all nodes' Leases, which the API server has just returned.
func (s *Silences) SawLeases(at time.Duration, versions map[string]string) {
	nodes := map[string]silence{}
	for name, version := range versions {
		n, isKnown := s.nodes[name]
		switch {
		case !isKnown || at-s.leasesAt > MaxGap:
			n = silence{lease: version, leaseSince: at}
		case version != n.lease:
			n = silence{lease: version, leaseSince: at, renewals: n.renewals + 1}
		case at-n.leaseSince >= LeaseLate:
			n.renewals = 0
		}
		nodes[name] = n
	}
	s.leasesAt, s.nodes = at, nodes
	if 2*len(s.Late()) >= len(nodes) {
		s.graceUntil = at + LeaseSilence
	}
}

// Late returns the sorted names of the nodes whose Lease is overdue. The observer asks Ceph about these.
func (s *Silences) Late() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.nodes)), func(name string) bool { return !s.isLate(s.nodes[name]) })
}

func (s *Silences) isLate(n silence) bool { return s.leasesAt-n.leaseSince >= LeaseLate }

// Asked takes what Ceph has just said about a node.
func (s *Silences) Asked(at time.Duration, name string, heard Heard) {
	n, isKnown := s.nodes[name]
	if !isKnown || !s.isLate(n) {
		return
	}
	if !n.isAsked || at-n.askedAt > MaxGap || heard.Answer != n.heard.Answer {
		n.cephSince = at
	}
	n.heard, n.isAsked, n.askedAt = heard, true, at
	s.nodes[name] = n
}

// Life is the state of a node.
type Life int

// The states.
const (
	Unproven  Life = iota // there is not enough evidence
	Renewing              // its kubelet has renewed the Lease twice in a row
	NoKubelet             // its Lease is overdue, but Ceph hears the node
	Silent                // both have lost it, but its pods must not move
	Dead
)

// Judgement is the state of a node with its reason.
type Judgement struct {
	Life Life
	// Why names what Ceph hears if the state is NoKubelet, and why the pods stay if it is Silent.
	Why    string
	Silent time.Duration // for how long the Lease has not been renewed; 0 unless it is overdue
	Lease  string        // its version
}

// Judge returns the state of a node.
func (s *Silences) Judge(at time.Duration, name string) Judgement {
	n, isKnown := s.nodes[name]
	j := Judgement{Lease: n.lease}
	if !isKnown || at-s.leasesAt > MaxGap {
		return j
	}
	if !s.isLate(n) {
		if n.renewals >= 2 {
			j.Life = Renewing
		}
		return j
	}
	j.Silent = s.leasesAt - n.leaseSince
	switch late := len(s.Late()); {
	case !n.isAsked || at-n.askedAt > MaxGap || j.Silent < LeaseSilence:
	case n.heard.Daemon != "":
		j.Life, j.Why = NoKubelet, n.heard.Daemon
	case n.heard.Answer == "":
		j.Life, j.Why = Silent, "its CSI node service had no volume mounted, or is of an earlier version"
	case n.askedAt-n.cephSince < CephSilence:
		j.Life, j.Why = NoKubelet, "CSI node service"
	case 2*late >= len(s.nodes):
		j.Life, j.Why = Silent, fmt.Sprintf("%d of %d nodes are silent, so the network may have failed rather than the node", late, len(s.nodes))
	case s.leasesAt < s.graceUntil:
		j.Life, j.Why = Silent, "half of the nodes were silent a moment ago"
	default:
		j.Life = Dead
	}
	return j
}
