package web

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// site is a server with an example as its backend, and a clock that tests can advance.
type site struct {
	*Server
	t          testing.TB
	disconnect func() // set by listen

	mu       sync.Mutex
	example  example
	calls    int
	actions  []model.Action
	queries  []model.Query
	refusal  error
	result   model.Result
	secret   string
	ahead    time.Duration
	readTime time.Duration
}

func newSite(t testing.TB, e example, configure ...func(*Config)) *site {
	s := &site{t: t, example: e, secret: strings.Repeat("k", minKeyBytes)}
	c := Config{Backend: s, Key: s.sessionKey, ClusterID: e.FSID + e.name, Version: "dev", Log: slog.New(slog.DiscardHandler), Now: s.now}
	for _, change := range configure {
		change(&c)
	}
	var err error
	if s.Server, err = New(c); err != nil {
		t.Fatal(err)
	}
	if e.lost {
		s.feed.within(t.Context(), 0)
		s.feed.within(t.Context(), -time.Hour)
	}
	return s
}

func (s *site) change(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *site) now() (t time.Time) {
	s.change(func() { t = time.Now().Add(s.ahead) })
	return t
}

func (s *site) sessionKey() (key []byte, _ error) {
	s.change(func() { key = []byte(s.secret) })
	return key, nil
}

func (s *site) Overview(context.Context) (o model.Overview, err error) {
	s.change(func() {
		if s.calls++; s.example.lost && s.calls > 1 {
			err = errLost
		}
		o = s.example.Overview
	})
	return o, err
}

func (s *site) Act(_ context.Context, a model.Action) (result model.Result, err error) {
	s.change(func() {
		s.actions, result, err = append(s.actions, a), s.result, s.refusal
		if account, found := s.example.Account(a.Name); found && a.Verb == model.LogIn && a.Login.Password == examplePassword {
			result.Account = &account
		}
		if a.Verb == model.RememberBrowser {
			s.example.Browsers = append(s.example.Browsers, a.Browser)
		}
		if a.Browser.LoggedOutFor > 0 {
			s.example.Logouts.List = append(slices.Clone(s.example.Logouts.List), model.Logout{ID: a.Browser.ID})
		} else if a.Verb == model.ForgetBrowser {
			s.example.Browsers = slices.Clone(s.example.Browsers)
			s.example.Browsers[slices.IndexFunc(s.example.Browsers, func(b model.Browser) bool { return b.ID == a.Browser.ID })].Revoked = true
		}
	})
	return result, err
}

const examplePassword = "correct horse"

const origin = "http://127.0.0.1:8470/"

func (s *site) link(base string, role Role) string {
	key, _ := s.sessionKey()
	link, err := LoginLink(base, key, User{Name: "admin", Role: role, Life: SessionLife}, s.now())
	if err != nil {
		s.t.Fatal(err)
	}
	return link
}

// request sends a form if one is given. The headers are pairs of names and values.
func (s *site) request(target string, form url.Values, headers ...string) *httptest.ResponseRecorder {
	if !strings.Contains(target, "://") {
		target = origin + strings.TrimPrefix(target, "./")
	}
	r := httptest.NewRequest(http.MethodGet, target, nil)
	if form != nil {
		r = httptest.NewRequest(http.MethodPost, target, strings.NewReader(form.Encode()))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w
}

// logIn returns the value of the Cookie header.
func (s *site) logIn(role Role) string {
	s.t.Helper()
	response := s.request("login", url.Values{"link": {s.link(origin, role)}})
	cookie, _, _ := strings.Cut(response.Header().Get("Set-Cookie"), ";")
	if response.Code != http.StatusSeeOther || cookie == "" {
		s.t.Fatalf("login: %d\n%s", response.Code, response.Body)
	}
	return cookie
}

func (s *site) listen() string {
	server := httptest.NewServer(s)
	s.disconnect = func() {
		server.Listener.Close()
		server.CloseClientConnections()
	}
	s.t.Cleanup(func() {
		s.disconnect()
		server.Close()
	})
	return server.URL + "/"
}

func wantResponse(t *testing.T, w *httptest.ResponseRecorder, status int, texts ...string) {
	t.Helper()
	if w.Code != status {
		t.Errorf("the status is %d, want %d", w.Code, status)
	}
	for _, text := range texts {
		if unwanted, isUnwanted := strings.CutPrefix(text, "!"); strings.Contains(w.Body.String(), unwanted) == isUnwanted {
			t.Errorf("the response does not match %q:\n%s", text, w.Body)
		}
	}
}
