package web

import (
	"encoding/base64"
	"html/template"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// enrolments keeps the secret for an authenticator app until it is confirmed. Only the login that has proved the password sees it.
type enrolments struct {
	mu        sync.Mutex
	bySession map[string]enrolment
}

type enrolment struct {
	model.Enrolment
	stamp   string // the confirmation replaces it
	started time.Time
}

func (e *enrolments) keep(session claims, secret model.Enrolment, now time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.bySession == nil {
		e.bySession = map[string]enrolment{}
	}
	maps.DeleteFunc(e.bySession, func(_ string, old enrolment) bool { return old.stamp == session.Stamp || old.hasExpired(now) })
	e.bySession[session.ID] = enrolment{secret, session.Stamp, now}
}

func (e enrolment) hasExpired(now time.Time) bool {
	return now.Sub(e.started).Abs() > model.EnrolmentLife
}

// Enrolment returns nil unless this login is setting up a second factor.
func (v accountView) Enrolment() *enrolment {
	all := &v.server.enrolments
	all.mu.Lock()
	defer all.mu.Unlock()
	if e, found := all.bySession[v.Session.ID]; found && e.stamp == v.Session.Stamp && !e.hasExpired(v.server.Now()) {
		return &e
	}
	return nil
}

// Picture returns the QR code as a URL.
func (e enrolment) Picture() template.URL {
	png, _ := base64.StdEncoding.DecodeString(e.QRCode.Reveal()) // the secret is shown as text too
	return dataURL("image/png", png)
}

// codesFile returns a URL with the recovery codes as a text file.
func codesFile(codes []model.Secret) template.URL {
	var text strings.Builder
	for _, code := range codes {
		text.WriteString(code.Reveal() + "\n")
	}
	return dataURL("text/plain", []byte(text.String()))
}

func dataURL(mediaType string, data []byte) template.URL {
	return template.URL("data:" + mediaType + ";base64," + base64.StdEncoding.EncodeToString(data)) //nolint:gosec // only base64 follows the type
}
