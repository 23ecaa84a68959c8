package standalone

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/certstore"
	"github.com/holdfast-storage/holdfast/pkg/internal/tlscert/tlscerttest"
	"github.com/holdfast-storage/holdfast/pkg/objectstore"
	"github.com/holdfast-storage/holdfast/pkg/obs/codes"
)

func writeCertificate(t *testing.T, file string, left time.Duration) (cert, both []byte) {
	t.Helper()
	cert, key := tlscerttest.SelfSigned(t, "nas.example.org", -90*24*time.Hour, left)
	if err := os.WriteFile(file, slices.Concat(cert, key), 0o600); err != nil {
		t.Fatal(err)
	}
	return cert, slices.Concat(cert, key)
}

func TestThePageGetsTheUsersCertificateAndItsExpiryIsReported(t *testing.T) {
	s, file := &Supervisor{dir: t.TempDir(), state: &State{}}, filepath.Join(t.TempDir(), "tls.pem")
	if text, err := s.uiCertificate(); text != nil || err != nil || s.certificateChecks(time.Now()) != nil {
		t.Fatalf("without a certificate: %d bytes, %v", len(text), err)
	}
	_, want := writeCertificate(t, file, time.Hour)
	if err := s.certificates().Use([]certstore.Service{certstore.UI}, certstore.Source{CertFile: file}, time.Now()); err != nil {
		t.Fatal(err)
	}
	if text, err := s.uiCertificate(); string(text) != string(want) || err != nil {
		t.Errorf("got %d bytes, want %d: %v", len(text), len(want), err)
	}
	checks := s.certificateChecks(time.Now())
	if len(checks) != 1 || checks[0].Code != string(codes.CertificateExpires) || !strings.Contains(checks[0].Action, file) {
		t.Errorf("%+v", checks)
	}
}

func TestOnlyAUsableNewCertificateRestartsTheGateway(t *testing.T) {
	s, g := &Supervisor{dir: t.TempDir()}, GatewayState{Certificate: filepath.Join(t.TempDir(), "tls.pem")}
	cert, _ := writeCertificate(t, g.Certificate, time.Hour)
	if err := errors.Join(os.Mkdir(filepath.Join(s.dir, "keys"), 0o700), objectstore.Access{CA: cert}.Save(s.dir)); err != nil {
		t.Fatal(err)
	}
	if s.hasNewCertificate(g) {
		t.Error("the unchanged file is new")
	}
	for left, want := range map[time.Duration]bool{-time.Hour: false, time.Hour: true} {
		if writeCertificate(t, g.Certificate, left); s.hasNewCertificate(g) != want {
			t.Errorf("with %s left, want %v", left, want)
		}
	}
}
