package jsonrpc

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestErrorsKeepTheirClass(t *testing.T) {
	const double Method[int, int] = "/double"
	mux := http.NewServeMux()
	double.Handle(mux, func(_ context.Context, n int) (int, error) {
		if n < 0 {
			return 0, fault.New(fault.Denied, "%d is negative", n)
		}
		return 2 * n, nil
	})
	server := httptest.NewUnstartedServer(mux)
	server.StartTLS()
	own, _ := server.Client().Transport.(*http.Transport)
	client := &http.Client{Transport: TLSTransport(server.Listener.Addr().String(), own.TLSClientConfig)}
	if got, err := double.Call(t.Context(), client, 2); got != 4 || err != nil {
		t.Errorf("2: %d, %v", got, err)
	}
	if _, err := double.Call(t.Context(), client, -1); !errors.Is(err, fault.Denied) || err.Error() != "-1 is negative" {
		t.Errorf("a refusal: %v", err)
	}
	if _, err := Method[string, int](double).Call(t.Context(), client, "two"); !errors.Is(err, fault.Invalid) {
		t.Errorf("a bad request: %v", err)
	}
	if _, err := Method[int, int]("/newer").Call(t.Context(), client, 2); !errors.Is(err, fault.Unsupported) {
		t.Errorf("an unknown call: %v", err)
	}
	server.Close()
	if _, err := double.Call(t.Context(), client, 2); !errors.Is(err, ErrNoResponse) || !errors.Is(err, fault.Unavailable) {
		t.Errorf("no server: %v", err)
	}
}
