package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// Bucket identifies a bucket of the CRUSH map.
type Bucket struct{ Type, Name string }

func (b Bucket) String() string { return b.Type + " " + b.Name }

var defaultRoot = Bucket{"root", "default"}

// Locations maps the name of a host to the buckets that should contain it, from the narrowest: a rack, then a zone.
type Locations map[string][]Bucket

// Move describes moving a CRUSH bucket into another bucket.
type Move struct{ Bucket, Parent Bucket }

// Topology lists the requested changes to the CRUSH hierarchy that EnsureTopology did not apply.
type Topology struct {
	// Moves lists the bucket moves that would move data, and so need a plan. The buckets involved already exist.
	Moves []Move
	// Conflicts explain which locations contradict each other or the CRUSH map.
	Conflicts []string
}

// EnsureTopology creates the buckets of the locations, and moves buckets without weight into place, which moves no data. If the cluster is
// still empty, the caller may set the parameter "all" to move the other buckets too.
//
// It ignores hosts that are not below the root "default". It keeps any intermediate buckets that an administrator has added between two
// requested buckets.
func EnsureTopology(ctx context.Context, c commands.Conn, wanted Locations, all bool) (left Topology, err error) {
	if len(wanted) == 0 {
		return left, nil
	}
	dump, err := commands.OSDTree(ctx, c)
	if err != nil {
		return left, fmt.Errorf("read the CRUSH hierarchy: %w", err)
	}
	tree := hierarchyOf(dump)
	var moves []Move
	moves, left.Conflicts = tree.links(wanted)
	for _, m := range moves {
		now, exists := tree[m.Bucket.Name]
		switch {
		case !exists:
			err = commands.AddBucket(ctx, c, m.Bucket.Type, m.Bucket.Name, m.Parent.Type, m.Parent.Name)
		case tree.isBelow(m.Bucket.Name, m.Parent.Name):
			continue
		case now.weighted && !all:
			left.Moves = append(left.Moves, m)
			continue
		default:
			err = commands.MoveBucket(ctx, c, m.Bucket.Name, m.Parent.Type, m.Parent.Name)
		}
		if err != nil {
			return left, fmt.Errorf("move %s into %s in the CRUSH map: %w", m.Bucket, m.Parent, err)
		}
		tree[m.Bucket.Name] = treeBucket{kind: m.Bucket.Type, parent: m.Parent.Name, weighted: now.weighted}
	}
	return left, nil
}

// hierarchy maps the names of a CRUSH map's buckets to the buckets.
type hierarchy map[string]treeBucket

type treeBucket struct {
	kind, parent string
	weighted     bool // the bucket contains an OSD with a weight
}

func hierarchyOf(dump commands.Tree) hierarchy {
	parents, tree := map[int]string{}, hierarchy{}
	for _, n := range dump.Nodes {
		for _, child := range n.Children {
			parents[child] = n.Name
		}
	}
	for _, n := range dump.Nodes {
		if n.ID < 0 {
			tree[n.Name] = treeBucket{kind: n.Type, parent: parents[n.ID]}
		}
	}
	for _, n := range dump.Nodes {
		for name := parents[n.ID]; name != "" && n.Weight > 0; name = tree[name].parent {
			b := tree[name]
			b.weighted = true
			tree[name] = b
		}
	}
	return tree
}

// hierarchyOfMap is like hierarchyOf for a decoded CRUSH map. It does not set treeBucket.weighted.
func hierarchyOfMap(m *crush.Map) hierarchy {
	kinds, tree := map[int]string{}, hierarchy{}
	for _, kind := range m.Types {
		kinds[kind.ID] = kind.Name
	}
	for _, b := range m.Buckets {
		if b == nil || b.Class != "" {
			continue
		}
		entry := treeBucket{kind: kinds[b.Type]}
		if parent := m.Holder(b.ID); parent != nil {
			entry.parent = parent.Name
		}
		tree[b.Name] = entry
	}
	return tree
}

