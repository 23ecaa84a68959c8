package gateway

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki/pkitest"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

func writeCertificate(t *testing.T, file string, left time.Duration) (cert, both []byte) {
	t.Helper()
	cert, key := pkitest.SelfSigned(t, "nas.example.org", -90*24*time.Hour, left)
	if err := os.WriteFile(file, slices.Concat(cert, key), 0o600); err != nil {
		t.Fatal(err)
	}
	return cert, slices.Concat(cert, key)
}

func TestOnlyAUsableNewCertificateRestartsTheGateway(t *testing.T) {
	s := &Gateway{Config: Config{Ceph: config.Config{Paths: config.Paths{Dir: t.TempDir()}}}}
	g := Settings{Certificate: filepath.Join(t.TempDir(), "tls.pem")}
	cert, _ := writeCertificate(t, g.Certificate, time.Hour)
	if err := errors.Join(os.Mkdir(filepath.Join(s.dir(), "keys"), 0o700), s3.Access{CA: cert}.Save(s.dir())); err != nil {
		t.Fatal(err)
	}
	if s.hasNewCertificate(g) {
		t.Error("the unchanged file is new")
	}
	for left, want := range map[time.Duration]bool{-time.Hour: false, time.Hour: true} {
		writeCertificate(t, g.Certificate, left)
		if s.hasNewCertificate(g) != want {
			t.Errorf("with %s left, want %v", left, want)
		}
	}
}

// machine stores the settings in memory. Its cluster is up, but cannot be prepared.
type machine struct{ settings *Settings }

func (m *machine) Settings() *Settings { return m.settings }
func (*machine) IsUp() bool            { return true }

func (*machine) Prepare(context.Context) (storage.Secret, error) {
	return storage.Secret{}, fault.New(fault.Unavailable, "no monitor responds")
}

func (m *machine) Change(want supervisorapi.Gateway) (func() error, error) {
	before := m.settings
	now, err := before.With(want)
	if err == nil {
		m.settings = &now
	}
	return func() error { m.settings = before; return nil }, err
}

func TestAChangeThatFailsKeepsThePreviousSettings(t *testing.T) {
	before, paths, log := Settings{Listen: "127.0.0.1:7480"}, config.Paths{Dir: t.TempDir()}, slog.New(slog.DiscardHandler)
	if err := os.MkdirAll(paths.Run(), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, want := range []supervisorapi.Gateway{{Listen: "127.0.0.1:7481"}, {Listen: "nowhere"}, {Certificate: "relative.pem"}} {
		m := &machine{settings: new(before)}
		g := New(Config{Ceph: config.Config{Paths: paths}, Children: child.NewTable(paths, log), Log: log}, m, m)
		if err := g.change(t.Context(), want); err == nil || *m.settings != before || g.Status().URL != "http://"+before.Listen {
			t.Errorf("%+v: the settings are %+v, %v", want, *m.settings, err)
		}
	}
}

func (*machine) CountWrites(context.Context) (int64, error) { return 0, nil }
