package web

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const (
	renewAfter = time.Hour        // a remembered login is renewed at most this often, because the backend stores each renewal
	offerFor   = 10 * time.Minute // after a login, the start page offers to remember the browser for this long
)

func browserTag(key []byte, id string) string { return signature(key, "browser", id)[:12] }

// isRevoked checks a session against the backend's logouts, and its list of browsers, which a remembered one must be in. While the backend
// does not respond, its last lists apply.
func (s *Server) isRevoked(ctx context.Context, c claims) bool {
	last := s.feed.latest.Load()
	if c.Remembered || last.Asked.IsZero() { // after a restart, the list has not been read yet
		last = s.feed.within(ctx, maxPageAge)
	}
	if last.Logouts.Ends(c.ID, c.issued()) {
		return true
	}
	list := last.Browsers
	if i := slices.IndexFunc(list, func(b model.Browser) bool { return b.ID == c.ID }); i >= 0 {
		return list[i].Revoked
	}
	return c.Remembered
}

func (s *Server) changeBrowser(r *http.Request, verb model.Verb, c claims) error {
	ctx, cancel := context.WithTimeout(r.Context(), fetchTimeout)
	defer cancel()
	browser := model.Browser{
		ID: c.ID, Tag: browserTag(s.key(), c.ID), User: c.Name, Role: string(c.Role), Stamp: c.Stamp, Agent: describeAgent(r.UserAgent()),
	}
	if verb == model.ForgetBrowser {
		browser.LoggedOutFor = c.Life
	}
	_, err := s.Backend.Act(ctx, model.Action{Verb: verb, User: c.Name, Browser: browser})
	if err == nil || verb == model.ForgetBrowser { // the backend also applies a logout that it cannot store yet
		s.feed.within(r.Context(), 0)
	}
	return err
}

// remember extends the session of this browser.
func (s *Server) remember(w http.ResponseWriter, r *http.Request, v *view) {
	session := v.Session
	session.Remembered, session.Life = true, model.RememberFor
	if !v.AccountView().CanRemember() && !v.Session.Remembered {
		v.Error = v.language.text("remember.fixed")
	} else if err := s.changeBrowser(r, model.RememberBrowser, session); err != nil {
		v.Error = err.Error()
	} else if _, err := s.startSession(w, session); err != nil {
		v.Error = err.Error()
	}
	if v.Error != "" {
		s.reply(w, r, http.StatusUnprocessableEntity, v, v.Here())
		return
	}
	s.Log.Info("remembered a browser", logging.KeyName, session.Name, "client", s.client(r))
	s.setCookie(w, "notice", string(model.RememberBrowser), time.Minute)
	redirect(w, "settings")
}

// renew restarts the lifetime of a remembered session. After an error the session stays as it is, and the next request tries again.
func (s *Server) renew(w http.ResponseWriter, r *http.Request, c claims) claims {
	if !c.Remembered || s.Now().Sub(c.issued()) < renewAfter || s.feed.latest.Load().Lost != "" {
		return c
	}
	renewed, err := c, s.changeBrowser(r, model.RenewBrowser, c)
	if err == nil {
		renewed, err = s.startSession(w, c)
	}
	if err != nil {
		s.Log.Warn("cannot renew the login of a remembered browser", logging.KeyError, err)
		return c
	}
	return renewed
}

// CanRemember reports whether the session can be extended. A lifetime that the link's issuer has chosen cannot.
func (v accountView) CanRemember() bool {
	return v.Session.Life == SessionLife && !v.Session.Remembered
}

// OffersToRemember reports whether the user has just logged in, and can extend the session.
func (v accountView) OffersToRemember() bool {
	return v.CanRemember() && !v.Absent && v.server.Now().Sub(v.Session.issued()) < offerFor
}

// RememberedBrowsers lists the remembered logins that the current key has signed.
func (v accountView) RememberedBrowsers() []model.Browser {
	key := v.server.key()
	return slices.DeleteFunc(slices.Clone(v.Browsers), func(b model.Browser) bool {
		account, _ := v.Account(b.User)
		return b.Revoked || b.Tag != browserTag(key, b.ID) || b.Stamp != "" && b.Stamp != account.Stamp
	})
}

// describeAgent names the browser and the operating system in a User-Agent header. Browsers also mention their competitors there, so the
// order of the checks matters.
func describeAgent(header string) string {
	first := func(names ...string) string {
		for _, name := range names {
			if token, shown, _ := strings.Cut(name, "="); strings.Contains(header, token) {
				return cmp.Or(shown, token)
			}
		}
		return "?"
	}
	return first("Edg=Edge", "Firefox", "FxiOS=Firefox", "SamsungBrowser=Samsung Internet", "Chrome", "CriOS=Chrome", "Safari") + ", " +
		first("iPhone", "iPad", "Android", "Windows", "Macintosh=macOS", "Linux")
}
