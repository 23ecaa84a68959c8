package main

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
)

func TestWhoHasACertificateNeedsNoToken(t *testing.T) {
	ca, err := pki.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	n1, log := pki.Identity{Role: pki.Agent, Name: "n1"}, slog.New(slog.DiscardHandler)
	gone := filepath.Join(t.TempDir(), "token")
	for name, issued := range map[string]time.Time{"good": time.Now(), "expired": time.Now().Add(-2 * pki.Life)} {
		pair, err := ca.Issue(n1, issued, pki.Life)
		if err != nil {
			t.Fatal(err)
		}
		dir := filepath.Join(t.TempDir(), "certs")
		if err := pki.Write(dir, ca.Cert, pair); err != nil {
			t.Fatal(err)
		}
		store, err := identify(t.Context(), dir, gone, n1, log)
		if err != nil || store.Identity() != n1 {
			t.Errorf("with a certificate that is %s, and no token any more: %v", name, err)
		}
		if _, err := identify(t.Context(), dir, gone, pki.Identity{Role: pki.Agent, Name: "n2"}, log); !errors.Is(err, fault.Denied) {
			t.Errorf("with another's certificate: %v", err)
		}
	}
	if _, err := identify(t.Context(), t.TempDir(), gone, n1, log); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("with neither a certificate nor a token: %v", err)
	}
}

// tokenFor returns a join token for node n7 that names an unreachable coordinator.
func tokenFor(t *testing.T, role pki.Role) string {
	t.Helper()
	ca, err := pki.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	token, err := pki.NewToken([]string{"127.0.0.1:1"}, ca.Cert, pki.Identity{Role: role, Name: "n7"})
	if err != nil {
		t.Fatal(err)
	}
	text, err := token.Reveal()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestWhoHasAnothersTokenWritesNothing(t *testing.T) {
	text, dir := tokenFor(t, pki.Coordinator), t.TempDir()
	_, err := identify(t.Context(), dir, text, pki.Identity{Role: pki.Agent, Name: "n7"}, slog.New(slog.DiscardHandler))
	if err == nil || !strings.Contains(err.Error(), "was issued for coordinator/n7") {
		t.Errorf("%v", err)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 0 {
		t.Errorf("%v, %v", files, err)
	}
	damaged := text[:len(text)-1] + "!"
	if _, err := identify(t.Context(), dir, damaged, pki.Identity{Role: pki.Agent, Name: "n7"},
		slog.New(slog.DiscardHandler)); err == nil || strings.Contains(err.Error(), damaged[20:40]) {
		t.Errorf("a token that is damaged is not refused, or told: %v", err)
	}
}

func TestTheAddressesOfTheTokenAreThoseWhereNoneWereKept(t *testing.T) {
	text, dir := tokenFor(t, pki.Agent), t.TempDir()
	for _, kept := range []string{"", "\n", "127.0.0.1:2\n"} {
		want := "127.0.0.1:1"
		if kept != "" {
			if err := os.WriteFile(filepath.Join(dir, coordinatorapi.EndpointsFile), []byte(kept), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if strings.TrimSpace(kept) != "" {
			want = strings.TrimSpace(kept)
		}
		if list, err := endpoints(dir, text); err != nil || len(list) != 1 || list[0] != want {
			t.Errorf("%q was kept: %v, %v", kept, list, err)
		}
	}
	if _, err := endpoints(t.TempDir(), filepath.Join(dir, "gone")); !errors.Is(err, fault.NotFound) ||
		!strings.Contains(err.Error(), "addresses") {
		t.Errorf("with neither: %v", err)
	}
}
