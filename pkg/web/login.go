package web

import (
	"cmp"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const (
	loginsPerMinute = 10
	// clockTolerance is how far the clock of the machine that signs a link may be ahead.
	clockTolerance = 5 * time.Minute
)

// loginGuard limits login attempts, and accepts each link once.
type loginGuard struct {
	// started holds the time at which this process started. Older links are refused, because an earlier process may have accepted them.
	started time.Time

	mu       sync.Mutex
	window   time.Time
	attempts map[netip.Addr]int
	used     map[string]time.Time // the expiry of each link that was used
}

func (g *loginGuard) allow(client netip.Addr, now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.attempts == nil || now.Sub(g.window).Abs() >= time.Minute {
		g.window, g.attempts = now, map[netip.Addr]int{}
	}
	g.attempts[client]++
	return g.attempts[client] <= loginsPerMinute
}

// redeem marks a login link as used. It returns the catalogue key of the reason for refusing the link, or "" if the link is accepted.
func (g *loginGuard) redeem(link claims, now time.Time) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.used, func(_ string, expires time.Time) bool { return now.After(expires) })
	expires := link.issued().Add(LinkLife)
	switch _, used := g.used[link.ID]; {
	case link.issued().After(now.Add(clockTolerance)):
		return "login.clock"
	case now.After(expires) || link.issued().Before(g.started.Truncate(time.Millisecond)):
		return "login.expired"
	case used:
		return "login.used"
	}
	if g.used == nil {
		g.used = map[string]time.Time{}
	}
	g.used[link.ID] = expires
	return ""
}

func (s *Server) isSecure() bool {
	return s.Certificate != nil || s.public != nil && s.public.Scheme == "https"
}

func (s *Server) cookieName(purpose string) string {
	name := "holdfast-" + purpose + "-" + s.ClusterID[:min(len(s.ClusterID), 8)]
	if s.isSecure() {
		return "__Host-" + name
	}
	return name
}

// setCookie sets a cookie, or deletes it if its lifetime is negative.
func (s *Server) setCookie(w http.ResponseWriter, purpose, value string, life time.Duration) {
	http.SetCookie(w, &http.Cookie{ //nolint:gosec // without TLS the page is on loopback
		Name: s.cookieName(purpose), Value: value, Path: "/", MaxAge: int(life / time.Second),
		// Lax lets a link from a mail open the page. No GET request changes anything, and guard refuses forms from other sites.
		HttpOnly: true, Secure: s.isSecure(), SameSite: http.SameSiteLaxMode,
	})
}

func (s *Server) cookie(r *http.Request, purpose string) string {
	if c, err := r.Cookie(s.cookieName(purpose)); err == nil {
		return c.Value
	}
	return ""
}

// key returns the signing key. If the key cannot be read, it returns nil, so that no token passes verification.
func (s *Server) key() []byte {
	key, err := s.Key()
	if err != nil {
		s.Log.Warn("cannot read the session key", logging.KeyError, err)
	}
	return key
}

func (s *Server) session(r *http.Request) (claims, bool) {
	c, ok := verify(s.key(), forSession, s.cookie(r, forSession))
	return c, ok && s.Now().Before(c.issued().Add(c.Life)) && !s.isRevoked(r.Context(), c) && s.hasAccount(r, c)
}

// authenticated passes a logged-in user's request to a handler, and sends others to the login.
func (s *Server) authenticated(page string, next func(http.ResponseWriter, *http.Request, *view)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		session, ok := s.session(r)
		if !ok {
			s.sendToLogin(w, r, s.newView(r, page, claims{}))
			return
		}
		next(w, r, s.newView(r, page, s.renew(w, r, session)))
	}
}

// backCookie has the page that follows the next login. It is a cookie, because a login link opens in another tab.
const (
	backCookie   = "back"
	maxBackBytes = 3000 // browsers store 4096 bytes
)

