package crushtypes

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/crush"
)

func TestTypesAreOrderedByTheirIDs(t *testing.T) {
	custom := Of(&crush.Map{Types: []crush.Type{{ID: 5, Name: "shelf"}, {ID: 0, Name: "osd"}, {ID: 1, Name: "host"}}})
	for _, c := range []struct {
		order        Order
		outer, inner string
		want         bool
	}{
		{Default(), "zone", "host", true}, {Default(), "host", "zone", false}, {Default(), "host", "host", false},
		{Default(), "shelf", "host", false}, {Default(), "host", "shelf", false},
		{custom, "shelf", "host", true}, {custom, "osd", "shelf", false}, {custom, "zone", "host", false},
	} {
		if got := c.order.Wider(c.outer, c.inner); got != c.want {
			t.Errorf("%v: %s is wider than %s: got %v", c.order, c.outer, c.inner, got)
		}
	}
}
