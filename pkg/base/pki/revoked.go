package pki

import (
	"crypto/tls"
	"net"
	"net/http"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// This file refuses peers whose key the cluster has revoked. It checks each use of a connection, because a connection may be older
// than the revocation.

// RevokedKeys reports whether a key, as KeyHashOf returns it, is revoked now.
type RevokedKeys func(key string) bool

var errRevoked = fault.New(fault.Denied, "the key of the peer's certificate is revoked")

// keyOf returns "" for a peer without a certificate.
func keyOf(state *tls.ConnectionState) string {
	if state == nil || len(state.PeerCertificates) == 0 {
		return ""
	}
	return KeyHashOf(state.PeerCertificates[0])
}

// Handler responds with 403 to a client with a revoked key.
func (l RevokedKeys) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if key := keyOf(r.TLS); key != "" && l(key) {
			http.Error(w, "the key of this certificate is revoked", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// Conn makes reads and writes fail once the peer's key is revoked. The TLS handshake of c must be complete.
func (l RevokedKeys) Conn(c net.Conn) net.Conn {
	t, isTLS := c.(*tls.Conn)
	if !isTLS {
		return c
	}
	return conn{c, l, keyOf(new(t.ConnectionState()))}
}

type conn struct {
	net.Conn

	isRevoked RevokedKeys
	key       string
}

// Read checks the key afterwards, because it may have waited for a long time.
func (c conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.isRevoked(c.key) {
		return 0, errRevoked
	}
	return n, err //nolint:wrapcheck // implements net.Conn
}

// Write sends nothing to a revoked peer.
func (c conn) Write(p []byte) (int, error) {
	if c.isRevoked(c.key) {
		return 0, errRevoked
	}
	return c.Conn.Write(p) //nolint:wrapcheck // implements net.Conn
}
