package pki

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// The names of the files in a process's certificate directory. During a CA rotation, ca.crt contains both the old and the new CA.
const (
	caFile   = "ca.crt"
	certFile = "tls.crt"
	keyFile  = "tls.key"
)

// Files returns the contents of a process's certificate directory, keyed by file name.
func Files(ca []byte, p Pair) map[string][]byte {
	return map[string][]byte{caFile: ca, certFile: p.Cert, keyFile: p.Key}
}

// Lasts returns the expiry of the certificate in files. It returns the zero time if the certificate has a different identity or CA, or
// lacks a host name.
func Lasts(files map[string][]byte, id Identity, ca []byte) time.Time {
	s, err := Read(files)
	if err != nil || s.Identity() != id || !s.Named() || !bytes.Equal(files[caFile], ca) {
		return time.Time{}
	}
	return s.Expires()
}

// Write writes a key pair and the trusted CAs to a directory, from which a Store can load them. A concurrent reader gets either the old
// pair or the new one, because it ignores a key and a certificate that do not match.
func Write(dir string, ca []byte, p Pair) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create directory of certificates: %w", err)
	}
	for _, f := range []struct {
		name string
		data []byte
	}{{caFile, ca}, {keyFile, p.Key}, {certFile, p.Cert}} {
		if err := WriteSecret(filepath.Join(dir, f.name), f.data); err != nil {
			return err
		}
	}
	return nil
}

// Request creates a certificate request (DER) with the private key in a directory. It creates and stores the key if there is none, so a
// retry after a crash uses the same key.
func Request(dir string) (key, request []byte, err error) {
	path := filepath.Join(dir, keyFile)
	var private *ecdsa.PrivateKey
	switch key, err = os.ReadFile(path); {
	case err == nil:
		private, err = decodeKey(key)
	case errors.Is(err, fs.ErrNotExist):
		private, key, err = storeKey(path)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("private key %s: %w", path, err)
	}
	request, err = x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, private)
	if err != nil {
		return nil, nil, fmt.Errorf("create a certificate request: %w", err)
	}
	return key, request, nil
}

func storeKey(path string) (*ecdsa.PrivateKey, []byte, error) {
	private, err := newKey()
	if err != nil {
		return nil, nil, err
	}
	key, err := encodeKey(private)
	if err != nil {
		return nil, nil, err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, nil, err //nolint:wrapcheck // the caller adds context
	}
	return private, key, WriteSecret(path, key)
}

// KeyHash returns the SHA-256 of the public key in a certificate request, in hexadecimal.
func KeyHash(request []byte) (string, error) {
	r, err := x509.ParseCertificateRequest(request)
	if err != nil {
		return "", fault.New(fault.Invalid, "read certificate request: %w", err)
	}
	sum := sha256.Sum256(r.RawSubjectPublicKeyInfo)
	return hex.EncodeToString(sum[:]), nil
}

// The files of a CA's directory.
const (
	caCertFile = "ca.crt"
	caKeyFile  = "ca.key"
)

// WriteCA writes a CA to its own directory.
func WriteCA(dir string, ca Pair) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create directory of the CA: %w", err)
	}
	return errors.Join(WriteSecret(filepath.Join(dir, caKeyFile), ca.Key), WriteSecret(filepath.Join(dir, caCertFile), ca.Cert))
}

// ReadCA reads the files that WriteCA wrote.
func ReadCA(dir string) (Pair, error) {
	cert, err := os.ReadFile(filepath.Join(dir, caCertFile))
	if err != nil {
		return Pair{}, fmt.Errorf("read CA: %w", err)
	}
	key, err := os.ReadFile(filepath.Join(dir, caKeyFile))
	if err != nil {
		return Pair{}, fmt.Errorf("read CA: %w", err)
	}
	return Pair{Cert: cert, Key: key}, nil
}

// WriteSecret writes a file with mode 0600, even if it replaces one with another mode.
func WriteSecret(path string, data []byte) error {
	return durable.WriteFile(path, data, 0o600)
}

// Trust returns the CAs that a directory trusts, with ca added. A renewal must not drop a CA that other processes still use.
func Trust(dir string, ca []byte) ([]byte, error) {
	known, err := os.ReadFile(filepath.Join(dir, caFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read CAs: %w", err)
	}
	if bytes.Contains(known, bytes.TrimSpace(ca)) {
		return known, nil
	}
	return append(known, ca...), nil
}

// TrustOnly replaces the CAs that a directory trusts.
func TrustOnly(dir string, cas []byte) error { return WriteSecret(filepath.Join(dir, caFile), cas) }

// Discard deletes a directory's certificate, and keeps its private key.
func Discard(dir string) error { return durable.Remove(filepath.Join(dir, certFile)) }

// Store holds this process's certificate and watches its directory. The next handshake uses a new certificate or CA, without a restart.
type Store struct {
	dir string

	mu    sync.RWMutex
	cert  tls.Certificate
	roots *x509.CertPool
	cas   []byte
	id    Identity
}

// Open reads the directory. It returns fault.Invalid if the files do not match.
func Open(dir string) (*Store, error) {
	s := &Store{dir: dir}
	return s, s.Reload()
}

// Hold creates a store from a pair in memory. It is never reloaded.
func Hold(ca []byte, p Pair) (*Store, error) {
	s := &Store{}
	return s, s.setCertificate(ca, p)
}

// Read creates a store from the result of Files. It is never reloaded.
func Read(files map[string][]byte) (*Store, error) {
	return Hold(files[caFile], Pair{Cert: files[certFile], Key: files[keyFile]})
}

// Identity returns this process's identity.
func (s *Store) Identity() Identity {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.id
}

// CAs returns the trusted CAs as PEM.
func (s *Store) CAs() []byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return bytes.Clone(s.cas)
}

