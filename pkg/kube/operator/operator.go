// Package operator runs Ceph clusters from Kubernetes resources. Each reconcile observes, takes the next step and returns. No reconcile
// waits for a cluster or a node, so a stuck cluster or node does not block the others. Package decide decides what runs where, and package
// pods builds each daemon's objects. The controllers for other subjects are in its subfolders.
//
// The operator keeps no state of its own. The desired state is in the resources, and the monitors are recorded in their Services and the
// monitor map. Only the Secret NAME-identity cannot be recreated.
package operator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"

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

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/objectbucket"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/backups"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/disruption"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/failover"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/rescue"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/shares"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// Config is the operator's configuration.
type Config struct {
	API       *rest.Config
	Namespace string // contains the clusters and the leader election lease
	// Pod is the name of the operator's own pod, whose image the daemons use. If it is "", they use Image.
	Pod     string
	Image   string
	Kubelet string         // kubelet's directory on the nodes; if it is "", it is detected
	Ceph    config.Version // the Ceph version in the image
	Dialer  ceph.Dialer
	Runner  command.Runner // runs Ceph's tools
	Log     *slog.Logger
	Devices string // loop devices that count as disks, for tests: "NODE=/dev/loop7,..."
	Alone   bool   // no other operator is running, so skip leader election
}

// Run runs the operator until ctx is done.
func Run(ctx context.Context, c Config) error {
	ctrl.SetLogger(logr.FromSlogHandler(c.Log.Handler()))
	manager, err := newManager(c)
	if err != nil {
		return err
	}
	own, err := ownPod(ctx, manager.GetAPIReader(), c)
	if err != nil {
		return err
	}
	if c.Kubelet == "" {
		c.Kubelet = findKubeletDir()
	}
	imageByFlag := c.Image != ""
	if !imageByFlag {
		c.Image = own.Containers[0].Image
	}
	clusters := &currentCluster{Config: c, api: manager.GetClient(), changes: make(chan event.TypedGenericEvent[*v1alpha1.CephCluster])}
	tenants, err := setUpTenantKinds(manager, clusters)
	if err != nil {
		return err
	}
	clusters.build = func() *clusterReconciler {
		r := newClusterReconciler(ctx, c, clusters.api)
		r.imageByFlag, r.pullSecrets, r.tenantKinds, r.observer.Changes = imageByFlag, own.ImagePullSecrets, tenants, clusters.changes
		r.disruption.SignOfLife = tenants.failover.SignOfLife
		return r
	}
	clusters.reconciler.Store(clusters.build())
	defer func() { clusters.get().stop() }() // the manager also stops when it loses the leadership
	if err := clusters.setUp(manager); err != nil {
		return fmt.Errorf("watch CephClusters: %w", err)
	}
	if err := resources.SetUp(manager, func() *resources.Controller { return clusters.get().resources }); err != nil {
		return err
	}
	return manager.Start(ctx)
}

func newManager(c Config) (ctrl.Manager, error) {
	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		return nil, fmt.Errorf("register the Kubernetes API types: %w", err)
	}
	if err := errors.Join(v1alpha1.AddToScheme(scheme), objectbucket.AddToScheme(scheme)); err != nil {
		return nil, fmt.Errorf("register Holdfast's API types: %w", err)
	}
	ours, err := labels.Parse(pods.LabelCluster)
	if err != nil {
		return nil, fmt.Errorf("build the label selector: %w", err)
	}
	manager, err := ctrl.NewManager(c.API, ctrl.Options{
		Scheme: scheme, Metrics: metricsserver.Options{BindAddress: "0"},
		LeaderElection: !c.Alone, LeaderElectionID: "holdfast-operator", LeaderElectionNamespace: c.Namespace,
		LeaderElectionReleaseOnCancel: true,
		Cache: cache.Options{
			DefaultNamespaces: map[string]cache.Config{c.Namespace: {}},
			DefaultTransform:  cache.TransformStripManagedFields(),
			ByObject: map[client.Object]cache.ByObject{
				&corev1.Service{}: {Label: ours}, &appsv1.Deployment{}: {Label: ours}, &appsv1.DaemonSet{}: {Label: ours},
				&corev1.Node{}:      {Transform: slimNode},
				&corev1.ConfigMap{}: {Label: ours}, &corev1.PersistentVolume{}: {Transform: rescue.SlimVolume}, &objectbucket.ObjectBucketClaim{}: {
					Namespaces: map[string]cache.Config{cache.AllNamespaces: {}},
				},
			},
		},
		// Secrets are read individually and never cached.
		Client: client.Options{Cache: &client.CacheOptions{DisableFor: []client.Object{
			&corev1.Secret{}, &corev1.ConfigMap{}, &corev1.Pod{}, &corev1.Event{}, &corev1.Namespace{}, &policyv1.PodDisruptionBudget{},
			&storagev1.VolumeAttachment{}, &storagev1.StorageClass{}, &corev1.PersistentVolumeClaim{},
		}}},
	})
	if err != nil {
		return nil, fmt.Errorf("reach Kubernetes: %w", err)
	}
	return manager, nil
}

