package notify

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"net"
	"net/mail"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Type is the protocol of a target.
type Type string

// The types. All but Mail are webhooks.
const (
	Mail   Type = "mail"
	JSON   Type = "json"
	Ntfy   Type = "ntfy"
	Slack  Type = "slack"
	Gotify Type = "gotify"
	// Heartbeat gets no messages. Its URL is requested regularly, so that an outside monitor notices when the requests stop.
	Heartbeat Type = "heartbeat"
)

// Types lists all types.
func Types() []Type { return []Type{Mail, JSON, Ntfy, Slack, Gotify, Heartbeat} }

// TypeNames lists all types for messages.
const TypeNames = "mail, json, ntfy, slack, gotify or heartbeat"

// The ways to encrypt mail.
const (
	StartTLS    = "starttls"
	ImplicitTLS = "implicit"
	NoTLS       = "none" // only for a relay on loopback
)

// Limits of the settings.
const (
	DefaultDelay = time.Minute
	maxDelay     = time.Hour
	maxTargets   = 10
)

// Settings are the parts of a target that are not secret.
type Settings struct {
	Type         Type   `json:"type"`
	DelaySeconds int    `json:"delay_seconds,omitempty"` // 0 means DefaultDelay
	CA           string `json:"ca,omitempty"`            // PEM; replaces the system's CAs

	Server   string   `json:"server,omitempty"` // HOST:PORT
	TLS      string   `json:"tls,omitempty"`    // "" means ImplicitTLS on port 465, and StartTLS on other ports
	From     string   `json:"from,omitempty"`
	To       []string `json:"to,omitempty"`
	Username string   `json:"username,omitempty"`

	AllowHTTP bool `json:"allow_http,omitempty"`
}

// Target is a recipient of messages.
type Target struct {
	Name string
	Settings
	Password, URL, Token storage.Secret
	// Err explains why the target cannot be used. The target's messages are still queued.
	Err error
	// TestRequest identifies a request for a test message. Each new value causes one test.
	TestRequest string
}

