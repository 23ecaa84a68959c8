package operator

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

//holdfast:checks kubernetes

// metricsAddress is the address that deploy/monitoring/podmonitor-operator.yaml scrapes.
const metricsAddress = ":9286"

// metricsServer serves the operator's metrics with mutual TLS. It shares the certificate of the CSI services, which grants nothing, and
// which also exists without a CephCluster. A standby operator serves an empty page, so that Prometheus does not report it as down.
type metricsServer struct {
	api       client.Reader
	namespace string
	log       *slog.Logger
	read      func(context.Context) (metrics.Families, error)

	config atomic.Pointer[tls.Config]
}

// NeedLeaderElection implements the manager's LeaderElectionRunnable.
func (*metricsServer) NeedLeaderElection() bool { return false }

// Start serves until ctx is done. It only logs errors, because the clusters do not depend on the metrics.
func (s *metricsServer) Start(ctx context.Context) error {
	port, err := (&net.ListenConfig{}).Listen(ctx, "tcp", metricsAddress)
	if err != nil {
		s.log.Error("cannot serve the metrics", logging.KeyError, err)
		return nil
	}
	var renewing sync.WaitGroup
	defer renewing.Wait()
	renewing.Go(func() {
		_ = wait.Until(ctx, time.Minute, func() (bool, error) { s.loadCertificate(ctx); return false, nil }) // until ctx is done
	})
	mux := http.NewServeMux()
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, r *http.Request) {
		page, err := s.read(r.Context())
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", metrics.ContentType())
		_ = page.Write(w) // the client has disconnected
	})
	if err := jsonrpc.Serve(ctx, tls.NewListener(port, &tls.Config{MinVersion: tls.VersionTLS13, GetConfigForClient: s.configFor}),
		mux); err != nil {
		s.log.Error("cannot serve the metrics", logging.KeyError, err)
	}
	return nil
}

// shareChecksOrUnknown turns a failure to read the Shares into a check, so that the page still has the metrics of the backups.
func shareChecksOrUnknown(ctx context.Context, log *slog.Logger, read func(context.Context) ([]health.Check, error)) []health.Check {
	checks, err := read(ctx)
	if err != nil {
		log.Warn("cannot read the Shares for the metrics", logging.KeyError, err)
		return []health.Check{{Code: string(codes.ShareDown), Severity: health.Unknown}}
	}
	return checks
}

// checksForMetrics returns the operator's own part of the cluster's status. The coordinators and agents export the rest.
func (c *clusterReconciler) checksForMetrics() (all []health.Check) {
	for name := range c.ownChecks.Range {
		cluster, _ := name.(string)
		all = append(all, c.lastOwnChecks(cluster)...)
	}
	return all
}

func (s *metricsServer) configFor(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if config := s.config.Load(); config != nil {
		return config.GetConfigForClient(hello)
	}
	return nil, fault.New(fault.Unavailable, "the certificate for the metrics does not exist yet")
}

func (s *metricsServer) loadCertificate(ctx context.Context) {
	var secret corev1.Secret
	name := pods.Cluster{}.Certificate(pki.Identity{Role: pki.CSI}).Name
	if s.api.Get(ctx, client.ObjectKey{Namespace: s.namespace, Name: name}, &secret) != nil {
		return
	}
	pair := pki.Pair{Cert: secret.Data[corev1.TLSCertKey], Key: secret.Data[corev1.TLSPrivateKeyKey]}
	store, err := pki.Hold(secret.Data["ca.crt"], pair)
	if err != nil {
		s.log.Warn("cannot load the certificate for the metrics", logging.KeyError, err)
		return
	}
	s.config.Store(store.Server(map[pki.Protocol][]pki.Role{pki.HTTP: pki.Viewers()}))
}
