package decide_test

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

func TestAClusterGoesOnFromItsNewestWholeStore(t *testing.T) {
	abc, bcd := []string{"a", "b", "c"}, []string{"b", "c", "d"}
	store := func(id, node string, version uint64, members []string, wrong string) decide.Store {
		return decide.Store{ID: id, Node: node, Version: version, Members: members, Wrong: wrong}
	}
	for _, c := range []struct {
		name   string
		stores []decide.Store
		dark   []string
		from   string
		whole  bool
		lost   string // substrings, separated by "|"
	}{
		{"nothing is there", nil, nil, "", false, ""},
		{"one of three", []decide.Store{store("b", "n2", 7, abc, "")}, []string{"n1", "n3"}, "b", false,
			"mon.a was not found|mon.c was not found|n1, n3 does not respond"},
		{"the newer of two has all", []decide.Store{store("a", "n1", 7, abc, ""), store("b", "n2", 9, abc, "")}, nil, "b", true,
			"mon.c was not found"},
		{"the newest is damaged", []decide.Store{
			store("a", "n1", 7, abc, ""), store("b", "n2", 0, nil, "it is damaged"), store("c", "n3", 0, nil, "it is damaged"),
		}, nil, "a", false, "mon.b on n2: it is damaged|mon.c on n3"},
		{"all have the same", []decide.Store{store("c", "n3", 7, abc, ""), store("a", "n1", 7, abc, ""), store("b", "n2", 7, abc, "")}, nil,
			"a", true, ""},
		{"what an earlier monitor left counts for nothing", []decide.Store{store("a", "n1", 5, abc, ""), store("b", "n2", 9, bcd, "")}, nil, "b",
			false, "mon.c was not found|mon.d was not found"},
		{"a store that a rescue has made counts from the beginning",
			[]decide.Store{store("a", "n1", 5000, abc, ""), store("d", "n2", 70, []string{"d"}, "")}, nil, "d", true, ""},
	} {
		got := decide.PlanRescue(c.stores, c.dark)
		if got.From.ID != c.from || got.Whole != c.whole {
			t.Errorf("%s: %+v", c.name, got)
		}
		text, parts := strings.Join(got.Lost, "|"), strings.Split(c.lost, "|")
		for _, part := range parts {
			if !strings.Contains(text, part) {
				t.Errorf("%s: %q lacks %q", c.name, text, part)
			}
		}
		if c.lost == "" && text != "" || c.lost != "" && len(got.Lost) != len(parts) {
			t.Errorf("%s: lost %q", c.name, text)
		}
	}
}
