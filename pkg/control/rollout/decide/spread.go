package decide

import "slices"

// MonitorsFor returns how many monitors a cluster of several machines should have. machines counts those that may run a monitor, and
// withOSDs those of them that store data. Two machines with data get a monitor each: they tolerate no failure, but either has everything
// that a rescue needs.
func MonitorsFor(machines, withOSDs int) int {
	switch {
	case machines >= 3:
		return 3
	case withOSDs == 2:
		return 2
	}
	return 1
}

// Spread returns the nodes for a daemon that has no store, such as a manager, given the nodes that have one now. A daemon stays on an
// unavailable node until another node can take its place, unless the node is excluded or unknown.
func Spread(want int, nodes []Node, have []string) []string {
	var kept, free, unavailable []string
	for _, n := range nodes {
		switch has := slices.Contains(have, n.Name); {
		case n.Not == "" && has:
			kept = append(kept, n.Name)
		case n.Not == "":
			free = append(free, n.Name)
		case has && !n.Excluded:
			unavailable = append(unavailable, n.Name)
		}
	}
	all := slices.Concat(kept, free, unavailable)
	if len(all) == 0 {
		return have // better on an excluded node than nowhere
	}
	return slices.Sorted(slices.Values(all[:min(want, len(all))]))
}

// SpareNodes returns how many more nodes can fail while a majority of all monitors remains. working has the number of working monitors on
// each node.
func SpareNodes(working []int, monitors int) (spare int) {
	left := 0
	for _, n := range working {
		left += n
	}
	for _, n := range slices.Backward(slices.Sorted(slices.Values(working))) {
		if left -= n; left <= monitors/2 {
			break
		}
		spare++
	}
	return spare
}
