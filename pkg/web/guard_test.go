package web

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"
)

func fineSite(t *testing.T, configure ...func(*Config)) *site {
	return newSite(t, example{Overview: fineCluster(t)}, configure...)
}

func TestNoPageIsShownWithoutALogin(t *testing.T) {
	s := fineSite(t)
	_, link, _ := strings.Cut(s.link(origin, Admin), "#")
	for _, cookie := range []string{"", s.logIn(Admin) + "x", s.cookieName(forSession) + "=" + link} {
		for _, target := range s.example.urls() {
			for _, form := range []url.Values{nil, {"verb": {"pause"}}} {
				wantResponse(t, s.request(target, form, "Cookie", cookie), http.StatusSeeOther, "!nas-1")
			}
		}
		wantResponse(t, s.request("live?page=start", nil, "Cookie", cookie), http.StatusOK, "event: logout", "!nas-1")
	}
	wantResponse(t, s.request("login", nil), http.StatusOK, "holdfast ui", "!nas-1")
	if len(s.actions) > 0 {
		t.Errorf("actions reached the backend: %v", s.actions)
	}
}

func TestALinkWorksOnceAndForFiveMinutes(t *testing.T) {
	s := fineSite(t)
	use := func(link string) url.Values { return url.Values{"link": {link}} }
	link, late := s.link(origin, Admin), s.link(origin, Admin)
	wantResponse(t, s.request("login", use(link)), http.StatusSeeOther)
	wantResponse(t, s.request("login", use(link)), http.StatusForbidden, "already been used")
	wantResponse(t, s.request("login", use(late[:len(late)-1])), http.StatusForbidden, "incomplete")

	restarted := fineSite(t, func(c *Config) { c.Now = func() time.Time { return time.Now().Add(time.Second) } })
	wantResponse(t, restarted.request("login", use(link)), http.StatusForbidden, "expired")

	s.ahead = LinkLife + time.Minute
	wantResponse(t, s.request("login", use(late)), http.StatusForbidden, "expired")
	early := s.link(origin, Admin)
	s.ahead = 0
	wantResponse(t, s.request("login", use(early)), http.StatusForbidden, "dated in the future")
}

func TestASessionOutlivesARestartButNotItsTimeOrItsKey(t *testing.T) {
	cookie := fineSite(t).logIn(Admin)
	s := fineSite(t)
	wantResponse(t, s.request("./", nil, "Cookie", cookie), http.StatusOK)
	s.ahead = SessionLife + time.Second
	wantResponse(t, s.request("./", nil, "Cookie", cookie), http.StatusSeeOther)
	s.ahead, s.secret = 0, strings.Repeat("n", minKeyBytes)
	wantResponse(t, s.request("./", nil, "Cookie", cookie), http.StatusSeeOther)
}

func TestForeignHostsOriginsLargeBodiesAndViewersAreRefused(t *testing.T) {
	s := fineSite(t)
	cookie, form := s.logIn(Admin), url.Values{"verb": {"pause"}, "plan": {"1"}}
	wantResponse(t, s.request("http://other.example:8470/", nil, "Cookie", cookie), http.StatusMisdirectedRequest, "--url")
	wantResponse(t, s.request("plans", form, "Cookie", cookie, "Origin", "https://other.example"), http.StatusForbidden, "another site")
	wantResponse(t, s.request("plans", form, "Cookie", cookie, "Sec-Fetch-Site", "same-site"), http.StatusForbidden, "another site")
	wantResponse(t, s.request("plans", form, "Cookie", s.logIn(Viewer)), http.StatusForbidden, "read-only")
	large := url.Values{"verb": {"pause"}, "name": {strings.Repeat("x", maxBodyBytes)}}
	wantResponse(t, s.request("plans", large, "Cookie", cookie), http.StatusRequestEntityTooLarge, "64 KiB")
	if len(s.actions) > 0 {
		t.Fatalf("refused actions reached the backend: %v", s.actions)
	}
	w := s.request("plans", form, "Cookie", cookie, "Sec-Fetch-Site", "same-origin")
	wantResponse(t, w, http.StatusSeeOther)
	if len(s.actions) != 1 || w.Header().Get("Content-Security-Policy") != securityPolicy {
		t.Errorf("the actions are %v, the headers %v", s.actions, w.Header())
	}
	if back := s.request("preferences", url.Values{"back": {"//other.example/"}}).Header().Get("Location"); back != "./" {
		t.Errorf("the preferences redirect to %q", back)
	}
}

