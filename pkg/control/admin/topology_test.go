package admin

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// withTree returns monitors whose CRUSH map has these paths, such as "root=default zone=a host=n1". Each host has one OSD, which has no
// weight if the host is called "new".
func withTree(t *testing.T, paths ...string) *monitors {
	t.Helper()
	var nodes []commands.TreeNode
	for osd, path := range paths {
		parent := -1
		for part := range strings.FieldsSeq(path) {
			kind, name, _ := strings.Cut(part, "=")
			i := slices.IndexFunc(nodes, func(n commands.TreeNode) bool { return n.Name == name })
			if i < 0 {
				i, nodes = len(nodes), append(nodes, commands.TreeNode{ID: -1 - len(nodes), Type: kind, Name: name})
				if parent >= 0 {
					nodes[parent].Children = append(nodes[parent].Children, nodes[i].ID)
				}
			}
			parent = i
		}
		nodes[parent].Children = []int{osd}
		nodes = append(nodes, commands.TreeNode{ID: osd, Type: "osd", Weight: 1})
		if nodes[parent].Name == "new" {
			nodes[len(nodes)-1].Weight = 0
		}
	}
	text, err := json.Marshal(commands.Tree{Nodes: nodes})
	if err != nil {
		t.Fatal(err)
	}
	return newMonitors(map[string]string{"osd tree": string(text)})
}

func TestHostsMoveWithoutAPlanOnlyIfNoDataMoves(t *testing.T) {
	a, b, rack := Bucket{"zone", "a"}, Bucket{"zone", "b"}, Bucket{"rack", "r1"}
	for name, c := range map[string]struct {
		tree            []string
		wanted          Locations
		all             bool
		sent            []string
		moves, conflict string
	}{
		"an empty cluster": {
			tree: []string{"root=default host=n1", "root=default host=n2"}, wanted: Locations{"n1": {rack, a}, "n2": {a}}, all: true,
			sent: []string{
				"osd crush add-bucket [root=default] a zone", "osd crush add-bucket [zone=a] r1 rack",
				"osd crush move [rack=r1] n1", "osd crush move [zone=a] n2",
			},
		},
		"a new host beside a changed label": {
			tree: []string{"root=default zone=a host=n1", "root=default host=new"}, wanted: Locations{"n1": {b}, "new": {a}},
			sent: []string{"osd crush add-bucket [root=default] b zone", "osd crush move [zone=a] new"}, moves: "{host n1 zone b}",
		},
		"a zone is added above a rack": {
			tree: []string{"root=default rack=r1 host=n1"}, wanted: Locations{"n1": {rack, a}},
			sent: []string{"osd crush add-bucket [root=default] a zone"}, moves: "{rack r1 zone a}",
		},
		"an administrator's rack and root": {
			tree: []string{"root=default zone=a rack=r1 host=n1", "root=ssd host=n2"}, wanted: Locations{"n1": {a}, "n2": {a}, "n3": {b}}, all: true,
		},
		"an administrator's rack outside of the zone": {
			tree: []string{"root=default rack=r1 host=new"}, wanted: Locations{"new": {a}}, conflict: "take the host out of rack r1",
		},
		"one rack name in two zones": {
			tree: []string{"root=default host=n1", "root=default host=n2"}, wanted: Locations{"n1": {rack, a}, "n2": {rack, b}}, all: true,
			conflict: "host n1 is not moved in the CRUSH map: the node labels conflict: they specify both rack r1 in zone a and rack r1 in zone b",
		},
		"a zone and its region have one name": {
			tree: []string{"root=default host=n1"}, wanted: Locations{"n1": {a, {"region", "a"}}}, all: true, conflict: "names must be unique",
		},
		"a zone has the root's name": {
			tree: []string{"root=default host=n1"}, wanted: Locations{"n1": {{"zone", "default"}}}, all: true,
			conflict: "the name of zone default is already used by a root",
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := withTree(t, c.tree...)
			left, err := EnsureTopology(t.Context(), m, c.wanted, c.all)
			if err != nil || !slices.Equal(m.sent, c.sent) || fmt.Sprint(left.Moves) != "["+c.moves+"]" {
				t.Errorf("sent %q, left %v: %v", m.sent, left.Moves, err)
			}
			if got := strings.Join(left.Conflicts, "; "); !strings.Contains(got, c.conflict) || (got == "") != (c.conflict == "") {
				t.Errorf("conflicts: %q, want %q", got, c.conflict)
			}
		})
	}
}

func TestAHostOutsideOfAllZonesGetsNoData(t *testing.T) {
	zones := []string{"root=default zone=a host=n1", "root=default zone=b host=n2"}
	read := func(more string) (hierarchy, commands.Tree) {
		dump, err := commands.OSDTree(t.Context(), withTree(t, append(slices.Clone(zones), more)...))
		if err != nil {
			t.Fatal(err)
		}
		return hierarchyOf(dump), dump
	}
	if tree, _ := read("root=default host=n3"); tree.usable("zone") != 0 {
		t.Error("zones are usable although a host with weight is in none")
	}
	tree, dump := read("root=default host=new")
	if n := tree.usable("zone"); n != 2 {
		t.Errorf("%d zones are usable beside a host without weight", n)
	}
	if ready, held := holdOutside(dump, []string{"zone"}, []int{1, 2}); !slices.Equal(ready, []int{1}) || len(held) != 1 ||
		!strings.Contains(held[0], "osd.2 gets no data until host new is in a zone") {
		t.Errorf("ready: %v, held: %q", ready, held)
	}
}
