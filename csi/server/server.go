// Package server is the gRPC code that the CSI services share: the socket, a request ID and a log line for each call, metrics, deadlines,
// and the conversion of errors to gRPC codes. Requests and responses are never logged in full, because they contain secrets.
package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"google.golang.org/grpc"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

// Server is one CSI endpoint.
type Server struct {
	grpc     *grpc.Server
	listener net.Listener
	log      *slog.Logger
}

// maxSocketPath is the longest path of a Unix socket (unix(7): 108 bytes with the NUL).
const maxSocketPath = 107

// SocketPath returns the path of an endpoint, "unix:///path" or the path itself.
func SocketPath(endpoint string) string { return strings.TrimPrefix(endpoint, "unix://") }

// Listen opens endpoint for a driver; see ListenUnix.
func Listen(ctx context.Context, endpoint string, log *slog.Logger, metrics *Metrics, driver string) (*Server, error) {
	listener, err := ListenUnix(ctx, SocketPath(endpoint))
	if err != nil {
		return nil, err
	}
	calls := &interceptor{log: log.With(logging.KeyDriver, driver), metrics: metrics, driver: driver}
	return &Server{
		grpc: grpc.NewServer(grpc.UnaryInterceptor(calls.intercept), grpc.StreamInterceptor(calls.interceptStream)), listener: listener, log: log,
	}, nil
}

// ListenUnix listens on a socket that only this user can open. It removes a stale socket file first, and returns fault.Busy if the socket
// is in use.
func ListenUnix(ctx context.Context, path string) (net.Listener, error) {
	if !filepath.IsAbs(path) {
		return nil, fault.New(fault.Invalid, "the socket must be an absolute path, not %q", path)
	}
	if len(path) > maxSocketPath {
		return nil, fault.New(fault.Invalid, "socket %q: the path is %d bytes long, but a Unix socket allows at most %d",
			path, len(path), maxSocketPath)
	}
	if err := removeDeadSocket(ctx, path); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, fmt.Errorf("create the socket's directory: %w", err)
	}
	listener, err := (&net.ListenConfig{Control: private}).Listen(ctx, "unix", path)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", path, err)
	}
	return listener, nil
}

func removeDeadSocket(ctx context.Context, path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("stat %s: %w", path, err)
	}
	if info.Mode()&fs.ModeSocket == 0 {
		return fault.New(fault.Precondition, "%s exists and is not a socket: refusing to replace it", path)
	}
	if conn, err := (&net.Dialer{}).DialContext(ctx, "unix", path); err == nil {
		_ = conn.Close()
		return fault.New(fault.Busy, "another process is already listening on %s", path)
	}
	return os.Remove(path)
}

// private sets the socket's mode before it is bound, so that other users cannot connect even briefly. bind(2) gives the file the socket's
// mode, less the umask.
func private(_, _ string, raw syscall.RawConn) error {
	var failed error
	err := raw.Control(func(fd uintptr) { failed = syscall.Fchmod(int(fd), 0o600) })
	return errors.Join(err, failed)
}

// Registrar returns the server on which services register.
func (s *Server) Registrar() grpc.ServiceRegistrar { return s.grpc }

// Serve handles calls until ctx is done, and then waits for the calls in progress.
func (s *Server) Serve(ctx context.Context) error {
	s.log.Info("listening", logging.KeyPath, s.listener.Addr().String())
	return ServeGRPC(ctx, s.grpc, s.listener)
}

// ServeGRPC runs a gRPC server until ctx is done, and then waits for the calls in progress.
func ServeGRPC(ctx context.Context, server *grpc.Server, listener net.Listener) error {
	stopped := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(stopped)
		server.GracefulStop()
	})
	err := server.Serve(listener)
	if !stop() {
		<-stopped
		return nil // the stop was requested
	}
	return err
}
