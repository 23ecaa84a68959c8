package membership

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// TestJoinComparesTheClocks uses a server whose clock is wrong, because machines in namespaces share theirs.
func TestJoinComparesTheClocks(t *testing.T) {
	for _, offset := range []time.Duration{0, 90 * time.Second, -3 * time.Hour} {
		ca, err := pki.NewCA("f", time.Now().Add(offset))
		if err != nil {
			t.Fatal(err)
		}
		pair, err := ca.Issue(pki.Identity{Role: pki.Member, Name: "m1"}, time.Now().Add(offset), pki.Life)
		if err != nil {
			t.Fatal(err)
		}
		store, err := pki.Hold(ca.Cert, pair)
		if err != nil {
			t.Fatal(err)
		}
		port, err := store.Listen(t.Context(), "127.0.0.1:0", map[pki.Protocol][]pki.Role{pki.Join: nil})
		if err != nil {
			t.Fatal(err)
		}
		mux := http.NewServeMux()
		callHello.Handle(mux, func(context.Context, jsonrpc.None) (hello, error) {
			return hello{CA: ca.Cert, Time: time.Now().Add(offset)}, nil
		})
		server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}
		go server.Serve(pki.Plain(port.For(pki.Join)))
		token, err := roster.NewToken(netip.MustParseAddrPort(port.Addr().String()), ca.Cert)
		if err != nil {
			t.Fatal(err)
		}
		local, _, err := (&Joiner{token: token}).greet(t.Context())
		server.Close()
		port.Close()
		if offset == 0 && (err != nil || local != "127.0.0.1") || offset != 0 && !errors.Is(err, fault.Precondition) {
			t.Errorf("with a difference of %s: %q, %v", offset, local, err)
		}
	}
}
