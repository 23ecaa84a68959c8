package standalone

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/objectstore"
	"github.com/holdfast-storage/holdfast/pkg/preflight"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/unixhttp"
)

// GatewayState is the configuration of the S3 gateway. It is created when the user first requests a gateway.
type GatewayState struct {
	Off    bool   `json:"off,omitempty"`
	Listen string `json:"listen"`
	// Certificate is the user's PEM file with a certificate and key, and Name is the certificate's host name. If the user supplies no
	// certificate and other machines can reach the gateway, the cluster's CA issues one.
	Certificate string `json:"certificate,omitempty"`
	Name        string `json:"name,omitempty"`
}

// adjustGateway applies the requested settings.
func (s *State) adjustGateway(want localapi.Gateway) error {
	if want == (localapi.Gateway{}) {
		return nil
	}
	now := GatewayState{}
	if s.S3 != nil {
		now = *s.S3
	}
	now.Off = want.Off
	if want.Listen != "" {
		host, port, err := net.SplitHostPort(want.Listen)
		if n, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil || n == 0 || net.ParseIP(host) == nil {
			return fault.New(fault.Invalid, "invalid --s3-listen %s: expected IP:PORT, such as 0.0.0.0:7480", want.Listen)
		}
		if err := checkPort(host, 0); err != nil {
			return fmt.Errorf("--s3-listen: %w", err)
		}
		now.Listen = want.Listen
	}
	switch want.Certificate {
	case "":
	case localapi.NoCertificate:
		now.Certificate, now.Name = "", ""
	default:
		if !filepath.IsAbs(want.Certificate) {
			return fault.New(fault.Invalid, "invalid --s3-certificate %s: it must be an absolute path", want.Certificate)
		}
		server, err := certs.ReadServer(want.Certificate)
		if err != nil {
			return fmt.Errorf("--s3-certificate: %w", err)
		}
		name, err := server.Name(time.Now())
		if err != nil {
			return fmt.Errorf("--s3-certificate %s: %w", want.Certificate, err)
		}
		now.Certificate, now.Name = want.Certificate, name
	}
	if now.Listen == "" {
		port, err := s.gatewayPort()
		if err != nil {
			return err
		}
		now.Listen = net.JoinHostPort(DefaultAddress, strconv.Itoa(port))
	}
	s.S3 = &now
	return nil
}

// gatewayPort takes a free port at the top of the cluster's port range.
func (s *State) gatewayPort() (int, error) {
	for port := s.PortHigh; port > s.PortHigh-portBlock/4; port-- {
		if err := checkPort(DefaultAddress, port); err == nil {
			s.PortHigh = port - 1
			return port, nil
		} else if !errors.Is(err, fault.Busy) {
			return 0, err
		}
	}
	return 0, fault.New(fault.Exhausted, "no port near %d is free for S3: choose one with --s3-listen 127.0.0.1:PORT", s.PortHigh)
}

// ownCertificate reports whether the cluster's CA issues the gateway's certificate.
func (g GatewayState) ownCertificate() bool {
	return g.Certificate == "" && !unixhttp.IsLocal(g.Listen)
}

// local returns the address at which this machine reaches the gateway.
func (g GatewayState) local() string {
	host, port, _ := net.SplitHostPort(g.Listen)
	if net.ParseIP(host).IsUnspecified() {
		host = DefaultAddress
	}
	return net.JoinHostPort(host, port)
}

// endpoint returns the gateway's URL. If the user supplied a certificate, the URL uses that certificate's host name.
func (g GatewayState) endpoint() string {
	switch {
	case g.Name != "":
		return "https://" + net.JoinHostPort(g.Name, strconv.Itoa(g.port()))
	case g.ownCertificate():
		return "https://" + g.local()
	}
	return "http://" + g.local()
}

func (g GatewayState) port() int {
	_, port, _ := net.SplitHostPort(g.Listen)
	n, _ := strconv.Atoi(port) // adjustGateway has validated it
	return n
}

// checkPort fails if the gateway's port is in use. The error names the process that uses the port.
func (g GatewayState) checkPort() error {
	host, _, _ := net.SplitHostPort(g.Listen)
	if err := checkPort(host, g.port()); err != nil {
		return fmt.Errorf("the S3 gateway: %w; choose another address with --s3-listen IP:PORT", err)
	}
	return nil
}

// handleGateway starts, changes or stops the gateway of a running cluster. The change continues if the client disconnects.
func (s *Supervisor) handleGateway(w http.ResponseWriter, r *http.Request) {
	var want localapi.Gateway
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<16)).Decode(&want); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), 2*gatewayTimeout)
	defer cancel()
	if err := s.changeGateway(ctx, want); err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
	}
}

// changeGateway applies the user's settings. If the gateway does not start with them, the previous settings are restored.
func (s *Supervisor) changeGateway(ctx context.Context, want localapi.Gateway) error {
	if want.On {
		if err := preflight.CheckGateway(); err != nil {
			return err
		}
	}
	s.gatewayMu.Lock()
	defer s.gatewayMu.Unlock()
	if !s.isUp() {
		return fault.New(fault.Unavailable, "the cluster is not up yet: `holdfast up` shows its progress")
	}
	before, err := s.saveGateway(func(state *State) error { return state.adjustGateway(want) })
	if err != nil {
		return err
	}
	err = s.stopChild(ctx, gatewayRef().Name()) // the gateway reads its settings and files only at startup
	if err == nil {
		err = s.reconcileGateway(ctx)
	}
	if err == nil {
		return nil
	}
	_, back := s.saveGateway(func(state *State) error {
		state.S3 = before
		return nil
	})
	return errors.Join(err, back, s.stopChild(ctx, gatewayRef().Name())) // retryGateway restarts it with the old settings
}

// saveGateway saves the gateway's new settings and returns the previous ones.
func (s *Supervisor) saveGateway(change func(*State) error) (before *GatewayState, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before, high := s.state.S3, s.state.PortHigh
	err = change(s.state)
	if err == nil {
		err = s.state.save(s.dir)
	}
	if err != nil {
		s.state.S3, s.state.PortHigh = before, high
	}
	s.listCluster()
	return before, err
}

// gatewayAdministrator returns the admin user's key, which radosgw-admin creates.
func (s *Supervisor) gatewayAdministrator(ctx context.Context) (objectstore.Key, error) {
	if known, err := objectstore.Load(s.dir); err == nil {
		return known.Key, nil
	}
	return s.storeTool().MakeAdministrator(ctx)
}
