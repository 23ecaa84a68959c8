package model

import (
	"context"
	"net/http"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
)

// The paths. All calls are POST requests with a JSON body.
const (
	PathOverview = "/v1/overview"   // served by a Backend: returns an Overview
	PathAct      = agentapi.PathAct // served by a Backend or an agent: takes an Action, returns a Result
	PathRead     = "/v1/details"    // served by a Backend: takes a Query, returns Details
	PathDownload = "/v1/download"   // served by a Backend: takes a Query, returns a file
	PathSettings = "/v1/ui"         // served by the supervisor: takes a SettingsChange, returns an Address
)

// PathAccounts is served by the supervisor to root: it takes an Action, and returns all accounts. Without a verb, it changes nothing.
const PathAccounts = "/v1/ui/accounts"

// Files in the working directory of the process that serves the page on a single machine.
const (
	SocketFile      = "backend.sock"
	KeyFile         = "session.key"
	CertificateFile = "tls.pem"
)

// SettingsChange starts, changes or stops the page on a single machine. Nil fields are left unchanged.
type SettingsChange struct {
	Stop        bool      `json:"stop,omitempty"`
	EndSessions bool      `json:"end_sessions,omitempty"`
	Listen      *string   `json:"listen,omitempty"`
	URL         *string   `json:"url,omitempty"`
	Proxies     *[]string `json:"proxies,omitempty"`
}

// Address describes a running page.
type Address struct {
	Listen  string `json:"listen"`
	URL     string `json:"url"`
	KeyFile string `json:"key_file"`
	// Fingerprint is the SHA-256 of the certificate, if the cluster's own CA issued it.
	Fingerprint string `json:"fingerprint,omitempty"`
}

// Handler serves a Backend.
func Handler(b Backend) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+PathOverview, jsonrpc.Handle(func(ctx context.Context, _ struct{}) (Overview, error) { return b.Overview(ctx) }))
	mux.Handle("POST "+PathAct, jsonrpc.Handle(b.Act))
	mux.Handle("POST "+PathRead, jsonrpc.Handle(b.Read))
	mux.Handle("POST "+PathDownload, handleDownload(b))
	return mux
}

// Client calls a Handler or an agent. It implements Backend.
type Client struct{ jsonrpc.Client }

// Overview implements Backend.
func (c Client) Overview(ctx context.Context) (Overview, error) {
	return c.Call[Overview](ctx, http.MethodPost, PathOverview, struct{}{})
}

// Act implements Backend.
func (c Client) Act(ctx context.Context, a Action) (Result, error) {
	return c.Call[Result](ctx, http.MethodPost, PathAct, a)
}

// Read implements Reader.
func (c Client) Read(ctx context.Context, q Query) (Details, error) {
	return c.Call[Details](ctx, http.MethodPost, PathRead, q)
}

// ClassOf returns the name of an error's class in package fault, or "".
func ClassOf(err error) string { return jsonrpc.FailureOf(err).Class }
