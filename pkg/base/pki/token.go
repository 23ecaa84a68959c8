package pki

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Token lets a process join a cluster. It contains the coordinators' addresses, the CA to trust, and the identity to request. The cluster
// stores only the hash of the token's Secret, which can be used once, before it expires.
type Token struct {
	Addresses []string       `json:"addresses"`
	CA        string         `json:"ca"` // PEM
	For       Identity       `json:"for"`
	Secret    storage.Secret `json:"-"`
}

// tokenPrefix starts every token, so that a token in the wrong place can be recognised.
const tokenPrefix = "holdfast-join-1."

// NewToken creates a token for an identity.
func NewToken(addresses []string, ca []byte, id Identity) (Token, error) {
	if err := id.check(); err != nil {
		return Token{}, err
	}
	return Token{addresses, string(ca), id, storage.NewSecret(rand.Text() + rand.Text())}, nil
}

// Hash returns the hash under which the cluster stores the secret.
func (t Token) Hash() string { return HashOf(t.Secret) }

// HashOf returns the SHA-256 of a token's secret, in hexadecimal digits.
func HashOf(secret storage.Secret) string {
	sum := sha256.Sum256([]byte(secret.Reveal()))
	return hex.EncodeToString(sum[:])
}

// wire defines the encoded form of a token, with the secret.
type wire struct {
	Token

	Secret string `json:"secret"`
}

// Reveal returns the join token as text, including its secret. An agent or coordinator passes this text to --join.
func (t Token) Reveal() (string, error) {
	data, err := json.Marshal(wire{t, t.Secret.Reveal()}) //nolint:gosec // the token must contain its secret
	if err != nil {
		return "", fmt.Errorf("write join token: %w", err)
	}
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(data), nil
}

// IsToken reports whether a text looks like a token. Messages must not quote such a text.
func IsToken(text string) bool { return strings.HasPrefix(text, tokenPrefix) }

// ParseToken decodes the result of Reveal. Errors do not quote it.
func ParseToken(text string) (Token, error) {
	encoded, ok := strings.CutPrefix(strings.TrimSpace(text), tokenPrefix)
	if !ok {
		return Token{}, fault.New(fault.Invalid, "not a join token: a join token starts with %q", tokenPrefix)
	}
	data, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		return Token{}, fault.New(fault.Invalid, "the join token is truncated or damaged")
	}
	var w wire
	if err := json.Unmarshal(data, &w); err != nil {
		return Token{}, fault.New(fault.Invalid, "the join token is damaged")
	}
	if err := w.For.check(); err != nil || w.CA == "" || w.Secret == "" {
		return Token{}, fault.New(fault.Invalid, "the join token is incomplete")
	}
	w.Token.Secret = storage.NewSecret(w.Secret)
	return w.Token, nil
}
