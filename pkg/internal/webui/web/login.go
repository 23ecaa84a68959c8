package web

import (
	"maps"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
	"github.com/holdfast-storage/holdfast/pkg/obs"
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
		s.Log.Warn("cannot read the session key", obs.KeyError, err)
	}
	return key
}

func (s *Server) session(r *http.Request) (claims, bool) {
	c, ok := verify(s.key(), forSession, s.cookie(r, forSession))
	return c, ok && s.Now().Before(c.issued().Add(c.Life)) && !s.isRevoked(r.Context(), c)
}

// authenticated passes a logged-in user's request to a handler, and sends others to the login.
func (s *Server) authenticated(page string, next func(http.ResponseWriter, *http.Request, *view)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		session, ok := s.session(r)
		if !ok {
			redirect(w, "login")
			return
		}
		next(w, r, s.newView(r, page, s.renew(w, r, session)))
	}
}

func (s *Server) showLogin(w http.ResponseWriter, r *http.Request) {
	s.render(w, http.StatusOK, s.newView(r, loginPage, claims{}))
}

func (s *Server) login(w http.ResponseWriter, r *http.Request) {
	v, now, key := s.newView(r, loginPage, claims{}), s.Now(), s.key()
	refuse := func(status int, reason string) {
		s.Log.Warn("login refused", "client", s.client(r), "reason", reason)
		v.Error = v.language.text(reason)
		s.render(w, status, v)
	}
	if !s.logins.allow(s.client(r), now) {
		w.Header().Set("Retry-After", "60")
		refuse(http.StatusTooManyRequests, "login.limit")
		return
	}
	pasted := strings.Join(strings.Fields(r.PostFormValue("link")), "") // a terminal may have wrapped the link
	link, ok := verify(key, forLink, pasted[strings.LastIndex(pasted, "#")+1:])
	if !ok {
		refuse(http.StatusForbidden, "login.invalid")
		return
	}
	if reason := s.logins.redeem(link, now); reason != "" {
		refuse(http.StatusForbidden, reason)
		return
	}
	link.FullUntil = now.Add(link.Life).UnixMilli()
	if _, err := s.startSession(w, link); err != nil {
		s.fail(w, err)
		return
	}
	s.Log.Info("user logged in", obs.KeyName, link.Name, "role", link.Role, "client", s.client(r))
	redirect(w, "./")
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
	if session, ok := s.session(r); ok && session.Remembered {
		if err := s.changeBrowser(r, overview.ForgetBrowser, session); err != nil {
			s.Log.Warn("cannot revoke the login of a remembered browser", obs.KeyError, err)
			s.setCookie(w, forSession, "", -time.Second)
			v := s.newView(r, loginPage, claims{})
			v.Error = v.language.text("remember.not-revoked")
			s.render(w, http.StatusServiceUnavailable, v)
			return
		}
	}
	s.setCookie(w, forSession, "", -time.Second)
	redirect(w, "login")
}
