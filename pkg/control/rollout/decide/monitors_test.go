package decide_test

import (
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

func TestMonitorsAreSpread(t *testing.T) {
	nodes := func(text string) (list []decide.Node) {
		for word := range strings.FieldsSeq(text) {
			name, zone, _ := strings.Cut(word, "@")
			n := decide.Node{Name: strings.TrimPrefix(name, "!"), Zone: zone}
			if n.Name != name {
				n.Not = "is cordoned"
			}
			list = append(list, n)
		}
		return list
	}
	for _, c := range []struct {
		name    string
		want    int
		several bool
		nodes   string
		have    map[string]string
		placed  map[string]string
		says    string // the error
	}{
		{"one a node", 3, false, "n3 n1 n2", nil, map[string]string{"a": "n1", "b": "n2", "c": "n3"}, ""},
		{"over zones first", 3, false, "n1@x n2@x n3@x n4@y n5@z", nil, map[string]string{"a": "n1", "b": "n4", "c": "n5"}, ""},
		{"those that have a node keep it", 3, false, "n1 n2 n3 n4", map[string]string{"b": "n1"},
			map[string]string{"a": "n2", "b": "n1", "c": "n3"}, ""},
		{"not on cordoned nodes", 1, false, "!n1 n2", nil, map[string]string{"a": "n2"}, ""},
		{"a cordoned node keeps its monitor", 1, false, "!n1 n2", map[string]string{"a": "n1"}, map[string]string{"a": "n1"}, ""},
		{"several a node", 3, true, "n1 n2", nil, map[string]string{"a": "n1", "b": "n2", "c": "n1"}, ""},
		{"too few nodes", 3, false, "n1 !n2 n3", nil, nil, "3 monitors need one node each, but only 2 nodes can run a monitor (n2 is cordoned)"},
		{"no nodes", 1, true, "", nil, nil, "0 nodes can run a monitor"},
	} {
		placed, err := decide.PlaceMonitors(c.want, c.several, nodes(c.nodes), c.have)
		if c.says != "" {
			if !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("%s: %v, %v", c.name, placed, err)
			}
		} else if err != nil || !maps.Equal(placed, c.placed) {
			t.Errorf("%s: %v, %v", c.name, placed, err)
		}
	}
}