var (
	validName  = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$`)
	validToken = regexp.MustCompile(`^[!-~]*$`)
)

// CheckName validates a target's name. The error omits the name, which may be a URL that was passed by mistake.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return fault.New(fault.Invalid,
			"the name of a target for notifications must have 1 to 40 lower-case letters, digits and hyphens, such as admins")
	}
	return nil
}

// Validate returns fault.Invalid if the target's settings cannot work.
func (t Target) Validate() error {
	if err := CheckName(t.Name); err != nil {
		return err
	}
	if t.DelaySeconds < 0 || t.DelaySeconds > int(maxDelay.Seconds()) {
		return fault.New(fault.Invalid, "the delay must be between one second and one hour")
	}
	if _, err := t.tlsConfig(""); err != nil {
		return err
	}
	switch t.Type {
	case Mail:
		return t.validateMail()
	case JSON, Ntfy, Slack, Gotify, Heartbeat:
		return t.validateWebhook()
	}
	return fault.New(fault.Invalid, "unknown type %q of notification target: expected %s", t.Type, TypeNames)
}

func (t Target) validateMail() error {
	if _, _, err := t.mailServer(); err != nil {
		return err
	}
	switch {
	case !slices.Contains([]string{"", StartTLS, ImplicitTLS, NoTLS}, t.TLS):
		return fault.New(fault.Invalid, "unknown TLS mode %q: expected starttls, implicit or none", t.TLS)
	case t.TLS == NoTLS && !jsonrpc.IsLocal(t.Server):
		return fault.New(fault.Invalid, "mail is never sent unencrypted over the network: the TLS mode none needs a relay on loopback, "+
			"such as 127.0.0.1:25")
	case t.TLS == NoTLS && t.CA != "":
		return fault.New(fault.Invalid, "a CA has no effect with the TLS mode none: omit one of them")
	case t.From == "" || len(t.To) == 0:
		return fault.New(fault.Invalid, "mail needs a sender (from) and at least one recipient (to)")
	case (t.Username == "") != (t.Password.Reveal() == ""):
		return fault.New(fault.Invalid, "the mail server's username and password must be given together")
	}
	for _, address := range append([]string{t.From}, t.To...) {
		if _, err := mail.ParseAddress(address); err != nil || oneLine(address, maxDetail) != address {
			return fault.New(fault.Invalid, "%q is not a mail address: expected one such as admin@example.org", address)
		}
	}
	return nil
}

func (t Target) mailServer() (host string, port int, err error) {
	host, text, err := net.SplitHostPort(t.Server)
	if port, _ = strconv.Atoi(text); err != nil || host == "" || !validToken.MatchString(host) || port < 1 || port > 65535 {
		return "", 0, fault.New(fault.Invalid, "the mail server must be HOST:PORT, such as smtp.example.org:587")
	}
	return host, port, nil
}

func (t Target) validateWebhook() error {
	u, err := url.Parse(t.URL.Reveal()) // the error is not passed on, because it contains the URL
	switch {
	case err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http":
		return fault.New(fault.Invalid, "the webhook's URL is missing or invalid: expected one such as https://ntfy.example.org/TOPIC")
	case u.Scheme == "http" && !t.AllowHTTP && !jsonrpc.IsLocal(net.JoinHostPort(u.Hostname(), "80")):
		return fault.Advise(fault.New(fault.Invalid, "the webhook's URL uses http, which exposes its secrets to the network"), "allow-http",
			": use https, or allow http with --allow-http (on Kubernetes: allowHTTP)")
	case t.Type == Ntfy && strings.Trim(u.Path, "/") == "":
		return fault.New(fault.Invalid, "the URL for ntfy lacks the topic: expected one such as https://ntfy.example.org/TOPIC")
	case t.Type == Gotify && t.Token.Reveal() == "" && u.Query().Get("token") == "":
		return fault.Advise(fault.New(fault.Invalid, "Gotify needs an application's token"), "token",
			": pass it with --token-file (on Kubernetes: the Secret's key token)")
	case !validToken.MatchString(t.Token.Reveal()):
		return fault.New(fault.Invalid, `the webhook's token must be one word of ASCII characters, without the prefix "Bearer"`)
	}
	return nil
}

func (t Target) tlsConfig(host string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host}
	if t.CA != "" {
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM([]byte(t.CA)) {
			return nil, fault.New(fault.Invalid, "the CA file contains no certificate in PEM format")
		}
	}
	return config, nil
}

func (t Target) delay() time.Duration {
	return cmp.Or(time.Duration(max(t.DelaySeconds, 0))*time.Second, DefaultDelay)
}

func (t Target) destination() string {
	if t.Type == Mail {
		return oneLine(strings.Join(t.To, ", "), maxDetail)
	}
	if u, err := url.Parse(t.URL.Reveal()); err == nil {
		return oneLine(u.Host, maxDetail)
	}
	return ""
}

// Secrets returns the target's secrets, and the secret parts of its URL, the longest forms first.
func (t Target) Secrets() (list []storage.Secret) {
	const shortestPart = 8 // a shorter path, such as /hook, also occurs in ordinary text
	all := []string{t.URL.Reveal(), t.Token.Reveal(), t.Password.Reveal()}
	if password := t.Password.Reveal(); password != "" { // as sent by AUTH PLAIN and AUTH LOGIN
		encode := base64.StdEncoding.EncodeToString
		all = append(all, encode([]byte("\x00"+t.Username+"\x00"+password)), encode([]byte(password)))
	}
	if u, err := url.Parse(t.URL.Reveal()); err == nil {
		password, _ := u.User.Password()
		parts := []string{strings.TrimPrefix(u.Path, "/"), strings.TrimPrefix(u.EscapedPath(), "/"), u.RawQuery, u.Query().Get("token")}
		all = append(append(all, password), slices.DeleteFunc(parts, func(part string) bool { return len(part) < shortestPart })...)
	}
	slices.SortStableFunc(all, func(a, b string) int { return len(b) - len(a) })
	for _, value := range all {
		if value != "" {
			list = append(list, storage.NewSecret(value))
		}
	}
	return list
}
