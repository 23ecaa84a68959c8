package supervisor

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki/pkitest"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

func writeCertificate(t *testing.T, file string, left time.Duration) {
	t.Helper()
	cert, key := pkitest.SelfSigned(t, "nas.example.org", -90*24*time.Hour, left)
	if err := os.WriteFile(file, slices.Concat(cert, key), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestExpiryOfTheUsersCertificateIsReported(t *testing.T) {
	s, file := supervisorOf(t.TempDir(), &installation.State{}), filepath.Join(t.TempDir(), "tls.pem")
	if checks := s.certificateChecks(time.Now()); checks != nil {
		t.Fatalf("without a certificate: %v", checks)
	}
	writeCertificate(t, file, time.Hour)
	if err := s.in.Certificates().Use([]certstore.Service{certstore.UI}, certstore.Source{CertFile: file}, time.Now()); err != nil {
		t.Fatal(err)
	}
	checks := s.certificateChecks(time.Now())
	if len(checks) != 1 || checks[0].Code != string(codes.CertificateExpires) || !strings.Contains(checks[0].Action, file) {
		t.Errorf("%+v", checks)
	}
}
