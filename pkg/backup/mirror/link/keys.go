// Package link connects two clusters for mirroring, over one TCP port of one of them.
//
// Each side has an Ed25519 key for the link, and accepts only the other's. No CA is involved, so nothing expires, and the keys are valid
// for nothing else. The side that dials opens two TLS connections, and serves HTTP/2 on the second. So it can be behind NAT, and still
// be called.
package link

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math/big"
	"net"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Key is a private key, as the hexadecimal digits of its seed.
type Key struct{ storage.Secret }

// NewKey creates a key.
func NewKey() Key {
	seed := make([]byte, ed25519.SeedSize)
	_, _ = rand.Read(seed) // crypto/rand never returns an error; it exits the program
	return Key{storage.NewSecret(hex.EncodeToString(seed))}
}

// ParseKey reads the result of Reveal.
func ParseKey(text string) (Key, error) {
	if seed, err := hex.DecodeString(text); err != nil || len(seed) != ed25519.SeedSize {
		return Key{}, fault.New(fault.Invalid, "the key is damaged")
	}
	return Key{storage.NewSecret(text)}, nil
}

func (k Key) private() ed25519.PrivateKey {
	seed, _ := hex.DecodeString(k.Reveal()) // NewKey or ParseKey has checked it
	return ed25519.NewKeyFromSeed(seed)
}

// Public returns the public key.
func (k Key) Public() []byte { return k.private()[ed25519.SeedSize:] }

// IsPublicKey reports whether bytes can be a public key.
func IsPublicKey(key []byte) bool { return len(key) == ed25519.PublicKeySize }

// IDOf returns the ID of a link, from the public key of its listening side. It is the server name of TLS.
func IDOf(listener []byte) string { return hex.EncodeToString(listener[:min(16, len(listener))]) }

// Credentials are one side's key, and the public key of the other side.
type Credentials struct {
	Own   Key
	Other []byte
}

var errOtherKey = errors.New("the other side has another key")

func (c Credentials) config(protocols ...string) (*tls.Config, error) {
	key, template := c.Own.private(), &x509.Certificate{SerialNumber: big.NewInt(1)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: protocols, ServerName: IDOf(c.Other), SessionTicketsDisabled: true,
		Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}},
		ClientAuth:   tls.RequireAnyClientCert, InsecureSkipVerify: true, //nolint:gosec // VerifyConnection compares the key
		VerifyConnection: func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) > 0 {
				if public, ok := state.PeerCertificates[0].PublicKey.(ed25519.PublicKey); ok && bytes.Equal(public, c.Other) {
					return nil
				}
			}
			return errOtherKey
		},
	}, err
}

// Token is an invitation. Its key is only good for registering the invited side's own key, once.
type Token struct {
	Cluster   string // the FSID of the cluster that invites
	Addresses []string
	Credentials
}

const tokenPrefix = "holdfast-mirror-1."

type encodedToken struct {
	Cluster   string   `json:"cluster"`
	Addresses []string `json:"addresses"`
	Own       string   `json:"own"`
	Other     []byte   `json:"other"`
}

// Reveal returns the token as text, with its key.
func (t Token) Reveal() string {
	data, _ := json.Marshal(encodedToken{t.Cluster, t.Addresses, t.Own.Reveal(), t.Other}) // every field can be encoded
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(data)
}

// ParseToken reads the result of Reveal. Its errors do not quote the text.
func ParseToken(text string) (Token, error) {
	encoded, ok := strings.CutPrefix(strings.TrimSpace(text), tokenPrefix)
	if !ok {
		return Token{}, fault.New(fault.Invalid, "not a token of `holdfast mirror invite`, which starts with %q", tokenPrefix)
	}
	var e encodedToken
	data, err := base64.RawURLEncoding.DecodeString(encoded)
	err = errors.Join(err, json.Unmarshal(data, &e))
	own, damaged := ParseKey(e.Own)
	for _, address := range e.Addresses {
		err = errors.Join(err, CheckAddress(address))
	}
	if err != nil || damaged != nil || !IsPublicKey(e.Other) || len(e.Addresses) == 0 {
		return Token{}, fault.New(fault.Invalid, "the token is truncated or damaged: copy all of its line")
	}
	return Token{e.Cluster, e.Addresses, Credentials{own, e.Other}}, nil
}

// CheckAddress accepts HOST:PORT.
func CheckAddress(address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" || port == "" || strings.ContainsFunc(address, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return fault.New(fault.Invalid, "%q is not an address such as nas.example.org:7490", address)
	}
	return nil
}
