package s3

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// issueAsCertbot writes a certificate with a life of 90 days and its key to new files, and points the links in dir at them.
func issueAsCertbot(t *testing.T, dir, name string, left time.Duration) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	end := time.Now().Add(left)
	template := &x509.Certificate{DNSNames: []string{name}, NotBefore: end.AddDate(0, 0, -90), NotAfter: end}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	must(t, err)
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	for file, block := range map[string]*pem.Block{
		"fullchain.pem": {Type: "CERTIFICATE", Bytes: der}, "privkey.pem": {Type: "PRIVATE KEY", Bytes: secret},
	} {
		archived := filepath.Join(t.TempDir(), file)
		must(t, os.WriteFile(archived, pem.EncodeToMemory(block), 0o600))
		must(t, os.Symlink(archived, filepath.Join(dir, "new")))
		must(t, os.Rename(filepath.Join(dir, "new"), filepath.Join(dir, file)))
	}
}

// testRenewedCertificate renews the gateway's files, and runs no command that would load them.
func testRenewedCertificate(t *testing.T, b *bed) {
	const code = "HF-CERTIFICATE-EXPIRES"
	live, before := t.TempDir(), b.status(t).URL
	address, err := url.Parse(before)
	must(t, err)
	serves := func(name string) (bool, string) {
		conn, err := tls.Dial("tcp", address.Host, &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			return false, err.Error()
		}
		defer conn.Close()
		names := conn.ConnectionState().PeerCertificates[0].DNSNames
		return names[0] == name, fmt.Sprint(names)
	}
	issueAsCertbot(t, live, "old.example.org", 24*time.Hour)
	b.must(t, "ui", "certificate", "--for", "s3", "--cert", live+"/fullchain.pem", "--key", live+"/privkey.pem")
	if ok, got := serves("old.example.org"); !ok {
		t.Errorf("after the command, the gateway serves %s", got)
	}
	if out, _ := b.run("status"); !strings.Contains(out, code) {
		t.Errorf("one day before the expiry:\n%s", out)
	}
	issueAsCertbot(t, live, "new.example.org", 89*24*time.Hour)
	eventually(t, "the renewed certificate", func() (bool, string) { return serves("new.example.org") })
	eventually(t, "the bucket commands to trust it", func() (bool, string) {
		out, err := b.run("bucket", "list")
		return err == nil, out
	})
	if out, _ := b.run("status"); strings.Contains(out, code) || !strings.Contains(out, "https://new.example.org:") {
		t.Errorf("after the renewal:\n%s", out)
	}
	b.must(t, "ui", "certificate", "--for", "s3", "--remove")
	if now := b.status(t).URL; now != before {
		t.Errorf("the gateway was at %s, and is at %s", before, now)
	}
}
