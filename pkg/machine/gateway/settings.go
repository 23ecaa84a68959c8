package gateway

import (
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// Settings is the configuration of the gateway, as supervisor.GatewayState stores it.
type Settings struct {
	Off    bool
	Listen string
	// Certificate is the user's PEM file with a certificate and key, and Name is the certificate's host name.
	Certificate string
	Name        string
}

// Dir returns the gateway's directory below a data directory.
func Dir(dataDir string) string { return filepath.Join(dataDir, "s3") }

// caFile returns the path of the CA certificate that clients on other machines need in order to trust the gateway.
func caFile(dataDir string) string { return filepath.Join(Dir(dataDir), "ca.crt") }

func certificateFile(dataDir string) string { return filepath.Join(Dir(dataDir), "tls.pem") }

// Command returns the gateway's command. It includes everything that the gateway reads at startup, so that any change of settings changes
// the command line.
func Command(ceph config.Config, s Settings) command.Cmd {
	cmd, frontend := ceph.Command(Ref()), config.GatewayFrontend+"endpoint="+s.Listen
	if pem := s.pem(ceph.Paths.Dir); pem != "" {
		frontend = config.GatewayFrontend + "ssl_endpoint=" + s.Listen + " ssl_certificate=" + pem + " ssl_private_key=" + pem
	}
	cmd.Args = append(cmd.Args, "--rgw-frontends", frontend)
	return cmd
}

// pem returns the file with the gateway's certificate and key; "" without TLS.
func (s Settings) pem(dataDir string) string {
	if s.ownCertificate() {
		return certificateFile(dataDir)
	}
	return s.Certificate
}

// With returns the settings after a change that the user has requested. If no address was ever chosen, Listen is empty.
func (s Settings) With(want supervisorapi.Gateway) (Settings, error) {
	now := s
	now.Off = want.Off
	if want.Listen != "" {
		host, port, err := net.SplitHostPort(want.Listen)
		if n, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil || n == 0 || net.ParseIP(host) == nil {
			return s, fault.New(fault.Invalid, "invalid --s3-listen %s: expected IP:PORT, such as 0.0.0.0:7480", want.Listen)
		}
		if err := listen.CheckPort(host, 0); err != nil {
			return s, fmt.Errorf("--s3-listen: %w", err)
		}
		now.Listen = want.Listen
	}
	switch want.Certificate {
	case "":
	case supervisorapi.NoCertificate:
		now.Certificate, now.Name = "", ""
	default:
		if !filepath.IsAbs(want.Certificate) {
			return s, fault.New(fault.Invalid, "invalid --s3-certificate %s: it must be an absolute path", want.Certificate)
		}
		server, err := pki.ReadServer(want.Certificate)
		if err != nil {
			return s, fmt.Errorf("--s3-certificate: %w", err)
		}
		name, err := server.Name(time.Now())
		if err != nil {
			return s, fmt.Errorf("--s3-certificate %s: %w", want.Certificate, err)
		}
		now.Certificate, now.Name = want.Certificate, name
	}
	return now, nil
}

// ownCertificate reports whether the cluster's CA issues the gateway's certificate.
func (s Settings) ownCertificate() bool {
	return s.Certificate == "" && !jsonrpc.IsLocal(s.Listen)
}

// local returns the address at which this machine reaches the gateway.
func (s Settings) local() string {
	host, port, _ := net.SplitHostPort(s.Listen)
	if net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}

// endpoint returns the gateway's URL. If the user supplied a certificate, the URL uses that certificate's host name.
func (s Settings) endpoint() string {
	switch {
	case s.Name != "":
		return "https://" + net.JoinHostPort(s.Name, strconv.Itoa(s.Port()))
	case s.ownCertificate():
		return "https://" + s.local()
	}
	return "http://" + s.local()
}

// Port returns the port on which the gateway listens.
func (s Settings) Port() int {
	_, port, _ := net.SplitHostPort(s.Listen)
	n, _ := strconv.Atoi(port) // With has validated it
	return n
}

// checkPort fails if the gateway's port is in use. The error names the process that uses the port.
func (s Settings) checkPort() error {
	host, _, _ := net.SplitHostPort(s.Listen)
	if err := listen.CheckPort(host, s.Port()); err != nil {
		return fmt.Errorf("the S3 gateway: %w; choose another address with --s3-listen IP:PORT", err)
	}
	return nil
}
