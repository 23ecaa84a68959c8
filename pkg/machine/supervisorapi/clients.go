package supervisorapi

import (
	"context"
	"net/http"
	"net/url"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// PathClients is the path of the list of clients. PathClients/NAME exports a client with POST, and revokes it with DELETE.
const PathClients = "/v1/clients"

// ClientFile returns the path at which a client stores the file that it imported.
func ClientFile(dir string) string { return filepath.Join(dir, "keys", "client.json") }

// Clients lists the cluster's clients.
func (c *Client) Clients(ctx context.Context) ([]statusapi.ClientInfo, error) {
	return c.rpc.Call[[]statusapi.ClientInfo](ctx, http.MethodGet, PathClients, nil)
}

// ExportClient creates a client unless it exists, and returns the content of its file. The content includes the client's keys.
// If keyType is not empty, keys of another type are replaced.
func (c *Client) ExportClient(ctx context.Context, name, keyType string) ([]byte, error) {
	return c.rpc.Fetch(ctx, http.MethodPost, PathClients+"/"+url.PathEscape(name)+"?key_type="+url.QueryEscape(keyType), nil)
}

// RevokeClient removes a client's keys and disconnects it.
func (c *Client) RevokeClient(ctx context.Context, name string) (statusapi.ClientInfo, error) {
	return c.rpc.Call[statusapi.ClientInfo](ctx, http.MethodDelete, PathClients+"/"+url.PathEscape(name), nil)
}
