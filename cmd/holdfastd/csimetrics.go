package main

import (
	"context"
	"net"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// serveMetrics serves /metrics and /healthz until ctx is done. On a non-loopback address, it retries at the given interval if the
// certificate is missing or the port is busy. These errors are not fatal, because volumes do not depend on the metrics.
func (p *csiParts) serveMetrics(ctx context.Context, address string, look time.Duration) error {
	var listener net.Listener
	var store *pki.Store
	output := ""
	err := wait.Until(ctx, look, func() (done bool, err error) {
		listener, err = listenMetrics(ctx, address, func() (_ *pki.Store, err error) {
			store, err = pki.Open(p.flags.certs)
			return store, err
		})
		if err == nil || !remote(address) {
			return true, err
		}
		if output != err.Error() {
			output = err.Error()
			p.log.Info("other machines cannot read the metrics yet", logging.KeyError, err)
		}
		return false, nil
	})
	if ctx.Err() != nil && listener == nil {
		return nil
	}
	if err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return jsonrpc.Serve(ctx, listener, p.metrics.Handler()) })
	if store != nil {
		group.Go(func() error {
			store.Follow(ctx, look, func(err error) { p.log.Warn("cannot load the new certificate", logging.KeyError, err) })
			return nil
		})
	}
	return group.Wait()
}

// remote reports whether HOST:PORT is reachable from other machines.
func remote(address string) bool {
	_, _, err := net.SplitHostPort(address)
	return err == nil && !jsonrpc.IsLocal(address)
}
