package web

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/tlscert"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// This file is the process that serves the web page, `holdfastd ui`.
//
// Invariant: the process has no root privileges, no Ceph key and no CA key when it accepts its first connection.
//
// The process calls the supervisor or the operator over the network.

// Options are the flags of `holdfastd ui`. Relative paths start at Dir.
type Options struct {
	Dir string
	// User is the user and group ID to switch to. It is required for root, and must be 0 for other users.
	User   int
	Listen string
	// Backend is unix://PATH for the supervisor, or https://HOST:PORT for the operator.
	Backend        string
	BackendCerts   string // the directory with the certificate for an https backend
	SessionKeyFile string
	ClusterID      string
	TLSCert        string // a PEM file, which may contain the key too
	TLSKey         string
	URL            string
	Proxies        []string
	Version        string
}

// Run serves the page until ctx is done.
func Run(ctx context.Context, o Options, log *slog.Logger) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", o.Listen) // listen while still root, because the port may be below 1024
	if err != nil {
		return fmt.Errorf("listen on %s: %w", o.Listen, err)
	}
	defer listener.Close()
	if o.Dir != "" {
		if err := os.Chdir(o.Dir); err != nil {
			return fmt.Errorf("--dir: %w", err)
		}
	}
	if err := dropRoot(o.User); err != nil {
		return err
	}
	config := Config{
		Key: func() ([]byte, error) {
			key, err := os.ReadFile(o.SessionKeyFile)
			return bytes.TrimSpace(key), err
		},
		ClusterID: o.ClusterID, URL: o.URL, Proxies: o.Proxies, Version: o.Version, Log: log,
	}
	if _, err := config.Key(); err != nil {
		return fmt.Errorf("--session-key-file: %w", err)
	}
	if config.Backend, err = dialBackend(o, log); err != nil {
		return err
	}
	if o.TLSCert != "" {
		if config.Certificate, err = tlscert.Watch(o.TLSCert, o.TLSKey); err != nil {
			return err
		}
	}
	server, err := New(config)
	if err != nil {
		return err
	}
	log.Info("serving the web page", "address", listener.Addr(), "tls", o.TLSCert != "")
	return server.Serve(ctx, listener)
}

func dropRoot(user int) error {
	switch isRoot := os.Geteuid() == 0; {
	case !isRoot && user == 0:
		return nil
	case user <= 0:
		return fault.New(fault.Invalid, "the web page must not run as root: use --user 65534, or start it as another user")
	}
	if err := errors.Join(syscall.Setgroups(nil), syscall.Setgid(user), syscall.Setuid(user)); err != nil {
		return fmt.Errorf("switch to user %d: %w", user, err)
	}
	return nil
}

const (
	dialTimeout = 5 * time.Second
	// dialAttempts is the maximum number of attempts to connect to the leading operator. The operator's Service picks any of its pods, and a
	// standby pod refuses the connection immediately.
	dialAttempts = 30
)

func dialBackend(o Options, log *slog.Logger) (model.Backend, error) {
	if socket, isLocal := strings.CutPrefix(o.Backend, "unix://"); isLocal {
		return model.Client{Client: jsonrpc.Client{
			HTTP: jsonrpc.NewUnixClient(socket), Peer: "the supervisor", MayRetry: true,
		}}, nil
	}
	if !strings.HasPrefix(o.Backend, "https://") || o.BackendCerts == "" {
		return nil, fault.New(fault.Invalid, "--backend %q: want unix://PATH, or https://HOST:PORT with --backend-certs", o.Backend)
	}
	store, err := pki.Open(o.BackendCerts)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{
		// Connections are short-lived, so that a new certificate is used and a replaced operator is found.
		DisableKeepAlives: true,
		DialTLSContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			if err := store.Reload(); err != nil {
				log.Warn("cannot load the new certificate", logging.KeyError, err)
			}
			dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: dialTimeout}, Config: store.Client(pki.HTTP, pki.Operator, "")}
			for attempt := 1; ; attempt++ {
				conn, err := dialer.DialContext(ctx, network, address)
				if !errors.Is(err, syscall.ECONNREFUSED) || attempt == dialAttempts {
					return conn, err
				}
			}
		},
	}
	return model.Client{Client: jsonrpc.Client{
		HTTP: &http.Client{Transport: transport}, URL: strings.TrimSuffix(o.Backend, "/"), Peer: "the operator", MayRetry: true,
	}}, nil
}
