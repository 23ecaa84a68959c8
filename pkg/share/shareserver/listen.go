package shareserver

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
)

// Listen opens the listener for the calls.
type Listen func(context.Context) (net.Listener, error)

// OnSocket accepts the calls of root on this machine.
func OnSocket(path string) Listen {
	return func(ctx context.Context) (net.Listener, error) {
		listener, err := listen.Private(ctx, path)
		if l, ok := listener.(*net.UnixListener); ok { // the path may belong to a successor by then
			l.SetUnlinkOnClose(false)
		}
		return listener, err
	}
}

// OnPort accepts the calls of the operator. The directory must be below /etc, because the sandbox drops other mounts.
func OnPort(address, certsDir string) Listen {
	return func(ctx context.Context) (net.Listener, error) {
		store, err := pki.Open(certsDir)
		if err != nil {
			return nil, err
		}
		port, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
		if err != nil {
			return nil, fmt.Errorf("listen for the operator: %w", err)
		}
		config := store.Server(map[pki.Protocol][]pki.Role{pki.HTTP: {pki.Operator}})
		renewed := func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			_ = store.Reload() // the old certificate stays in use, and the operator reports its expiry
			return config.GetConfigForClient(hello)
		}
		return tls.NewListener(port, &tls.Config{MinVersion: tls.VersionTLS13, GetConfigForClient: renewed}), nil
	}
}
