package web

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// Role determines what a user may do.
type Role = model.Role

// The roles.
const (
	Admin  = model.Admin
	Viewer = model.Viewer
)

// The lifetimes of logins.
const (
	LinkLife    = 5 * time.Minute
	SessionLife = 12 * time.Hour
	MaxLife     = 400 * 24 * time.Hour // the longest cookie lifetime that browsers allow
)

const (
	minKeyBytes   = 32
	maxNameLength = 40
)

// User describes the user that a login link is issued for.
type User struct {
	Name string        `json:"name"`
	Role Role          `json:"role"`
	Life time.Duration `json:"life"` // the lifetime of the session
}

// Check returns fault.Invalid for a user that cannot log in.
func (u User) Check() error {
	switch {
	case u.Role != Admin && u.Role != Viewer:
		return fault.New(fault.Invalid, "the role %q is neither %s nor %s", u.Role, Admin, Viewer)
	case u.Name == "" || utf8.RuneCountInString(u.Name) > maxNameLength || strings.ContainsFunc(u.Name, unicode.IsControl):
		return fault.New(fault.Invalid, "a user's name must be on one line and have 1 to %d characters", maxNameLength)
	case u.Life <= 0 || u.Life > MaxLife:
		return fault.New(fault.Invalid, "a session lasts for at most %d days", MaxLife/(24*time.Hour))
	}
	return nil
}

// claims are the signed content of a link or a session cookie.
type claims struct {
	User
	ID     string `json:"id"`
	Issued int64  `json:"issued"` // Unix milliseconds
	// Remembered means that the session is renewed by use, and is valid only while the backend lists it.
	Remembered bool `json:"remembered,omitempty"`
	// FullUntil is the end of the lifetime that the link or the password has granted, in Unix milliseconds. A renewal does not change it,
	// and the sessions of older versions lack it. See view.HasFullAccess.
	FullUntil int64 `json:"full_until,omitempty"`
	// Stamp is set if the user has logged in to the account of that Name. The session is valid only while the account has this stamp.
	Stamp string `json:"stamp,omitempty"`
}

func (c claims) issued() time.Time { return time.UnixMilli(c.Issued) }

// The purposes of tokens. The purpose is signed, so a link cannot be used as a cookie.
const (
	forLink    = "link"
	forSession = "session"
)

// LoginLink returns the link that logs a user in once. The token is in the fragment, which browsers do not send, so no log contains it.
func LoginLink(pageURL string, key []byte, u User, now time.Time) (string, error) {
	if err := u.Check(); err != nil {
		return "", err
	}
	token, err := sign(key, forLink, claims{User: u, ID: rand.Text()[:16], Issued: now.UnixMilli()})
	return strings.TrimSuffix(pageURL, "/") + "/login#" + token, err
}

func signature(key []byte, purpose, payload string) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(purpose + "." + payload))
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

func sign(key []byte, purpose string, c claims) (string, error) {
	if len(key) < minKeyBytes {
		return "", fault.New(fault.Invalid, "the session key has %d bytes, but needs at least %d", len(key), minKeyBytes)
	}
	data, err := json.Marshal(c)
	if err != nil {
		return "", fmt.Errorf("encode a login: %w", err)
	}
	payload := base64.RawURLEncoding.EncodeToString(data)
	return payload + "." + signature(key, purpose, payload), nil
}

// verify returns the claims of a token that was signed with the key. The caller checks the times.
func verify(key []byte, purpose, token string) (c claims, ok bool) {
	payload, got, _ := strings.Cut(token, ".")
	if len(key) < minKeyBytes || !hmac.Equal([]byte(got), []byte(signature(key, purpose, payload))) {
		return claims{}, false
	}
	data, err := base64.RawURLEncoding.DecodeString(payload)
	return c, err == nil && json.Unmarshal(data, &c) == nil && c.Check() == nil
}
