package rescue

import (
	"context"
	"net/http"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

// Client calls one node.
type Client struct {
	rpc jsonrpc.Client
	// KeepRelease keeps the node from opening the stores of an older release of Ceph, which would start an upgrade.
	KeepRelease bool
}

// Role is the role in the certificates of both the client and the node.
const Role = pki.Operator

// Protocol is the protocol that the client and the node use.
const Protocol = pki.HTTP

// Dial returns a client of the node that listens at HOST:PORT.
func Dial(address string, as *pki.Store) *Client {
	transport := &http.Transport{TLSClientConfig: as.Client(Protocol, Role, ""), DisableKeepAlives: true}
	return &Client{rpc: jsonrpc.Client{MayRetry: true, HTTP: &http.Client{Transport: transport}, URL: "https://" + address, Peer: address,
		Classes: transientErrors}}
}

// Report returns the node's stores and OSDs. It returns fault.Busy if a monitor runs there, and fault.Exhausted if the node lacks the space
// or memory to read them.
func (c *Client) Report(ctx context.Context) (Report, error) {
	if c.KeepRelease {
		return c.rpc.Call[Report](ctx, http.MethodGet, pathReport+"?"+queryKeepRelease, nil)
	}
	return c.rpc.Call[Report](ctx, http.MethodGet, pathReport, nil)
}

// Unlock opens the node's encrypted OSDs with their LUKS keys, by UUID.
func (c *Client) Unlock(ctx context.Context, keys map[string][]byte) error {
	return c.rpc.Post(ctx, pathUnlock, keys)
}

// Identity returns the cluster's keys.
func (c *Client) Identity(ctx context.Context) (map[string][]byte, error) {
	return c.rpc.Call[map[string][]byte](ctx, http.MethodGet, pathIdentity, nil)
}

// Collect asks the node to add its OSDs' maps to the monitors' database. It has no timeout.
func (c *Client) Collect(ctx context.Context, what Collection) (Collected, error) {
	what.KeepRelease = c.KeepRelease
	return c.rpc.Call[Collected](ctx, http.MethodPost, pathCollect, what)
}

// Rebuild asks the node to create a monitor's store from the database.
func (c *Client) Rebuild(ctx context.Context, what Rebuild) (daemon.Store, error) {
	return c.rpc.Call[daemon.Store](ctx, http.MethodPost, pathRebuild, what)
}

// Forget asks the node to remove the collected database.
func (c *Client) Forget(ctx context.Context) error { return c.rpc.Post(ctx, pathForget, nil) }

// Settle tells the node's agent to adopt the cluster's OSDs on that node, even if their data directories are gone.
func (c *Client) Settle(ctx context.Context) error { return c.rpc.Post(ctx, pathSettle, nil) }
