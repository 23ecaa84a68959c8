// Package controller is the CSI controller service, with one file for each family of RPCs. It owns the records and the order of operations;
// the Backend owns the objects in Ceph. Handlers return errors classified by package fault, and the gRPC server maps each class to a status
// code.
package controller

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/keylock"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Clusters is the cluster map.
type Clusters interface {
	Cluster(id storage.ClusterID) (clustermap.Cluster, error)
	Clusters() ([]clustermap.Cluster, error)
	Credentials(id storage.ClusterID) (ceph.Credentials, error)
}

// Config holds the dependencies and settings of a Server.
type Config struct {
	Backend  Backend
	Dialer   ceph.Dialer
	Clusters Clusters
	KMS      kms.Config // key management services in addition to kms.Default
	Owner    string     // identifies this process as the holder of its leases
	Log      *slog.Logger
	Now      func() time.Time
	// LookAgain is the pause before background work is retried (0 means 30 s).
	LookAgain time.Duration
	// Alpha makes the service also announce the capabilities that the CSI specification marks as alpha. Older callers, such as csi-sanity
	// v5.4.0, may reject a service that announces them.
	Alpha  bool
	Fences FenceObserver // may be nil

	Reclaims     ReclaimObserver // may be nil
	OrphanCounts OrphanObserver  // may be nil
	LostCounts   LostObserver    // may be nil
}

// Server implements csi.ControllerServer for one driver. Its exported fields are the driver's other services.
type Server struct {
	csi.UnimplementedControllerServer
	*catalog

	Admin   *Admin
	Orphans *OrphanSearch
	Groups  *GroupSnapshots
	Cleaner *Cleaner
	Fencer  Fencer

	origins origins
	refused *refusals
	cursors cursors
}

// catalog finds, reads and leases the records of one driver. All services of a driver share it.
type catalog struct {
	Config

	flights   *keylock.Group
	janitor   *janitor
	tally     tally
	evictions evictions
}

// origins resolves the source of a clone, and records who reads a snapshot.
type origins struct{ *catalog }

// Admin reports on volumes and maintains them, for the commands that CSI does not have.
type Admin struct {
	*catalog

	cleaner *Cleaner
	refused *refusals
}

// OrphanSearch finds data without a record and records without data, and deletes them on request.
type OrphanSearch struct {
	*catalog

	cleaner *Cleaner
	census  census
}

// Cleaner finishes deletions, undoes late calls and flattens clones.
type Cleaner struct {
	*catalog

	origins   origins
	flattener *flattener
}

// Fencer blocklists the clients of a node that has lost a volume, and lifts the fence when that is safe.
type Fencer struct{ *catalog }

var _ csi.ControllerServer = (*Server)(nil)

// workTimeout limits how long work on one volume continues after the caller has given up. The slowest operation is deleting a large image
// without an object map, and it resumes after an interruption.
const workTimeout = 10 * time.Minute

// New returns a Server. The caller must close it.
func New(config Config) *Server {
	if config.LookAgain == 0 {
		config.LookAgain = choreRetryInterval
	}
	shared := &catalog{Config: config, flights: keylock.NewGroup(workTimeout), janitor: newJanitor()}
	cleaner, refused := &Cleaner{catalog: shared, origins: origins{shared}, flattener: newFlattener()}, &refusals{}
	return &Server{
		catalog: shared, origins: origins{shared}, refused: refused, Cleaner: cleaner, Fencer: Fencer{shared},
		Admin: &Admin{catalog: shared, cleaner: cleaner, refused: refused}, Orphans: &OrphanSearch{catalog: shared, cleaner: cleaner},
		Groups: &GroupSnapshots{catalog: shared, cleaner: cleaner},
	}
}

// Close stops the backend's background work, and waits for the operations in progress.
func (s *Server) Close() {
	s.Backend.Close() // operations may be waiting for that work
	s.flights.Wait()
	s.Backend.Close() // and they may have started more
}

