package admin

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// withOSDs returns the responses of a cluster with these OSDs, each "ID UUID WEIGHT".
func withOSDs(list []string) map[string]string {
	var tree, dump []string
	for _, osd := range list {
		f := strings.Fields(osd)
		tree = append(tree, fmt.Sprintf(`{"id": %s, "type": "osd", "status": "up", "crush_weight": %s}`, f[0], f[2]))
		dump = append(dump, fmt.Sprintf(`{"osd": %s, "uuid": %q, "in": 1}`, f[0], f[1]))
	}
	return map[string]string{
		"osd tree": `{"nodes": [` + strings.Join(tree, ",") + `]}`,
		"osd dump": `{"osds": [` + strings.Join(dump, ",") + `]}`,
	}
}

// TestAnOSDThatWasEmptiedIsNotNew checks that data does not move back to an OSD that an administrator has emptied.
func TestAnOSDThatWasEmptiedIsNotNew(t *testing.T) {
	o := newMonitors(nil)
	for _, step := range []struct {
		what, list string
		fresh      []int
	}{
		{"the first OSDs have weights", "0 a 1,1 b 1", nil},
		{"one comes", "0 a 1,1 b 1,2 c 0", []int{2}},
		{"its plan was given up", "0 a 1,1 b 1,2 c 0", []int{2}},
		{"it got its weight", "0 a 1,1 b 1,2 c 1", nil},
		{"one is emptied", "0 a 1,1 b 0,2 c 1", nil},
		{"another one has its number", "0 a 1,1 d 0,2 c 1", []int{1}},
	} {
		o.responses = withOSDs(strings.Split(step.list, ","))
		if fresh, err := NewOSDs(t.Context(), o); err != nil || !slices.Equal(fresh, step.fresh) {
			t.Errorf("%s: new are %v, want %v (%v)", step.what, fresh, step.fresh, err)
		}
	}
}
