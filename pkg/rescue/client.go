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

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// Client asks one node.
type Client struct {
	http    *http.Client
	address string
}

// Role is what the certificates on both ends are for.
const Role = certs.Operator

// Protocol is what both ends speak.
const Protocol = certs.HTTP

// Dial returns a client of the node that listens at HOST:PORT.
func Dial(address string, as *certs.Store) *Client {
	return &Client{address: address, http: &http.Client{Transport: &http.Transport{TLSClientConfig: as.Client(Protocol, Role, ""), DisableKeepAlives: true}}}
}

// Report asks what the node has. fault.Busy: a monitor runs there. fault.Exhausted: the node lacks the space or the memory to look.
func (c *Client) Report(ctx context.Context) (r Report, err error) {
	return r, c.get(ctx, pathReport, &r)
}

// Identity asks for the cluster's keys.
func (c *Client) Identity(ctx context.Context) (kept map[string][]byte, err error) {
	return kept, c.get(ctx, pathIdentity, &kept)
}

// longest bounds what is read of an error.
const longest = 1 << 10

func (c *Client) get(ctx context.Context, path string, into any) error {
	return c.call(ctx, http.MethodGet, path, nil, into)
}

// Collect has the node add its OSDs to the monitors' database, which takes as long as it takes.
func (c *Client) Collect(ctx context.Context, what Collection) (done Collected, err error) {
	return done, c.call(ctx, http.MethodPost, pathCollect, what, &done)
}

// Rebuild has the node make a monitor's store of the database.
func (c *Client) Rebuild(ctx context.Context, what Rebuild) (made cephd.Store, err error) {
	return made, c.call(ctx, http.MethodPost, pathRebuild, what, &made)
}

// Forget has the node remove what it has collected.
func (c *Client) Forget(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, pathForget, nil, &struct{}{})
}

// Settle has the node's agent know the cluster's OSDs there for its own, also if the node's directories are gone.
func (c *Client) Settle(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, pathSettle, nil, &struct{}{})
}

func (c *Client) call(ctx context.Context, method, path string, what, into any) error {
	answer, err := c.ask(ctx, method, path, what)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if err := json.NewDecoder(answer.Body).Decode(into); err != nil {
		return fault.New(fault.Unavailable, "read the answer of %s: %w", c.address, err)
	}
	return nil
}

// ask returns an answer that is none of an error. The caller closes its body.
func (c *Client) ask(ctx context.Context, method, path string, what any) (*http.Response, error) {
	body, err := json.Marshal(what)
	if err != nil {
		return nil, fmt.Errorf("encode a request: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, method, "https://"+c.address+path, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("ask %s: %w", c.address, err)
	}
	answer, err := c.http.Do(request)
	if err != nil {
		return nil, fault.As(fault.Unavailable, err)
	}
	if answer.StatusCode == http.StatusOK {
		return answer, nil
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(answer.Body, longest))
	class := cmp.Or(passing[answer.StatusCode], fault.Unavailable)
	return nil, fault.New(class, "%s", strings.TrimSpace(string(text)))
}
