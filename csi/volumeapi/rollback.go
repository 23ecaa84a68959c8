package volumeapi

import (
	"context"
	"net/http"
	"slices"
)

// PathRollback takes a RollbackRequest by POST, and returns RolledBack.
const PathRollback = "/v1/rollback"

// RollbackRequest names a volume and one of its snapshots by their IDs.
type RollbackRequest struct {
	ID       string            `json:"id"`
	Snapshot string            `json:"snapshot"`
	Secrets  map[string]string `json:"secrets"`
}

// RolledBack is the result of a rollback.
type RolledBack struct {
	Done  bool   `json:"done"`         // false: the data is still being copied, so repeat the request
	ID    string `json:"id,omitempty"` // the volume's new ID
	Saved string `json:"saved"`        // the name of the snapshot that has the state before the rollback
	// Progress describes the copy while Done is false. It may be empty.
	Progress string `json:"progress,omitempty"`
	// AttributesCopied is false if the controller has left a CephFS volume's copy to Ceph's manager.
	AttributesCopied bool `json:"attributes_copied,omitempty"`
}

// Rollback gives a volume that no node uses the content of one of its snapshots.
func (c *Client) Rollback(ctx context.Context, request RollbackRequest) (RolledBack, error) {
	return c.rpc.Call[RolledBack](ctx, http.MethodPost, PathRollback, request)
}

// HadID reports whether the ID is the record's, or was before a rollback.
func (r Record) HadID(id string) bool { return r.ID == id || slices.Contains(r.Earlier, id) }
