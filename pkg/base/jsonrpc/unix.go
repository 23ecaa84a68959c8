package jsonrpc

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"
)

// NewUnixClient returns a client that opens a new connection to the socket for each request.
func NewUnixClient(socket string) *http.Client {
	transport := UnixTransport(socket)
	transport.DisableKeepAlives = true
	return &http.Client{Transport: transport}
}

// UnixTransport connects to a socket, whatever host a request names.
func UnixTransport(socket string) *http.Transport {
	return &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", socket)
	}}
}

// IsLocal reports whether HOST:PORT is a loopback address.
func IsLocal(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err == nil && (host == "localhost" || ip != nil && ip.IsLoopback())
}

// grace is how long a client may take to send its headers, and how long running calls may take at shutdown.
const grace = 5 * time.Second

// Serve serves on listener until ctx is done and the running calls have finished. Their contexts are cancelled with ctx.
func Serve(ctx context.Context, listener net.Listener, handler http.Handler) error {
	server := &http.Server{Handler: handler, ReadHeaderTimeout: grace, BaseContext: func(net.Listener) context.Context { return ctx }}
	stopped := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(stopped)
		ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
		defer cancel()
		_ = server.Shutdown(ending)
	})
	err := server.Serve(listener)
	if !stop() {
		<-stopped
	}
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}
