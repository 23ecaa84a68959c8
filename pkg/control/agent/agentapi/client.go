package agentapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
)

// Client talks to the agent behind a socket.
type Client struct {
	socket string
	prefix string // of all paths
	http   *http.Client
}

// NewClient returns a client of the agent with the data directory dir.
func NewClient(dir string) *Client {
	return NewProxiedClient(Socket(dir), "")
}

// NewProxiedClient returns a client of an agent that the server on the socket serves below a path prefix. If that server responds with
// "Bad Gateway", the error is fault.Unavailable with the server's text.
func NewProxiedClient(socket, prefix string) *Client {
	return &Client{socket: socket, prefix: prefix, http: jsonrpc.NewUnixClient(socket)}
}

// Status returns the agent's status, or fault.Unavailable if no agent runs.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return callJSON[Status](ctx, c, http.MethodGet, PathStatus, nil)
}

// Inventory returns the node's disks.
func (c *Client) Inventory(ctx context.Context) (Inventory, error) {
	return callJSON[Inventory](ctx, c, http.MethodGet, PathInventory, nil)
}

// Plans lists the approved plans, the oldest first, and then the proposals.
func (c *Client) Plans(ctx context.Context) ([]Plan, error) {
	return callJSON[[]Plan](ctx, c, http.MethodGet, PathPlans, nil)
}

// Propose submits a plan for approval. It returns fault.Precondition if the plan is stale.
func (c *Client) Propose(ctx context.Context, p plan.Plan) (Plan, error) {
	return callJSON[Plan](ctx, c, http.MethodPost, PathPlans, p)
}

// Do applies a verb to a plan. token is the approval token, for the verbs that need one.
func (c *Client) Do(ctx context.Context, id plan.ID, v Verb, token string) (Plan, error) {
	return callJSON[Plan](ctx, c, http.MethodPost, PathPlans+"/"+string(id)+"/"+string(v), Order{token})
}

// OSDs lists the OSDs on this node's disks.
func (c *Client) OSDs(ctx context.Context) ([]OSD, error) {
	return callJSON[[]OSD](ctx, c, http.MethodGet, PathOSDs, nil)
}

// PlanOSD computes a plan for an OSD, and stores it for approval unless the request is a dry run.
func (c *Client) PlanOSD(ctx context.Context, r OSDRequest) (Plan, error) {
	return callJSON[Plan](ctx, c, http.MethodPost, PathOSDPlan, r)
}

// Activate starts the OSDs that are not running, and returns their IDs.
func (c *Client) Activate(ctx context.Context) ([]int, error) {
	return callJSON[[]int](ctx, c, http.MethodPost, PathActivate, nil)
}

// Watch passes each status of a plan to the report function until the plan stops, and returns the last status. It returns fault.Unavailable
// if the agent exits meanwhile.
func (c *Client) Watch(ctx context.Context, id plan.ID, report func(executor.Status)) (executor.Status, error) {
	var last executor.Status
	response, err := c.send(ctx, http.MethodGet, PathPlans+"/"+string(id)+"/"+PathWatch, nil)
	if err != nil {
		return last, err
	}
	defer response.Body.Close()
	for decoder := json.NewDecoder(response.Body); ; report(last) {
		err := decoder.Decode(&last)
		switch {
		case errors.Is(err, io.EOF) && !last.Phase.Moves():
			return last, nil
		case err != nil && ctx.Err() == nil:
			return last, fault.New(fault.Unavailable, "the agent stopped: %w", err)
		case err != nil:
			return last, ctx.Err()
		}
	}
}

func callJSON[A any](ctx context.Context, c *Client, method, path string, request any) (A, error) {
	var reply A
	response, err := c.send(ctx, method, path, request)
	if err != nil {
		return reply, err
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&reply); err != nil {
		return reply, fmt.Errorf("decode the agent's response: %w", err)
	}
	return reply, nil
}

func (c *Client) send(ctx context.Context, method, path string, query any) (*http.Response, error) {
	body, err := json.Marshal(query)
	if err != nil {
		return nil, fmt.Errorf("encode request: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://holdfast"+c.prefix+path, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("create the request: %w", err)
	}
	response, err := c.http.Do(request)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return nil, fault.New(fault.Unavailable, "no agent responds on %s", c.socket)
	case errors.Is(err, fs.ErrPermission):
		return nil, fault.New(fault.Denied, "only root may connect to the agent: %w", err)
	case err != nil:
		return nil, fmt.Errorf("call the agent: %w", err)
	case response.StatusCode == http.StatusOK:
		return response, nil
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusBadGateway {
		text, _ := io.ReadAll(io.LimitReader(response.Body, 4096)) // a partial text still helps
		return nil, fault.New(fault.Unavailable, "%s", bytes.TrimSpace(text))
	}
	var f jsonrpc.Failure
	if err := json.NewDecoder(response.Body).Decode(&f); err != nil {
		return nil, fmt.Errorf("call the agent: %s", response.Status)
	}
	return nil, f.Err()
}
