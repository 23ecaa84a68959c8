package accounts

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"
	"golang.org/x/text/unicode/norm"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// monitors is the key-value store of a cluster.
type monitors struct {
	events  string
	entries map[string]string
	down    bool
	now     time.Time
}

func (m *monitors) check() error {
	if m.down {
		return errors.New("no quorum")
	}
	return nil
}

func (m *monitors) All(context.Context) (map[string]string, error) {
	return maps.Clone(m.entries), m.check()
}

func (m *monitors) Set(_ context.Context, name, value string) error {
	if !m.down {
		m.entries[name] = value
	}
	return m.check()
}

func (m *monitors) Remove(_ context.Context, name string) error {
	if !m.down {
		delete(m.entries, name)
	}
	return m.check()
}

const password = "correct horse 말"

type member struct {
	*Store
	t *testing.T
}

func (m *monitors) member(t *testing.T, file string) member {
	return member{&Store{
		Entries: m, File: cmp.Or(file, t.TempDir()+"/accounts.json"), Machine: "nas", Now: func() time.Time { return m.now },
		Log: slog.New(slog.DiscardHandler), Record: func(_ context.Context, user, text string) { m.events += user + " " + text + "\n" },
	}, t}
}

// newCluster has the account ann.
func newCluster(t *testing.T) (*monitors, member) {
	t.Parallel()
	m := &monitors{entries: map[string]string{}, now: time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)}
	first := m.member(t, "")
	first.do(model.Action{Verb: model.AddAccount, Role: model.Admin, Password: password}, nil)
	return m, first
}

func (m member) do(a model.Action, want error) (result model.Result) {
	m.t.Helper()
	a.Name = cmp.Or(a.Name, "ann")
	task, err := m.Prepare(m.t.Context(), a)
	if err == nil {
		result, err = task.Run(m.t.Context(), nil)
	}
	if !errors.Is(err, want) {
		m.t.Fatalf("%s: got %v, want %v", a.Verb, err, want)
	}
	return result
}

func (m member) logIn(name string, password, code model.Secret, want error) model.Account {
	m.t.Helper()
	result, err := m.LogIn(m.t.Context(), name, model.Login{Password: password, Code: code})
	if !errors.Is(err, want) {
		m.t.Fatalf("log in as %s: got %v, want %v", name, err, want)
	}
	return *result.Account
}

func TestAllMembersHaveTheSameAccountsAndEachChangeEndsTheLogins(t *testing.T) {
	m, first := newCluster(t)
	second := m.member(t, "")
	before := second.logIn("ann", model.Secret(norm.NFD.String(password)), "", nil)
	first.do(model.Action{Verb: model.AddAccount, Role: model.Viewer, Password: password}, fault.Exists)
	first.do(model.Action{Verb: model.ChangePassword, Password: "another password", Login: model.Login{Password: "wrong"}},
		fault.Denied)
	first.do(model.Action{Verb: model.ChangePassword, Password: "another password", Login: model.Login{Password: password}}, nil)
	second.logIn("ann", password, "", fault.Denied)
	first.do(model.Action{Verb: model.SetAccountRole, Role: model.Viewer}, nil)
	if now := second.logIn("ann", "another password", "", nil); now.Stamp == before.Stamp || now.Role != model.Viewer {
		t.Errorf("before %+v, now %+v", before, now)
	}
	copied, _ := os.ReadFile(second.File)
	if info, _ := os.Stat(second.File); info.Mode() != 0o600 || !bytes.Contains(copied, []byte("argon2id")) ||
		bytes.Contains(copied, []byte("another")) {
		t.Errorf("the copy has the mode %s: %s", info.Mode(), copied)
	}
	first.do(model.Action{Verb: model.RemoveAccount}, nil)
	second.logIn("ann", "another password", "", fault.Denied)
	if len(m.entries)+len(second.Known()) > 0 {
		t.Errorf("these entries remain: %v", m.entries)
	}
}

func TestALoginWorksAfterARestartWithoutTheMonitors(t *testing.T) {
	m, first := newCluster(t)
	m.down = true
	restarted := m.member(t, first.File)
	restarted.logIn("ann", password, "", nil)
	restarted.do(model.Action{Verb: model.RemoveAccount}, fault.Unavailable)
}

func TestWrongLoginsDelayKnownAndUnknownNamesAlike(t *testing.T) {
	m, first := newCluster(t)
	for _, name := range []string{"ann", "nobody"} {
		for range freeFailures {
			first.logIn(name, "wrong", "", fault.Denied)
		}
		first.logIn(name, password, "", fault.Exhausted)
		m.now = m.now.Add(minPause)
		first.logIn(name, "wrong", "", fault.Denied)
		m.now = m.now.Add(minPause)
		first.logIn(name, password, "", fault.Exhausted)
	}
	first.logIn("ann", password, "", nil)
	first.logIn("ann", "wrong", "", fault.Denied)
	if !strings.HasPrefix(m.events, "ann is locked out") || strings.Count(m.events, "\n") != 1 {
		t.Errorf("the events are %q", m.events)
	}
}

