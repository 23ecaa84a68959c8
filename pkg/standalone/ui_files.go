package standalone

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/internal/overview"
	"github.com/holdfast-storage/holdfast/pkg/internal/tlscert"
)

// createUIDirs creates DIR/ui, which only root can enter, and the page's working directory, in which the page cannot create files.
func (s *Supervisor) createUIDirs() error {
	err := errors.Join(os.MkdirAll(s.uiFile(), 0o700), os.MkdirAll(s.uiPageFile(""), 0o711))
	if err == nil {
		err = errors.Join(os.Chmod(s.uiFile(), 0o700), os.Chmod(s.uiPageFile(""), 0o711)) // regardless of the umask and the earlier mode
	}
	if err != nil {
		return fmt.Errorf("create the web page's directory: %w", err)
	}
	return nil
}

// writeForPage writes a file that only the system account of the web page's process can read.
func (s *Supervisor) writeForPage(name string, data []byte) error {
	if err := writeIfChanged(s.uiPageFile(name), data, 0o400); err != nil {
		return err
	}
	if err := os.Chown(s.uiPageFile(name), uiUser, uiUser); err != nil {
		return fmt.Errorf("give the web page access to its file: %w", err)
	}
	return nil
}

// newSessionKey invalidates all sessions and login links.
func (s *Supervisor) newSessionKey() error {
	return s.writeForPage(overview.KeyFile, overview.NewSessionKey())
}

func (s *Supervisor) writeUIFiles(settings uiSettings) error {
	if err := s.createUIDirs(); err != nil {
		return err
	}
	key, err := os.ReadFile(s.uiPageFile(overview.KeyFile))
	if errors.Is(err, fs.ErrNotExist) {
		err = s.newSessionKey()
	} else if err == nil {
		err = s.writeForPage(overview.KeyFile, key) // rewrite it: a crash or a restore may have changed its owner
	}
	if err != nil || !settings.UsesTLS() {
		return err
	}
	pem, err := s.uiCertificate()
	if err == nil && pem == nil {
		pem, err = s.ownUICertificate(settings)
	}
	if err != nil {
		if _, statErr := os.Stat(s.uiPageFile(overview.CertificateFile)); statErr == nil {
			return nil // the page keeps its certificate, and the status reports the fault
		}
		return err
	}
	return s.writeForPage(overview.CertificateFile, pem)
}

// uiNames returns the names and addresses by which browsers can reach the page.
func uiNames(settings uiSettings) (names []string, addresses []net.IP) {
	if host, err := os.Hostname(); err == nil {
		names = append(names, strings.ToLower(host))
	}
	names = append(names, "localhost")
	addresses = append(addresses, net.IPv4(127, 0, 0, 1))
	if listen, err := netip.ParseAddrPort(settings.Listen); err == nil && !listen.Addr().IsUnspecified() {
		addresses = append(addresses, listen.Addr().AsSlice())
	}
	if public, err := url.Parse(settings.URL); err == nil && public.Hostname() != "" {
		if ip := net.ParseIP(public.Hostname()); ip != nil {
			addresses = append(addresses, ip)
		} else if !slices.Contains(names, public.Hostname()) {
			names = append(names, public.Hostname())
		}
	}
	return names, addresses
}

// ownUICertificate returns a certificate from the cluster's CA, which it issues or renews if necessary.
func (s *Supervisor) ownUICertificate(settings uiSettings) ([]byte, error) {
	names, addresses := uiNames(settings)
	pem, _ := os.ReadFile(s.uiFile("own.pem")) // an unreadable certificate is replaced
	if current, err := certs.ParseServer(pem); err == nil && time.Until(current.Lasts(names, addresses)) > certs.ServerLife/3 {
		return pem, nil
	}
	ca, err := certs.ReadCA(s.coordinatorDir(caDir))
	if err != nil {
		return nil, err
	}
	pair, err := ca.IssueServer(names, addresses, time.Now())
	if err != nil {
		return nil, err
	}
	pem = slices.Concat(pair.Cert, pair.Key)
	return pem, writeIfChanged(s.uiFile("own.pem"), pem, 0o600)
}

// uiCertificateName returns the page's HOST:PORT, using the host name in its certificate. If the cluster's own CA issued the certificate,
// it also returns the fingerprint, which the user compares with the browser's warning.
func (s *Supervisor) uiCertificateName(settings uiSettings) (host, fingerprint string, err error) {
	file := s.uiPageFile(overview.CertificateFile)
	served, err := tlscert.Watch(file, "")
	if err != nil {
		return "", "", err
	}
	leaf, listen := served.Leaf(), netip.MustParseAddrPort(settings.Listen)
	own, _ := os.ReadFile(s.uiFile("own.pem"))
	current, _ := os.ReadFile(file)
	if bytes.Equal(own, current) {
		fingerprint = overview.Fingerprint(leaf.Raw)
	}
	name := slices.IndexFunc(leaf.DNSNames, func(name string) bool { return !strings.HasPrefix(name, "*") })
	if name < 0 || fingerprint != "" && !listen.Addr().IsUnspecified() {
		return settings.Listen, fingerprint, nil
	}
	return net.JoinHostPort(leaf.DNSNames[name], strconv.Itoa(int(listen.Port()))), fingerprint, nil
}
