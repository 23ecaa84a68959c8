package record

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestATenureLastsWhileOneNodeUsesTheVolumeWithoutAFence(t *testing.T) {
	var r Record
	for i, step := range []struct {
		nodes  string
		fenced storage.NodeID
		node   storage.NodeID
		since  int64
	}{
		{"a", "", "a", 0}, {"", "", "a", 0}, {"a", "", "a", 0}, {"a b", "", "", 0}, {"a", "", "a", 4}, {"", "a", "a", 5}, {"b", "", "b", 6},
		{"", "", "b", 6}, {"a", "", "a", 8},
	} {
		nodes := map[storage.NodeID]Publication{}
		for node := range strings.FieldsSeq(step.nodes) {
			nodes[storage.NodeID(node)] = Publication{}
		}
		r.Fences = map[storage.NodeID]Fence{step.fenced: {}}
		r.SetPublished(nodes, time.Unix(int64(i), 0))
		got := r.CurrentTenure()
		if (got == nil) != (step.node == "") || got != nil && (got.Node != step.node || got.Since.Unix() != step.since) {
			t.Errorf("step %d: %+v", i, got)
		}
	}
}
