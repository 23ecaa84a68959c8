package notify_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"mime"
	"net"
	"net/http"
	"net/mail"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/control/notify/notifytest"
)

// awkward is a name that means something in mail headers, HTTP headers, Slack and JSON.
const awkward = "사진\r\nBcc: x@example.org\n<!channel> @here ``` \"&\" =?utf-8?q?a?="

// sendTest sends a test message about a cluster with an awkward name.
func sendTest(ctx context.Context, t *testing.T, target notify.Target) error {
	t.Helper()
	site := notify.Site{Name: awkward, Command: func(words ...string) string { return strings.Join(words, " ") }}
	dir := notify.Directory{DataDir: t.TempDir(), Site: site}
	if _, err := dir.Add(ctx, target, false, false); err != nil {
		return err
	}
	return notify.New(notify.Config{Site: site, Store: dir, Log: slog.New(slog.DiscardHandler)}).Test(ctx, target.Name)
}

func mailTarget(s *notifytest.Server, mode string) notify.Target {
	return notify.Target{Name: "admins", Password: storage.NewSecret(notifytest.Password), Settings: notify.Settings{
		Type: notify.Mail, Server: s.Address, TLS: mode, CA: s.CA, Username: notifytest.Username,
		From: "저장소 <nas@example.org>", To: []string{"a@example.org", "b@example.org"},
	}}
}

func webhook(s *notifytest.Server, format notify.Type) notify.Target {
	return notify.Target{
		Name: "hook", Settings: notify.Settings{Type: format, CA: s.CA}, URL: storage.NewSecret(s.Address), Token: storage.NewSecret("tk_1234"),
	}
}

const subject = "[사진  Bcc: x@example.org <!channel> @here ``` \"&\" = ?utf-8?q?a?=] Test message"

func TestMailArrivesWithEachKindOfTLSAndLogin(t *testing.T) {
	for _, mode := range []string{notify.StartTLS, notify.ImplicitTLS, notify.NoTLS} {
		for _, mechanism := range []string{"PLAIN", "LOGIN", ""} {
			server := notifytest.MailServer(t, mode, mechanism)
			target := mailTarget(server, mode)
			if mechanism == "" {
				target.Username, target.Password = "", storage.Secret{}
			}
			if mode == notify.NoTLS {
				target.CA = ""
			}
			if err := sendTest(t.Context(), t, target); err != nil {
				t.Fatalf("%s %s: %v", mode, mechanism, err)
			}
			got := server.Deliveries()[0]
			letter, err := mail.ReadMessage(bytes.NewReader(got.Body))
			if err != nil {
				t.Fatal(err)
			}
			decoded, _ := new(mime.WordDecoder).DecodeHeader(letter.Header.Get("Subject"))
			body, _ := io.ReadAll(letter.Body)
			if decoded != subject || letter.Header.Get("Bcc") != "" || !slices.Equal(got.To, target.To) ||
				!bytes.Contains(body, []byte("Next step")) || !strings.Contains(got.Hello, ".") {
				t.Errorf("from %s to %v, subject %q:\n%s", got.Hello, got.To, decoded, got.Body)
			}
		}
	}
}

func TestMailFailsWithoutVerifiedTLSOrWithAWrongPassword(t *testing.T) {
	plain, secure := notifytest.MailServer(t, "", "PLAIN"), notifytest.MailServer(t, notify.StartTLS, "PLAIN")
	implicit := notifytest.MailServer(t, notify.ImplicitTLS, "PLAIN")
	untrusted, untrustedImplicit, wrong := mailTarget(secure, ""), mailTarget(implicit, notify.ImplicitTLS), mailTarget(secure, "")
	untrusted.CA, untrustedImplicit.CA, wrong.Password = "", "", storage.NewSecret("wrong horse")
	for want, target := range map[string]notify.Target{
		"does not support STARTTLS": mailTarget(plain, ""), "does not start with TLS": mailTarget(secure, notify.ImplicitTLS),
		"private CA": untrusted, "unknown authority": untrustedImplicit, "wrong password [secret]": wrong,
	} {
		if err := sendTest(t.Context(), t, target); !errors.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
	if list := slices.Concat(plain.Deliveries(), secure.Deliveries(), implicit.Deliveries()); len(list) > 0 {
		t.Errorf("%d mails were delivered", len(list))
	}
}

func TestARefusedRecipientDoesNotStopTheMailToTheOthers(t *testing.T) {
	server := notifytest.MailServer(t, notify.StartTLS, "PLAIN")
	target := mailTarget(server, "")
	target.To = []string{notifytest.UnknownRecipient, "b@example.org"}
	err := sendTest(t.Context(), t, target)
	if got := server.Deliveries(); len(got) != 1 || !slices.Equal(got[0].To, target.To[1:]) {
		t.Errorf("deliveries: %v", got)
	}
	if !errors.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "but the server refused <gone@example.org> (550") {
		t.Error(err)
	}
	target.To = target.To[:1]
	err = sendTest(t.Context(), t, target)
	if err == nil || strings.Contains(err.Error(), "other recipients") || len(server.Deliveries()) != 1 {
		t.Error(err)
	}
}

