// Package pkitest creates certificates for tests.
package pkitest

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
)

// CA creates a CA.
func CA(t testing.TB) pki.Pair {
	t.Helper()
	ca, err := pki.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// Store issues a certificate from the CA into a temporary directory of the test, and opens it.
func Store(t testing.TB, ca pki.Pair, id pki.Identity) *pki.Store {
	t.Helper()
	pair, err := ca.Issue(id, time.Now(), pki.Life)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), id.Name)
	if err := pki.Write(dir, ca.Cert, pair); err != nil {
		t.Fatal(err)
	}
	store, err := pki.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	return store
}
