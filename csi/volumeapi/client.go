package volumeapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
)

// Client talks to the CSI controller process behind a socket.
type Client struct {
	socket string
	http   *http.Client
}

// NewClient returns a client of the API at socket.
func NewClient(socket string) *Client {
	return &Client{socket, jsonrpc.NewUnixClient(socket)}
}

// Records returns every record.
func (c *Client) Records(ctx context.Context) (Inventory, error) {
	return callJSON[Inventory](ctx, c, http.MethodGet, PathRecords, nil)
}

// Adoptable lists the volumes that ceph-csi created.
func (c *Client) Adoptable(ctx context.Context) (Adoptables, error) {
	return callJSON[Adoptables](ctx, c, http.MethodGet, PathAdoptable, nil)
}

// Orphans searches for orphans. Its duration grows with the number of images.
func (c *Client) Orphans(ctx context.Context) (Orphans, error) {
	return callJSON[Orphans](ctx, c, http.MethodGet, PathOrphans, nil)
}

// Summary returns the result of the last search.
func (c *Client) Summary(ctx context.Context) (Summary, error) {
	return callJSON[Summary](ctx, c, http.MethodGet, PathSummary, nil)
}

// DeleteOrphans deletes the listed items that are still orphans.
func (c *Client) DeleteOrphans(ctx context.Context, ids []string) ([]Deletion, error) {
	return callJSON[[]Deletion](ctx, c, http.MethodPost, PathDeleteOrphans, DeleteRequest{ids})
}

// Pending explains why a volume is unavailable, for each volume that matches the name.
func (c *Client) Pending(ctx context.Context, name string) ([]Pending, error) {
	return callJSON[[]Pending](ctx, c, http.MethodGet, PathPending+"?name="+url.QueryEscape(name), nil)
}

// Rewrap wraps a volume's key with the current secret.
func (c *Client) Rewrap(ctx context.Context, request RewrapRequest) (Rewrapped, error) {
	return callJSON[Rewrapped](ctx, c, http.MethodPost, PathRewrap, request)
}

// CheckKey checks that the request's secrets open the volume, and returns fault.Denied if they do not. It changes nothing.
func (c *Client) CheckKey(ctx context.Context, request RewrapRequest) error {
	_, err := callJSON[struct{}](ctx, c, http.MethodPost, PathCheckKey, request)
	return err
}

// Sparsify frees the zero-filled space of a volume that no node uses.
func (c *Client) Sparsify(ctx context.Context, id string) (Reclaimed, error) {
	return callJSON[Reclaimed](ctx, c, http.MethodPost, PathSparsify, VolumeRequest{id})
}

// Trim frees the unused space in the file system of a volume that is staged on this node.
func (c *Client) Trim(ctx context.Context, id string) (Reclaimed, error) {
	return callJSON[Reclaimed](ctx, c, http.MethodPost, PathTrim, VolumeRequest{id})
}

// Unpublish detaches a volume from a node, and fences the node if it still has the volume attached.
func (c *Client) Unpublish(ctx context.Context, request UnpublishRequest) error {
	_, err := callJSON[struct{}](ctx, c, http.MethodPost, PathUnpublish, request)
	return err
}

func callJSON[A any](ctx context.Context, c *Client, method, path string, request any) (A, error) {
	var reply A
	body, err := json.Marshal(request)
	if err != nil {
		return reply, fmt.Errorf("encode request: %w", err)
	}
	response, err := c.send(ctx, method, path, body, "")
	if err != nil {
		return reply, err
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&reply); err != nil {
		return reply, fault.New(fault.Unavailable, "decode the response of the CSI services: %w", err)
	}
	return reply, nil
}

// send returns a successful response, whose body the caller must close. sum is the checksum of body, or "".
func (c *Client) send(ctx context.Context, method, path string, body []byte, sum string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://holdfast"+path, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("make request: %w", err)
	}
	if sum != "" {
		request.Header.Set(HeaderSum, sum)
	}
	response, err := c.http.Do(request)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return nil, fault.New(fault.Unavailable, "the CSI services do not respond on %s: `holdfast status` shows what is running", c.socket)
	case err != nil && ctx.Err() == nil: // the CSI services exited during the call
		return nil, fault.New(fault.Unavailable, "call the CSI services: %w", err)
	case err != nil:
		return nil, fmt.Errorf("call the CSI services: %w", err)
	case response.StatusCode == http.StatusOK:
		return response, nil
	}
	defer response.Body.Close()
	var f jsonrpc.Failure
	if err := json.NewDecoder(response.Body).Decode(&f); err != nil {
		if response.StatusCode == http.StatusNotFound {
			return nil, fault.New(fault.Unsupported, "the CSI services run an older version that lacks this call: run `holdfastd restart`")
		}
		return nil, fmt.Errorf("call the CSI services: %s", response.Status)
	}
	return nil, f.Err()
}
