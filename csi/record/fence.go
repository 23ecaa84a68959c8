package record

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Fence records that a node was fenced from the volume: its clients are on the cluster's blocklist.
type Fence struct {
	Clients []ceph.ClientAddress `json:"clients"`
	Since   time.Time            `json:"since"`
	By      string               `json:"by"`
}

// SetFence records a node's fence. nil removes it.
func (r *Record) SetFence(node storage.NodeID, f *Fence) {
	fences := maps.Clone(r.Fences)
	if fences == nil {
		fences = map[storage.NodeID]Fence{}
	}
	delete(fences, node)
	if f != nil {
		fences[node] = *f
	}
	r.Fences = fences
}

// Fenced describes the fenced nodes, or returns "" if there are none.
func (r *Record) Fenced() string {
	var words []string
	for _, node := range slices.Sorted(maps.Keys(r.Fences)) {
		f := r.Fences[node]
		addresses := make([]string, len(f.Clients))
		for i, c := range f.Clients {
			addresses[i] = string(c)
		}
		words = append(words, fmt.Sprintf("fenced node %s since %s (client %s)",
			node, f.Since.UTC().Format(time.RFC3339), strings.Join(addresses, ", ")))
	}
	return strings.Join(words, "; ")
}
