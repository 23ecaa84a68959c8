package record

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Tenure is a period in which only one node has had access to a volume, and was never fenced. The node may have released the volume
// meanwhile. Backups rely on it to skip unchanged files.
type Tenure struct {
	Node   storage.NodeID `json:"node"`
	Since  time.Time      `json:"since"`
	Latest time.Time      `json:"latest"` // when the node last got or released the volume
}

// CurrentTenure returns nil if several nodes have the volume, or if nothing is known. Older controllers do not store a tenure.
func (r *Record) CurrentTenure() *Tenure {
	if r.Tenure != nil || len(r.Published) != 1 {
		return r.Tenure
	}
	node := slices.Collect(maps.Keys(r.Published))[0]
	return &Tenure{Node: node, Since: r.Published[node].Since, Latest: r.Published[node].Since}
}

// SetPublished changes the nodes that have access, and continues or ends the tenure.
func (r *Record) SetPublished(nodes map[storage.NodeID]Publication, now time.Time) {
	before := r.CurrentTenure()
	users := slices.Concat(slices.Collect(maps.Keys(nodes)), slices.Collect(maps.Keys(r.Published)))
	r.Published, r.Tenure = nodes, nil
	if len(nodes) > 1 || len(users) == 0 {
		return
	}
	r.Tenure = &Tenure{Node: users[0], Since: now, Latest: now}
	if _, fenced := r.Fences[users[0]]; before != nil && before.Node == users[0] && !fenced {
		r.Tenure.Since = before.Since
	}
}
