package fsm

import (
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Token is the stored part of a join token: the identity that it grants, its expiry and the key that used it. The secret is not stored.
type Token struct {
	Role    string    `json:"role"`
	Name    string    `json:"name"`
	Expires time.Time `json:"expires"`
	// Key is the hash of the public key that used the token. It is empty while the token is unused.
	Key string `json:"key,omitempty"`
}

// Admit stores a token under the hash of its secret.
type Admit struct {
	Hash  string `json:"hash"`
	Token Token  `json:"token"`
}

// Join redeems a token for a public key, which is identified by its hash. The same key may redeem the token again, because a response can
// be lost.
type Join struct {
	Hash string `json:"hash"`
	Role string `json:"role"`
	Name string `json:"name"`
	Key  string `json:"key"`
}

// maxTokenLifetime is the maximum lifetime of a token.
const maxTokenLifetime = 7 * 24 * time.Hour

func (b *Admit) apply(s *State, c Command) (any, error) {
	t := b.Token
	if b.Hash == "" || t.Role == "" || t.Name == "" || t.Key != "" {
		return nil, fault.New(fault.Invalid, "a new join token needs a role, a name and a secret, and must be unused")
	}
	if !t.Expires.After(c.At) || t.Expires.After(c.At.Add(maxTokenLifetime)) {
		return nil, fault.New(fault.Range, "a join token must expire in the future, and can be valid for up to %s", maxTokenLifetime)
	}
	for hash, old := range s.Tokens {
		if !old.Expires.After(c.At) {
			delete(s.Tokens, hash)
		}
	}
	if s.Tokens == nil {
		s.Tokens = map[string]Token{}
	}
	s.Tokens[b.Hash] = t
	s.recordEvent(c, t.Role+"/"+t.Name, "join token, good until %s", t.Expires.UTC().Format(time.RFC3339))
	return struct{}{}, nil
}

func (b *Join) apply(s *State, c Command) (any, error) {
	t, ok := s.Tokens[b.Hash]
	switch {
	case !ok || t.Role != b.Role || t.Name != b.Name:
		return nil, fault.New(fault.Denied, "the join token is not for %s/%s, or has expired: create a new one", b.Role, b.Name)
	case !t.Expires.After(c.At):
		return nil, fault.New(fault.Denied, "the join token expired at %s: create a new one", t.Expires.UTC().Format(time.RFC3339))
	case b.Key == "":
		return nil, fault.New(fault.Invalid, "the join request has no public key")
	case t.Key != "" && t.Key != b.Key:
		return nil, fault.New(fault.Denied, "another process has joined with this token already: create a new one")
	}
	if t.Key == "" {
		t.Key = b.Key
		s.Tokens[b.Hash] = t
		s.recordEvent(c, b.Role+"/"+b.Name, "joined with a token")
	}
	return struct{}{}, nil
}

func (*Admit) kind() Kind { return "admit" }
func (*Join) kind() Kind  { return "join" }
