package unixhttp

import (
	"context"
	"fmt"
	"net"

	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// Loopback listens on a loopback address. It returns fault.Invalid for any other.
//
// Deprecated: Use metrics.Listen.
func Loopback(ctx context.Context, address string) (net.Listener, error) {
	if !IsLocal(address) {
		return nil, fault.New(fault.Invalid, "invalid metrics address %q: want a loopback address such as 127.0.0.1:9284", address)
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen for metrics: %w", err)
	}
	return listener, nil
}
