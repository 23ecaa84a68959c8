package decide

import (
	"fmt"
	"time"
)

// Member holds the facts that are used to decide whether a Kubernetes node is dead.
type Member struct {
	Name  string
	Ready bool
	// Since holds the time at which the node's readiness last changed.
	Since time.Time
	// Taken is true if the node has the out-of-service taint, so Kubernetes detaches its volumes. Ours is true if the operator set the
	// taint.
	Taken, Ours bool
	// HasFailedOver is true if the operator has moved the node's pods itself.
	HasFailedOver bool
	// Volumes counts the volumes that are attached to the node.
	Volumes int
	// Lives names a daemon that Ceph still sees as up, which proves that the node is alive, such as "osd.3"; "" if there is none.
	Lives string
	// Keeps explains why the volumes must not be detached from the node; "" if they may be.
	Keeps string
}

// Marks lists the nodes to taint as out of service, the operator's taints to remove, and why other dead nodes keep their volumes.
type Marks struct {
	Set, Lift []string
	Waits     map[string]string
}

// Silent reports whether a node has been not ready for the given duration, so that it may be dead. If the duration is 0, Silent always
// returns false.
func (m Member) Silent(after time.Duration, now time.Time) bool {
	return after > 0 && !m.Ready && now.Sub(m.Since) >= after
}

// NextMarks taints dead nodes as out of service, and removes the taint from nodes that have recovered. If most nodes are not ready, a
// failure of the network or the API server is more likely, so no node is tainted.
func NextMarks(all []Member, after time.Duration, now time.Time) Marks {
	next := Marks{Waits: map[string]string{}}
	away := 0
	for _, m := range all {
		if !m.Ready {
			away++
		}
	}
	for _, m := range all {
		switch {
		case m.Ready && m.Ours:
			next.Lift = append(next.Lift, m.Name)
		case !m.Silent(after, now) || m.Taken || m.Volumes == 0:
		case m.Lives != "":
			next.Waits[m.Name] = fmt.Sprintf("the node is alive, because its %s is still running: check the node's kubelet", m.Lives)
		case 2*away > len(all):
			next.Waits[m.Name] = fmt.Sprintf("%d of %d nodes are not ready, so the network may have failed rather than the node", away, len(all))
		case m.Keeps != "":
			next.Waits[m.Name] = m.Keeps
		default:
			next.Set = append(next.Set, m.Name)
		}
	}
	return next
}
