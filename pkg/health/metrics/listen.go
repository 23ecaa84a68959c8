package metrics

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
)

// Listen listens at HOST:PORT. Metrics reveal the names of volumes and disks. So if other machines can reach the address, clients must use
// mutual TLS and have a role that may read the whole cluster. Only in that case does Listen call the identity function, which opens this
// process's certificate.
func Listen(ctx context.Context, address string, identity func() (*pki.Store, error)) (net.Listener, error) {
	if _, _, err := net.SplitHostPort(address); err != nil {
		return nil, fault.New(fault.Invalid, "invalid metrics address %q: expected HOST:PORT, such as 127.0.0.1:9284", address)
	}
	wrap := func(l net.Listener) net.Listener { return l }
	if !jsonrpc.IsLocal(address) {
		store, err := identity()
		if err != nil {
			return nil, fault.New(fault.Invalid, "the metrics address %s is reachable from other machines, so it requires a certificate; "+
				"without one, use a loopback address, such as 127.0.0.1:9284: %w", address, err)
		}
		wrap = func(l net.Listener) net.Listener { return Guard(l, store) }
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen for metrics: %w", err)
	}
	return wrap(listener), nil
}

// Guard requires mutual TLS and a role that may read the whole cluster.
func Guard(l net.Listener, store *pki.Store) net.Listener {
	return tls.NewListener(l, store.Server(map[pki.Protocol][]pki.Role{pki.HTTP: pki.Viewers()}))
}
