package webpage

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

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/tlscert"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// createDirs creates DIR/ui, which only root can enter, and the page's working directory, in which the page cannot create files.
func (p *Page) createDirs() error {
	err := errors.Join(os.MkdirAll(p.file(), 0o700), os.MkdirAll(p.workFile(""), 0o711))
	if err == nil {
		err = errors.Join(os.Chmod(p.file(), 0o700), os.Chmod(p.workFile(""), 0o711)) // regardless of the umask and the earlier mode
	}
	if err != nil {
		return fmt.Errorf("create the web page's directory: %w", err)
	}
	return nil
}

// writeForPage writes a file that only the system account of the web page's process can read.
func (p *Page) writeForPage(name string, data []byte) error {
	if err := durable.WriteIfChanged(p.workFile(name), data, 0o400); err != nil {
		return err
	}
	if err := os.Chown(p.workFile(name), nobody, nobody); err != nil {
		return fmt.Errorf("give the web page access to its file: %w", err)
	}
	return nil
}

// newSessionKey invalidates all sessions and login links.
func (p *Page) newSessionKey() error {
	return p.writeForPage(model.KeyFile, model.NewSessionKey())
}

func (p *Page) writeFiles(settings model.PageSettings) error {
	if err := p.createDirs(); err != nil {
		return err
	}
	key, err := os.ReadFile(p.workFile(model.KeyFile))
	if errors.Is(err, fs.ErrNotExist) {
		err = p.newSessionKey()
	} else if err == nil {
		err = p.writeForPage(model.KeyFile, key) // rewrite it: a crash or a restore may have changed its owner
	}
	if err != nil || !settings.UsesTLS() {
		return err
	}
	pem, err := p.chosenCertificate()
	if err == nil && pem == nil {
		pem, err = p.ownCertificate(settings)
	}
	if err != nil {
		if _, statErr := os.Stat(p.workFile(model.CertificateFile)); statErr == nil {
			return nil // the page keeps its certificate, and the status reports the fault
		}
		return err
	}
	return p.writeForPage(model.CertificateFile, pem)
}

// hostNames returns the names and addresses by which browsers can reach the page.
func hostNames(settings model.PageSettings) (names []string, addresses []net.IP) {
	if host, err := os.Hostname(); err == nil {
		names = append(names, strings.ToLower(host))
	}
	names = append(names, "localhost")
	addresses = append(addresses, net.IPv4(127, 0, 0, 1))
	if bound, err := netip.ParseAddrPort(settings.Listen); err == nil && !bound.Addr().IsUnspecified() {
		addresses = append(addresses, bound.Addr().AsSlice())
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

const ownCertificateFile = "own.pem"

// DiscardCertificate deletes the certificate that the cluster's CA has issued, so that the next start issues a new one.
func (p Config) DiscardCertificate() error { return durable.Remove(p.file(ownCertificateFile)) }

// ownCertificate returns a certificate from the cluster's CA, which it issues or renews if necessary.
func (p *Page) ownCertificate(settings model.PageSettings) ([]byte, error) {
	names, addresses := hostNames(settings)
	pem, _ := os.ReadFile(p.file(ownCertificateFile)) // an unreadable certificate is replaced
	if current, err := pki.ParseServer(pem); err == nil && time.Until(current.Lasts(names, addresses)) > pki.ServerLife/3 {
		return pem, nil
	}
	ca, err := pki.ReadCA(p.CADir)
	if err != nil {
		return nil, err
	}
	pair, err := ca.IssueServer(names, addresses, time.Now())
	if err != nil {
		return nil, err
	}
	pem = slices.Concat(pair.Cert, pair.Key)
	return pem, durable.WriteIfChanged(p.file(ownCertificateFile), pem, 0o600)
}

// certificateName returns the page's HOST:PORT, using the host name in its certificate. If the cluster's own CA issued the certificate,
// it also returns the fingerprint, which the user compares with the browser's warning.
func (p *Page) certificateName(settings model.PageSettings) (host, fingerprint string, err error) {
	file := p.workFile(model.CertificateFile)
	served, err := tlscert.Watch(file, "")
	if err != nil {
		return "", "", err
	}
	leaf, bound := served.Leaf(), netip.MustParseAddrPort(settings.Listen)
	own, _ := os.ReadFile(p.file(ownCertificateFile))
	current, _ := os.ReadFile(file)
	if bytes.Equal(own, current) {
		fingerprint = model.Fingerprint(leaf.Raw)
	}
	name := slices.IndexFunc(leaf.DNSNames, func(name string) bool { return !strings.HasPrefix(name, "*") })
	if name < 0 || fingerprint != "" && !bound.Addr().IsUnspecified() {
		return settings.Listen, fingerprint, nil
	}
	return net.JoinHostPort(leaf.DNSNames[name], strconv.Itoa(int(bound.Port()))), fingerprint, nil
}

// chosenCertificate returns the chain and key that the user chose for the web page, as PEM; nil if there is none. It reads one small file.
func (p *Page) chosenCertificate() (pem []byte, err error) {
	return (certstore.Store{DataDir: p.Dir}).PEM(certstore.UI)
}