// sendToLogin remembers the page, and the values of a form that was not saved.
func (s *Server) sendToLogin(w http.ResponseWriter, r *http.Request, v *view) {
	back := v.Here()
	if len(url.QueryEscape(back)) > maxBackBytes {
		back = link(v.Section())
	}
	hasForm := r.PostForm.Has("verb") || r.PostForm.Has("file") // a download of selected files has no verb
	if hasForm {
		v.Form, v.Error = r.PostForm, v.language.text("error.unsaved")
		back = s.withFeedback(back, http.StatusUnprocessableEntity, v)
	}
	if hasForm || !s.hasUnsavedForm(r) { // another tab must not displace the form
		s.setCookie(w, backCookie, url.QueryEscape(back), feedbackLife)
	}
	redirect(w, loginPage)
}

func (s *Server) back(r *http.Request) string {
	back, _ := url.QueryUnescape(s.cookie(r, backCookie)) // it is "" if malformed
	return back
}

func (s *Server) hasUnsavedForm(r *http.Request) bool {
	back, err := url.Parse(s.back(r))
	return err == nil && back.Query().Has(feedbackParameter)
}

func (s *Server) newLoginView(r *http.Request) *view {
	session, ok := s.session(r)
	if !ok {
		session = claims{}
	}
	v := s.newView(r, loginPage, session)
	v.Unsaved = s.hasUnsavedForm(r)
	return v
}

func (s *Server) showLogin(w http.ResponseWriter, r *http.Request) {
	v := s.newLoginView(r)
	s.render(w, s.restoreFeedback(r, v), v)
}

// refusedLogin is a login's failure, with a text for the user.
type refusedLogin struct {
	status       int
	reason, text string
}

func (s *Server) login(w http.ResponseWriter, r *http.Request) {
	v := s.newLoginView(r)
	var session claims
	var refused *refusedLogin
	switch {
	case !s.logins.allow(s.client(r), s.Now()):
		refused = &refusedLogin{status: http.StatusTooManyRequests, reason: "login.limit"}
		w.Header().Set("Retry-After", "60")
	case r.PostForm.Has("password"):
		session, refused = s.logInByPassword(r, v)
	default:
		session, refused = s.logInByLink(r)
	}
	if refused != nil {
		s.Log.Warn("login refused", "client", s.client(r), "reason", refused.reason)
		v.Form, v.Error = url.Values{"name": {r.PostFormValue("name")}}, cmp.Or(refused.text, v.language.text(refused.reason))
		s.reply(w, r, refused.status, v, v.Here())
		return
	}
	if _, err := s.startSession(w, session); err != nil {
		s.fail(w, err)
		return
	}
	s.Log.Info("user logged in", logging.KeyName, session.Name, "role", session.Role, "client", s.client(r))
	if s.back(r) != "" {
		s.setCookie(w, backCookie, "", -time.Second)
	}
	redirect(w, ownURL(cmp.Or(v.Query.Get("back"), s.back(r))))
}

func (s *Server) logInByLink(r *http.Request) (claims, *refusedLogin) {
	pasted := strings.Join(strings.Fields(r.PostFormValue("link")), "") // a terminal may have wrapped the link
	link, ok := verify(s.key(), forLink, pasted[strings.LastIndex(pasted, "#")+1:])
	if !ok {
		return link, &refusedLogin{status: http.StatusForbidden, reason: "login.invalid"}
	}
	if reason := s.logins.redeem(link, s.Now()); reason != "" {
		return link, &refusedLogin{status: http.StatusForbidden, reason: reason}
	}
	link.FullUntil = s.Now().Add(link.Life).UnixMilli()
	return link, nil
}

// startSession sets the cookie of a session whose lifetime starts now, and returns its claims.
func (s *Server) startSession(w http.ResponseWriter, c claims) (claims, error) {
	c.Issued = s.Now().UnixMilli()
	token, err := sign(s.key(), forSession, c)
	if err == nil {
		s.setCookie(w, forSession, token, c.Life)
	}
	return c, err
}

func (s *Server) logout(w http.ResponseWriter, r *http.Request) {
	if session, ok := s.session(r); ok {
		if err := s.changeBrowser(r, model.ForgetBrowser, session); err != nil {
			s.Log.Warn("cannot revoke a login", logging.KeyError, err)
			s.setCookie(w, forSession, "", -time.Second)
			v := s.newView(r, loginPage, claims{})
			v.Error = v.language.text("remember.not-revoked")
			s.reply(w, r, http.StatusServiceUnavailable, v, loginPage)
			return
		}
	}
	s.setCookie(w, forSession, "", -time.Second)
	redirect(w, "login")
}
