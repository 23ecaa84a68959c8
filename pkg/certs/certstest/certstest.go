// Package certstest creates certificates for tests.
package certstest

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/certs"
)

// CA creates a CA.
func CA(t testing.TB) certs.Pair {
	t.Helper()
	ca, err := certs.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// Store issues a certificate from the CA into a temporary directory of the test, and opens it.
func Store(t testing.TB, ca certs.Pair, id certs.Identity) *certs.Store {
	t.Helper()
	pair, err := ca.Issue(id, time.Now(), certs.Life)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), id.Name)
	if err := certs.Write(dir, ca.Cert, pair); err != nil {
		t.Fatal(err)
	}
	store, err := certs.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	return store
}
