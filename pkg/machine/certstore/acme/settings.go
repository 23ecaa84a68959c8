// Package acme obtains a certificate from an ACME CA with the DNS challenge (RFC 8555, dns-01). The order and its key are stored in a
// file before anything depends on them, so an interrupted call continues with the same TXT record.
package acme

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/mail"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"golang.org/x/net/idna"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// LetsEncrypt is the ACME directory URL of the default CA.
const LetsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

const requestTimeout = time.Minute

// Settings specify where a certificate is ordered and who creates the TXT record. They are stored as JSON, and contain no secret.
type Settings struct {
	Directory   string   `json:"directory"`
	CAFile      string   `json:"ca_file,omitempty"` // trusted in addition to the system's CAs, for the directory and the webhook
	Email       string   `json:"email,omitempty"`
	Resolver    string   `json:"resolver,omitempty"`     // the resolver that finds the zone's name servers; default: /etc/resolv.conf
	NameServers []string `json:"name_servers,omitempty"` // queried instead of the zone's name servers

	Hook            string `json:"hook,omitempty"`
	CleanupHook     string `json:"cleanup_hook,omitempty"`
	Webhook         string `json:"webhook,omitempty"`
	CredentialsFile string `json:"credentials_file,omitempty"` // USER:PASSWORD for the webhook
}

// Unattended reports whether a hook or a webhook creates the record.
func (s Settings) Unattended() bool { return s.Hook != "" || s.Webhook != "" }

// ParseName returns the canonical form of a host name: lower case, ASCII, without a final dot. It is safe as a file name.
func ParseName(text string) (string, error) {
	profile := idna.New(idna.MapForLookup(), idna.BidiRule(), idna.VerifyDNSLength(true))
	name, err := profile.ToASCII(strings.TrimSuffix(text, "."))
	if err != nil || !strings.Contains(name, ".") || strings.HasSuffix(name, ".") || net.ParseIP(name) != nil ||
		len(recordPrefix+name) > 253 {
		return "", fault.New(fault.Invalid, "%q is not a full host name: use one such as nas.example.org, without a wildcard or a port", text)
	}
	return name, nil
}

// Check validates the settings, without using the network.
func (s Settings) Check() error {
	if u, err := url.Parse(s.Directory); err != nil || u.Scheme != "https" || u.Host == "" || u.User != nil {
		return fault.New(fault.Invalid, "--acme-directory must be an https URL without a password, such as %s", LetsEncrypt)
	}
	if a, err := mail.ParseAddress(s.Email); s.Email != "" && (err != nil || a.Address != s.Email) {
		return fault.New(fault.Invalid, "invalid --email %q: expected an address such as admin@example.org", s.Email)
	}
	for _, server := range append([]string{s.Resolver}, s.NameServers...) {
		if _, ok := serverAddress(server); !ok && server != "" {
			return fault.New(fault.Invalid, "%q is not the address of a DNS server: want IP or IP:PORT", server)
		}
	}
	if _, err := s.httpClient(); err != nil {
		return err
	}
	return s.checkPublisher()
}

// serverAddress adds the default port to the address of a DNS server.
func serverAddress(text string) (string, bool) {
	if ip, err := netip.ParseAddr(text); err == nil {
		return netip.AddrPortFrom(ip, 53).String(), true
	}
	address, err := netip.ParseAddrPort(text)
	return address.String(), err == nil && address.Port() != 0
}

// httpClient returns a client that follows no redirects, so the webhook's password reaches only the configured server.
func (s Settings) httpClient() (*http.Client, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if s.CAFile != "" {
		text, err := userfile.ReadText(s.CAFile)
		if err != nil {
			return nil, fault.New(fault.Invalid, "--acme-ca: %w", err)
		}
		if config.RootCAs, err = x509.SystemCertPool(); err != nil {
			config.RootCAs = x509.NewCertPool()
		}
		if !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fault.New(fault.Invalid, "the --acme-ca file %s must contain a CA certificate in PEM format", s.CAFile)
		}
	}
	return &http.Client{
		Timeout: requestTimeout, Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}
