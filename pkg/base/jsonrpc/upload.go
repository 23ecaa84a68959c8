package jsonrpc

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Upload is a call whose body is a stream of any length. Its request must be short, because it is part of the URL.
type Upload[Request any] string

// Handle registers the function that serves the call. Closing the body interrupts a read.
func (m Upload[Request]) Handle(mux *http.ServeMux, serve func(context.Context, Request, io.ReadCloser) error) {
	mux.HandleFunc("POST "+string(m), func(w http.ResponseWriter, r *http.Request) {
		var request Request
		if err := json.Unmarshal([]byte(r.URL.Query().Get("request")), &request); err != nil {
			Fail(w, fault.New(fault.Invalid, "read the request: %w", err))
		} else if err := serve(r.Context(), request, r.Body); err != nil {
			Fail(w, err)
		}
	})
}

// Call makes the call.
func (m Upload[Request]) Call(ctx context.Context, c *http.Client, request Request, body io.Reader) error {
	text, err := json.Marshal(request)
	if err != nil {
		return fmt.Errorf("encode the request: %w", err)
	}
	got, err := postBody(ctx, c, string(m)+"?request="+url.QueryEscape(string(text)), body)
	if err != nil {
		return err
	}
	return got.Body.Close() // only a success has the status OK
}