func TestLoginsAreLimitedForEachClient(t *testing.T) {
	for _, trusted := range []bool{false, true} {
		s := fineSite(t, func(c *Config) {
			if trusted {
				c.Proxies = []string{"192.0.2.0/24"} // httptest's client
			}
		})
		attempt := func(client string) int {
			return s.request("login", url.Values{"link": {"x"}}, "X-Forwarded-For", "203.0.113.9, "+client).Code
		}
		for range loginsPerMinute {
			attempt("198.51.100.1")
		}
		if got := attempt("198.51.100.1"); got != http.StatusTooManyRequests {
			t.Errorf("the eleventh attempt returns %d", got)
		}
		if limited := attempt("198.51.100.2") == http.StatusTooManyRequests; limited == trusted {
			t.Errorf("the proxy is trusted: %v; another client behind it is limited: %v", trusted, limited)
		}
		s.ahead = time.Minute
		if attempt("198.51.100.1") != http.StatusForbidden {
			t.Error("the limit lasts for more than a minute")
		}
	}
}

func TestThePageWorksBelowAPathWhetherOrNotTheProxyRemovesIt(t *testing.T) {
	s := fineSite(t, func(c *Config) { c.URL = "https://nas.example/tools/storage" })
	w := s.request("https://nas.example/tools/storage/login", url.Values{"link": {s.link(s.URL, Admin)}}, "Origin", "https://nas.example")
	cookie := w.Result().Cookies()[0]
	if !strings.HasPrefix(cookie.Name, "__Host-") || !strings.HasSuffix(cookie.Name, s.ClusterID[:8]) || !cookie.Secure || !cookie.HttpOnly ||
		cookie.SameSite != http.SameSiteLaxMode || w.Header().Get("Location") != "./" {
		t.Errorf("the login returns %v", w.Header())
	}
	for _, target := range []string{"https://nas.example/tools/storage/disks", "https://nas.example/disks", "disks"} {
		wantResponse(t, s.request(target, nil, "Cookie", cookie.Name+"="+cookie.Value), http.StatusOK, "WD-A1K47")
	}
	same := fineSite(t, func(c *Config) { c.URL = "https://nas.example/storage/" }) // the path is also the name of a page
	wantResponse(t, same.request("storage", nil, "Cookie", same.logIn(Admin)), http.StatusOK, "Volumes")
	if to := s.request("https://nas.example/tools/storage", nil).Header().Get("Location"); to != "/tools/storage/" {
		t.Errorf("the path without its slash redirects to %q", to)
	}
}

// everywhere pretends that a listener on loopback listens on all addresses.
type everywhere struct{ net.Listener }

func (everywhere) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero, Port: 8470} }

func TestOtherAddressesThanLoopbackNeedTLS(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := fineSite(t).Serve(t.Context(), everywhere{listener}); !strings.Contains(fmt.Sprint(err), "needs a TLS certificate") {
		t.Errorf("Serve returns %v", err)
	}
}

func openStream(t testing.TB, url, cookie string) *http.Response {
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	request.Header.Set("Cookie", cookie)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { response.Body.Close() })
	return response
}

func TestAStreamSendsChangesIsLimitedAndEndsWithItsSession(t *testing.T) {
	s := fineSite(t)
	base, cookie := s.listen(), s.logIn(Viewer)
	var lines *bufio.Scanner
	for i := range streamsPerSession + 1 {
		response := openStream(t, base+"live?page=start", cookie) //nolint:bodyclose // closed when the test ends
		if refused := response.StatusCode == http.StatusTooManyRequests; refused != (i == streamsPerSession) {
			t.Fatalf("stream %d returns %s", i+1, response.Status)
		} else if i == 0 {
			lines = bufio.NewScanner(response.Body)
		}
	}
	await := func(text string) {
		for lines.Scan() {
			if strings.Contains(lines.Text(), text) {
				return
			}
		}
		t.Fatalf("the stream ended without %q: %v", text, lines.Err())
	}
	await("Your storage is healthy")
	await("event: tick")
	s.change(func() { s.example.Overview = failingCluster(t) })
	await("An OSD is down")
	s.change(func() { s.secret = strings.Repeat("n", minKeyBytes) })
	await("event: logout")
}
