package pki

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
)

// JoinClient returns the TLS configuration with which a machine that has no certificate yet connects to a supervisor of the cluster with
// this CA.
func JoinClient(ca []byte) (*tls.Config, error) {
	config, err := Token{CA: string(ca)}.Client()
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca) // Client has checked it
	config.VerifyConnection = func(c tls.ConnectionState) error { return verify(c, roots, Member, "") }
	return config, nil
}

// KeyHash returns the hash of the public key of this process's certificate.
func (s *Store) KeyHash() string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return KeyHashOf(s.cert.Leaf)
}

// KeyHashOf returns the hash of a certificate's public key, as KeyHash returns it for a request.
func KeyHashOf(c *x509.Certificate) string {
	sum := sha256.Sum256(c.RawSubjectPublicKeyInfo)
	return hex.EncodeToString(sum[:])
}
