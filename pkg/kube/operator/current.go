package operator

import (
	"context"
	"errors"
	"sync/atomic"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	runnables "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
)

// currentCluster has the reconciler of the namespace's CephCluster. All that the operator remembers about a cluster is in its reconciler,
// which is dropped whole when the cluster is deleted, so that a later cluster inherits nothing.
type currentCluster struct {
	Config

	api     client.Client
	changes chan event.TypedGenericEvent[*v1alpha1.CephCluster]
	// build returns a reconciler that knows no cluster yet.
	build func() *clusterReconciler

	reconciler atomic.Pointer[clusterReconciler]
	uid        types.UID // "" until the reconciler has a cluster
}

func (c *currentCluster) get() *clusterReconciler { return c.reconciler.Load() }

// Reconcile runs for one request at a time. A deleted or a second CephCluster gets a reconciler for just this request.
func (c *currentCluster) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	var uid types.UID
	first, err := observe.ClusterOf(ctx, c.api, request.Namespace)
	if err == nil && first.DeletionTimestamp.IsZero() {
		uid = first.UID
	} else if err != nil && !errors.Is(err, fault.Precondition) {
		return ctrl.Result{}, err
	}
	if c.uid != "" && c.uid != uid {
		c.reconciler.Swap(c.build()).stop()
	}
	c.uid = uid
	if uid != "" && first.Name == request.Name {
		return c.get().Reconcile(ctx, request)
	}
	other := c.build()
	defer other.stop()
	return other.Reconcile(ctx, request)
}

func (c *currentCluster) setUp(manager ctrl.Manager) error {
	if err := manager.Add(runnables.RunnableFunc(c.takeOverCSI)); err != nil {
		return err
	}
	return ctrl.NewControllerManagedBy(manager).For(&v1alpha1.CephCluster{}).
		Owns(&appsv1.Deployment{}).Owns(&appsv1.DaemonSet{}).
		Watches(&corev1.Service{}, handler.EnqueueRequestsFromMapFunc(requestForCluster)).
		// ConfigMaps are watched explicitly because they outlive their cluster.
		Watches(&corev1.ConfigMap{}, handler.EnqueueRequestsFromMapFunc(requestForCluster),
			builder.WithPredicates(predicate.Funcs{UpdateFunc: isDeleted})).
		Watches(&corev1.Node{}, handler.EnqueueRequestsFromMapFunc(c.requestAllClusters),
			builder.WithPredicates(predicate.Funcs{UpdateFunc: observe.NodeChanged})).
		WatchesRawSource(source.Channel(c.changes, &handler.TypedEnqueueRequestForObject[*v1alpha1.CephCluster]{})).
		Complete(c)
}

// requestForCluster returns a request for the cluster in an object's label.
func requestForCluster(_ context.Context, object client.Object) []ctrl.Request {
	return []ctrl.Request{{NamespacedName: client.ObjectKey{Namespace: object.GetNamespace(), Name: object.GetLabels()[pods.LabelCluster]}}}
}

// requestAllClusters requests a reconcile of every cluster, because a new node may have disks or room for a monitor.
func (c *currentCluster) requestAllClusters(ctx context.Context, _ client.Object) []ctrl.Request {
	var list v1alpha1.CephClusterList
	if err := c.api.List(ctx, &list, client.InNamespace(c.Namespace)); err != nil {
		c.Log.Error("list CephClusters", "error", err)
	}
	return resources.RequestsFor(&list)
}
