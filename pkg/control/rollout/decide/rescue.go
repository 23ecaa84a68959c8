package decide

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Store is the store of a stopped monitor, as found on a node.
type Store struct {
	ID, Node string
	Version  uint64   // its last committed version, comparable between the monitors of a cluster
	Members  []string // the monitors in its monitor map
	Rebuilt  string   // identifies the rescue that rebuilt it from the OSDs
	OffersV1 bool     // see daemon.Store
	Wrong    string   // why the store is unusable
}

// Rescue selects the store from which a cluster without a quorum is recovered.
type Rescue struct {
	From Store // the chosen store; its ID is "" if no store is intact
	// Whole is true if the rescue loses no committed change. That is the case if the stores of a majority of the monitors exist, because
	// the newest of those stores then contains every change.
	Whole bool
	// Lost describes each missing part.
	Lost []string
}

// PlanRescue chooses the newest intact store. The second argument lists the nodes that did not respond.
func PlanRescue(stores []Store, dark []string) (r Rescue) {
	for _, s := range stores {
		if s.Wrong == "" && (r.From.ID == "" || newer(s, r.From)) {
			r.From = s
		}
	}
	existing := 0
	for _, id := range r.From.Members {
		i := slices.IndexFunc(stores, func(s Store) bool { return s.ID == id })
		switch {
		case i < 0:
			r.Lost = append(r.Lost, fmt.Sprintf("the store of mon.%s was not found on any responding node", id))
		case stores[i].Wrong != "":
			r.Lost = append(r.Lost, fmt.Sprintf("the store of mon.%s on %s: %s", id, stores[i].Node, stores[i].Wrong))
		default:
			existing++
		}
	}
	r.Whole = r.From.ID != "" && existing > len(r.From.Members)/2
	if len(dark) > 0 {
		r.Lost = append(r.Lost,
			fmt.Sprintf("node %s does not respond: if a monitor runs there, power the node off first, because old monitors must not run alongside "+
				"the new ones", strings.Join(dark, ", ")))
	}
	return r
}

// newer reports whether store a is more recent than store b. Monitor IDs are never reused, so the store that lists the newer monitor wins.
// Only then are the versions compared, because versions start over in a rebuilt store. If the versions are equal, a rebuilt store wins,
// because it has newer keys. Any remaining tie goes to the store of the older monitor.
func newer(a, b Store) bool {
	return cmp.Or(compareIDs(b.newestMember(), a.newestMember()), cmp.Compare(b.Version, a.Version),
		count(a.Rebuilt == "")-count(b.Rebuilt == ""), compareIDs(a.ID, b.ID), strings.Compare(a.Node, b.Node)) < 0
}

func (s Store) newestMember() (id string) {
	for _, member := range s.Members {
		id = NewestID(id, member)
	}
	return id
}

// CollectOver sorts nodes into the order in which their OSDs are read. The new monitor is created on the last node, so a node that can run
// a monitor is placed last if there is one.
func CollectOver(response []string, nodes []Node) []string {
	order := slices.Sorted(slices.Values(response))
	for i, last := range slices.Backward(order) {
		if slices.ContainsFunc(nodes, func(n Node) bool { return n.Name == last && n.Not == "" }) {
			return append(slices.Delete(order, i, i+1), last)
		}
	}
	return order
}
