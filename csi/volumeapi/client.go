package volumeapi

import (
	"context"
	"net/http"
	"net/url"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
)

// Client talks to the CSI controller process behind a socket.
type Client struct{ rpc jsonrpc.Client }

// NewClient returns a client of the API at socket.
func NewClient(socket string) *Client {
	return &Client{jsonrpc.Client{
		MayRetry: true, HTTP: jsonrpc.NewUnixClient(socket), Peer: "the CSI services", Restart: "run `holdfastd restart`",
		Absent: "the CSI services do not respond on " + socket + ": `holdfast status` shows what is running",
	}}
}

// Records returns every record.
func (c *Client) Records(ctx context.Context) (Inventory, error) {
	return c.rpc.Call[Inventory](ctx, http.MethodGet, PathRecords, nil)
}

// Adoptable lists the volumes that ceph-csi created.
func (c *Client) Adoptable(ctx context.Context) (Adoptables, error) {
	return c.rpc.Call[Adoptables](ctx, http.MethodGet, PathAdoptable, nil)
}

// Orphans searches for orphans. Its duration grows with the number of images.
func (c *Client) Orphans(ctx context.Context) (Orphans, error) {
	return c.rpc.Call[Orphans](ctx, http.MethodGet, PathOrphans, nil)
}

// Summary returns the result of the last search.
func (c *Client) Summary(ctx context.Context) (Summary, error) {
	return c.rpc.Call[Summary](ctx, http.MethodGet, PathSummary, nil)
}

// DeleteOrphans deletes the listed items that are still orphans.
func (c *Client) DeleteOrphans(ctx context.Context, ids []string) ([]Deletion, error) {
	return c.rpc.Call[[]Deletion](ctx, http.MethodPost, PathDeleteOrphans, DeleteRequest{ids})
}

// Pending explains why a volume is unavailable, for each volume that matches the name.
func (c *Client) Pending(ctx context.Context, name string) ([]Pending, error) {
	return c.rpc.Call[[]Pending](ctx, http.MethodGet, PathPending+"?name="+url.QueryEscape(name), nil)
}

// Rewrap wraps a volume's key with the current secret.
func (c *Client) Rewrap(ctx context.Context, request RewrapRequest) (Rewrapped, error) {
	return c.rpc.Call[Rewrapped](ctx, http.MethodPost, PathRewrap, request)
}

// CheckKey checks that the request's secrets open the volume, and returns fault.Denied if they do not. It changes nothing.
func (c *Client) CheckKey(ctx context.Context, request RewrapRequest) error {
	return c.rpc.Post(ctx, PathCheckKey, request)
}

// Sparsify frees the zero-filled space of a volume that no node uses.
func (c *Client) Sparsify(ctx context.Context, id string) (Reclaimed, error) {
	return c.rpc.Call[Reclaimed](ctx, http.MethodPost, PathSparsify, VolumeRequest{id})
}

// Trim frees the unused space in the file system of a volume that is staged on this node.
func (c *Client) Trim(ctx context.Context, id string) (Reclaimed, error) {
	return c.rpc.Call[Reclaimed](ctx, http.MethodPost, PathTrim, VolumeRequest{id})
}

// Unpublish detaches a volume from a node, and fences the node if it still has the volume attached.
func (c *Client) Unpublish(ctx context.Context, request UnpublishRequest) error {
	return c.rpc.Post(ctx, PathUnpublish, request)
}
