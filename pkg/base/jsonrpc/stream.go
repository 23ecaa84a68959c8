package jsonrpc

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Stream is a long call that reports its progress in lines of text.
type Stream[Request, Response any] string

// frame is one line of a Stream's response. The last one has the result or the failure, or both after a partial success.
type frame[Response any] struct {
	Progress string    `json:"progress,omitempty"`
	Result   *Response `json:"result,omitempty"`
	Failure  *failure  `json:"failure,omitempty"`
}

// Handle registers the function that serves the call. Its context is cancelled if the caller disconnects.
func (m Stream[Request, Response]) Handle(mux *http.ServeMux, serve func(context.Context, Request, func(string)) (Response, error)) {
	mux.HandleFunc("POST "+string(m), func(w http.ResponseWriter, r *http.Request) {
		request, err := readRequest[Request](w, r)
		if err != nil {
			Fail(w, err)
			return
		}
		w.Header().Set("Content-Type", "application/x-ndjson")
		var mu sync.Mutex
		send := func(f frame[Response]) {
			mu.Lock()
			defer mu.Unlock()
			if json.NewEncoder(w).Encode(f) == nil {
				_ = http.NewResponseController(w).Flush() // fails only if the caller has disconnected
			}
		}
		response, err := serve(r.Context(), request, func(text string) { send(frame[Response]{Progress: text}) })
		last := frame[Response]{Result: &response}
		if err != nil {
			last.Failure = newFailure(err)
		}
		send(last)
	})
}

// Call makes the call.
func (m Stream[Request, Response]) Call(
	ctx context.Context, c *http.Client, request Request, progress func(string),
) (response Response, err error) {
	got, err := post(ctx, c, string(m), request)
	if err != nil {
		return response, err
	}
	defer got.Body.Close()
	for lines := json.NewDecoder(got.Body); ; {
		var f frame[Response]
		if err := lines.Decode(&f); err != nil {
			return response, fault.New(fault.Unavailable, "%w: %w", ErrNoResponse, err)
		}
		if f.Result != nil {
			response = *f.Result
		}
		switch {
		case f.Failure != nil:
			return response, f.Failure.err()
		case f.Progress == "":
			return response, nil
		}
		progress(f.Progress)
	}
}
