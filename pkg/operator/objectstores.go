package operator

import (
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

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/objectstore"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// objectStores reconciles CephObjectStores.
func objectStores(c *clusters) *inside[*v1alpha1.CephObjectStore] {
	return &inside[*v1alpha1.CephObjectStore]{
		clusters: c, kind: "CephObjectStore",
		blank: func() *v1alpha1.CephObjectStore { return &v1alpha1.CephObjectStore{} },
		list:  func() client.ObjectList { return &v1alpha1.CephObjectStoreList{} },
		make:  c.makeObjectStore,
	}
}

// makeObjectStore makes an object store's pools and its gateways. The first gateway makes the store in them.
func (c *clusters) makeObjectStore(ctx context.Context, s *site, store *v1alpha1.CephObjectStore) error {
	store.Status.Garbage = nil
	if err := ensureRecords(ctx, s); err != nil {
		return err
	}
	waits := settleStorePools(ctx, s, store)
	if waits != nil && !errors.As(waits, new(*planned)) {
		return waits
	}
	working, err := c.startGateways(ctx, s, store)
	if err != nil {
		return err
	}
	api, err := c.openStore(ctx, s, store)
	if err != nil {
		return err
	}
	defer api.Close()
	buckets, err := api.Buckets(ctx, "")
	if err != nil {
		return err
	}
	if err := c.guard(ctx, store.DeepCopy(), holdsBuckets(buckets)); err != nil {
		return err
	}
	used := storage.Bytes(0)
	store.Status.Buckets, store.Status.Objects = len(buckets), 0
	for _, b := range buckets {
		used += b.Bytes
		store.Status.Objects += b.Objects
	}
	host, plain := s.objects.GatewayHost(store.Name), store.Spec.Gateway.Plain()
	store.Status.Used, store.Status.SecureEndpoint = used.String(), api.Endpoint()
	store.Status.Endpoint = store.Status.SecureEndpoint
	if plain != 0 {
		store.Status.Endpoint = endpoint("http", host, plain)
	}
	if working < store.Spec.Gateway.Instances {
		return fault.New(fault.Precondition, "%d of %d gateways work", working, store.Spec.Gateway.Instances)
	}
	store.Status.Garbage = c.garbageOf(ctx, s, store.Name) // last, because a store that waits is looked at every few seconds
	return waits
}

// endpoint is a URL, without the port that everybody expects.
func endpoint(scheme, host string, port int32) string {
	if scheme == "http" && port == v1alpha1.DefaultPort || scheme == "https" && port == 443 {
		return scheme + "://" + host
	}
	return scheme + "://" + net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// holdsBuckets says what clients could no longer reach without the gateways; "" for nothing.
func holdsBuckets(list []objectstore.Bucket) string {
	if len(list) == 0 {
		return ""
	}
	names := make([]string, 0, len(list))
	for _, b := range list {
		names = append(names, b.Name)
	}
	return fmt.Sprintf("%d buckets: %s", len(list), firstOf(names))
}

// storePools are the pools of an object store as its object describes them: the small ones, the lists of what buckets hold, and the data.
func storePools(store *v1alpha1.CephObjectStore) []wish {
	metadata, data := store.Spec.MetadataPool, store.Spec.DataPool
	if metadata == nil {
		metadata = &v1alpha1.PoolSpec{}
	}
	if data == nil {
		data = &v1alpha1.PoolSpec{}
	}
	list := []wish{
		{name: objectstore.RootPool, spec: &v1alpha1.PoolSpec{}, share: recordsShare}, // of all stores
		{name: store.Name + ".rgw.buckets.index", spec: metadata, share: metadataShare},
	}
	for _, small := range []string{"meta", "log", "control", "otp", "buckets.non-ec"} {
		list = append(list, wish{name: store.Name + ".rgw." + small, spec: metadata, share: recordsShare})
	}
	list = append(list, wish{name: store.Name + ".rgw.buckets.data", spec: data, share: 1})
	return wishesOf(store, store.Status.Pools, list)
}

// rgwApplication is on pools that gateways may use.
const rgwApplication = "rgw"

// settleStorePools makes the pools as they are wished for. It returns a change that waits for a person as an error, once all else is done.
func settleStorePools(ctx context.Context, s *site, store *v1alpha1.CephObjectStore) error {
	states, waits, err := s.settlePools(ctx, storePools(store))
	if err != nil {
		return err
	}
	store.Status.Pools = states
	known, err := s.Pools(ctx)
	if err != nil {
		return fmt.Errorf("list the pools: %w", err)
	}
	for _, state := range states {
		for _, p := range known {
			if p.Name == state.Name && !slices.Contains(p.Applications, rgwApplication) {
				if _, err := s.Mon(ctx, map[string]any{"prefix": "osd pool application enable", "pool": p.Name, "app": rgwApplication}, nil); err != nil {
					return fmt.Errorf("let gateways use pool %s: %w", p.Name, err)
				}
			}
		}
	}
	if waits != nil {
		return waits
	}
	return nil
}

// startGateways runs a store's gateways, and returns how many work. There is one until the store is made.
func (c *clusters) startGateways(ctx context.Context, s *site, store *v1alpha1.CephObjectStore) (working int32, err error) {
	objects := s.objects
	objects.Owner = *metav1.NewControllerRef(store, v1alpha1.Version.WithKind("CephObjectStore"))
	spec := store.Spec.Gateway
	if spec.Resources != nil {
		objects.Resources = map[string]corev1.ResourceRequirements{string(daemon.RGW): *spec.Resources}
	}
	g := pods.Gateways{Store: store.Name, Instances: 1, Plain: spec.Plain(), TLS: spec.SecurePort}
	if store.Status.Endpoint != "" {
		g.Instances = spec.Instances
	}
	if g.Certificate, g.Key, err = c.certifyGateways(ctx, s, store); err != nil {
		return 0, err
	}
	r := g.Ref()
	user, err := admitGateways(ctx, s, store.Name)
	if err != nil {
		return 0, err
	}
	g.Keyring = daemon.EncodeKeyring(daemon.Entity{Name: user.Name, Key: user.Key})
	for _, object := range []client.Object{objects.GatewaySecret(g), objects.GatewayService(g), objects.Gateways(g)} {
		if err := c.apply(ctx, object); err != nil {
			return 0, err
		}
	}
	var now appsv1.Deployment
	if err := c.Get(ctx, client.ObjectKey{Namespace: store.Namespace, Name: objects.ObjectName(r)}, &now); client.IgnoreNotFound(err) != nil {
		return 0, fmt.Errorf("read the gateways: %w", err)
	}
	store.Status.Gateways = fmt.Sprintf("%d/%d", now.Status.AvailableReplicas, spec.Instances)
	if now.Status.AvailableReplicas == 0 {
		return 0, fault.New(fault.Precondition, "no gateway works yet: kubectl -n %s logs deployment/%s says more", store.Namespace, objects.ObjectName(r))
	}
	return now.Status.AvailableReplicas, nil
}

// certifyGateways returns the certificate and the key of a store's gateways: those that a person has given, or of the cluster's CA.
func (c *clusters) certifyGateways(ctx context.Context, s *site, store *v1alpha1.CephObjectStore) (certificate, key []byte, err error) {
	given := store.Spec.Gateway.SSLCertificateRef
	name := client.ObjectKey{Namespace: store.Namespace, Name: given}
	if given == "" {
		name.Name = s.objects.ObjectName(pods.Gateways{Store: store.Name}.Ref())
	}
	var secret corev1.Secret
	if err := c.Get(ctx, name, &secret); err != nil && (given != "" || client.IgnoreNotFound(err) != nil) {
		return nil, nil, fmt.Errorf("read the gateways' certificate: %w", err)
	}
	certificate, key = secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey]
	server, err := serverOf(certificate, key)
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
	host := s.objects.GatewayHost(store.Name)
	names := []string{host, host + ".cluster.local", strings.TrimSuffix(host, ".svc"), "localhost"}
	if server.Lasts(names, nil).Sub(now) > certs.ServerLife/3 {
		return certificate, key, nil
	}
	pair, err := s.id.ca.IssueServer(names, nil, now)
	return pair.Cert, pair.Key, err
}

func serverOf(certificate, key []byte) (certs.Server, error) {
	return certs.ParseServer(slices.Concat(certificate, []byte("\n"), key))
}

// administratorOf returns the key of a store's administrator; fault.Precondition if the store is not made.
func administratorOf(ctx context.Context, s *site, store string) (objectstore.Key, error) {
	text, err := s.Objects(objectstore.RootPool, objectstore.Namespace).Read(ctx, objectstore.AdministratorIn(store))
	if errors.Is(err, fault.NotFound) {
		return objectstore.Key{}, fault.New(fault.Precondition, "the first gateway of the object store %s has not made it yet", store)
	}
	if err != nil {
		return objectstore.Key{}, fmt.Errorf("read the key of the administrator of %s: %w", store, err)
	}
	return objectstore.ParseKey(text)
}

// openStore connects to a store's gateways as their administrator.
func (c *clusters) openStore(ctx context.Context, s *site, store *v1alpha1.CephObjectStore) (*objectstore.Store, error) {
	key, err := administratorOf(ctx, s, store.Name)
	if err != nil {
		return nil, err
	}
	access := objectstore.Access{Key: key}
	name := client.ObjectKey{Namespace: store.Namespace, Name: s.objects.ObjectName(pods.Gateways{Store: store.Name}.Ref())}
	var secret corev1.Secret
	if err := c.Get(ctx, name, &secret); err != nil {
		return nil, fmt.Errorf("read the gateways' certificate: %w", err)
	}
	server, err := serverOf(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return nil, err
	}
	host := s.objects.GatewayHost(store.Name)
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
	// Gateways that have yet to begin anew show an earlier certificate of the same CA.
	access.Endpoint, access.CA = endpoint("https", host, port), slices.Concat(server.Chain, s.id.ca.Cert)
	access.Address = net.JoinHostPort(service.Spec.ClusterIP, strconv.Itoa(int(port)))
	return objectstore.Open(access)
}
