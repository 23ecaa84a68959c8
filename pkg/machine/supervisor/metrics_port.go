package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// metricsPort is the listener at the address of --listen.
type metricsPort struct {
	mu       sync.Mutex
	listener net.Listener
	serve    func(net.Listener)
}

// moveMetrics applies --listen to a running supervisor. After an error, it listens at the old address.
func (s *Supervisor) moveMetrics(ctx context.Context, address string) (none jsonrpc.None, err error) {
	port := &s.metricsPort
	port.mu.Lock()
	defer port.mu.Unlock()
	old := s.in.MetricsAddress()
	next := installation.State{}
	next.Listen = old
	if err := next.ChangeListen(address); err != nil || next.Listen == old {
		return none, err
	}
	open := func(address string) error {
		_ = port.listener.Close() // the two addresses may overlap
		l, err := metrics.Listen(context.WithoutCancel(ctx), address, s.issuer.MachineIdentity)
		if err != nil {
			return listenError(address, err)
		}
		port.listener = l
		port.serve(l)
		return nil
	}
	if err = open(next.Listen); err == nil {
		err = s.in.StoreMetricsAddress(next.Listen)
	}
	if err != nil {
		return none, errors.Join(err, open(old))
	}
	return none, nil
}

// listenError explains why the --listen address is unavailable.
func listenError(address string, err error) error {
	if errors.Is(err, unix.EADDRINUSE) {
		_, port, _ := net.SplitHostPort(address)
		n, _ := strconv.Atoi(port)
		return fault.New(fault.Busy, "--listen %s is in use%s: choose another address with --listen 127.0.0.1:PORT", address,
			listen.Holder(n))
	}
	if errors.Is(err, unix.EADDRNOTAVAIL) {
		return fault.New(fault.Precondition,
			"--listen %s is not an address of this machine: add that address, or choose another one with --listen IP:PORT", address)
	}
	return fmt.Errorf("listen on %s: %w", address, err)
}
