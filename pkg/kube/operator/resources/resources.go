package resources

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/objectbucket"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// ensureTimeout limits one attempt to reconcile a resource.
const ensureTimeout = 5 * time.Minute

// Resource is a resource that describes an object in a Ceph cluster, such as a pool.
type Resource interface {
	client.Object
	Conditions() *[]metav1.Condition
	SetObservedGeneration(generation int64)
}

// Reconciler reconciles resources that describe something inside a Ceph cluster, such as a file system. The work is idempotent and
// repeated periodically.
type Reconciler[T Resource] struct {
	*Controller

	Kind      string
	NewObject func() T
	newList   func() client.ObjectList
	// Ensure applies the resource and sets its status. If the resource has to wait for something, ensure returns an error that describes
	// it.
	Ensure func(ctx context.Context, s *Connection, object T) error
	// cleanUp removes everything that belongs to a deleted resource. It may be nil.
	cleanUp func(ctx context.Context, s *Connection, object T) error
	// IsOurs reports whether this operator handles a resource, or returns fault.NotFound if that is not known yet. If IsOurs is nil, the
	// operator handles all resources.
	IsOurs func(ctx context.Context, object T) (bool, error)
	// HasDaemons is true if the resources own Deployments.
	HasDaemons bool
	// quickStart is true if a new resource waits several times before it is ready, and an attempt is cheap.
	quickStart bool
	// allNamespaces is true if the resources may be in any namespace.
	allNamespaces bool
}

func setUp[T Resource](manager ctrl.Manager, current func() *Controller, kind func(*Controller) *Reconciler[T]) error {
	i := kind(current())
	isRestored := predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		return e.ObjectOld.GetAnnotations()[objectbucket.Restoring] != e.ObjectNew.GetAnnotations()[objectbucket.Restoring]
	}}
	changed := predicate.Or[client.Object](predicate.GenerationChangedPredicate{}, isRestored)
	err := ctrl.NewControllerManagedBy(manager).For(i.NewObject(), builder.WithPredicates(changed)).
		Watches(&v1alpha1.CephCluster{}, handler.EnqueueRequestsFromMapFunc(i.requestAll)).
		Complete(reconcile.Func(func(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
			return kind(current()).Reconcile(ctx, request)
		}))
	if err != nil {
		return fmt.Errorf("watch %ss: %w", i.Kind, err)
	}
	return nil
}

// requestAll requests a reconcile of every resource, after the cluster's state has changed.
func (i *Reconciler[T]) requestAll(ctx context.Context, _ client.Object) []ctrl.Request {
	list, namespace := i.newList(), i.Namespace
	if i.allNamespaces {
		namespace = metav1.NamespaceAll
	}
	if err := i.List(ctx, list, client.InNamespace(namespace)); err != nil {
		i.Log.Error("cannot list resources", "kind", i.Kind, "error", err)
	}
	return RequestsFor(list)
}

// Reconcile starts the work, unless it is running or not due yet.
func (i *Reconciler[T]) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	object, key := i.NewObject(), i.Kind+" "+request.String()
	err := i.Get(ctx, request.NamespacedName, object)
	ends := err == nil && !object.GetDeletionTimestamp().IsZero()
	if err != nil || ends && !controllerutil.ContainsFinalizer(object, cleanupFinalizer) {
		i.Jobs.Forget(key)
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if ends {
		_ = i.Jobs.Do(key, "ends", func(ctx context.Context) error { return i.finalize(ctx, object) }, func() {})
		return ctrl.Result{RequeueAfter: i.Jobs.NextCheck(key)}, nil
	}
	if i.IsOurs != nil {
		ours, err := i.IsOurs(ctx, object)
		if errors.Is(err, fault.NotFound) {
			return ctrl.Result{RequeueAfter: observe.ResyncInterval}, nil
		}
		if err != nil || !ours {
			return ctrl.Result{}, err
		}
	}
	version := fmt.Sprint(object.GetUID(), object.GetGeneration(), object.GetAnnotations()[v1alpha1.Approve])
	longestWait := observe.RetryInterval
	if i.quickStart && time.Since(object.GetCreationTimestamp().Time).Abs() < startPeriod { // the API server's clock may be ahead
		i.Jobs.RetryNow(key)
		longestWait = startRetryInterval
	}
	_ = i.Jobs.Do(key, version, func(ctx context.Context) error { return i.EnsureAndReport(ctx, object) }, func() {})
	return ctrl.Result{RequeueAfter: min(longestWait, i.Jobs.NextCheck(key))}, nil
}

