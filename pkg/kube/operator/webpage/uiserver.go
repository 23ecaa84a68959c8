package webpage

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/web/backend"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// uiCluster is the cluster as the last reconcile saw it. It is never changed, so requests share no lock with reconciles.
type uiCluster struct {
	object   *v1alpha1.CephCluster
	objects  pods.Cluster
	id       identity.Identity
	monitors daemon.Cluster
}

// uiServer serves the web page's data. An operator runs one cluster, so it needs one server. The port is open only while the page is
// enabled, and only in the leading operator.
type uiServer struct {
	listen   string // "" means pods.UIBackendPort on all addresses
	warnings observe.Warnings

	mu      sync.Mutex
	running *uiListener
}

type uiListener struct {
	net.Listener

	cluster atomic.Pointer[uiCluster]
	expires time.Time // the expiry of the server's certificate
	cancel  context.CancelFunc
}

// serve starts the server or updates its view of the cluster. It restarts the server for another cluster, and to renew its certificate.
func (s *uiServer) serve(c *Controller, cluster *uiCluster) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.running; l != nil {
		was := l.cluster.Load()
		if was.id.FSID == cluster.id.FSID && time.Until(l.expires) > identity.RenewBefore {
			l.cluster.Store(cluster)
			return nil
		}
		s.closeListener()
	}
	store, err := cluster.id.Certificate(identity.Operator)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(c.Jobs.Lifetime)
	port, err := (&net.ListenConfig{}).Listen(ctx, "tcp", cmp.Or(s.listen, ":"+strconv.Itoa(pods.UIBackendPort)))
	if err != nil {
		cancel()
		return fmt.Errorf("open the operator's port for the web page: %w", err)
	}
	l := &uiListener{
		Listener: tls.NewListener(port, store.Server(map[pki.Protocol][]pki.Role{pki.HTTP: {pki.UI}})),
		expires:  store.Expires(), cancel: cancel,
	}
	l.cluster.Store(cluster)
	s.running = l
	c.Jobs.Go(func() {
		backend := backend.New(ctx, c.uiBackendConfig(l.cluster.Load))
		err := jsonrpc.Serve(ctx, l, model.Handler(backend))
		backend.Close()
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.running == l && ctx.Err() == nil { // the next reconcile restarts the server
			c.Log.Error("the web page's backend stopped", logging.KeyError, err)
			s.closeListener()
		}
	})
	return nil
}

// stop closes the port if it serves the named cluster. It does not wait for requests.
func (s *uiServer) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running != nil {
		s.closeListener()
	}
}

func (s *uiServer) closeListener() {
	s.running.cancel()
	_ = s.running.Close() // the HTTP server may have closed it already
	s.running = nil
	s.warnings.Set("", nil)
}
