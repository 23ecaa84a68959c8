package certstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore/acme"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore/acme/acmetest"
	"github.com/holdfast-storage/holdfast/tests/harness/executable"
)

func request(name string, settings acme.Settings) acme.Request {
	return acme.Request{
		Name: name, Settings: settings, Runner: command.System{}, Timeout: time.Minute,
		Agree: func(string) error { return nil }, Progress: func(string) {},
	}
}

func script(t *testing.T, path, body string) string {
	t.Helper()
	must(t, executable.Write(path, []byte("#!/bin/sh\n"+body+"\n")))
	return path
}

func setTXT(ca acmetest.CA) string {
	return `curl -sf -d '{"host": "_acme-challenge.'$CERTBOT_DOMAIN'.", "value": "'$CERTBOT_VALIDATION'"}' ` + ca.DNSControl + "/set-txt"
}

func TestACME(t *testing.T) {
	t.Setenv("ONLY_IN_THE_USERS_SHELL", "1")
	ca := acmetest.Start(t, false)
	for name, test := range map[string]func(*testing.T, acmetest.CA, Store){
		"an order by hand survives interruptions":         testByHand,
		"a hook renews at a third of the life left":       testHook,
		"a webhook gets lego's requests":                  testWebhook,
		"a certificate that was not saved is not lost":    testUnsaved,
		"a rejected proof is followed by another order":   testRejected,
		"a record that never appears is reported in time": testNeverAppears,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, ca, Store{t.TempDir()})
		})
	}
}

func testByHand(t *testing.T, ca acmetest.CA, s Store) {
	must(t, s.Use([]Service{UI}, writeFiles(t, "before.example.org", 80*day), time.Now()))
	r := request("hand.example.org", ca.Settings)
	var shown []acme.Record
	for range 2 {
		ctx, interrupt := context.WithCancel(t.Context())
		r.Show = func(record acme.Record) error {
			shown = append(shown, record)
			if err := s.Obtain(ctx, Services(), r, false); !errors.Is(err, fault.Busy) {
				t.Errorf("a second command: %v", err)
			}
			interrupt()
			return nil
		}
		if err := s.Obtain(ctx, Services(), r, false); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		interrupt()
	}
	now := s.reportAt(UI, time.Now())
	if shown[0] != shown[1] || now.Names[0] != "before.example.org" || now.OpenOrders[0].For != Both {
		t.Fatalf("records %v, report %+v", shown, now)
	}
	r.Show = func(acme.Record) error { ca.SetTXT(t, shown[0]); return nil }
	must(t, s.Obtain(t.Context(), Services(), r, false))
	s.pointGatewayAt(t, s.CopyFile(S3))
	wantPrivate(t, s)
	got, later := s.reportAt(UI, time.Now()), time.Now().Add(61*day)
	must(t, s.Obtain(t.Context(), Services(), r, false), s.Renew(t.Context(), UI, nil, nil, later)) // neither orders
	if s3 := s.reportAt(S3, time.Now()); got.Names[0] != r.Name || s3.Fingerprint != got.Fingerprint || got.OpenOrders != nil {
		t.Fatalf("%+v, %+v", got, s3)
	}
	wantProblem(t, s.reportAt(S3, later), "expires on", "`ui certificate hand.example.org --for s3`, and create the TXT record")
	for i, service := range Services() { // the keys go with their last user
		must(t, s.Remove([]Service{service}))
		if len(s.acmeNames()) != 1-i {
			t.Errorf("after removing %s: %v", service, s.acmeNames())
		}
	}
}

func testHook(t *testing.T, ca acmetest.CA, s Store) {
	dir, r := t.TempDir(), request("hook.example.org", ca.Settings)
	works := `[ -z "$ONLY_IN_THE_USERS_SHELL" ] && ` + setTXT(ca) + " && echo record-17"
	r.Settings.Hook = script(t, dir+"/hook", "echo provider-token >&2; exit 3")
	trusted, err := os.ReadFile(ca.Settings.CAFile)
	r.Settings.CAFile = dir + "/ca.pem"
	must(t, err, os.WriteFile(r.Settings.CAFile, trusted, 0o600))
	if err := s.Obtain(t.Context(), []Service{UI}, r, false); err == nil || !strings.Contains(err.Error(), "exit status 3") ||
		strings.Contains(err.Error(), "provider-token") {
		t.Fatalf("with a broken hook: %v", err)
	}
	script(t, r.Settings.Hook, works)
	r.Settings.CleanupHook = script(t, dir+"/cleanup", `echo "$CERTBOT_DOMAIN $CERTBOT_AUTH_OUTPUT" > `+dir+"/cleaned")
	must(t, s.Obtain(t.Context(), []Service{UI}, r, false))
	if cleaned, _ := os.ReadFile(dir + "/cleaned"); string(cleaned) != "hook.example.org record-17\n" {
		t.Errorf("the cleanup hook got %q", cleaned)
	}
	first := s.reportAt(UI, time.Now())
	renew := func(after time.Duration) (renewed bool, err error) {
		err = s.Renew(t.Context(), UI, command.System{}, func(string) {}, time.Now().Add(after))
		must(t, s.Follow(UI, time.Now()))
		return s.reportAt(UI, time.Now()).Fingerprint != first.Fingerprint, err
	}
	if renewed, err := renew(59 * day); renewed || err != nil {
		t.Fatalf("too early: %v, %v", renewed, err)
	}
	must(t, os.Remove(r.Settings.CAFile)) // a broken hook would not do: Pebble may reuse the proof
	if renewed, err := renew(61 * day); renewed || err == nil {
		t.Fatalf("without the CA: %v, %v", renewed, err)
	}
	wantProblem(t, s.reportAt(UI, time.Now()), "renewal failed: --acme-ca", "is retried")
	must(t, os.WriteFile(r.Settings.CAFile, trusted, 0o600))
	if renewed, err := renew(61*day + 30*time.Minute); renewed || err != nil {
		t.Fatalf("within the pause: %v, %v", renewed, err)
	}
	if renewed, err := renew(61*day + 2*time.Hour); !renewed || err != nil {
		t.Fatalf("after the pause: %v, %v", renewed, err)
	}
	wantProblem(t, s.reportAt(UI, time.Now()), "", "")
	wantPrivate(t, s)
}

