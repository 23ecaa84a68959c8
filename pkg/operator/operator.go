// Package operator makes Ceph clusters of what people describe to Kubernetes. Each reconcile
// looks, does what is next and comes back: none waits for a cluster or a node, so one that is
// stuck holds up no other. What runs where is decided by package fleet, and what a daemon's
// objects are by package pods.
//
// The truth is elsewhere: what a person wants is in the objects, which monitors there are in
// their Services and in the monitor map. The one thing that cannot be made again is the Secret
// NAME-identity.
package operator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/holdfast-storage/holdfast/pkg/api/claims"
	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// fieldOwner is who the API server says has set a field.
const fieldOwner = client.FieldOwner("holdfast-operator")

// Config is what the operator works with.
type Config struct {
	API       *rest.Config
	Namespace string // of the clusters, and of the lease by which one of several operators leads
	Pod       string // the operator's own, whose image all daemons have; "": Image says it
	Image     string
	Kubelet   string         // the directory of the nodes' kubelets
	Ceph      daemon.Version // of the image
	Dialer    ceph.Dialer
	Runner    command.Runner // runs Ceph's tools
	Log       *slog.Logger
	Devices   string // loop devices that count as disks, for tests: "NODE=/dev/loop7,..."
	Alone     bool   // no other operator runs: do not ask who leads
}

// Run works until ctx ends.
func Run(ctx context.Context, c Config) error {
	ctrl.SetLogger(logr.FromSlogHandler(c.Log.Handler()))
	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		return fmt.Errorf("know Kubernetes' objects: %w", err)
	}
	if err := errors.Join(v1alpha1.AddToScheme(scheme), claims.AddToScheme(scheme)); err != nil {
		return fmt.Errorf("know Holdfast's objects: %w", err)
	}
	ours, err := labels.Parse(pods.LabelCluster)
	if err != nil {
		return fmt.Errorf("select what belongs to clusters: %w", err)
	}
	manager, err := ctrl.NewManager(c.API, ctrl.Options{
		Scheme: scheme, Metrics: metricsserver.Options{BindAddress: "0"},
		LeaderElection: !c.Alone, LeaderElectionID: "holdfast-operator", LeaderElectionNamespace: c.Namespace, LeaderElectionReleaseOnCancel: true,
		Cache: cache.Options{
			DefaultNamespaces: map[string]cache.Config{c.Namespace: {}},
			DefaultTransform:  cache.TransformStripManagedFields(),
			ByObject: map[client.Object]cache.ByObject{
				&corev1.Service{}: {Label: ours}, &appsv1.Deployment{}: {Label: ours}, &appsv1.DaemonSet{}: {Label: ours}, &corev1.Node{}: {Transform: slim},
				&corev1.ConfigMap{}: {Label: ours}, &corev1.PersistentVolume{}: {Transform: slimVolume}, &claims.ObjectBucketClaim{}: {Namespaces: map[string]cache.Config{cache.AllNamespaces: {}}},
			},
		},
		// Secrets are asked for one by one: no list of them is kept in memory.
		Client: client.Options{Cache: &client.CacheOptions{DisableFor: []client.Object{
			&corev1.Secret{}, &corev1.ConfigMap{}, &corev1.Pod{}, &corev1.Namespace{}, &policyv1.PodDisruptionBudget{}, &storagev1.VolumeAttachment{}, &storagev1.StorageClass{},
		}}},
	})
	if err != nil {
		return fmt.Errorf("reach Kubernetes: %w", err)
	}
	if c.Image == "" {
		if c.Image, err = ownImage(ctx, manager.GetAPIReader(), types.NamespacedName{Namespace: c.Namespace, Name: c.Pod}); err != nil {
			return err
		}
	}
	o := &observer{dialer: c.Dialer, clusters: map[types.NamespacedName]*watched{}, changes: make(chan event.TypedGenericEvent[*v1alpha1.CephCluster])}
	life, end := context.WithCancel(ctx) // the manager also ends by itself, when another operator leads
	clusters := &clusters{Config: c, Client: manager.GetClient(), observer: o, life: life}
	defer func() { end(); o.running.Wait(); clusters.jobs.running.Wait() }()
	if err := clusters.setUp(manager); err != nil {
		return fmt.Errorf("watch CephClusters: %w", err)
	}
	for _, kind := range []interface{ setUp(ctrl.Manager) error }{
		filesystems(clusters), blockPools(clusters), volumeGroups(clusters), cephClients(clusters), objectStores(clusters), objectStoreUsers(clusters), bucketClaims(clusters),
	} {
		if err := kind.setUp(manager); err != nil {
			return err
		}
	}
	return manager.Start(ctx)
}

// ownImage returns the image that the operator runs from.
func ownImage(ctx context.Context, api client.Reader, pod types.NamespacedName) (string, error) {
	var own corev1.Pod
	if err := api.Get(ctx, pod, &own); err != nil {
		return "", fmt.Errorf("find the operator's own image: %w", err)
	}
	return own.Spec.Containers[0].Image, nil
}

// slim leaves of a node what says whether daemons may run there.
func slim(object any) (any, error) {
	if n, ok := object.(*corev1.Node); ok {
		drain, has := n.Annotations[v1alpha1.Drain]
		n.ManagedFields, n.Status.Images, n.Annotations = nil, nil, nil
		if has {
			n.Annotations = map[string]string{v1alpha1.Drain: drain}
		}
	}
	return object, nil
}