// Expires returns the expiry of the current certificate.
func (s *Store) Expires() time.Time {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.cert.Leaf.NotAfter
}

// Named reports whether the certificate contains the role's host name, so that programs that do not understand roles can verify it.
func (s *Store) Named() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.cert.Leaf.VerifyHostname(s.id.Role.Host()) == nil
}

// Reload reads the directory again. On an error the old certificate stays in use.
func (s *Store) Reload() error {
	var files [3][]byte
	for i, name := range []string{caFile, certFile, keyFile} {
		data, err := os.ReadFile(filepath.Join(s.dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			return fault.New(fault.NotFound, "read certificates: %w", err)
		}
		if err != nil {
			return fmt.Errorf("read certificates: %w", err)
		}
		files[i] = data
	}
	return s.setCertificate(files[0], Pair{Cert: files[1], Key: files[2]})
}

func (s *Store) setCertificate(ca []byte, p Pair) error {
	cert, err := tls.X509KeyPair(p.Cert, p.Key)
	if err != nil {
		return fault.New(fault.Invalid, "certificate in %s: %w", s.dir, err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return fault.New(fault.Invalid, "%s in %s contains no certificate", caFile, s.dir)
	}
	id, err := IdentityOf(cert.Leaf)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cert, s.roots, s.cas, s.id = cert, roots, ca, id
	return nil
}

// Follow reloads the directory when a file changes, until ctx is done. It calls failed if a reload fails.
func (s *Store) Follow(ctx context.Context, every time.Duration, failed func(error)) {
	var seen []byte
	_ = wait.Until(ctx, every, func() (bool, error) { // returns only when ctx is done
		var now []byte
		for _, name := range []string{caFile, certFile, keyFile} {
			data, _ := os.ReadFile(filepath.Join(s.dir, name))
			now = append(now, data...)
		}
		if !bytes.Equal(now, seen) {
			seen = now
			if err := s.Reload(); err != nil {
				failed(err)
			}
		}
		return false, nil
	})
}

// Server returns the TLS configuration for a listener. The map specifies which roles may use each protocol.
func (s *Store) Server(allowed map[Protocol][]Role) *tls.Config {
	protocols := make([]string, 0, len(allowed))
	for p := range allowed {
		protocols = append(protocols, string(p))
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: protocols,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			s.mu.RLock()
			defer s.mu.RUnlock()
			if _, open := allowed[Join]; open && slices.Equal(hello.SupportedProtos, []string{string(Join)}) {
				return &tls.Config{
					MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{s.cert}, SessionTicketsDisabled: true,
					NextProtos: []string{string(Join)},
				}, nil
			}
			return &tls.Config{
				MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{s.cert}, ClientCAs: s.roots,
				ClientAuth: tls.RequireAndVerifyClientCert, VerifyConnection: verifyRoles(allowed),
				SessionTicketsDisabled: true, // every connection is verified against the current CAs
				NextProtos:             protocols,
			}, nil
		},
	}
}

// Client returns the TLS configuration for connecting to a coordinator without a client certificate. It trusts the token's CA.
func (t Token) Client() (*tls.Config, error) {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(t.CA)) {
		return nil, fault.New(fault.Invalid, "the join token contains no CA certificate")
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{string(Join)},
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection verifies the chain; only the host name check is skipped
		VerifyConnection:   func(c tls.ConnectionState) error { return verify(c, roots, Coordinator, "") },
	}, nil
}

// verify checks that the server presented a certificate for the given role, issued by one of the given CAs.
func verify(c tls.ConnectionState, roots *x509.CertPool, role Role, name string) error {
	if _, err := c.PeerCertificates[0].Verify(x509.VerifyOptions{
		Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}); err != nil {
		return fault.New(fault.Denied, "verify the server's certificate: %w", err)
	}
	id, err := IdentityOf(c.PeerCertificates[0])
	if err != nil {
		return err
	}
	if id.Role != role || name != "" && id.Name != name {
		return fault.New(fault.Denied, "the server's certificate identifies it as %s, not %s", id, Identity{role, name})
	}
	return nil
}

// Client returns the TLS configuration for connecting to a process with the given role and name. An empty name matches any name. Addresses
// are not checked, because members keep their names when they move.
func (s *Store) Client(p Protocol, role Role, name string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{string(p)},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			s.mu.RLock()
			defer s.mu.RUnlock()
			cert := s.cert
			return &cert, nil
		},
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection verifies the chain; only the host name check is skipped
		VerifyConnection: func(c tls.ConnectionState) error {
			s.mu.RLock()
			roots := s.roots
			s.mu.RUnlock()
			return verify(c, roots, role, name)
		},
	}
}

func verifyRoles(allowed map[Protocol][]Role) func(tls.ConnectionState) error {
	return func(c tls.ConnectionState) error {
		id, err := IdentityOf(c.PeerCertificates[0])
		if err != nil {
			return err
		}
		protocol := cmp.Or(Protocol(c.NegotiatedProtocol), HTTP)
		if !slices.Contains(allowed[protocol], id.Role) {
			return fault.New(fault.Denied, "the client %s is not allowed to use protocol %q on this server", id, protocol)
		}
		return nil
	}
}