func testWebhook(t *testing.T, ca acmetest.CA, s Store) {
	calls := make(chan string, 10)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body struct{ FQDN, Value string }
		if user, password, _ := r.BasicAuth(); user != "ann" || password != "a:b" || json.NewDecoder(r.Body).Decode(&body) != nil {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		ca.SetTXT(t, acme.Record{Name: body.FQDN, Value: body.Value})
		calls <- r.Method + " " + r.URL.Path + " " + body.FQDN
	}))
	defer server.Close()
	r := request("web.example.org", ca.Settings)
	r.Settings.Webhook = server.URL + "/path-token/"
	if err := s.Obtain(ctx, []Service{UI}, r, false); err == nil || !strings.Contains(err.Error(), "status 401") ||
		strings.Contains(err.Error(), "path-token") {
		t.Fatalf("without credentials: %v", err)
	}
	r.Settings.CredentialsFile = filepath.Join(t.TempDir(), "credentials")
	must(t, os.WriteFile(r.Settings.CredentialsFile, []byte("ann:a:b\n"), 0o600))
	r.Progress = func(text string) {
		if strings.HasPrefix(text, "Waiting") {
			interrupt()
		}
	}
	if err := s.Obtain(ctx, []Service{UI}, r, false); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	must(t, s.Obtain(t.Context(), []Service{UI}, r, false))
	for _, action := range []string{"present", "cleanup"} { // each once, despite the interruption
		if got, want := <-calls, "POST /path-token/"+action+" _acme-challenge.web.example.org."; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func testUnsaved(t *testing.T, ca acmetest.CA, s Store) {
	r := request("unsaved.example.org", ca.Settings)
	r.Dir, r.Show = s.DataDir, func(record acme.Record) error { ca.SetTXT(t, record); return nil }
	var issued []string
	r.Save = func(text []byte) error { issued = append(issued, string(text)); return fault.Exhausted }
	for range 2 {
		if err := acme.Obtain(t.Context(), r); !errors.Is(err, fault.Exhausted) {
			t.Fatal(err)
		}
	}
	if issued[0] != issued[1] {
		t.Error("the second call got another certificate or key")
	}
}

// testRejected has the record only at a name server that the CA does not query.
func testRejected(t *testing.T, ca acmetest.CA, s Store) {
	other, r := acmetest.StartDNS(t), request("rejected.example.org", ca.Settings)
	r.Settings.NameServers = other.Settings.NameServers
	r.Show = func(record acme.Record) error { other.SetTXT(t, record); return nil }
	if err := s.Obtain(t.Context(), []Service{UI}, r, false); !errors.Is(err, fault.Denied) || !strings.Contains(err.Error(), "rejected") {
		t.Fatal(err)
	}
	r.Settings, r.Show = ca.Settings, func(record acme.Record) error { ca.SetTXT(t, record); return nil }
	must(t, s.Obtain(t.Context(), []Service{UI}, r, false))
}

func testNeverAppears(t *testing.T, ca acmetest.CA, s Store) {
	r := request("never.example.org", ca.Settings)
	r.Settings.Hook, r.Timeout = "/bin/true", time.Millisecond
	want := fmt.Sprintf("_acme-challenge.never.example.org. is missing at %s", ca.Settings.NameServers[0])
	if err := s.Obtain(t.Context(), []Service{UI}, r, false); err == nil || !strings.Contains(err.Error(), want) {
		t.Fatal(err)
	}
}

func TestANewHookIsTestedEvenIfTheCANeedsNoProof(t *testing.T) {
	ca, s := acmetest.Start(t, true), Store{t.TempDir()}
	r := request("reused.example.org", ca.Settings)
	r.Show = func(record acme.Record) error { ca.SetTXT(t, record); return nil }
	must(t, s.Obtain(t.Context(), []Service{UI}, r, false))
	r.Settings.Hook = script(t, filepath.Join(t.TempDir(), "hook"), "exit 1")
	if err := s.Obtain(t.Context(), []Service{UI}, r, false); err == nil || s.reportAt(UI, time.Now()).Renewal != RenewalManual {
		t.Fatalf("a broken hook is accepted: %v", err)
	}
	script(t, r.Settings.Hook, setTXT(ca))
	if err := s.Obtain(t.Context(), []Service{UI}, r, false); err != nil || s.reportAt(UI, time.Now()).Renewal != RenewalAutomatic {
		t.Fatal(err)
	}
}
