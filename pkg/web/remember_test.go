package web

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"
)

func sessionCookie(t *testing.T, w *httptest.ResponseRecorder) string {
	t.Helper()
	for _, c := range w.Result().Cookies() {
		if strings.Contains(c.Name, forSession) {
			return c.Name + "=" + c.Value
		}
	}
	t.Fatalf("no session cookie in %v", w.Header())
	return ""
}

const phone = "Mozilla/5.0 (Linux; Android 15) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0 Mobile Safari/537.36"

func (s *site) rememberedLogin(t *testing.T, role Role) string {
	t.Helper()
	return sessionCookie(t, s.request("remember", url.Values{}, "Cookie", s.logIn(role), "User-Agent", phone))
}

func TestARememberedLoginIsRenewedByUse(t *testing.T) {
	s := fineSite(t)
	wantResponse(t, s.request("./", nil, "Cookie", s.logIn(Viewer)), http.StatusOK, "Remember this browser")
	cookie := s.rememberedLogin(t, Viewer)
	for range 3 {
		s.change(func() { s.ahead += 29 * 24 * time.Hour })
		w := s.request("./", nil, "Cookie", cookie)
		wantResponse(t, w, http.StatusOK, "!Remember this browser")
		cookie = sessionCookie(t, w)
	}
	s.change(func() { s.ahead += 31 * 24 * time.Hour })
	wantResponse(t, s.request("./", nil, "Cookie", cookie), http.StatusSeeOther)
}

func TestARememberedLoginIsListedAndCanBeRevoked(t *testing.T) {
	s := fineSite(t)
	first, admin := s.logIn(Viewer), s.logIn(Admin)
	cookie := sessionCookie(t, s.request("remember", url.Values{}, "Cookie", first, "User-Agent", phone))
	wantResponse(t, s.request("settings", nil, "Cookie", admin), http.StatusOK, "Chrome, Android")
	revoke := url.Values{"verb": {"forget-browser"}, "browser": {s.example.Browsers[0].ID}}
	wantResponse(t, s.request("settings", revoke, "Cookie", cookie), http.StatusForbidden)
	wantResponse(t, s.request("settings", revoke, "Cookie", admin), http.StatusSeeOther)
	wantResponse(t, s.request("./", nil, "Cookie", cookie), http.StatusSeeOther)
	wantResponse(t, s.request("./", nil, "Cookie", first), http.StatusSeeOther)

	cookie = s.rememberedLogin(t, Admin)
	s.request("logout", url.Values{}, "Cookie", cookie)
	wantResponse(t, s.request("./", nil, "Cookie", cookie), http.StatusSeeOther)

	s.rememberedLogin(t, Admin)
	s.change(func() { s.secret = strings.Repeat("n", minKeyBytes) })
	wantResponse(t, s.request("settings", nil, "Cookie", s.logIn(Admin)), http.StatusOK, "!Chrome, Android")
}

func TestLogoutRevokesACopyOfTheCookie(t *testing.T) {
	s := fineSite(t)
	copied, other := s.logIn(Admin), s.logIn(Admin)
	wantResponse(t, s.request("./", nil, "Cookie", copied), http.StatusOK)
	wantResponse(t, s.request("logout", url.Values{}, "Cookie", copied), http.StatusSeeOther)
	wantResponse(t, s.request("./", nil, "Cookie", copied), http.StatusSeeOther)
	s.request("remember", url.Values{}, "Cookie", copied)
	if len(s.actions) != 1 {
		t.Errorf("the copy has caused an action: %+v", s.actions)
	}
	wantResponse(t, s.request("./", nil, "Cookie", other), http.StatusOK)
}

func TestALoginWithAChosenLifetimeCannotBeExtended(t *testing.T) {
	s := fineSite(t)
	link, err := LoginLink(origin, s.key(), User{Name: "guest", Role: Viewer, Life: 24 * time.Hour}, s.now())
	if err != nil {
		t.Fatal(err)
	}
	cookie := sessionCookie(t, s.request("login", url.Values{"link": {link}}))
	wantResponse(t, s.request("remember", url.Values{}, "Cookie", cookie), http.StatusUnprocessableEntity, "cannot be extended")
}

func TestALinkFromAnotherSiteOpensThePageButAFormDoesNot(t *testing.T) {
	s := fineSite(t)
	cookie := s.logIn(Admin)
	wantResponse(t, s.request("disks", nil, "Cookie", cookie, "Sec-Fetch-Site", "cross-site"), http.StatusOK)
	wantResponse(t, s.request("remember", url.Values{}, "Cookie", cookie, "Sec-Fetch-Site", "cross-site"), http.StatusForbidden)
}
