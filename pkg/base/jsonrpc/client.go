package jsonrpc

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Client calls one server whose handlers respond with a Failure.
type Client struct {
	HTTP *http.Client
	URL  string // the start of all URLs; "" for a server on a unix socket
	Peer string // names the server in errors: "the agent"
	// Absent is the message for a server that is not running. It may be empty.
	Absent string
	// Restart tells how to replace a server that is too old for a request. It may be empty.
	Restart string
	// Classes has the classes of errors in plain text, by their status.
	Classes map[int]error
	// MayRetry makes every failure of the connection fault.Unavailable, and also a response of a proxy. Without it, callers can conclude
	// from that class that the server is absent, unless the server has sent it.
	MayRetry bool
}

// ErrNotRunning is in the chain of a fault.Unavailable if nothing listens, or the server has exited during the call.
var ErrNotRunning = errors.New("not running")

// Call sends a value as JSON, and decodes the response. A request has no body if the value is nil.
func (c Client) Call[Out any](ctx context.Context, method, path string, in any) (out Out, _ error) {
	response, err := c.Open(ctx, method, path, in)
	if err != nil {
		return out, err
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&out); err != nil {
		return out, c.broken(ctx, fmt.Errorf("read the response of %s: %w", c.Peer, err))
	}
	return out, nil
}

// Post is Call for a request without a result.
func (c Client) Post(ctx context.Context, path string, in any) error {
	_, err := c.Fetch(ctx, http.MethodPost, path, in)
	return err
}

// Fetch is Call for a response that is passed on as it is.
func (c Client) Fetch(ctx context.Context, method, path string, in any) ([]byte, error) {
	response, err := c.Open(ctx, method, path, in)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, c.broken(ctx, fmt.Errorf("read the response of %s: %w", c.Peer, err))
	}
	return data, nil
}

// Raw is a request's body that is sent as it is.
type Raw struct {
	Data   []byte
	Header http.Header
}

// Open returns a successful response, whose body the caller must close.
func (c Client) Open(ctx context.Context, method, path string, in any) (_ *http.Response, err error) {
	body, isRaw := in.(Raw)
	if !isRaw && in != nil {
		if body.Data, err = json.Marshal(in); err != nil {
			return nil, fmt.Errorf("encode a request to %s: %w", c.Peer, err)
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, cmp.Or(c.URL, "http://holdfast")+path, bytes.NewReader(body.Data))
	if err != nil {
		return nil, fmt.Errorf("create a request to %s: %w", c.Peer, err)
	}
	maps.Copy(request.Header, body.Header)
	response, err := c.HTTP.Do(request)
	if err != nil {
		return nil, c.unreached(ctx, err)
	}
	if response.StatusCode == http.StatusOK {
		return response, nil
	}
	defer response.Body.Close()
	return nil, c.refusal(ctx, response)
}

func (c Client) broken(ctx context.Context, err error) error {
	if c.MayRetry && ctx.Err() == nil {
		return fault.As(fault.Unavailable, err)
	}
	return err
}

func (c Client) unreached(ctx context.Context, err error) error {
	if withURL, ok := errors.AsType[*url.Error](err); ok { // the URL is made up
		err = withURL.Err
	}
	dial, isNet := errors.AsType[*net.OpError](err)
	isLocal := isNet && dial.Net == "unix"
	gone := []error{fs.ErrNotExist, syscall.ECONNREFUSED, syscall.ECONNRESET, syscall.EPIPE, io.EOF, io.ErrUnexpectedEOF}
	switch {
	case slices.ContainsFunc(gone, func(one error) bool { return errors.Is(err, one) }):
		return fault.As(ErrNotRunning, fault.New(fault.Unavailable, "%s", cmp.Or(c.Absent, c.Peer+" does not respond")))
	case isLocal && errors.Is(err, fs.ErrPermission):
		return fault.New(fault.Denied, "only root may connect to %s: %w", c.Peer, err)
	case isNet && !isLocal: // not everyone who sees the error may know the address
		err = dial.Err
	}
	return c.broken(ctx, fmt.Errorf("call %s: %w", c.Peer, err))
}

func (c Client) refusal(ctx context.Context, response *http.Response) error {
	text, _ := io.ReadAll(io.LimitReader(response.Body, maxMessage)) // a partial text still helps
	var failure Failure
	switch {
	case json.Unmarshal(text, &failure) == nil && failure.Message != "":
		return failure.Err()
	case response.StatusCode == http.StatusNotFound && bytes.HasPrefix(text, []byte("404")): // of net/http
		return fault.New(fault.Unsupported, "this request is not supported by %s, which may run an older version: %s", c.Peer,
			cmp.Or(c.Restart, "restart it"))
	case c.Classes[response.StatusCode] != nil:
		return fault.New(c.Classes[response.StatusCode], "%.4096s", bytes.TrimSpace(text))
	}
	return c.broken(ctx, fmt.Errorf("%.4096s", cmp.Or(string(bytes.TrimSpace(text)), response.Status)))
}
