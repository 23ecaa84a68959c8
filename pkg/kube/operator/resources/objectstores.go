package resources

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// ObjectStores reconciles CephObjectStores.
func ObjectStores(c *Controller) *Reconciler[*v1alpha1.CephObjectStore] {
	return &Reconciler[*v1alpha1.CephObjectStore]{
		Controller: c, Kind: "CephObjectStore", HasDaemons: true,
		NewObject: func() *v1alpha1.CephObjectStore { return &v1alpha1.CephObjectStore{} },
		newList:   func() client.ObjectList { return &v1alpha1.CephObjectStoreList{} },
		Ensure:    c.EnsureObjectStore,
	}
}

// EnsureObjectStore creates an object store's pools and gateways. The first gateway creates the store itself.
func (c *Controller) EnsureObjectStore(ctx context.Context, s *Connection, store *v1alpha1.CephObjectStore) error {
	store.Status.Garbage = nil
	if err := c.PrepareForPools(ctx, s); err != nil {
		return err
	}
	waits := ensureStorePools(ctx, s, store)
	if waits != nil && !errors.As(waits, new(*PendingChange)) {
		return waits
	}
	working, err := c.startGateways(ctx, s, store)
	if err != nil {
		return err
	}
	api, err := c.OpenStore(ctx, s, store)
	if err != nil {
		return err
	}
	defer api.Close()
	buckets, err := api.Buckets(ctx, "")
	if err != nil {
		return err
	}
	if err := workloads.SetDeletionGuard(ctx, c.Client, store.DeepCopy(), describeBuckets(buckets)); err != nil {
		return err
	}
	used := storage.Bytes(0)
	store.Status.Buckets, store.Status.Objects = len(buckets), 0
	for _, b := range buckets {
		used += b.Bytes
		store.Status.Objects += b.Objects
	}
	host, plain := s.Builder.GatewayHost(store.Name), store.Spec.Gateway.Plain()
	store.Status.Used, store.Status.SecureEndpoint = used.String(), api.Endpoint()
	store.Status.Endpoint = store.Status.SecureEndpoint
	if plain != 0 {
		store.Status.Endpoint = endpoint("http", host, plain)
	}
	if working < store.Spec.Gateway.Instances {
		return conditions.WithReason(v1alpha1.ReasonDaemonsStarting,
			fault.New(fault.Precondition, "%d of %d gateways are running", working, store.Spec.Gateway.Instances))
	}
	store.Status.Garbage = c.garbageOf(ctx, s, store.Name) // done last, because a waiting store is reconciled every few seconds
	return cmp.Or(s3.RequireIntact(buckets...), waits)
}

