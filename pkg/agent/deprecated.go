package agent

import (
	"context"
	"net"

	"github.com/holdfast-storage/holdfast/pkg/rpc/unixhttp"
)

// ListenMetrics listens on a loopback address. It returns fault.Invalid for any other.
//
// Deprecated: Use metrics.Listen.
func ListenMetrics(ctx context.Context, address string) (net.Listener, error) {
	return unixhttp.Loopback(ctx, address)
}
