package gateway

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// certify issues a certificate from the cluster's CA if the gateway's current certificate expires soon or lacks a name. It reports
// whether it issued one.
func (g *Gateway) certify(settings Settings, names []string, addresses []net.IP) (renewed bool, err error) {
	now := time.Now()
	if !settings.ownCertificate() {
		return false, nil
	}
	server, _ := pki.ReadServer(certificateFile(g.dir())) // an unreadable certificate is replaced
	if server.Lasts(names, addresses).Sub(now) > pki.ServerLife/3 {
		return false, nil
	}
	ca, err := pki.ReadCA(g.CADir)
	if err != nil {
		return false, err
	}
	if names, addresses, err = hostNames(settings.Listen); err != nil {
		return false, err
	}
	pair, err := ca.IssueServer(names, addresses, now)
	if err != nil {
		return false, err
	}
	if err := os.MkdirAll(Dir(g.dir()), 0o755); err != nil { // clients read the CA's certificate from this directory
		return false, fmt.Errorf("make directory: %w", err)
	}
	if err := durable.WriteIfChanged(caFile(g.dir()), ca.Cert, 0o644); err != nil {
		return false, err
	}
	return true, durable.WriteIfChanged(certificateFile(g.dir()), append(pair.Cert, pair.Key...), 0o600)
}

// DiscardCertificate deletes the certificate that the cluster's CA has issued, so that the next start issues a new one.
func DiscardCertificate(dataDir string) error { return durable.Remove(certificateFile(dataDir)) }

// hostNames returns the names and addresses that clients may use for a listener.
func hostNames(address string) ([]string, []net.IP, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, nil, fault.New(fault.Invalid, "%s is not an address: %w", address, err)
	}
	names := []string{"localhost"}
	if name, err := os.Hostname(); err == nil && name != "localhost" {
		names = append(names, name)
	}
	ip := net.ParseIP(host)
	if !ip.IsUnspecified() {
		return names, []net.IP{ip}, nil
	}
	all, err := net.InterfaceAddrs()
	if err != nil {
		return nil, nil, fmt.Errorf("list this machine's addresses: %w", err)
	}
	var addresses []net.IP
	for _, a := range all {
		if n, ok := a.(*net.IPNet); ok && !n.IP.IsLinkLocalUnicast() {
			addresses = append(addresses, n.IP)
		}
	}
	return names, addresses, nil
}

// Renew renews the gateway's certificate before it expires, and restarts the gateway.
func (g *Gateway) Renew(ctx context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	settings := g.enabled()
	if settings == nil {
		return nil
	}
	renewed, err := g.certify(*settings, nil, nil) // the next `up` adds any new addresses of the machine
	if err != nil || !renewed {
		return err
	}
	return errors.Join(g.stop(ctx), g.reconcile(ctx))
}

// FollowCertificate restarts the gateway if its file has a new certificate. The radosgw of Ceph 16, 18 and 20 cannot reload one:
// the frontend option ssl_reload is newer than 20.2.4.
func (g *Gateway) FollowCertificate(ctx context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	settings := g.enabled()
	if settings == nil || !g.cluster.IsUp() || !g.hasNewCertificate(*settings) {
		return nil
	}
	g.Log.Info("restarting the S3 gateway for a new certificate", logging.KeyPath, settings.Certificate)
	want := supervisorapi.Gateway{Certificate: settings.Certificate} // the certificate's host name may have changed
	if _, err := g.store.Change(want); err != nil {
		return err
	}
	return g.reconcile(ctx)
}

// hasNewCertificate reports whether the gateway's file has a usable certificate that differs from the one that the gateway last served.
// await records the served certificate, so a renewal is also noticed if it happened while no supervisor ran.
func (g *Gateway) hasNewCertificate(settings Settings) bool {
	if settings.Certificate == "" {
		return false
	}
	server, err := pki.ReadServer(settings.Certificate)
	access, unknown := s3.Load(g.dir())
	if errors.Join(err, unknown) != nil || bytes.Equal(server.Chain, access.CA) {
		return false
	}
	_, err = (certstore.Store{DataDir: g.dir()}).Load(certstore.S3, certstore.Source{CertFile: settings.Certificate}, time.Now())
	return err == nil // certificateChecks reports the error
}