// endpoint returns a URL, omitting the scheme's default port.
func endpoint(scheme, host string, port int32) string {
	if scheme == "http" && port == v1alpha1.DefaultPort || scheme == "https" && port == 443 {
		return scheme + "://" + host
	}
	return scheme + "://" + net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// describeBuckets describes the buckets that would be unreachable without the gateways; "" if there are none.
func describeBuckets(list []s3.Bucket) string {
	if len(list) == 0 {
		return ""
	}
	names := make([]string, 0, len(list))
	for _, b := range list {
		names = append(names, b.Name)
	}
	return fmt.Sprintf("%d buckets: %s", len(list), plural.List(names, observe.MaxListedNames))
}

func zoneOf(store *v1alpha1.CephObjectStore) admin.Zone {
	return admin.Zone{Name: store.Name, OTP: true}
}

// storePools returns the specs of an object store's pools.
func storePools(store *v1alpha1.CephObjectStore) []poolSpec {
	metadata, data := cmp.Or(store.Spec.MetadataPool, &v1alpha1.PoolSpec{}), cmp.Or(store.Spec.DataPool, &v1alpha1.PoolSpec{})
	byRole := map[admin.PoolRole]poolSpec{
		admin.RootPool:  {spec: &v1alpha1.PoolSpec{}, share: admin.RecordsShare},
		admin.SmallPool: {spec: metadata, share: admin.RecordsShare},
		admin.IndexPool: {spec: metadata, share: admin.MetadataShare},
		admin.DataPool:  {spec: data, share: 1},
	}
	var list []poolSpec
	for _, pool := range zoneOf(store).Pools() {
		w := byRole[pool.Role]
		w.name = pool.Name
		list = append(list, w)
	}
	return poolSpecsOf(store, store.Status.Pools, list)
}

// ensureStorePools applies the specs of a store's pools. If a pool change needs approval, it completes all other work and then returns the
// pending change as an error.
func ensureStorePools(ctx context.Context, s *Connection, store *v1alpha1.CephObjectStore) error {
	states, waits, err := s.reconcilePools(ctx, storePools(store))
	if states != nil {
		store.Status.Pools = states
	}
	if err != nil {
		return err
	}
	if err := admin.EnsureGatewayAccess(ctx, s, zoneOf(store)); err != nil {
		return err
	}
	if waits != nil {
		return waits
	}
	return nil
}

// BuildGateways creates the Ceph user of a store's gateways, and returns their objects. It needs only the connection's Cluster, Builder and
// ID. now is the existing Deployment, or empty.
func (c *Controller) BuildGateways(
	ctx context.Context, s *Connection, store *v1alpha1.CephObjectStore, now *appsv1.Deployment,
) (built workloads.Gateways, err error) {
	spec := store.Spec.Gateway
	objects := s.Builder.With(config.RGW, spec.PodSettings, spec.Resources)
	objects.Owner = *metav1.NewControllerRef(store, v1alpha1.Version.WithKind("CephObjectStore"))
	g := pods.Gateways{Store: store.Name, Instances: 1, Plain: spec.Plain(), TLS: spec.SecurePort}
	g.HostPlain, g.HostTLS = spec.HostPort, spec.SecureHostPort
	if store.Status.Endpoint != "" || isTakenOver(store) { // otherwise one gateway creates the store first
		g.Instances = spec.Instances
	}
	if g.Certificate, g.Key, err = c.CertifyGateways(ctx, s, store); err != nil {
		return built, err
	}
	user, err := ensureGatewayUser(ctx, s, store.Name)
	if err != nil {
		return built, err
	}
	g.Keyring = config.EncodeKeyring(config.Entity{Name: user.Name, Key: user.Key})
	secret := objects.GatewaySecret(g)
	if c.IsKeyRenewed(now) {
		g.Keyring = nil // the generation restarts the gateways, and the new key's hash would restart them a second time
	}
	return workloads.Gateways{Secret: secret, Service: objects.GatewayService(g), Deployment: objects.Gateways(g)}, nil
}

// startGateways runs a store's gateways, and returns how many are available.
func (c *Controller) startGateways(ctx context.Context, s *Connection, store *v1alpha1.CephObjectStore) (working int32, err error) {
	spec, objects, r := store.Spec.Gateway, s.Builder, pods.Gateways{Store: store.Name}.Ref()
	var now appsv1.Deployment
	if err := c.Get(ctx, client.ObjectKey{Namespace: store.Namespace, Name: objects.ObjectName(r)}, &now); client.IgnoreNotFound(err) != nil {
		return 0, fmt.Errorf("read the gateway's Deployment: %w", err)
	}
	built, err := c.BuildGateways(ctx, s, store, &now)
	if err != nil {
		return 0, err
	}
	for _, object := range []client.Object{built.Secret, built.Service, built.Deployment} {
		if err := c.Workloads.ApplyObject(ctx, object); err != nil {
			return 0, err
		}
	}
	store.Status.Gateways = fmt.Sprintf("%d/%d", now.Status.AvailableReplicas, spec.Instances)
	if now.Status.AvailableReplicas == 0 {
		if reason := c.Problems.Explain(ctx, r.Name()); reason != "" {
			return 0, conditions.WithReason(v1alpha1.ReasonDaemonsStarting, fault.New(fault.Precondition, "no gateway is running yet%s", reason))
		}
		return 0, conditions.WithReason(v1alpha1.ReasonDaemonsStarting, fault.New(fault.Precondition,
			"no gateway is running yet: see kubectl -n %s logs deployment/%s", shell.Quote(store.Namespace), shell.Quote(objects.ObjectName(r))))
	}
	return now.Status.AvailableReplicas, nil
}

// CertifyGateways returns the gateways' certificate and key: the user's own, or a pair from the cluster's CA.
func (c *Controller) CertifyGateways(
	ctx context.Context, s *Connection, store *v1alpha1.CephObjectStore,
) (certificate, key []byte, err error) {
	given := store.Spec.Gateway.SSLCertificateRef
	name := client.ObjectKey{Namespace: store.Namespace, Name: given}
	if given == "" {
		name.Name = s.Builder.ObjectName(pods.Gateways{Store: store.Name}.Ref())
	}
	var secret corev1.Secret
	if err := c.Get(ctx, name, &secret); err != nil && (given != "" || client.IgnoreNotFound(err) != nil) {
		return nil, nil, fmt.Errorf("read the gateways' certificate: %w", err)
	}
	certificate, key = secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey]
	server, err := identity.ServerOf(certificate, key)
	now := time.Now()
	if given != "" {
		if err == nil {
			_, err = server.Name(now)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("spec.gateway.sslCertificateRef: the Secret %s: %w", given, err)
		}
		return certificate, key, nil
	}
	host := s.Builder.GatewayHost(store.Name)
	names := []string{host, host + ".cluster.local", strings.TrimSuffix(host, ".svc"), "localhost"}
	if server.Lasts(names, nil).Sub(now) > pki.ServerLife/3 {
		return certificate, key, nil
	}
	pair, err := s.ID.CA.IssueServer(names, nil, now)
	return pair.Cert, pair.Key, err
}