func (h hierarchy) isBelow(name, ancestor string) bool {
	for name != "" {
		if name = h[name].parent; name == ancestor {
			return true
		}
	}
	return false
}

// ancestor returns the name of the bucket of the given type that contains the named bucket, or that is the named bucket
// itself. It returns "" if there is none.
func (h hierarchy) ancestor(name, kind string) string {
	for name != "" && h[name].kind != kind {
		name = h[name].parent
	}
	return name
}

// links returns each requested bucket paired with its parent, parents first. It omits all pairs for a host whose location has a conflict.
func (h hierarchy) links(wanted Locations) (links []Move, conflicts []string) {
	chains, uses := map[string][]Move{}, map[string][]Move{}
	for _, host := range slices.Sorted(maps.Keys(wanted)) {
		if h[host].kind != "host" || !h.isBelow(host, defaultRoot.Name) {
			continue
		}
		parent := defaultRoot
		for _, b := range slices.Backward(slices.Concat([]Bucket{{"host", host}}, wanted[host])) {
			m := Move{b, parent}
			chains[host], parent = append(chains[host], m), b
			if !slices.Contains(uses[b.Name], m) {
				uses[b.Name] = append(uses[b.Name], m)
			}
		}
	}
	for _, host := range slices.Sorted(maps.Keys(chains)) {
		if conflict := h.conflictIn(chains[host], uses); conflict != "" {
			conflicts = append(conflicts, fmt.Sprintf("host %s is not moved in the CRUSH map: %s", host, conflict))
			continue
		}
		for _, m := range chains[host] {
			if !slices.Contains(links, m) {
				links = append(links, m)
			}
		}
	}
	return links, conflicts
}

// conflictIn returns why the links of one host cannot be applied, or "". The uses parameter has the links of all hosts, by bucket name.
func (h hierarchy) conflictIn(chain []Move, uses map[string][]Move) string {
	const unique = "names must be unique in the CRUSH map"
	for _, m := range chain {
		now, exists := h[m.Bucket.Name]
		switch same := uses[m.Bucket.Name]; {
		case exists && now.kind != m.Bucket.Type:
			return fmt.Sprintf("the name of %s is already used by a %s; %s", m.Bucket, now.kind, unique)
		case exists && !h.isBelow(m.Bucket.Name, defaultRoot.Name):
			return fmt.Sprintf("%s is not below %s in the CRUSH hierarchy", m.Bucket, defaultRoot)
		case len(same) > 1:
			return fmt.Sprintf("the node labels conflict: they specify both %s in %s and %s in %s; %s",
				same[0].Bucket, same[0].Parent, same[1].Bucket, same[1].Parent, unique)
		case exists && !h.isBelow(m.Bucket.Name, m.Parent.Name):
			if left, found := h.unlabelledAncestor(m.Bucket.Name, chain); found {
				return fmt.Sprintf("the move would take the host out of %s, and its node has no label for the %s: add that label, or use "+
					"`ceph osd crush move`", left, left.Type)
			}
		}
	}
	return ""
}

// unlabelledAncestor finds a bucket above the named one whose type is not in the chain. An administrator may have created it.
func (h hierarchy) unlabelledAncestor(name string, chain []Move) (Bucket, bool) {
	for name = h[name].parent; name != ""; name = h[name].parent {
		if kind := h[name].kind; !slices.ContainsFunc(chain, func(m Move) bool { return m.Parent.Type == kind }) {
			return Bucket{kind, name}, true
		}
	}
	return Bucket{}, false
}

// usable returns how many buckets of a type have weight and are below the root "default". It returns 0 if a host with weight is not in such
// a bucket, because CRUSH drops any copy that it would place on that host.
func (h hierarchy) usable(kind string) (n int) {
	for name, b := range h {
		switch {
		case !b.weighted || !h.isBelow(name, defaultRoot.Name):
		case b.kind == kind:
			n++
		case b.kind == "host" && h.ancestor(name, kind) == "":
			return 0
		}
	}
	return n
}
