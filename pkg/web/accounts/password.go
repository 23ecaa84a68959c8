package accounts

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ccojocar/zxcvbn-go/data"
	passwordvalidator "github.com/wagslane/go-password-validator"
	"golang.org/x/crypto/argon2"
	"golang.org/x/text/unicode/norm"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// passwordHash is an Argon2id hash with its parameters.
type passwordHash struct {
	Algorithm string `json:"algorithm"`
	MemoryKiB uint32 `json:"memory_kib"`
	Passes    uint32 `json:"passes"`
	Salt      []byte `json:"salt"`
	Key       []byte `json:"key"`
}

// The memory and the passes are those of RFC 9106 for small machines. One thread leaves the other processors to Ceph.
const (
	algorithm         = "argon2id"
	memoryKiB, passes = 64 << 10, 3
	keyBytes          = 32
	maxPasswordBytes  = 1024
)

// CheckPassword returns fault.Invalid for a password that an account cannot have.
func CheckPassword(name string, password model.Secret) error {
	text := password.Reveal()
	switch {
	case utf8.RuneCountInString(text) < model.MinPasswordLength || len(text) > maxPasswordBytes:
		return fault.New(fault.Invalid, "a password needs at least %d characters, and at most %d bytes", model.MinPasswordLength,
			maxPasswordBytes)
	case !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl):
		return fault.New(fault.Invalid, "the password has characters that cannot be typed into a browser")
	case isGuessable(name, text):
		return fault.New(fault.Invalid, "the password is too easy to guess: use several unrelated words, and avoid sequences, repetitions, "+
			"common passwords and the account's name")
	}
	return nil
}

// minEntropy is in bits. Ten lower-case letters reach it.
const minEntropy = 45

// isGuessable rates what is left of a password without its repetitions, the account's name and the common passwords. Each of these counts
// as three letters, which is about the size of the list.
func isGuessable(name, password string) bool {
	if at := strings.Index((password + password)[1:], password) + 1; at < len(password) {
		password = password[:at]
	}
	var common struct{ List []string }
	_ = json.Unmarshal(data.MustAsset("data/Passwords.json"), &common) // the library has embedded it
	known := append([]string{name, "holdfast"}, common.List...)
	slices.SortStableFunc(known, func(a, b string) int { return len(b) - len(a) })
	for _, word := range known {
		if len(word) > 3 && strings.Contains(strings.ToLower(password), word) {
			password = regexp.MustCompile("(?i)"+regexp.QuoteMeta(word)).ReplaceAllLiteralString(password, word[:3])
		}
	}
	return passwordvalidator.GetEntropy(password) < minEntropy
}

func newHash() passwordHash {
	return passwordHash{Algorithm: algorithm, MemoryKiB: memoryKiB, Passes: passes, Salt: []byte(rand.Text())}
}

func (h passwordHash) isValid() bool {
	return h.Algorithm == algorithm && h.MemoryKiB <= 1<<20 && h.Passes > 0 && h.Passes <= 100 && len(h.Key) == keyBytes
}

// derive normalizes the password, because systems encode accents and Hangul differently.
func (h passwordHash) derive(password model.Secret) []byte {
	return argon2.IDKey(norm.NFKC.Bytes([]byte(password.Reveal())), h.Salt, h.Passes, h.MemoryKiB, 1, keyBytes)
}

func (h passwordHash) matches(password model.Secret) bool {
	return subtle.ConstantTimeCompare(h.derive(password), h.Key) == 1
}
