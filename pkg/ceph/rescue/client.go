package rescue

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

// Client calls one node.
type Client struct {
	http    *http.Client
	address string
	// KeepRelease keeps the node from opening the stores of an older release of Ceph, which would start an upgrade.
	KeepRelease bool
}

// Role is the role in the certificates of both the client and the node.
const Role = pki.Operator

// Protocol is the protocol that the client and the node use.
const Protocol = pki.HTTP

// Dial returns a client of the node that listens at HOST:PORT.
func Dial(address string, as *pki.Store) *Client {
	return &Client{
		address: address, http: &http.Client{Transport: &http.Transport{TLSClientConfig: as.Client(Protocol, Role, ""), DisableKeepAlives: true}},
	}
}

// Report returns the node's stores and OSDs. It returns fault.Busy if a monitor runs there, and fault.Exhausted if the node lacks the space
// or memory to read them.
func (c *Client) Report(ctx context.Context) (r Report, err error) {
	if c.KeepRelease {
		return r, c.get(ctx, pathReport+"?"+queryKeepRelease, &r)
	}
	return r, c.get(ctx, pathReport, &r)
}

// Unlock opens the node's encrypted OSDs with their LUKS keys, by UUID.
func (c *Client) Unlock(ctx context.Context, keys map[string][]byte) error {
	return c.call(ctx, http.MethodPost, pathUnlock, keys, &struct{}{})
}

// Identity returns the cluster's keys.
func (c *Client) Identity(ctx context.Context) (kept map[string][]byte, err error) {
	return kept, c.get(ctx, pathIdentity, &kept)
}

// maxErrorLength limits the length of an error response.
const maxErrorLength = 1 << 10

func (c *Client) get(ctx context.Context, path string, into any) error {
	return c.call(ctx, http.MethodGet, path, nil, into)
}

// Collect asks the node to add its OSDs' maps to the monitors' database. It has no timeout.
func (c *Client) Collect(ctx context.Context, what Collection) (done Collected, err error) {
	what.KeepRelease = c.KeepRelease
	return done, c.call(ctx, http.MethodPost, pathCollect, what, &done)
}

// Rebuild asks the node to create a monitor's store from the database.
func (c *Client) Rebuild(ctx context.Context, what Rebuild) (created daemon.Store, err error) {
	return created, c.call(ctx, http.MethodPost, pathRebuild, what, &created)
}

// Forget asks the node to remove the collected database.
func (c *Client) Forget(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, pathForget, nil, &struct{}{})
}

// Settle tells the node's agent to adopt the cluster's OSDs on that node, even if their data directories are gone.
func (c *Client) Settle(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, pathSettle, nil, &struct{}{})
}

func (c *Client) call(ctx context.Context, method, path string, what, into any) error {
	response, err := c.send(ctx, method, path, what)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(into); err != nil {
		return fault.New(fault.Unavailable, "read the response of %s: %w", c.address, err)
	}
	return nil
}

// send returns a successful response. The caller closes its body.
func (c *Client) send(ctx context.Context, method, path string, what any) (*http.Response, error) {
	body, err := json.Marshal(what)
	if err != nil {
		return nil, fmt.Errorf("encode a request: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, method, "https://"+c.address+path, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("send a request to %s: %w", c.address, err)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, fault.As(fault.Unavailable, err)
	}
	if response.StatusCode == http.StatusOK {
		return response, nil
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, maxErrorLength))
	class := cmp.Or(transientErrors[response.StatusCode], fault.Unavailable)
	return nil, fault.New(class, "%s", strings.TrimSpace(string(text)))
}
