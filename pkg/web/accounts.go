package web

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// isPrivate reports whether a request has used TLS or loopback all the way from the browser. A proxy on loopback may not have.
func (s *Server) isPrivate(r *http.Request) bool {
	if origin, err := url.Parse(r.Header.Get("Origin")); err == nil && origin.Host != "" {
		return origin.Scheme == "https" || isLoopback(origin.Hostname())
	}
	if scheme := r.Header.Get("X-Forwarded-Proto"); scheme != "" {
		return strings.EqualFold(scheme, "https")
	}
	return s.isSecure() || isLoopback((&url.URL{Host: r.Host}).Hostname())
}

func isLoopback(host string) bool {
	address, _ := netip.ParseAddr(host) // a name is not an address
	return host == "localhost" || address.IsLoopback()
}

// hasAccount checks a session against the backend's accounts. While the backend does not respond, its last list applies.
func (s *Server) hasAccount(r *http.Request, c claims) bool {
	isListed := func(age time.Duration) bool {
		account, found := s.feed.within(r.Context(), age).Account(c.Name)
		return found && account.Stamp == c.Stamp
	}
	return c.Stamp == "" || r.Method == http.MethodGet && isListed(liveInterval) || isListed(0)
}

// logInByPassword keeps the session of a user who only confirms the password, so that the browser stays remembered.
func (s *Server) logInByPassword(r *http.Request, v *view) (claims, *refusedLogin) {
	if !v.isPrivate {
		return claims{}, &refusedLogin{status: http.StatusForbidden, reason: "login.unencrypted"}
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	result, err := s.Backend.Act(ctx, model.Action{
		Verb: model.LogIn, Name: strings.ToLower(strings.TrimSpace(r.PostFormValue("name"))), Login: model.Login{
			Password: model.Secret(r.PostFormValue("password")), Code: model.Secret(r.PostFormValue("code")), Client: s.client(r).String(),
		},
	})
	switch {
	case errors.Is(err, fault.Exhausted):
		return claims{}, &refusedLogin{status: http.StatusTooManyRequests, reason: "login.locked"}
	case errors.Is(err, fault.Exists):
		return claims{}, &refusedLogin{status: http.StatusForbidden, reason: "login.used-code"}
	case errors.Is(err, fault.Denied) || err == nil && (result.Account == nil || result.Account.Stamp == ""):
		return claims{}, &refusedLogin{status: http.StatusForbidden, reason: "login.wrong"}
	case err != nil:
		return claims{}, &refusedLogin{http.StatusServiceUnavailable, "login.failed", v.language.text("login.failed") + " " + err.Error()}
	}
	session := v.Session
	if session.Stamp != result.Account.Stamp {
		session = claims{User: User{result.Account.Name, result.Account.Role, SessionLife}, ID: rand.Text()[:16], Stamp: result.Account.Stamp}
	}
	session.FullUntil = s.Now().Add(SessionLife).UnixMilli()
	if result.Enrolment != nil { // a recovery code leads to a new second factor
		s.enrolments.keep(session, *result.Enrolment, s.Now())
		v.Query.Set("back", "account")
	}
	return session, nil
}

// parseAccount lets a verb for the own login apply only to that, and no other verb, so that administrators cannot lock themselves out.
func (v submission) parseAccount(a *model.Action, form url.Values) error {
	a.Name = strings.ToLower(a.Name)
	switch {
	case !v.isPrivate:
		return errors.New(v.language.text("login.unencrypted"))
	case a.Verb.ChangesOwnLogin() && v.Session.Stamp == "":
		return errors.New(v.language.text("account.by-link"))
	case a.Verb.ChangesOwnLogin():
		a.Name = v.Session.Name
		a.Login = model.Login{Password: model.Secret(form.Get("current")), Code: model.Secret(form.Get("code"))}
	case a.Verb != model.AddAccount && v.AccountView().IsOwnAccount(a.Name):
		return errors.New(v.language.text("account.own"))
	}
	return nil
}

// keepLogin gives this browser the account's new stamp, which has ended its other logins.
func (s *Server) keepLogin(w http.ResponseWriter, r *http.Request, v *view, account model.Account) {
	v.Session.Stamp = account.Stamp
	_, err := s.startSession(w, v.Session)
	if err == nil && v.Session.Remembered {
		err = s.changeBrowser(r, model.RememberBrowser, v.Session)
	}
	if err != nil {
		s.Log.Warn("cannot renew a login after a change of its account", logging.KeyError, err)
	}
}

// OffersPassword reports whether there is an account to log in to.
func (v accountView) OffersPassword() bool {
	feed := v.server.feed
	return len(feed.latest.Load().Accounts) > 0 || len(feed.within(context.Background(), liveInterval).Accounts) > 0
}

// AcceptsPassword reports whether a password may be sent on this connection.
func (v accountView) AcceptsPassword() bool { return v.isPrivate }

func (v accountView) IsOwnAccount(name string) bool {
	return v.Session.Stamp != "" && v.Session.Name == name
}

// OwnAccount returns nil for a login by a link.
func (v accountView) OwnAccount() *model.Account {
	if account, found := v.Account(v.Session.Name); found && v.Session.Stamp != "" {
		return &account
	}
	return nil
}

// ChosenAccount returns the account in the query, unless that is the user's own.
func (v accountView) ChosenAccount() *model.Account {
	if account, found := v.Account(v.Query.Get("name")); found && !v.IsOwnAccount(account.Name) {
		return &account
	}
	return nil
}

// PasswordURL returns the page that asks for the password again, and returns to this one. It is "" for a login by a link.
func (v *view) PasswordURL() string {
	if v.Session.Stamp == "" || v.Session.Role != Admin || v.HasFullAccess() {
		return ""
	}
	return link(loginPage, "back", v.Here())
}