// administratorOf returns the key of a store's administrator, or fault.Precondition if the store does not exist yet.
func administratorOf(ctx context.Context, s *Connection, store string) (s3.Key, error) {
	text, err := s.Objects(s3.RootPool, s3.Namespace).Read(ctx, s3.AdministratorIn(store))
	if errors.Is(err, fault.NotFound) {
		return s3.Key{}, fault.New(fault.Precondition, "the first S3 gateway has not created the object store %s yet", store)
	}
	if err != nil {
		return s3.Key{}, fmt.Errorf("read the S3 administrator key of object store %s: %w", store, err)
	}
	return s3.ParseKey(text)
}

// OpenStore connects to a store's gateways as their administrator.
func (c *Controller) OpenStore(ctx context.Context, s *Connection, store *v1alpha1.CephObjectStore) (*s3.Store, error) {
	key, err := administratorOf(ctx, s, store.Name)
	if err != nil {
		return nil, err
	}
	access := s3.Access{Key: key}
	name := client.ObjectKey{Namespace: store.Namespace, Name: s.Builder.ObjectName(pods.Gateways{Store: store.Name}.Ref())}
	var secret corev1.Secret
	if err := c.Get(ctx, name, &secret); err != nil {
		return nil, fmt.Errorf("read the gateways' certificate: %w", err)
	}
	server, err := identity.ServerOf(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return nil, err
	}
	host := s.Builder.GatewayHost(store.Name)
	if server.Lasts([]string{host}, nil).IsZero() {
		if host, err = server.Name(time.Now()); err != nil {
			return nil, err
		}
	}
	var service corev1.Service
	if err := c.Get(ctx, name, &service); err != nil {
		return nil, fmt.Errorf("find the gateways: %w", err)
	}
	port := store.Spec.Gateway.SecurePort
	// Gateways that have not restarted yet present an earlier certificate from the same CA.
	access.Endpoint, access.CA = endpoint("https", host, port), slices.Concat(server.Chain, s.ID.CA.Cert)
	access.Address = net.JoinHostPort(service.Spec.ClusterIP, strconv.Itoa(int(port)))
	return s3.Open(access)
}
