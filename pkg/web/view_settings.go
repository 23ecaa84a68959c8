package web

import (
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// certificateView describes the page's certificate.
type certificateView struct {
	badge
	Names, Issuer string
	Expires       time.Time
}

// Certificate describes the page's certificate. It returns nil if the page has no TLS.
func (v accountView) Certificate() *certificateView {
	if v.server.Certificate == nil {
		return nil
	}
	leaf := v.server.Certificate.Leaf()
	shown := &certificateView{v.badge(fine, "certificate.valid"), strings.Join(leaf.DNSNames, ", "), leaf.Issuer.CommonName, leaf.NotAfter}
	switch left := leaf.NotAfter.Sub(v.server.Now()); {
	case left <= 0:
		shown.badge = v.badge(bad, "certificate.expired")
	case left < min(pki.Soon, leaf.NotAfter.Sub(leaf.NotBefore)/4):
		shown.badge = v.badge(careful, "certificate.expires")
	}
	return shown
}

// SessionEnds returns when the user must log in again.
func (v accountView) SessionEnds() time.Time { return v.Session.issued().Add(v.Session.Life) }

// NoServer returns the settings of a new target.
func (accountView) NoServer() model.Server { return model.Server{} }