// tenantKinds are the controllers that read claims in all namespaces, and so need a client without a cache. They outlive a CephCluster.
type tenantKinds struct {
	backups  *backups.Controller
	shares   *shares.Controller
	failover *failover.Watcher
}

func setUpTenantKinds(manager ctrl.Manager, c *currentCluster) (t tenantKinds, err error) {
	api, err := client.New(manager.GetConfig(), client.Options{
		Scheme: manager.GetScheme(), Mapper: manager.GetRESTMapper(), HTTPClient: manager.GetHTTPClient(),
	})
	if err != nil {
		return t, fmt.Errorf("reach Kubernetes: %w", err)
	}
	api = client.WithFieldOwner(api, string(workloads.FieldOwner))
	t.failover = &failover.Watcher{
		API: api, Cache: manager.GetClient(), Namespace: c.Namespace, Dialer: c.Dialer, Log: c.Log, Elected: manager.Elected(),
		Notify: func(ctx context.Context, name types.NamespacedName) { c.get().observer.Notify(ctx, name) },
	}
	if err := manager.Add(t.failover); err != nil {
		return t, err
	}
	copies, err := setUpMirrors(manager, api, c)
	if err != nil {
		return t, err
	}
	if t.backups, err = setUpBackups(manager, api, c.Config, copies); err != nil {
		return t, err
	}
	if t.shares, err = setUpShares(manager, api, c); err != nil || c.Pod == "" { // outside a pod, the metrics' port would be the machine's
		return t, err
	}
	read := func(ctx context.Context) (metrics.Families, error) {
		return t.backups.Metrics(ctx, append(shareChecksOrUnknown(ctx, c.Log, t.shares.Checks), c.get().checksForMetrics()...)...)
	}
	return t, manager.Add(&metricsServer{api: api, namespace: c.Namespace, log: c.Log, read: read})
}

// ownPod returns the spec of the operator's own pod, which provides the image and the pull secrets. The spec is empty if an image is
// configured and the operator runs outside a pod.
func ownPod(ctx context.Context, api client.Reader, c Config) (corev1.PodSpec, error) {
	var own corev1.Pod
	if c.Pod == "" && c.Image != "" {
		return own.Spec, nil
	}
	if err := api.Get(ctx, types.NamespacedName{Namespace: c.Namespace, Name: c.Pod}, &own); err != nil {
		return own.Spec, fmt.Errorf("read the operator's own pod: %w", err)
	}
	return own.Spec, nil
}

// slimNode reduces a Node, before it is cached, to the fields that determine whether daemons may run on it.
func slimNode(object any) (any, error) {
	if n, ok := object.(*corev1.Node); ok {
		n.ManagedFields, n.Status.Images = nil, nil
		maps.DeleteFunc(n.Annotations, func(key, _ string) bool {
			return key != v1alpha1.Drain && key != v1alpha1.MonitorIP && !disruption.IsPin(key)
		})
	}
	return object, nil
}
