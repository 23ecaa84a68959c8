// Package gateway runs the S3 gateway of a machine: radosgw, its certificate, and the count of its buckets. It must not import the
// supervisor, which stores the settings.
package gateway

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

const (
	startTimeout = 90 * time.Second
	// retryInterval is the pause between two attempts to start an enabled gateway.
	retryInterval = 15 * time.Second
)

// Ref names the gateway's daemon.
func Ref() config.Ref { return config.Ref{Kind: config.RGW, ID: "a"} }

// Config describes the machine.
type Config struct {
	Ceph     config.Config
	CADir    string // the directory of the cluster's CA
	Children *child.Table
	Runner   command.Runner
	Log      *slog.Logger
}

// Store keeps the settings.
type Store interface {
	// Settings returns the last settings, even if the gateway was turned off, or nil if it was never requested.
	Settings() *Settings
	// Change saves a change, and returns a function that saves the previous settings again.
	Change(want supervisorapi.Gateway) (undo func() error, err error)
}

// Cluster is the cluster that stores the gateway's data.
type Cluster interface {
	// IsUp reports whether the startup has finished.
	IsUp() bool
	// Prepare creates the gateway's configuration, pools and Ceph user unless they exist, and returns the user's key.
	Prepare(ctx context.Context) (storage.Secret, error)
	// CountWrites returns a number that changes within seconds after each change of a bucket or its objects.
	CountWrites(ctx context.Context) (int64, error)
}

// Gateway runs the S3 gateway of one machine.
type Gateway struct {
	Config
	store   Store
	cluster Cluster
	process child.Optional
	buckets bucketWatch

	allowsBackups atomic.Bool

	mu sync.Mutex // serialises the changes
}

// New returns a Gateway. It starts nothing.
func New(config Config, store Store, cluster Cluster) *Gateway {
	process := child.Optional{Table: config.Children, Name: Ref().Name(), Title: "the S3 gateway"}
	return &Gateway{Config: config, store: store, cluster: cluster, process: process}
}

func (g *Gateway) dir() string { return g.Ceph.Paths.Dir }

// enabled returns the settings, or nil if the gateway is off.
func (g *Gateway) enabled() *Settings {
	if last := g.store.Settings(); last != nil && !last.Off {
		return last
	}
	return nil
}

// Apply starts or stops the gateway according to its settings.
func (g *Gateway) Apply(ctx context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.reconcile(ctx)
}

// Run counts the buckets, and retries a start that has failed, until ctx is done.
func (g *Gateway) Run(ctx context.Context) {
	var counting sync.WaitGroup
	defer counting.Wait()
	counting.Go(func() { g.watchBuckets(ctx) })
	g.process.Retry(ctx, retryInterval, func() error {
		if g.process.IsSupervised() || g.enabled() == nil || !g.cluster.IsUp() {
			return nil
		}
		return g.Apply(ctx)
	})
}

func (g *Gateway) stop(ctx context.Context) error {
	if last := g.store.Settings(); last != nil {
		return g.process.Stop(ctx, Command(g.Ceph, *last))
	}
	return g.Children.Release(ctx, Ref().Name())
}

// reconcile starts or stops the gateway according to its settings. The caller must hold mu.
func (g *Gateway) reconcile(ctx context.Context) error {
	settings := g.enabled()
	if settings == nil {
		return g.stop(ctx)
	}
	if err := g.start(ctx, *settings); err != nil {
		return err
	}
	if err := g.await(ctx, *settings); err != nil {
		return err
	}
	g.buckets.invalidate()
	return nil
}

// start creates the gateway's prerequisites, and starts it.
func (g *Gateway) start(ctx context.Context, settings Settings) error {
	if err := preflight.CheckGateway(); err != nil {
		return err
	}
	if pem := settings.pem(g.dir()); strings.ContainsAny(pem, " ,") {
		return fault.New(fault.Invalid,
			"the S3 gateway cannot read its certificate from %s, because the path contains a space or a comma: use another path", pem)
	}
	key, err := g.cluster.Prepare(ctx)
	if err != nil {
		return err
	}
	e := config.Entity{Name: Ref().Entity(), Key: key}
	if err := durable.WriteIfChanged(g.Ceph.Paths.Keyring(e.Name), config.EncodeKeyring(e), 0o600); err != nil {
		return err
	}
	names, addresses, err := hostNames(settings.Listen)
	if err != nil {
		return err
	}
	renewed, err := g.certify(settings, names, addresses)
	if err != nil {
		return err
	}
	if renewed || g.hasNewCertificate(settings) { // the gateway reads its certificate only at startup
		if err := g.stop(ctx); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(g.Ceph.Paths.Data(Ref()), 0o750); err != nil {
		return fmt.Errorf("create a directory for daemon %s: %w", Ref().Name(), err)
	}
	return g.process.Start(ctx, Command(g.Ceph, settings), settings.checkPort)
}

// await waits until the gateway accepts its administrator's key. It creates the administrator the first time.
func (g *Gateway) await(ctx context.Context, settings Settings) error {
	access := s3.Access{Endpoint: settings.endpoint(), Address: settings.local(), Remote: settings.remoteEndpoint()}
	var err error
	switch {
	case settings.Certificate != "": // trust the user's certificate, whatever its issuer
		var server pki.Server
		server, err = pki.ReadServer(settings.Certificate)
		access.CA = server.Chain
	case settings.ownCertificate():
		access.CA, err = os.ReadFile(caFile(g.dir()))
	}
	if err != nil {
		return fmt.Errorf("read the gateway's certificate: %w", err)
	}
	if access.Key, err = g.administrator(ctx); err != nil {
		return err
	}
	store, err := s3.Open(access)
	if err != nil {
		return err
	}
	defer store.Close()
	log := filepath.Join(g.Ceph.Paths.Log(), Ref().Name()+".log")
	if err := g.process.Await(ctx, startTimeout, log, func(ctx context.Context) error {
		_, err := store.Users(ctx)
		return err
	}); err != nil {
		return err
	}
	return access.Save(g.dir())
}
