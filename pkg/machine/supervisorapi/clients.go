package supervisorapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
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
	var list []statusapi.ClientInfo
	err := c.callJSON(ctx, http.MethodGet, PathClients, &list)
	return list, err
}

// ExportClient creates a client unless it exists, and returns the content of its file. The content includes the client's keys.
// If keyType is not empty, keys of another type are replaced.
func (c *Client) ExportClient(ctx context.Context, name, keyType string) ([]byte, error) {
	response, err := c.do(ctx, http.MethodPost, PathClients+"/"+url.PathEscape(name)+"?key_type="+url.QueryEscape(keyType), nil)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, fmt.Errorf("read the supervisor's response: %w", err)
	}
	return content, nil
}

// RevokeClient removes a client's keys and disconnects it.
func (c *Client) RevokeClient(ctx context.Context, name string) (statusapi.ClientInfo, error) {
	var info statusapi.ClientInfo
	err := c.callJSON(ctx, http.MethodDelete, PathClients+"/"+url.PathEscape(name), &info)
	return info, err
}

func (c *Client) callJSON(ctx context.Context, method, path string, into any) error {
	response, err := c.do(ctx, method, path, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(into); err != nil {
		return fmt.Errorf("decode the supervisor's response: %w", err)
	}
	return nil
}
