package jsonrpc

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestClientClassifiesFailures(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/classified":
			Respond(w, None{}, fault.New(fault.Busy, "in use"))
		case "/text":
			http.Error(w, "bad gateway", http.StatusBadGateway)
		case "/garbled":
			w.Write([]byte("{"))
		default:
			http.NotFound(w, r)
		}
	}))
	for _, mayRetry := range []bool{false, true} {
		c := Client{HTTP: server.Client(), URL: server.URL, Peer: "the server", MayRetry: mayRetry}
		for path, class := range map[string]error{"/classified": fault.Busy, "/new": fault.Unsupported, "/text": nil, "/garbled": nil} {
			_, err := c.Call[None](t.Context(), http.MethodGet, path, nil)
			if err == nil || class != nil && !errors.Is(err, class) || errors.Is(err, fault.Unavailable) != (class == nil && mayRetry) ||
				errors.Is(err, ErrNotRunning) {
				t.Errorf("%s with MayRetry %t: %v", path, mayRetry, err)
			}
		}
	}
	server.Close()
	absent := Client{HTTP: NewUnixClient(filepath.Join(t.TempDir(), "none")), Absent: "it is down"}
	if err := absent.Post(t.Context(), "/", nil); !errors.Is(err, ErrNotRunning) || !errors.Is(err, fault.Unavailable) {
		t.Errorf("without a server: %v", err)
	}
}
