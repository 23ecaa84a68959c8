package tlscert

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki/pkitest"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func wantServed(t *testing.T, w *Watcher, name, when string) {
	t.Helper()
	got, err := w.GetCertificate(nil)
	if err != nil || got.Leaf.DNSNames[0] != name || w.Leaf() != got.Leaf {
		t.Fatalf("%s: serves %v, %v; want %s", when, w.Leaf().DNSNames, err, name)
	}
}

func TestTheOldPairIsServedUntilTheNewOneIsUsable(t *testing.T) {
	certFile, keyFile := filepath.Join(t.TempDir(), "chain"), filepath.Join(t.TempDir(), "key")
	if _, err := Watch(certFile, keyFile); !errors.Is(err, fault.NotFound) {
		t.Fatalf("without files: %v", err)
	}
	cert, key := pkitest.SelfSigned(t, "old", -time.Hour, time.Hour)
	must(t, os.WriteFile(certFile, cert, 0o600), os.WriteFile(keyFile, key, 0o600))
	w, err := Watch(certFile, keyFile)
	must(t, err)
	expired, expiredKey := pkitest.SelfSigned(t, "expired", -time.Hour, -time.Minute)
	newCert, newKey := pkitest.SelfSigned(t, "new", -time.Hour, time.Hour)
	for when, files := range map[string][2][]byte{
		"mismatched": {newCert, key}, "empty": {}, "expired": {expired, expiredKey},
		"half a chain": {slices.Concat(newCert, cert[:100]), newKey},
	} {
		must(t, os.WriteFile(certFile, files[0], 0o600), os.WriteFile(keyFile, files[1], 0o600))
		wantServed(t, w, "old", when)
	}
	must(t, os.Remove(certFile))
	wantServed(t, w, "old", "missing")
	must(t, os.WriteFile(certFile, newCert, 0o600), os.WriteFile(keyFile, newKey, 0o600))
	wantServed(t, w, "new", "renewed")
}

func TestAChainInReverseOrderIsNamed(t *testing.T) {
	cert, key := pkitest.SelfSigned(t, "nas.example", -time.Hour, time.Hour)
	other, _ := pkitest.SelfSigned(t, "ca.example", -time.Hour, time.Hour)
	if _, err := Parse(slices.Concat(other, cert), key); err == nil || !strings.Contains(err.Error(), "wrong order") {
		t.Error(err)
	}
	if _, err := Parse(slices.Concat(other, other), key); err == nil || strings.Contains(err.Error(), "wrong order") {
		t.Error(err)
	}
}

func TestASwappedLinkIsFollowedAsInAMountedSecret(t *testing.T) {
	t.Chdir(t.TempDir())
	publish := func(name string) {
		cert, key := pkitest.SelfSigned(t, name, -time.Hour, time.Hour)
		must(t, os.Mkdir(name, 0o700), os.WriteFile(name+"/tls.pem", slices.Concat(key, cert), 0o600),
			os.Symlink(name, "..tmp"), os.Rename("..tmp", "..data"))
	}
	publish("old")
	must(t, os.Symlink("..data/tls.pem", "tls.pem"))
	w, err := Watch("tls.pem", "")
	must(t, err)
	publish("new")
	wantServed(t, w, "new", "swapped")
}

func FuzzParse(f *testing.F) {
	cert, key := pkitest.SelfSigned(f, "a", 0, time.Hour)
	f.Add(slices.Concat(cert, key))
	f.Add(cert[:80])
	f.Fuzz(func(t *testing.T, text []byte) {
		pair, err := Parse(text, text)
		if err != nil {
			return
		}
		again, err := pair.PEM()
		must(t, err)
		_, err = Parse(again, again)
		must(t, err)
	})
}