func TestRecoveryCodeIsEnoughForANewPhone(t *testing.T) {
	m, first := newCluster(t)
	enable := func(e *model.Enrolment) []model.Secret {
		code, _ := totp.GenerateCode(e.Secret.Reveal(), m.now)
		return first.do(model.Action{Verb: model.EnableTOTP, Login: model.Login{Password: password, Code: model.Secret(code)}}, nil).RecoveryCodes
	}
	old := enable(first.do(model.Action{Verb: model.StartTOTP, Login: model.Login{Password: password}}, nil).Enrolment)
	result, err := first.LogIn(t.Context(), "ann", model.Login{Password: password, Code: old[0]})
	if err != nil || result.Enrolment == nil || m.events != "ann used a recovery code, and has 9 left\n" {
		t.Fatalf("%v, %v, with the events %q", result.Enrolment, err, m.events)
	}
	code, _ := totp.GenerateCode(result.Enrolment.Secret.Reveal(), m.now)
	first.do(model.Action{Verb: model.EnableTOTP, Login: model.Login{Code: model.Secret(code)}}, fault.Denied)
	fresh := enable(result.Enrolment)
	first.logIn("ann", password, old[1], fault.Denied)
	first.logIn("ann", password, fresh[0], nil)
}

func TestGuessablePasswordsAreRefused(t *testing.T) {
	for password, isGood := range map[model.Secret]bool{
		"123456789012": false, "passwordpassword": false, "Password1234": false, "qwertyuiop12": false, "aaaaaaaaaaaaaa": false,
		"abcabcabcabc": false, "margaretmargaret1": false, "iloveyou1234": false, "holdfast1234": false,
		"correct horse battery": true, "x7Lq-92mfKe1": true, "바람이 부는 언덕 위의 집": true, "plum tractor sunday": true, "a long password 비밀": true,
	} {
		if err := CheckPassword("margaret", password); (err == nil) != isGood {
			t.Errorf("%s: %v", password.Reveal(), err)
		}
	}
}

func TestEachCodeWorksOnceOnAllMembers(t *testing.T) {
	m, first := newCluster(t)
	second := m.member(t, "")
	first.do(model.Action{Verb: model.EnableTOTP, Login: model.Login{Code: "123456"}}, fault.NotFound)
	e := first.do(model.Action{Verb: model.StartTOTP, Login: model.Login{Password: password}}, nil).Enrolment
	code := func() model.Secret {
		text, _ := totp.GenerateCode(e.Secret.Reveal(), m.now)
		return model.Secret(text[:3] + " " + text[3:])
	}
	second.logIn("ann", password, "", nil) // the setup is not confirmed
	first.do(model.Action{Verb: model.EnableTOTP, Login: model.Login{Code: "12345"}}, fault.Denied)
	recovery := first.do(model.Action{Verb: model.EnableTOTP, Login: model.Login{Code: code()}}, nil).RecoveryCodes
	first.logIn("ann", password, "", fault.Denied)
	first.logIn("ann", password, code(), fault.Exists)
	m.now = m.now.Add(time.Minute)
	first.logIn("ann", "wrong", code(), fault.Denied)
	first.logIn("ann", password, code(), nil)
	second.logIn("ann", password, code(), fault.Exists)
	if left := second.logIn("ann", password, model.Secret(strings.ToLower(recovery[0].Reveal())), nil).RecoveryCodes; left != 9 {
		t.Errorf("%d recovery codes are left", left)
	}
	first.logIn("ann", password, recovery[0], fault.Exists)

	m.down, m.now = true, m.now.Add(time.Minute)
	first.logIn("ann", password, recovery[1], fault.Unavailable)
	first.logIn("ann", password, code(), nil)
	first.logIn("ann", password, code(), fault.Exists)
	m.down = false
	second.do(model.Action{Verb: model.ResetAccountTOTP}, nil)
	if first.logIn("ann", password, "", nil).TOTP || len(m.entries) != 1 {
		t.Errorf("after the reset: %v", slices.Collect(maps.Keys(m.entries)))
	}
}

func TestBadNamesRolesAndPasswordsAreRefused(t *testing.T) {
	_, first := newCluster(t)
	for _, a := range []model.Action{
		{Name: "ann/step", Role: model.Admin, Password: password}, {Name: "bob", Role: "root", Password: password},
		{Name: "bob", Role: model.Admin, Password: "short"}, {Name: "bob", Role: model.Admin, Password: password + "\n"},
	} {
		a.Verb = model.AddAccount
		first.do(a, fault.Invalid)
	}
}

func FuzzADamagedRecordIsNeverHashedWithUnsafeParameters(f *testing.F) {
	f.Add(`{"version":1,"stamp":"s","password":{"algorithm":"argon2id","memory_kib":4294967295,"passes":0}}`)
	f.Add(`{"version":2}`)
	f.Fuzz(func(t *testing.T, text string) {
		if r, found := (entries{"ann": text}).find("ann"); found && (r.Password.Passes == 0 || r.Password.MemoryKiB > 1<<20) {
			t.Errorf("%+v was accepted", r)
		}
	})
}