func TestRequestsOfGotifyAndHeartbeats(t *testing.T) {
	server := notifytest.Receiver(t)
	for _, format := range []notify.Type{notify.Gotify, notify.Heartbeat} {
		if err := sendTest(t.Context(), t, webhook(server, format)); err != nil {
			t.Fatal(err)
		}
	}
	var gotify struct {
		Title, Message string
		Priority       int
	}
	got := server.Deliveries()
	if err := json.Unmarshal(got[0].Body, &gotify); err != nil || !strings.HasSuffix(gotify.Title, "Test message") || gotify.Priority != 4 ||
		gotify.Message == "" || got[0].Request != "POST "+notifytest.Path+"/message" || got[0].Header.Get("X-Gotify-Key") != "tk_1234" {
		t.Errorf("%v: %+v", err, got[0])
	}
	if got[1].Request != "GET "+notifytest.Path || len(got[1].Body) > 0 {
		t.Errorf("%+v", got[1])
	}
}

func TestASilentMailServerDoesNotBlock(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	err = sendTest(ctx, t, mailTarget(&notifytest.Server{Address: listener.Addr().String()}, ""))
	if err == nil || !strings.Contains(err.Error(), "did not respond in time") {
		t.Error(err)
	}
}

func TestTextStaysTextInWebhooks(t *testing.T) {
	server := notifytest.Receiver(t)
	for _, format := range []notify.Type{notify.JSON, notify.Ntfy, notify.Slack} {
		if err := sendTest(t.Context(), t, webhook(server, format)); err != nil {
			t.Fatal(err)
		}
	}
	got := server.Deliveries()
	if m := server.Messages()[0]; m.Event != notify.Tested || !strings.Contains(m.Cluster, `<!channel> @here `+"```"+` "&"`) ||
		got[0].Request != "POST "+notifytest.Path || got[0].Header.Get("Authorization") != "Bearer tk_1234" {
		t.Errorf("%v %s", got[0].Header, got[0].Body)
	}
	if title, _ := new(mime.WordDecoder).DecodeHeader(got[1].Header.Get("Title")); title != subject || got[1].Header.Get("Bcc") != "" {
		t.Errorf("%q %v", title, got[1].Header)
	}
	var slack struct{ Text string }
	if err := json.Unmarshal(got[2].Body, &slack); err != nil || strings.ContainsAny(slack.Text, "<>") ||
		strings.Contains(slack.Text, "@here") || strings.Count(slack.Text, "```") != 2 || !strings.Contains(slack.Text, "&lt;!channel&gt;") {
		t.Errorf("%v: %s", err, slack.Text)
	}
}

func TestErrorsOfWebhooksOmitTheURL(t *testing.T) {
	server := notifytest.Receiver(t)
	untrusted, moved := webhook(server, notify.JSON), webhook(server, notify.JSON)
	untrusted.CA, moved.URL = "", storage.NewSecret(server.Address+"-not")
	server.Refuse(http.StatusFound)
	for want, target := range map[string]notify.Target{
		"private CA": untrusted, "404 Not Found": moved, "redirects are not followed": webhook(server, notify.Slack),
	} {
		if err := sendTest(t.Context(), t, target); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "/hook") {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

func TestBadSettingsAreRefused(t *testing.T) {
	server := &notifytest.Server{Address: "mail.example.org:587"}
	hook := func(format notify.Type, url string) func(*notify.Target) {
		return func(t *notify.Target) { t.Type, t.URL = format, storage.NewSecret(url) }
	}
	for want, change := range map[string]func(*notify.Target){
		"lower-case":          func(t *notify.Target) { t.Name = "../hidden" },
		"HOST:PORT":           func(t *notify.Target) { t.Server = "mail.example.org" },
		"never sent":          func(t *notify.Target) { t.TLS = "none" },
		"not a mail address":  func(t *notify.Target) { t.To = []string{"a@example.org\r\nBcc: b@example.org"} },
		"together":            func(t *notify.Target) { t.Username = "" },
		"PEM":                 func(t *notify.Target) { t.CA = "hidden" },
		"one hour":            func(t *notify.Target) { t.DelaySeconds = 3601 },
		"--allow-http":        hook(notify.JSON, "http://example.org/hidden"),
		"invalid":             hook(notify.JSON, "https://example.org/hidden%zz"),
		"application's token": hook(notify.Gotify, "https://example.org/hidden"),
		"lacks the topic":     hook(notify.Ntfy, "https://example.org/"),
	} {
		target := mailTarget(server, "")
		change(&target)
		if err := target.Validate(); !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "hidden") {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}
