package admin

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

func TestNewPoolsGetTheCopiesOfTheModel(t *testing.T) {
	model := osdmap.Pool{Name: "model", Size: 3, MinSize: 2, Rule: 1, Application: "holdfast", Copies: "3/2"}
	finish := []string{"osd pool set p 2 min_size", "osd pool application enable rgw p", "osd pool application set rgw holdfast_copies p 3/2"}
	for name, c := range map[string]struct {
		existing osdmap.Pool
		want     []string
	}{
		"missing": {osdmap.Pool{}, append([]string{"osd pool create 8 8 p replicated hosts 3 false"}, finish...)},
		"without its tag": {
			osdmap.Pool{Name: "p", Size: 1}, append([]string{"osd pool set p hosts crush_rule", "osd pool set p 3 size false"}, finish...),
		},
		"without its record": {osdmap.Pool{Name: "p", Size: 3, MinSize: 2, Rule: 1, Application: "rgw"}, finish[2:]},
		"complete":           {osdmap.Pool{Name: "p", Size: 3, MinSize: 2, Rule: 1, Application: "rgw", Copies: "3/2"}, nil},
		"sized by the user":  {osdmap.Pool{Name: "p", Size: 2, MinSize: 1, Rule: 1, Application: "rgw"}, nil},
	} {
		m := newMonitors(map[string]string{"osd crush rule dump": `[{"rule_id":0,"rule_name":"osds"},{"rule_id":1,"rule_name":"hosts"}]`})
		err := ensurePoolsLike(t.Context(), m, []osdmap.Pool{model, c.existing}, []Pool{{Name: "p", Application: "rgw", PGs: 8}}, "model")
		if diff := cmp.Diff(c.want, m.sent); err != nil || diff != "" {
			t.Errorf("%s: %v\n%s", name, err, diff)
		}
	}
}
