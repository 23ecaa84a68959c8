package main

import (
	"context"
	"net"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/server"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// metricsAddress is the help text of --metrics-listen.
const metricsAddress = "address for /metrics and /healthz: HOST:PORT or unix:///PATH. Unless HOST is a loopback address, this process " +
	"needs a certificate in --certs, and clients need one with the role viewer, admin, operator or coordinator"

// listenMetrics listens on a --metrics-listen address. The identity function opens this process's certificate.
func listenMetrics(ctx context.Context, address string, identity func() (*pki.Store, error)) (net.Listener, error) {
	if path, isUnix := strings.CutPrefix(address, "unix://"); isUnix {
		return server.ListenUnix(ctx, path)
	}
	return metrics.Listen(ctx, address, identity)
}

// metricsURL returns the URL of a process's metrics. If the process listens on a Unix socket, it returns the supervisor's URL, because the
// supervisor serves those metrics too.
func metricsURL(listener net.Listener, dataDir string) string {
	if listener == nil {
		return ""
	}
	if listener.Addr().Network() != "unix" {
		return supervisorapi.MetricsURL(listener.Addr().String())
	}
	id, err := config.ReadIdentity(dataDir)
	if err != nil || id.Listen == "" {
		return ""
	}
	return supervisorapi.MetricsURL(id.Listen)
}
