package agentapi

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
)

// Client talks to the agent behind a socket.
type Client struct{ rpc jsonrpc.Client }

// NewClient returns a client of the agent with the data directory dir.
func NewClient(dir string) *Client {
	return NewProxiedClient(Socket(dir), "")
}

// NewProxiedClient returns a client of an agent that the server on the socket serves below a path prefix. If that server responds with
// "Bad Gateway", the error is fault.Unavailable with the server's text.
func NewProxiedClient(socket, prefix string) *Client {
	return &Client{jsonrpc.Client{
		HTTP: jsonrpc.NewUnixClient(socket), URL: "http://holdfast" + prefix, Peer: "the agent", Absent: "no agent responds on " + socket,
	}}
}

// Status returns the agent's status, or fault.Unavailable if no agent runs.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return c.rpc.Call[Status](ctx, http.MethodGet, PathStatus, nil)
}

// Inventory returns the node's disks.
func (c *Client) Inventory(ctx context.Context) (Inventory, error) {
	return c.rpc.Call[Inventory](ctx, http.MethodGet, PathInventory, nil)
}

// Plans lists the approved plans, the oldest first, and then the proposals.
func (c *Client) Plans(ctx context.Context) ([]Plan, error) {
	return c.rpc.Call[[]Plan](ctx, http.MethodGet, PathPlans, nil)
}

// Propose submits a plan for approval. It returns fault.Precondition if the plan is stale.
func (c *Client) Propose(ctx context.Context, p plan.Plan) (Plan, error) {
	return c.rpc.Call[Plan](ctx, http.MethodPost, PathPlans, p)
}

// Do applies a verb to a plan. token is the approval token, for the verbs that need one.
func (c *Client) Do(ctx context.Context, id plan.ID, v Verb, token string) (Plan, error) {
	return c.rpc.Call[Plan](ctx, http.MethodPost, PathPlans+"/"+string(id)+"/"+string(v), Order{token})
}

// OSDs lists the OSDs on this node's disks.
func (c *Client) OSDs(ctx context.Context) ([]OSD, error) {
	return c.rpc.Call[[]OSD](ctx, http.MethodGet, PathOSDs, nil)
}

// PlanOSD computes a plan for an OSD, and stores it for approval unless the request is a dry run.
func (c *Client) PlanOSD(ctx context.Context, r OSDRequest) (Plan, error) {
	return c.rpc.Call[Plan](ctx, http.MethodPost, PathOSDPlan, r)
}

// Activate starts the OSDs that are not running, and returns their IDs.
func (c *Client) Activate(ctx context.Context) ([]int, error) {
	return c.rpc.Call[[]int](ctx, http.MethodPost, PathActivate, nil)
}

// Watch passes each status of a plan to the report function until the plan stops, and returns the last status. It returns fault.Unavailable
// if the agent exits meanwhile.
func (c *Client) Watch(ctx context.Context, id plan.ID, report func(executor.Status)) (executor.Status, error) {
	var last executor.Status
	response, err := c.rpc.Open(ctx, http.MethodGet, PathPlans+"/"+string(id)+"/"+PathWatch, nil)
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
