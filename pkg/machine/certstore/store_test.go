package certstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki/pkitest"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const day = 24 * time.Hour

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func (s Store) reportAt(service Service, now time.Time) Report {
	return s.Report(service, now, func(words ...string) string { return strings.Join(words, " ") })
}

func (s Store) pointGatewayAt(t *testing.T, file string) {
	t.Helper()
	must(t, os.WriteFile(config.StateFile(s.DataDir), fmt.Appendf(nil, `{"s3": {"certificate": %q}}`, file), 0o600))
}

func wantProblem(t *testing.T, r Report, problem, action string) {
	t.Helper()
	if !strings.Contains(r.Problem, problem) || !strings.Contains(r.Action, action) || problem == "" && r.Problem != "" {
		t.Fatalf("problem %q, action %q; want %q and %q", r.Problem, r.Action, problem, action)
	}
}

func wantPrivate(t *testing.T, s Store) {
	t.Helper()
	must(t, filepath.Walk(s.path(), func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode()&0o077 != 0 {
			t.Errorf("%s has mode %s", path, info.Mode())
		}
		return err
	}))
}

func writeFiles(t *testing.T, name string, until time.Duration) Source {
	t.Helper()
	cert, key := pkitest.SelfSigned(t, name, -day, until)
	source := Source{CertFile: filepath.Join(t.TempDir(), "fullchain.pem"), KeyFile: filepath.Join(t.TempDir(), "privkey.pem")}
	must(t, os.WriteFile(source.CertFile, cert, 0o600), os.WriteFile(source.KeyFile, key, 0o600))
	return source
}

func TestCertbotsFilesAreFollowedAndAHalfRenewalKeepsTheCopy(t *testing.T) {
	s, now, live := Store{t.TempDir()}, time.Now(), t.TempDir()
	link := func(target, name string) string {
		path := filepath.Join(live, name)
		must(t, removeFiles(path), os.Symlink(target, path))
		return path
	}
	first, second := writeFiles(t, "first.example.org", 89*day), writeFiles(t, "second.example.org", 89*day)
	must(t, s.Use([]Service{UI}, Source{CertFile: link(first.CertFile, "chain"), KeyFile: link(first.KeyFile, "key")}, now))
	wantPrivate(t, s)
	wantProblem(t, s.reportAt(UI, now.Add(70*day)), "", "") // certbot still has time
	wantProblem(t, s.reportAt(UI, now.Add(76*day)), "expires on", "certbot renew")
	wantProblem(t, s.reportAt(UI, now.Add(90*day)), "expired on", "certbot renew")

	link(second.CertFile, "chain")
	if err := s.Follow(UI, now); !errors.Is(err, fault.Invalid) {
		t.Fatal(err)
	}
	wantProblem(t, s.reportAt(UI, now), "(first.example.org) expires on", "repair")
	link(second.KeyFile, "key")
	must(t, s.Follow(UI, now))
	if r := s.reportAt(UI, now); r.Names[0] != "second.example.org" || r.Problem != "" {
		t.Fatalf("%+v", r)
	}

	must(t, s.Remove([]Service{UI}), s.Follow(UI, now))
	_, kept := os.Stat(second.KeyFile)
	if text, err := s.PEM(UI); text != nil || err != nil || kept != nil || s.reportAt(UI, now).Renewal != RenewalDefault {
		t.Fatalf("after Remove: %d bytes, %v, %v", len(text), err, kept)
	}
}

func TestACertificateThatIsNotServedIsReported(t *testing.T) {
	s := Store{DataDir: t.TempDir()}
	settings := model.PageSettingsFile(s.DataDir)
	must(t, os.Mkdir(filepath.Dir(settings), 0o700), s.Use([]Service{UI}, writeFiles(t, "nas.example", 90*day), time.Now()))
	for stored, want := range map[string]string{
		`{}`: "is off", `{"on": true, "listen": "127.0.0.1:8470"}`: "loopback", `{"on": true, "listen": "0.0.0.0:8470"}`: "",
	} {
		must(t, os.WriteFile(settings, []byte(stored), 0o600))
		if r := s.reportAt(UI, time.Now()); !strings.Contains(r.NotServed, want) || (r.NotServed == "") != (want == "") || r.Problem != "" {
			t.Errorf("%s: %+v", stored, r)
		}
	}
}

func TestAnUnusableCertificateChangesNothing(t *testing.T) {
	s, good := Store{t.TempDir()}, writeFiles(t, "a.example.org", day)
	for want, source := range map[string]Source{
		"expired on":      writeFiles(t, "a.example.org", -time.Hour),
		"does not match":  {CertFile: good.CertFile, KeyFile: writeFiles(t, "a.example.org", day).KeyFile},
		"unencrypted key": {CertFile: good.CertFile},
		"no such file":    {CertFile: good.CertFile + "x"},
		"regular file":    {CertFile: s.DataDir},
	} {
		if err := s.Use(Services(), source, time.Now()); err == nil || !strings.Contains(err.Error(), want) || s.Exists() {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

func TestAUsersDirectoryOfTheSameNameIsNotTakenOver(t *testing.T) {
	s := Store{t.TempDir()}
	must(t, os.MkdirAll(s.path("mine"), 0o755))
	if err := s.Use(Services(), writeFiles(t, "a.example.org", day), time.Now()); !errors.Is(err, fault.Exists) || s.Exists() {
		t.Fatal(err)
	}
}

func TestTheGatewaysSettingsDecideWhichCertificateCounts(t *testing.T) {
	s, now, own := Store{t.TempDir()}, time.Now(), filepath.Join(t.TempDir(), "tls.pem")
	cert, key := pkitest.SelfSigned(t, "own.example.org", -day, day)
	must(t, s.Use([]Service{S3}, writeFiles(t, "stored.example.org", day), now), os.WriteFile(own, slices.Concat(cert, key), 0o600))
	for file, want := range map[string]string{s.CopyFile(S3): "stored.example.org 127.0.0.1", own: "own.example.org 127.0.0.1", "": ""} {
		s.pointGatewayAt(t, file)
		if r := s.reportAt(S3, now); strings.Join(r.Names, " ") != want || r.Problem != "" {
			t.Errorf("with %q: %+v", file, r)
		}
	}
}