// ControllerGetCapabilities lists the supported RPCs.
func (s *Server) ControllerGetCapabilities(
	context.Context, *csi.ControllerGetCapabilitiesRequest,
) (*csi.ControllerGetCapabilitiesResponse, error) {
	var response csi.ControllerGetCapabilitiesResponse
	types := []csi.ControllerServiceCapability_RPC_Type{
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_VOLUME,
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_SNAPSHOT,
		csi.ControllerServiceCapability_RPC_LIST_SNAPSHOTS,
		csi.ControllerServiceCapability_RPC_CLONE_VOLUME,
		csi.ControllerServiceCapability_RPC_PUBLISH_UNPUBLISH_VOLUME,
		csi.ControllerServiceCapability_RPC_PUBLISH_READONLY,
		csi.ControllerServiceCapability_RPC_LIST_VOLUMES,
		csi.ControllerServiceCapability_RPC_LIST_VOLUMES_PUBLISHED_NODES,
		csi.ControllerServiceCapability_RPC_GET_VOLUME,
		csi.ControllerServiceCapability_RPC_VOLUME_CONDITION,
		csi.ControllerServiceCapability_RPC_GET_CAPACITY,
		csi.ControllerServiceCapability_RPC_EXPAND_VOLUME,
		csi.ControllerServiceCapability_RPC_SINGLE_NODE_MULTI_WRITER,
	}
	if s.Alpha {
		types = append(types, csi.ControllerServiceCapability_RPC_GET_SNAPSHOT)
	}
	for _, t := range types {
		response.Capabilities = append(response.Capabilities, &csi.ControllerServiceCapability{
			Type: &csi.ControllerServiceCapability_Rpc{Rpc: &csi.ControllerServiceCapability_RPC{Type: t}},
		})
	}
	return &response, nil
}

// connect connects to a cluster and returns its site. It uses the call's secrets, or the service's own credentials if the call has none.
func (cat *catalog) connect(ctx context.Context, id storage.ClusterID, secrets map[string]string) (clustermap.Site, error) {
	entry, err := cat.Clusters.Cluster(id)
	if err != nil {
		return clustermap.Site{}, err
	}
	secrets = clustermap.SecretsFor(id, secrets)
	credentials, err := clustermap.CredentialsOf(secrets)
	if len(secrets) == 0 {
		credentials, err = cat.Clusters.Credentials(id)
	}
	if err != nil {
		return clustermap.Site{}, err
	}
	cluster, err := cat.Dialer.Dial(ctx, entry.Endpoint(), credentials)
	if err != nil {
		return clustermap.Site{}, err
	}
	return clustermap.Site{Cluster: cluster, Entry: entry, Keys: cat.KMS.Keyring(secrets)}, nil
}

// retryWithNewCaps runs work on a cluster. If the cluster denies access, it retries once on a new connection, because the user's caps may
// have changed since the old one was opened.
func retryWithNewCaps[A any](
	ctx context.Context, s *catalog, id storage.ClusterID, secrets map[string]string, work func(clustermap.Site) (A, error),
) (A, error) {
	for again := false; ; again = true {
		site, err := s.connect(ctx, id, secrets)
		if err != nil {
			var none A
			return none, err
		}
		done, err := work(site)
		if again || !errors.Is(err, fault.Denied) || !site.Cluster.Renew() {
			return done, err
		}
	}
}

// store returns the store for this driver's volume records on the site. The snapshots and groups methods return the stores for the other
// kinds of record. Each RADOS namespace of a shared cluster has its own set of records.
func (cat *catalog) store(site clustermap.Site) *record.Store {
	return cat.evicting(site, record.NewStore(cat.objects(site, ""), cat.Owner))
}

func (cat *catalog) snapshots(site clustermap.Site) *record.Store {
	return cat.evicting(site, record.NewStore(cat.objects(site, record.SnapshotSuffix), cat.Owner))
}

func (cat *catalog) groups(site clustermap.Site) *record.Store {
	return cat.evicting(site, record.NewStore(cat.objects(site, ":groups"), cat.Owner))
}

func (cat *catalog) objects(site clustermap.Site, suffix string) ceph.Objects {
	return observedObjects{site.Cluster.Objects(record.Pool, cat.namespace(site)+suffix), cat.tally.changed}
}

