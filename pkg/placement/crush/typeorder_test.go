package crush

import "testing"

func TestTypesAreOrderedByTheirIDs(t *testing.T) {
	custom := TypesOf(&Map{Types: []Type{{ID: 5, Name: "shelf"}, {ID: 0, Name: "osd"}, {ID: 1, Name: "host"}}})
	for _, c := range []struct {
		order        TypeOrder
		outer, inner string
		want         bool
	}{
		{DefaultTypes(), "zone", "host", true}, {DefaultTypes(), "host", "zone", false}, {DefaultTypes(), "host", "host", false},
		{DefaultTypes(), "shelf", "host", false}, {DefaultTypes(), "host", "shelf", false},
		{custom, "shelf", "host", true}, {custom, "osd", "shelf", false}, {custom, "zone", "host", false},
	} {
		if got := c.order.Wider(c.outer, c.inner); got != c.want {
			t.Errorf("%v: %s is wider than %s: got %v", c.order, c.outer, c.inner, got)
		}
	}
}
