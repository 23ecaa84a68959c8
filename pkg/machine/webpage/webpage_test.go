package webpage

import (
	"bytes"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki/pkitest"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func TestThePageGetsTheUsersCertificate(t *testing.T) {
	p, file := New(Config{Dir: t.TempDir()}, nil, nil), filepath.Join(t.TempDir(), "tls.pem")
	if text, err := p.chosenCertificate(); text != nil || err != nil {
		t.Fatalf("without a certificate: %d bytes, %v", len(text), err)
	}
	cert, key := pkitest.SelfSigned(t, "nas.example.org", -time.Hour, time.Hour)
	err := errors.Join(os.WriteFile(file, slices.Concat(cert, key), 0o600),
		certstore.Store{DataDir: p.Dir}.Use([]certstore.Service{certstore.UI}, certstore.Source{CertFile: file}, time.Now()))
	if text, read := p.chosenCertificate(); errors.Join(err, read) != nil || !bytes.Equal(text, slices.Concat(cert, key)) {
		t.Errorf("got %d bytes: %v, %v", len(text), err, read)
	}
}

func TestThePageKeepsItsOwnPortAndRefusesThatOfAnotherProgram(t *testing.T) {
	other, err := net.Listen("tcp", loopback+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	used := other.Addr().String()
	if _, err := changedSettings(model.PageSettings{}, model.SettingsChange{Listen: &used}); !errors.Is(err, fault.Busy) {
		t.Errorf("a new page: %v", err)
	}
	if got, err := changedSettings(model.PageSettings{On: true, Listen: used}, model.SettingsChange{}); err != nil ||
		got.Listen != used {
		t.Errorf("a running page: %+v, %v", got, err)
	}
	if _, err := changedSettings(model.PageSettings{}, model.SettingsChange{Listen: new("nas:80")}); !errors.Is(err, fault.Invalid) {
		t.Errorf("a host name: %v", err)
	}
}
