// Package certstore keeps the certificates that the user chose for one machine's web page and S3 gateway, in DIR/certificates. The CLI
// and the supervisor share it through file locks. Each service reads a copy of its certificate, which is replaced only by a usable one.
//
//	ui.json, s3.json   where the service's certificate comes from
//	ui.pem, s3.pem     the copy: chain and key
//	acme/NAME/         the account's key, an open order, the settings and the newest certificate; both services may use it
package certstore

import (
	"bytes"
	"crypto/rsa"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/tlscert"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// DirName is the store's name in the data directory.
const DirName = "certificates"

// Service names a service that uses a certificate.
type Service string

// The services.
const (
	UI Service = "ui"
	S3 Service = "s3"
)

// Both stands for all services on a command line.
const Both = "both"

// Services returns all services.
func Services() []Service { return []Service{UI, S3} }

// Title returns the service's name as it is written in messages.
func (s Service) Title() string {
	if s == S3 {
		return "the S3 gateway"
	}
	return "the web page"
}

// Source is the origin of a certificate: the user's files, or a name that is ordered by ACME. The zero value means none.
type Source struct {
	CertFile string `json:"cert_file,omitempty"`
	KeyFile  string `json:"key_file,omitempty"`
	Name     string `json:"acme_name,omitempty"`
}

// Store is the store of one cluster.
type Store struct{ DataDir string }

func (s Store) path(parts ...string) string {
	return filepath.Join(append([]string{s.DataDir, DirName}, parts...)...)
}

func (s Store) sourceFile(service Service) string { return s.path(string(service) + ".json") }

// CopyFile returns the path of the chain and key that a service reads.
func (s Store) CopyFile(service Service) string { return s.path(string(service) + ".pem") }

// Exists reports whether Holdfast has created the store. Checking for the directory is not enough, because a user might have created it.
func (s Store) Exists() bool {
	_, err := os.Stat(s.path(lockName))
	return err == nil
}

// PEM returns a service's copy, or nil if it has none.
func (s Store) PEM(service Service) ([]byte, error) {
	text, err := os.ReadFile(s.CopyFile(service))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the certificate of %s: %w", service.Title(), err)
	}
	return text, nil
}

// Gateway is the part of cluster.json that decides which file the S3 gateway serves.
type Gateway struct {
	Off         bool   `json:"off"`
	Certificate string `json:"certificate"`
}

// Gateway returns the gateway's settings. A gateway that was never enabled is off.
func (s Store) Gateway() (Gateway, error) {
	var state struct {
		S3 *Gateway `json:"s3"`
	}
	if err := readJSON(config.StateFile(s.DataDir), &state); err != nil || state.S3 == nil {
		return Gateway{Off: true}, err
	}
	return *state.S3, nil
}

// source returns a service's source, and the file that the service reads. After `holdfast up --s3-certificate`, the gateway reads the
// user's file directly, and s3.json has no effect.
func (s Store) source(service Service) (source Source, served string, err error) {
	if service == S3 {
		if g, err := s.Gateway(); err != nil || g.Certificate != s.CopyFile(S3) {
			return Source{CertFile: g.Certificate}, g.Certificate, err
		}
	}
	err = readJSON(s.sourceFile(service), &source)
	return source, s.CopyFile(service), err
}

// Load reads a source's certificate, and checks that the service and its clients can use it.
func (s Store) Load(service Service, source Source, now time.Time) (*tlscert.Pair, error) {
	if source.Name != "" {
		source.CertFile = s.acmePath(source.Name, issuedName)
	}
	pair, err := tlscert.Read(source.CertFile, source.KeyFile)
	if err != nil {
		return nil, err
	}
	if key, ok := pair.PrivateKey.(*rsa.PrivateKey); ok && key.N.BitLen() < 2048 { // OpenSSL would reject it, so the gateway could not start
		return nil, fault.New(fault.Invalid, "the RSA key of %s has %d bits: use at least 2048", source.CertFile, key.N.BitLen())
	}
	switch {
	case now.After(pair.Leaf.NotAfter):
		return nil, fault.New(fault.Invalid, "%s %s: renew it", source.CertFile, tlscert.DescribeExpiry(pair.Leaf, now))
	case now.Add(clockSkew).Before(pair.Leaf.NotBefore):
		return nil, fault.New(fault.Invalid, "%s is not valid before %s: check this machine's clock",
			source.CertFile, pair.Leaf.NotBefore.Format(time.RFC3339))
	case len(namesOf(pair.Leaf)) == 0:
		return nil, fault.New(fault.Invalid, "%s has no subject alternative name, so clients would reject it: use another certificate",
			source.CertFile)
	case service == S3:
		return pair, checkForGateway(pair, now)
	}
	return pair, nil
}

// clockSkew is how far a CA's clock may be ahead of this machine's.
const clockSkew = time.Minute

func checkForGateway(pair *tlscert.Pair, now time.Time) error {
	text, err := pair.PEM()
	if err != nil {
		return err
	}
	server, err := pki.ParseServer(text)
	if err == nil {
		_, err = server.Name(now)
	}
	return err
}

// Use sets the certificate source of the given services. If the certificate is unusable for one of them, nothing changes. For S3, the
// caller must then make the gateway read CopyFile.
func (s Store) Use(services []Service, source Source, now time.Time) error {
	for _, service := range services {
		if _, err := s.Load(service, source, now); err != nil {
			return err
		}
	}
	lock, err := s.lock(true)
	if err != nil {
		return err
	}
	defer lock.Close()
	for _, service := range services { // write the source first, because Follow repairs a missing copy
		if err := writeJSON(s.sourceFile(service), source); err != nil {
			return err
		}
		if err := s.updateCopy(service, source, now); err != nil {
			return err
		}
	}
	return s.prune(false)
}

// Remove resets the given services to their default certificate. It also deletes open orders, and the ACME keys that no service needs.
func (s Store) Remove(services []Service) error {
	if !s.Exists() {
		return nil
	}
	lock, err := s.lock(true)
	if err != nil {
		return err
	}
	defer lock.Close()
	for _, service := range services {
		if err := removeFiles(s.CopyFile(service), s.sourceFile(service)); err != nil {
			return err
		}
	}
	return errors.Join(s.prune(true), durable.SyncDir(s.path()))
}

// Follow updates a service's copy from its source. If that fails, the copy remains, and Report shows the reason.
func (s Store) Follow(service Service, now time.Time) error {
	if !s.Exists() {
		return nil
	}
	lock, err := s.lock(true)
	if err != nil {
		return err
	}
	defer lock.Close()
	source, served, err := s.source(service)
	if err != nil || source == (Source{}) || served != s.CopyFile(service) {
		return err
	}
	return s.updateCopy(service, source, now)
}

func (s Store) updateCopy(service Service, source Source, now time.Time) error {
	pair, err := s.Load(service, source, now)
	if err != nil {
		return err
	}
	text, err := pair.PEM()
	if old, _ := s.PEM(service); err != nil || bytes.Equal(old, text) { // an unreadable copy is replaced
		return err
	}
	return durable.WriteFile(s.CopyFile(service), text, 0o600)
}
