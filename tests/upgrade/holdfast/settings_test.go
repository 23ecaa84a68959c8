package holdfast

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/port"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/fields"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

func TestNotificationTargetsOfTheReleasedVersionAreKept(t *testing.T) {
	tier.Long(t)
	var received atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/secret-path" && r.Header.Get("Authorization") == "Bearer secret-token" {
			received.Add(1)
		}
	}))
	defer server.Close()
	secrets := t.TempDir()
	address, token := filepath.Join(secrets, "url"), filepath.Join(secrets, "token")
	if err := errors.Join(os.WriteFile(address, []byte(server.URL+"/secret-path\n"), 0o600),
		os.WriteFile(token, []byte("secret-token\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, released.Third)
	c.up(c.released, "--osds", "1", "--osd-size", "1GiB", "--no-csi")
	c.holdfast(c.released, "notify", "add", "hook", "--type", "json", "--url-file", address, "--token-file", token, "--delay", "50m")
	c.holdfast(c.released, "notify", "add", "admins", "--type", "mail", "--server", port.Free(t), "--from", "nas@example.org",
		"--to", "me@example.org", "--username", "nas", "--password-file", token, "--delay", "1h")
	before := c.holdfast(c.released, "notify", "list", "-o", "json")
	c.holdfast(c.released, "down")
	if err := os.RemoveAll(secrets); err != nil {
		t.Fatal(err)
	}

	c.up(c.today)
	fields.Keep(t, "the list of targets", []byte(before), []byte(c.holdfast(c.today, "notify", "list", "-o", "json")))
	c.holdfast(c.today, "notify", "test", "hook")
	if got := received.Load(); got != 1 {
		t.Errorf("%d messages arrived with the stored URL and token", got)
	}
}

// The user's files are deleted before the upgrade, so the services must use the released version's copies. Certificates from an ACME CA are
// tested in pkg/machine/certstore.
func TestCertificatesOfTheReleasedVersionAreKept(t *testing.T) {
	tier.Long(t)
	const name = "nas.example.org"
	files := t.TempDir()
	cert, key := filepath.Join(files, "tls.crt"), filepath.Join(files, "tls.key")
	if out, err := exec.Command("openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-days", "90", "-subj", "/CN="+name,
		"-addext", "subjectAltName=DNS:"+name, "-out", cert, "-keyout", key).CombinedOutput(); err != nil {
		t.Fatalf("openssl: %v\n%s", err, out)
	}
	trusted := x509.NewCertPool()
	if pem, err := os.ReadFile(cert); !trusted.AppendCertsFromPEM(pem) {
		t.Fatalf("read the certificate: %v", err)
	}
	c, page := newCluster(t, released.Third), port.Free(t)
	c.up(c.released, "--osds", "1", "--osd-size", "2GiB", "--no-csi", "--s3")
	c.holdfast(c.released, "ui", "--listen", strings.Replace(page, "127.0.0.1", "0.0.0.0", 1)) // on loopback, the page does not use TLS
	c.holdfast(c.released, "ui", "certificate", "--cert", cert, "--key", key, "--for", "both")
	before := c.holdfast(c.released, "ui", "certificate", "-o", "json")
	c.holdfast(c.released, "down")
	if err := os.RemoveAll(files); err != nil {
		t.Fatal(err)
	}

	c.up(c.today)
	fields.Keep(t, "the certificates", []byte(before), []byte(c.holdfast(c.today, "ui", "certificate", "-o", "json")))
	gateway, err := url.Parse(read[statusapi.Status](c, c.today, "status").S3.URL)
	if err != nil {
		t.Fatal(err)
	}
	for _, address := range []string{page, "127.0.0.1:" + gateway.Port()} {
		c.until(c.today, address+" serves the certificate", func() bool {
			conn, err := (&tls.Dialer{Config: &tls.Config{ServerName: name, RootCAs: trusted}}).DialContext(t.Context(), "tcp", address)
			return err == nil && conn.Close() == nil
		})
	}
}
