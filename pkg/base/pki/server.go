package pki

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// ServerLife is the lifetime of certificates from IssueServer.
const ServerLife = 398 * 24 * time.Hour

// IssueServer issues an ordinary server certificate for host names and IP addresses. Holdfast's own processes do not accept it as an
// identity.
func (ca Pair) IssueServer(names []string, addresses []net.IP, now time.Time) (Pair, error) {
	parent, signer, err := ca.parse()
	if err != nil {
		return Pair{}, err
	}
	serial, err := newSerial()
	if err != nil {
		return Pair{}, err
	}
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: "Holdfast server"}, DNSNames: names, IPAddresses: addresses,
		NotBefore: now.Add(-backlog), NotAfter: earlier(now.Add(ServerLife), parent.NotAfter),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	key, err := newKey()
	if err != nil {
		return Pair{}, err
	}
	return pair(template, parent, key, signer)
}

// Server is an ordinary server certificate.
type Server struct {
	leaf *x509.Certificate
	// Chain holds the server's certificate and its issuers' certificates, as PEM.
	Chain []byte
}

// ParseServer reads PEM text with a certificate and its key, the form that other programs use.
func ParseServer(text []byte) (Server, error) {
	pair, err := tls.X509KeyPair(text, text)
	if err != nil {
		return Server{}, fault.New(fault.Invalid, "no valid certificate with a matching key: %w", err)
	}
	s := Server{leaf: pair.Leaf}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			s.Chain = append(s.Chain, pem.EncodeToMemory(block)...)
		}
	}
	return s, nil
}

// ReadServer reads a file in the format that ParseServer accepts.
func ReadServer(path string) (Server, error) {
	text, err := userfile.ReadText(path)
	if err != nil {
		return Server{}, fault.New(fault.Invalid, "read certificate: %w", err)
	}
	s, err := ParseServer(text)
	if err != nil {
		return s, fmt.Errorf("%s must be one PEM file with both the certificate and its key: %w", path, err)
	}
	return s, nil
}

// Name returns the certificate's host name or address. If clients would reject the certificate, it returns an error that explains why.
func (s Server) Name(now time.Time) (name string, err error) {
	for _, dns := range s.leaf.DNSNames {
		if !strings.HasPrefix(dns, "*") {
			name = cmp.Or(name, dns)
		}
	}
	for _, ip := range s.leaf.IPAddresses {
		name = cmp.Or(name, ip.String())
	}
	switch {
	case name == "":
		err = fault.New(fault.Invalid, "the certificate has no specific host name: "+
			"use a certificate with at least one name that is not a wildcard")
	case now.After(s.leaf.NotAfter):
		err = fault.New(fault.Invalid, "the certificate expired on %s", s.leaf.NotAfter.Format(time.DateOnly))
	}
	return name, err
}

// Lasts returns the certificate's expiry time, or the zero time if the certificate does not cover all the given names and addresses.
func (s Server) Lasts(names []string, addresses []net.IP) time.Time {
	if s.leaf == nil {
		return time.Time{}
	}
	for _, ip := range addresses {
		names = append(names, ip.String())
	}
	for _, name := range names {
		if s.leaf.VerifyHostname(name) != nil {
			return time.Time{}
		}
	}
	return s.leaf.NotAfter
}
