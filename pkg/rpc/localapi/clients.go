package localapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
)

// PathClients is the path of the list of clients. PathClients/NAME exports a client with POST, and revokes it with DELETE.
const PathClients = "/v1/clients"

// ClientFile returns the path at which a client stores the file that it imported.
func ClientFile(dir string) string { return filepath.Join(dir, "keys", "client.json") }

// ClientInfo describes a client of `holdfast client export`.
type ClientInfo struct {
	Name      string `json:"name"`
	Namespace string `json:"namespace"` // the RBD namespace and subvolume group of its volumes
	Revoked   bool   `json:"revoked"`   // it has no Ceph users; its volumes still exist
	// Machines lists the IP addresses that are connected; for a revoked client, those that are not blocklisted yet. In the result of a
	// revocation, it lists those that were disconnected.
	Machines []string `json:"machines"`
	// Unconfirmed lists the nodes that have a mount whose connection is unknown. A revocation reaches such a mount only while it is
	// connected to a monitor.
	Unconfirmed []string `json:"unconfirmed,omitempty"`
	// Unchecked is set if it is unknown whether the connections of a revoked client are blocklisted.
	Unchecked bool `json:"unchecked,omitempty"`
}

// Clients lists the cluster's clients.
func (c *Client) Clients(ctx context.Context) ([]ClientInfo, error) {
	var list []ClientInfo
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
func (c *Client) RevokeClient(ctx context.Context, name string) (ClientInfo, error) {
	var info ClientInfo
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
