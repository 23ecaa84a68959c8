package jsonrpc

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

const requestLimit = 1 << 20

// Handle serves a function over HTTP. Errors keep their class and text.
func Handle[In, Out any](fn func(context.Context, In) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var out Out
		in, err := ReadRequest[In](w, r)
		if err == nil {
			out, err = fn(r.Context(), in)
		}
		Respond(w, out, err)
	}
}

// HandleRequest is Handle for a function that reads the request itself, up to a limit in bytes. It logs only errors, because requests
// contain secrets.
func HandleRequest[Out any](log *slog.Logger, limit int64, fn func(*http.Request) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, limit)
		out, err := fn(r)
		if err != nil {
			log.Warn("call failed", logging.KeyMethod, r.URL.Path, logging.KeyError, err)
		}
		Respond(w, out, err)
	}
}

// HandleAction is Handle for a function without a result.
func HandleAction(fn func(*http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) { Respond(w, None{}, fn(r)) }
}

// ReadRequest decodes the body of a request, of at most 1 MiB.
func ReadRequest[In any](w http.ResponseWriter, r *http.Request) (in In, _ error) {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, requestLimit)).Decode(&in); err != nil {
		return in, fault.New(fault.Invalid, "the request is not valid JSON: %w", err)
	}
	return in, nil
}

// Respond sends out as JSON, or a Failure if there is an error.
func Respond(w http.ResponseWriter, out any, err error) {
	w.Header().Set("Content-Type", "application/json")
	if err != nil {
		w.WriteHeader(http.StatusConflict)
		out = FailureOf(err)
	}
	_ = json.NewEncoder(w).Encode(out) // fails only if the client has disconnected
}
