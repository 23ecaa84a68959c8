// Package tlscert reads a server's certificate and key from PEM files, and reloads the files when another program renews them. It never
// returns a certificate together with a key that does not belong to it.
package tlscert

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// maxFileSize is the size limit for a PEM file. It is far above the size of any real certificate chain.
const maxFileSize = 1 << 20

// Pair is a certificate chain with its private key.
type Pair struct{ tls.Certificate }

// Read reads a pair. If keyFile is empty, the key is in certFile.
func Read(certFile, keyFile string) (*Pair, error) {
	chain, key, err := readFiles(certFile, keyFile)
	if err != nil {
		return nil, err
	}
	return parseFiles(certFile, keyFile, chain, key)
}

// Parse decodes a chain and its key. Both arguments may be the same text.
func Parse(chain, key []byte) (*Pair, error) {
	blocks := 0
	for block, rest := pem.Decode(chain); block != nil; block, rest = pem.Decode(rest) {
		blocks++
	}
	if blocks != bytes.Count(chain, []byte("-----BEGIN")) { // crypto/tls would drop the damaged part of the chain silently
		return nil, fault.New(fault.Invalid, "a PEM block is incomplete or damaged")
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil && hasKeyOfLaterCertificate(chain, key) {
		return nil, fault.New(fault.Invalid, "the chain is in the wrong order: put the server's own certificate first, then its issuer's")
	}
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}
	if pair.Leaf, err = x509.ParseCertificate(pair.Certificate[0]); err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}
	return &Pair{pair}, nil
}

// hasKeyOfLaterCertificate reports whether the key belongs to a certificate other than the first one of the chain.
func hasKeyOfLaterCertificate(chain, key []byte) bool {
	for block, rest := pem.Decode(chain); block != nil; block, rest = pem.Decode(rest) {
		if _, err := tls.X509KeyPair(rest, key); err == nil {
			return true
		}
	}
	return false
}

// PEM returns the chain followed by the key.
func (p *Pair) PEM() ([]byte, error) {
	key, err := x509.MarshalPKCS8PrivateKey(p.PrivateKey)
	if err != nil {
		return nil, fault.New(fault.Invalid, "encode the certificate's key: %w", err)
	}
	var text []byte
	for _, der := range p.Certificate.Certificate {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), nil
}

// ValidAt reports whether the given time is within the certificate's validity period.
func (p *Pair) ValidAt(now time.Time) bool {
	return !now.Before(p.Leaf.NotBefore) && !now.After(p.Leaf.NotAfter)
}

func parseFiles(certFile, keyFile string, chain, key []byte) (*Pair, error) {
	pair, err := Parse(chain, key)
	switch {
	case err == nil:
		return pair, nil
	case keyFile == "":
		return nil, fault.New(fault.Invalid, "%s must contain a certificate chain and its unencrypted key as PEM: %w", certFile, err)
	}
	return nil, fault.New(fault.Invalid, "%s and %s must be a certificate chain and its unencrypted key as PEM: %w", certFile, keyFile, err)
}

func readFiles(certFile, keyFile string) (chain, key []byte, err error) {
	if chain, err = readFile(certFile); err != nil || keyFile == "" {
		return chain, chain, err
	}
	key, err = readFile(keyFile)
	return chain, key, err
}

func readFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err == nil && (!info.Mode().IsRegular() || info.Size() > maxFileSize) { // reading a pipe would block
		return nil, fault.New(fault.Invalid, "%s is not a PEM file: expected a regular file of at most 1 MiB", path)
	}
	text, err := userfile.ReadText(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fault.New(fault.NotFound, "read a certificate or key: %w", err)
	case err != nil:
		return nil, fault.New(fault.Unavailable, "read a certificate or key: %w", err)
	}
	return text, nil
}