// evicting configures the RBD driver's record store to blocklist a controller that lost its lease, before another controller continues the
// work. Blocklisting would not help for CephFS, because the manager does the work and ignores the blocklist.
func (cat *catalog) evicting(site clustermap.Site, store *record.Store) *record.Store {
	if cat.Backend.Driver() != storage.RBD {
		return store
	}
	return store.Evicting(func(ctx context.Context, client ceph.ClientAddress) error {
		return cat.evictions.once(string(site.Entry.ID)+" "+string(client), cat.Now(), func() error {
			err := record.Evict(ctx, site.Cluster, client)
			if err == nil {
				cat.Log.Info("blocklisted another CSI controller whose lock on a volume had expired", logging.KeyDriver, cat.Backend.Driver(), "client",
					client)
			}
			return err
		})
	})
}

func (cat *catalog) namespace(site clustermap.Site) string {
	return record.Namespace(cat.Backend.Driver(), site.Entry.RadosNamespace)
}

// handle parses the ID of a volume or snapshot of this driver. The error is fault.Invalid for an empty ID, and fault.NotFound for an ID
// that this driver did not issue.
func (cat *catalog) handle(id string) (volumeid.Handle, error) {
	if id == "" {
		return volumeid.Handle{}, fault.New(fault.Invalid, "the id is missing")
	}
	h, err := volumeid.Parse(id)
	if err != nil {
		return cat.foreign(id, err)
	}
	if h.Driver != cat.Backend.Driver() {
		return h, fault.New(fault.NotFound, "%s belongs to driver %s, but this driver is %s", id, h.Driver, cat.Backend.Driver())
	}
	return h, nil
}

// find reads a volume's record without taking its lease. It returns fault.NotFound if the volume does not exist or its incarnation differs
// from the handle's.
func (cat *catalog) find(ctx context.Context, h volumeid.Handle, secrets map[string]string) (clustermap.Site, *record.Record, error) {
	site, err := cat.connect(ctx, h.Cluster, secrets)
	if err != nil {
		return clustermap.Site{}, nil, err
	}
	r, err := cat.readRecord(ctx, site, record.KindVolume, h)
	if err != nil {
		return clustermap.Site{}, nil, err
	}
	return site, r, checkHandle(r, h)
}

// checkHandle returns fault.NotFound unless the record belongs to the handle. Two entries of the cluster map may refer to one Ceph cluster,
// and a name may have been reused.
func checkHandle(r *record.Record, h volumeid.Handle) error {
	if r.Incarnation != h.Incarnation || !ofCluster(r, h.Cluster) {
		return fault.New(fault.NotFound, "%s %s no longer exists; its name %q now belongs to a newer volume or snapshot", r.Kind, h, r.Name)
	}
	return nil
}

func ofCluster(r *record.Record, id storage.ClusterID) bool {
	return r.Context["clusterID"] == string(id)
}

// edit runs fn on a ready volume's record while holding its lease. Calls for the same name run one at a time, with a context that outlives
// the caller's.
func edit[T any](
	ctx context.Context, s *catalog, h volumeid.Handle, secrets map[string]string,
	fn func(context.Context, clustermap.Site, *record.Held) (T, error),
) (T, error) {
	return keylock.Do(ctx, s.flights, h.NameHash, func(ctx context.Context) (T, error) {
		var zero T
		site, err := s.connect(ctx, h.Cluster, secrets)
		if err != nil {
			return zero, err
		}
		work, held, err := s.leaseRecord(ctx, site, record.KindVolume, h, false)
		if err != nil {
			return zero, err
		}
		defer held.Release(ctx)
		if err := checkHandle(held.Record, h); err != nil {
			return zero, err
		}
		if held.Record.State != record.Ready {
			return zero, fault.New(fault.NotFound, "volume %s is %s", h, held.Record.State)
		}
		result, err := fn(work, site, held)
		return result, held.Outcome(err)
	})
}

func (cat *catalog) log(r *record.Record) *slog.Logger {
	return cat.Log.With(logging.KeyDriver, r.Driver, logging.KeyName, r.Name, logging.KeyVolume, r.BackendName())
}