// EnsureAndReport applies a resource, and writes the result to its status.
func (i *Reconciler[T]) EnsureAndReport(ctx context.Context, object T) error {
	ctx, cancel := context.WithTimeout(ctx, ensureTimeout)
	defer cancel()
	if i.cleanUp != nil {
		if err := i.addFinalizer(ctx, object); err != nil {
			return err
		}
	}
	before, _ := object.DeepCopyObject().(client.Object)
	s, err := i.Connect(ctx, i.Namespace)
	if err = conditions.WithReason(v1alpha1.ReasonClusterNotReady, err); err == nil {
		err = i.Ensure(ctx, s, object)
	}
	if errors.Is(err, observe.ErrNotObserved) && conditions.IsCurrent(*object.Conditions(), object.GetGeneration()) {
		return err // the operator has restarted, which does not affect the resource
	}
	ready, list := conditions.ReadinessOf(err), slices.Clone(*object.Conditions())
	if plan, ok := errors.AsType[*PendingChange](err); ok {
		ready, err = conditions.Readiness{Reason: v1alpha1.ReasonChangePending, Message: plan.Error()}, nil
	}
	if err != nil {
		i.Log.Info("waits", "kind", i.Kind, "name", object.GetName(), "for", err.Error())
	}
	conditions.SetReady(object.Conditions(), object.GetGeneration(), ready)
	object.SetObservedGeneration(conditions.Set(object.Conditions(), list, func() string {
		if !i.HasDaemons {
			return ""
		}
		return i.Workloads.UnappliedDaemons(ctx, object)
	}))
	if err == nil && conditions.IsApplying(*object.Conditions()) {
		err = conditions.Busy("the daemons are being updated") // returning an error causes an early retry
	}
	if equality.Semantic.DeepEqual(before, object) {
		return err
	}
	if told := i.Status().Patch(ctx, object, client.MergeFrom(before), workloads.FieldOwner); client.IgnoreNotFound(told) != nil {
		return fmt.Errorf("update the status of %s %s: %w", i.Kind, object.GetName(), told)
	}
	if object.GetNamespace() == i.Namespace { // Emit does not know the API group of bucket claims
		i.Workloads.Emit(ctx, i.Kind, object, workloads.ReadinessChanges(list, *object.Conditions()))
	}
	return err
}

const (
	// cleanupFinalizer keeps a deleted resource until its cleanup is done.
	cleanupFinalizer = "holdfast.io/ends"
	// finalizeTimeout is how long a cleanup is retried. After that the resource is released anyway.
	finalizeTimeout = time.Hour
)

// addFinalizer adds cleanupFinalizer to a resource.
func (i *Reconciler[T]) addFinalizer(ctx context.Context, object T) error {
	before, _ := object.DeepCopyObject().(client.Object)
	if !controllerutil.AddFinalizer(object, cleanupFinalizer) {
		return nil
	}
	if err := i.Patch(ctx, object, client.MergeFrom(before), workloads.FieldOwner); err != nil {
		return fmt.Errorf("add the finalizer to %s %s: %w", i.Kind, object.GetName(), err)
	}
	return nil
}

// finalize cleans up after a deleted resource and removes its finalizer. After finalizeTimeout, it removes the finalizer even if the
// cleanup has failed.
func (i *Reconciler[T]) finalize(ctx context.Context, object T) error {
	ctx, cancel := context.WithTimeout(ctx, ensureTimeout)
	defer cancel()
	_, without := observe.ClusterOf(ctx, i.Client, i.Namespace)
	s, err := i.Connect(ctx, i.Namespace)
	if err == nil {
		err = i.cleanUp(ctx, s, object)
	}
	if err != nil && !errors.Is(err, fault.NotFound) && !errors.Is(without, fault.Precondition) {
		i.Log.Error("the cleanup of a deleted Kubernetes resource is not finished", "kind", i.Kind, "name", object.GetName(), "namespace",
			object.GetNamespace(), "error", err)
		since, _ := i.cleanupStarted.LoadOrStore(object.GetUID(), time.Now())
		if start, ok := since.(time.Time); ok && time.Since(start) < finalizeTimeout {
			before, _ := object.DeepCopyObject().(client.Object)
			conditions.SetReady(object.Conditions(), object.GetGeneration(),
				conditions.Readiness{Reason: v1alpha1.ReasonDeleting, Message: "the resource will be deleted when its cleanup is finished: " +
					err.Error()})
			return errors.Join(err, client.IgnoreNotFound(i.Status().Patch(ctx, object, client.MergeFrom(before), workloads.FieldOwner)))
		}
	}
	i.cleanupStarted.Delete(object.GetUID())
	return workloads.RemoveFinalizer(ctx, i.Client, object, cleanupFinalizer)
}

// RequestsFor returns a request to reconcile each item.
func RequestsFor(list client.ObjectList) (requests []ctrl.Request) {
	_ = meta.EachListItem(list, func(item runtime.Object) error {
		if object, ok := item.(client.Object); ok {
			requests = append(requests, ctrl.Request{NamespacedName: client.ObjectKeyFromObject(object)})
		}
		return nil
	})
	return requests
}

// A new resource may be retried every startRetryInterval until it is startPeriod old.
const (
	startRetryInterval = time.Second
	startPeriod        = 2 * time.Minute
)
