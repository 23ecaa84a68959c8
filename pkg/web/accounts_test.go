package web

import (
	"net/http"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func (s *site) changeAccount(i int, change func(*model.Account)) {
	s.change(func() {
		s.example.Accounts = slices.Clone(s.example.Accounts)
		change(&s.example.Accounts[i])
		s.ahead += liveInterval
	})
}

func TestAPasswordLoginEndsWithAChangeOfItsAccount(t *testing.T) {
	s := protectedSite(t)
	b := s.newVisitor()
	wantResponse(t, b.open("login", "name=ann&password=SECRET"), http.StatusForbidden, "is wrong", `value="ann"`, "!SECRET")
	b.at = ""
	wantResponse(t, b.usePassword("+Ann"), http.StatusOK, "Your storage")
	s.changeAccount(0, func(a *model.Account) { a.Stamp = "a2" })
	wantResponse(t, b.open("storage", "verb=create-volume&type=rbd&name=a&size=1&unit=GiB"), http.StatusOK, "Nothing was saved")
	if slices.ContainsFunc(s.actions, func(a model.Action) bool { return a.Verb != model.LogIn }) {
		t.Errorf("the backend got %+v", s.actions)
	}
}

func TestAPasswordIsAcceptedOnlyOverTLSOrOnLoopback(t *testing.T) {
	for want, cases := range map[int][][]string{
		http.StatusSeeOther: {nil, {"X-Forwarded-Proto", "https"}, {"Origin", "http://localhost:9000", "Sec-Fetch-Site", "same-origin"}},
		http.StatusForbidden: {
			{"X-Forwarded-Proto", "http"}, {"Origin", "http://192.0.2.1", "Sec-Fetch-Site", "same-origin", "X-Forwarded-Proto", "https"},
		},
	} {
		for _, headers := range cases {
			s := protectedSite(t)
			w := s.request("login", url.Values{"name": {"ann"}, "password": {examplePassword}}, headers...)
			if w.Code != want || (len(s.actions) > 0) != (want == http.StatusSeeOther) {
				t.Errorf("%q: status %d after %d calls", headers, w.Code, len(s.actions))
			}
		}
	}
	wantResponse(t, protectedSite(t).request("http://192.0.2.1/login", nil), http.StatusOK, "not encrypted", `!type="password"`)
}

func TestARememberedAccountConfirmsItsPasswordForFullAccess(t *testing.T) {
	s := protectedSite(t)
	b := s.newVisitor()
	b.usePassword("ann")
	b.open("remember", "a=b")
	s.change(func() { s.ahead += 13 * time.Hour })
	wantResponse(t, b.open("logs", ""), http.StatusForbidden, `href="login?back=logs"`, "!holdfast ui")
	wantResponse(t, b.open("accounts", "verb=add-account&name=eve&role=admin"), http.StatusOK, "Confirm your password", "Nothing was saved")
	wantResponse(t, b.usePassword("ann"), http.StatusUnprocessableEntity, `value="eve"`)
	wantResponse(t, b.open("settings", ""), http.StatusOK, "This browser is remembered")
}

func TestAViewerChangesOnlyItsOwnLoginAndAnAdministratorNotItsOwnRole(t *testing.T) {
	s := protectedSite(t)
	viewer, admin, byLink := s.newVisitor(), s.newVisitor(), s.newVisitor()
	viewer.usePassword("bob")
	admin.usePassword("ann")
	byLink.useLink()
	s.actions = nil
	wantResponse(t, viewer.open("accounts", "verb=set-account-role&name=bob&role=admin"), http.StatusForbidden, "!>ann<")
	wantResponse(t, viewer.open("accounts", "verb=set-account-password&name=ann"), http.StatusForbidden)
	wantResponse(t, admin.open("confirm", "verb=remove-account&name=Ann&confirmation=ann"), http.StatusUnprocessableEntity)
	wantResponse(t, byLink.open("account", "verb=disable-totp&name=bob"), http.StatusUnprocessableEntity)
	wantResponse(t, byLink.open("accounts", "verb=log-in&name=bob"), http.StatusUnprocessableEntity)
	if len(s.actions) > 0 {
		t.Fatalf("the backend got %+v", s.actions)
	}
	s.result.Account = &model.Account{Stamp: "b1"}
	wantResponse(t, viewer.open("account", "verb=change-password&name=ann&current=old&password=new&repeated=new"), http.StatusOK,
		"was changed")
	if a := s.actions[0]; a.Name != "bob" || a.Login.Password != "old" {
		t.Errorf("the backend got %+v", a)
	}
}
