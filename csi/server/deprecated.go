package server

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/rpc/unixhttp"
)

// Serve serves /metrics and /healthz on address ("host:port" or "unix:///path") until ctx is done, without authentication.
//
// Deprecated: Use Handler with a listener from metrics.Listen, which requires mutual TLS from other machines.
func (m *Metrics) Serve(ctx context.Context, address string) error {
	var listener net.Listener
	var err error
	if path, isUnix := strings.CutPrefix(address, "unix://"); isUnix {
		listener, err = ListenUnix(ctx, path)
	} else {
		listener, err = (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	}
	if err != nil {
		return fmt.Errorf("listen for metrics on %s: %w", address, err)
	}
	return unixhttp.Serve(ctx, listener, m.Handler())
}
