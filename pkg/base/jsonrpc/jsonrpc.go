// Package jsonrpc carries calls as JSON over HTTP: on unix sockets, and over TLS between the machines of a cluster. Errors keep their
// class.
package jsonrpc

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// maxMessage limits a request or a response.
const maxMessage = 4 << 20

// failure is the body of a response with an error.
type failure struct {
	Code    codes.Code   `json:"code"`
	Message string       `json:"message"`
	Steps   []fault.Step `json:"steps,omitempty"`
}

func newFailure(err error) *failure {
	return &failure{fault.Code(err), err.Error(), fault.StepsOf(err)}
}

func (f failure) err() error {
	return fault.WithSteps(fault.FromStatus(status.Error(f.Code, f.Message)), f.Steps)
}

// Fail sends an error.
func Fail(w http.ResponseWriter, err error) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusConflict)
	_ = json.NewEncoder(w).Encode(newFailure(err)) //nolint:errchkjson // fails only if the caller has disconnected
}

// None is the request or response of a call that has none.
type None struct{}

// Method is a call with its path and types.
type Method[Request, Response any] string

// Handle registers the function that serves the method.
func (m Method[Request, Response]) Handle(mux *http.ServeMux, serve func(context.Context, Request) (Response, error)) {
	mux.HandleFunc("POST "+string(m), func(w http.ResponseWriter, r *http.Request) {
		request, err := readRequest[Request](w, r)
		if err != nil {
			Fail(w, err)
			return
		}
		response, err := serve(r.Context(), request)
		if err != nil {
			Fail(w, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(response) //nolint:errchkjson // fails only if the caller has disconnected
	})
}

// ErrNoResponse is part of the error of a call that did not reach the other side, or got no response.
var ErrNoResponse = errors.New("no response")

// Call calls the method.
func (m Method[Request, Response]) Call(ctx context.Context, c *http.Client, request Request) (response Response, err error) {
	got, err := post(ctx, c, string(m), request)
	if err != nil {
		return response, err
	}
	defer got.Body.Close()
	data, err := io.ReadAll(io.LimitReader(got.Body, maxMessage))
	if err != nil {
		return response, fault.New(fault.Unavailable, "%w: %w", ErrNoResponse, err)
	}
	if err := json.Unmarshal(data, &response); err != nil {
		return response, fault.New(fault.Invalid, "read the response: %w", err)
	}
	return response, nil
}

// post returns a successful response, whose body the caller must close.
func post(ctx context.Context, c *http.Client, path string, request any) (*http.Response, error) {
	body, err := json.Marshal(request)
	if err != nil {
		return nil, fmt.Errorf("encode the request: %w", err)
	}
	return postBody(ctx, c, path, bytes.NewReader(body))
}

func postBody(ctx context.Context, c *http.Client, path string, body io.Reader) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://holdfast"+path, body)
	if err != nil {
		return nil, fmt.Errorf("create the request: %w", err)
	}
	got, err := c.Do(r)
	if err != nil {
		return nil, fault.New(fault.Unavailable, "%w: %w", ErrNoResponse, errors.Unwrap(err)) // without the made-up URL
	}
	if got.StatusCode == http.StatusOK {
		return got, nil
	}
	defer got.Body.Close()
	data, err := io.ReadAll(io.LimitReader(got.Body, maxMessage))
	var failed failure
	switch {
	case err != nil:
		return nil, fault.New(fault.Unavailable, "%w: %w", ErrNoResponse, err)
	case json.Unmarshal(data, &failed) == nil && failed.Code != codes.OK:
		return nil, failed.err()
	}
	return nil, fault.New(fault.Unsupported, "the supervisor does not support this request (%s): upgrade Holdfast there", got.Status)
}

func readRequest[Request any](w http.ResponseWriter, r *http.Request) (request Request, err error) {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxMessage)).Decode(&request); err != nil {
		return request, fault.New(fault.Invalid, "read the request: %w", err)
	}
	_, _ = io.Copy(io.Discard, r.Body) // until the body is read to its end, net/http does not notice that the caller disconnects
	return request, nil
}

const (
	dialTimeout = 3 * time.Second
	idleTimeout = time.Minute
)

// TLSTransport connects to one address with TLS.
func TLSTransport(address string, config *tls.Config) *http.Transport {
	dialer := &tls.Dialer{Config: config, NetDialer: &net.Dialer{Timeout: dialTimeout}}
	return &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, "tcp", address)
		},
		IdleConnTimeout: idleTimeout,
	}
}
