package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/kube/progress"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/workloads"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// ensureTimeout limits one attempt to reconcile a resource.
const ensureTimeout = 5 * time.Minute

// cephResource is a resource that describes an object in a Ceph cluster, such as a pool.
type cephResource interface {
	client.Object
	Conditions() *[]metav1.Condition
	SetObservedGeneration(generation int64)
}

// resourceReconciler reconciles resources that describe something inside a Ceph cluster, such as a file system. The work is idempotent and
// repeated periodically.
type resourceReconciler[T cephResource] struct {
	*clusterReconciler

	kind      string
	newObject func() T
	newList   func() client.ObjectList
	// ensure applies the resource and sets its status. If the resource has to wait for something, ensure returns an error that describes
	// it.
	ensure func(ctx context.Context, s *cephConnection, object T) error
	// cleanUp removes everything that belongs to a deleted resource. It may be nil.
	cleanUp func(ctx context.Context, s *cephConnection, object T) error
	// isOurs reports whether this operator handles a resource, or returns fault.NotFound if that is not known yet. If isOurs is nil, the
	// operator handles all resources.
	isOurs func(ctx context.Context, object T) (bool, error)
	// hasDaemons is true if the resources own Deployments.
	hasDaemons bool
	// quickStart is true if a new resource waits several times before it is ready, and an attempt is cheap.
	quickStart bool
	// allNamespaces is true if the resources may be in any namespace.
	allNamespaces bool
	// cleanupStarted has the time of this operator's first cleanup attempt, by UID.
	cleanupStarted sync.Map
}

// cephConnection is a connection to a Ceph cluster that is ready for pools.
type cephConnection struct {
	ceph.Cluster

	objects       pods.Cluster
	observed      observe.Observation
	pending       pendingOSDs
	zones         int                  // the number of zones with OSDs
	clusterPolicy *v1alpha1.PolicySpec // the CephCluster's default for pools
	// approved holds the approval tokens from the CephCluster's annotations.
	approved []string
	// removesOSDs is true if the CephCluster allows removing OSDs that are out and safe to destroy.
	removesOSDs bool

	id       identity.Identity
	monitors []string
	// placementStatus describes the active placement plan, or returns "". Pools are not changed while one runs.
	placementStatus func(ctx context.Context) (string, error)
}

func (i *resourceReconciler[T]) setUp(manager ctrl.Manager) error {
	err := ctrl.NewControllerManagedBy(manager).For(i.newObject(), builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Watches(&v1alpha1.CephCluster{}, handler.EnqueueRequestsFromMapFunc(i.requestAll)).Complete(i)
	if err != nil {
		return fmt.Errorf("watch %ss: %w", i.kind, err)
	}
	return nil
}

// requestAll requests a reconcile of every resource, after the cluster's state has changed.
func (i *resourceReconciler[T]) requestAll(ctx context.Context, _ client.Object) []ctrl.Request {
	list, namespace := i.newList(), i.Namespace
	if i.allNamespaces {
		namespace = metav1.NamespaceAll
	}
	if err := i.List(ctx, list, client.InNamespace(namespace)); err != nil {
		i.Log.Error("cannot list resources", "kind", i.kind, "error", err)
	}
	return requestsFor(list)
}

// Reconcile starts the work, unless it is running or not due yet.
func (i *resourceReconciler[T]) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	object, key := i.newObject(), i.kind+" "+request.String()
	err := i.Get(ctx, request.NamespacedName, object)
	ends := err == nil && !object.GetDeletionTimestamp().IsZero()
	if err != nil || ends && !controllerutil.ContainsFinalizer(object, cleanupFinalizer) {
		i.jobs.Forget(key)
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if ends {
		_ = i.jobs.Do(key, "ends", func(ctx context.Context) error { return i.finalize(ctx, object) }, func() {})
		return ctrl.Result{RequeueAfter: i.jobs.NextCheck(key)}, nil
	}
	if i.isOurs != nil {
		ours, err := i.isOurs(ctx, object)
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
		i.jobs.RetryNow(key)
		longestWait = startRetryInterval
	}
	_ = i.jobs.Do(key, version, func(ctx context.Context) error { return i.ensureAndReport(ctx, object) }, func() {})
	return ctrl.Result{RequeueAfter: min(longestWait, i.jobs.NextCheck(key))}, nil
}

// ensureAndReport applies a resource, and writes the result to its status.
func (i *resourceReconciler[T]) ensureAndReport(ctx context.Context, object T) error {
	ctx, cancel := context.WithTimeout(ctx, ensureTimeout)
	defer cancel()
	if i.cleanUp != nil {
		if err := i.addFinalizer(ctx, object); err != nil {
			return err
		}
	}
	before, _ := object.DeepCopyObject().(client.Object)
	s, err := i.connect(ctx, i.Namespace)
	if err = progress.WithReason(v1alpha1.ReasonClusterNotReady, err); err == nil {
		err = i.ensure(ctx, s, object)
	}
	if errors.Is(err, observe.ErrNotObserved) && progress.IsCurrent(*object.Conditions(), object.GetGeneration()) {
		return err // the operator has restarted, which does not affect the resource
	}
	ready, conditions := progress.ReadinessOf(err), slices.Clone(*object.Conditions())
	var plan *pendingChange
	if errors.As(err, &plan) {
		ready, err = progress.Readiness{Reason: v1alpha1.ReasonChangePending, Message: plan.Error()}, nil
	}
	if err != nil {
		i.Log.Info("waits", "kind", i.kind, "name", object.GetName(), "for", err.Error())
	}
	progress.SetReady(object.Conditions(), object.GetGeneration(), ready)
	object.SetObservedGeneration(progress.Set(object.Conditions(), conditions, func() string {
		if !i.hasDaemons {
			return ""
		}
		return i.workloads.UnappliedDaemons(ctx, object)
	}))
	if err == nil && progress.IsApplying(*object.Conditions()) {
		err = progress.Busy("the daemons are being updated") // returning an error causes an early retry
	}
	if equality.Semantic.DeepEqual(before, object) {
		return err
	}
	if told := i.Status().Patch(ctx, object, client.MergeFrom(before), workloads.FieldOwner); client.IgnoreNotFound(told) != nil {
		return fmt.Errorf("update the status of %s %s: %w", i.kind, object.GetName(), told)
	}
	if object.GetNamespace() == i.Namespace { // emit does not know the API group of bucket claims
		i.workloads.Emit(ctx, i.kind, object, workloads.ReadinessChanges(conditions, *object.Conditions()))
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
func (i *resourceReconciler[T]) addFinalizer(ctx context.Context, object T) error {
	before, _ := object.DeepCopyObject().(client.Object)
	if !controllerutil.AddFinalizer(object, cleanupFinalizer) {
		return nil
	}
	if err := i.Patch(ctx, object, client.MergeFrom(before), workloads.FieldOwner); err != nil {
		return fmt.Errorf("add the finalizer to %s %s: %w", i.kind, object.GetName(), err)
	}
	return nil
}

// finalize cleans up after a deleted resource and removes its finalizer. After finalizeTimeout, it removes the finalizer even if the
// cleanup has failed.
func (i *resourceReconciler[T]) finalize(ctx context.Context, object T) error {
	ctx, cancel := context.WithTimeout(ctx, ensureTimeout)
	defer cancel()
	_, without := observe.ClusterOf(ctx, i.Client, i.Namespace)
	s, err := i.connect(ctx, i.Namespace)
	if err == nil {
		err = i.cleanUp(ctx, s, object)
	}
	if err != nil && !errors.Is(err, fault.NotFound) && !errors.Is(without, fault.Precondition) {
		i.Log.Error("the cleanup of a deleted Kubernetes resource is not finished", "kind", i.kind, "name", object.GetName(), "namespace",
			object.GetNamespace(), "error", err)
		since, _ := i.cleanupStarted.LoadOrStore(object.GetUID(), time.Now())
		if start, ok := since.(time.Time); ok && time.Since(start) < finalizeTimeout {
			before, _ := object.DeepCopyObject().(client.Object)
			progress.SetReady(object.Conditions(), object.GetGeneration(),
				progress.Readiness{Reason: v1alpha1.ReasonDeleting, Message: "the resource will be deleted when its cleanup is finished: " +
					err.Error()})
			return errors.Join(err, client.IgnoreNotFound(i.Status().Patch(ctx, object, client.MergeFrom(before), workloads.FieldOwner)))
		}
	}
	i.cleanupStarted.Delete(object.GetUID())
	return workloads.RemoveFinalizer(ctx, i.Client, object, cleanupFinalizer)
}

// connect connects to the Ceph cluster of a namespace, once it is ready for pools.
func (c *clusterReconciler) connect(ctx context.Context, namespace string) (*cephConnection, error) {
	cluster, err := observe.ClusterOf(ctx, c.Client, namespace)
	if err != nil {
		return nil, err
	}
	name := client.ObjectKeyFromObject(cluster)
	known, err := observe.MonitorList(ctx, c.Client, name)
	if err != nil {
		return nil, err
	}
	agents, err := c.countAgentNodes(ctx, cluster.Spec)
	if err != nil {
		return nil, err
	}
	seen, steady := c.observer.Last(name)
	switch {
	case known.FSID == "":
		return nil, fault.New(fault.Precondition, "the monitors of CephCluster %s are starting", name.Name)
	case !seen.Attempted():
		return nil, fault.New(fault.Precondition, "check the monitors of CephCluster %s: %w", name.Name, observe.ErrNotObserved)
	case seen.Err != nil:
		return nil, fault.New(fault.Precondition, "CephCluster %s: %v", name.Name, seen.Err)
	case seen.UpOSDs() == 0:
		return nil, fault.New(fault.Precondition, "no OSD of CephCluster %s is up", name.Name)
	case steady < osdStartTimeout && seen.State().Down > 0:
		return nil, fault.New(fault.Precondition, "%d of %d OSDs of CephCluster %s are up", seen.UpOSDs(), seen.TotalOSDs(), name.Name)
	}
	nodes, err := observe.Nodes(ctx, c.Client)
	pending := findPendingOSDs(cluster.Spec.Storage.DeviceSets, seen, steady, len(nodes), agents)
	if err := cmp.Or(err, pending.awaitFirst(name.Name)); err != nil {
		return nil, err
	}
	id, err := identity.Read(ctx, c.Client, name, known.FSID)
	if err != nil {
		return nil, err
	}
	to, as, err := id.Admin(known.Endpoints())
	if err != nil {
		return nil, err
	}
	s := &cephConnection{
		objects: c.objects(cluster, id.FSID), observed: seen, approved: approval.Tokens(cluster.Annotations),
		id: id, monitors: known.Endpoints(), removesOSDs: cluster.Spec.RemoveOSDsIfOutAndSafeToRemove,
	}
	s.objects.Rebuilt, s.objects.Image = known.Rebuilt, cmp.Or(known.Images.Name, s.objects.Image)
	if s.clusterPolicy, err = policyWithClaims(ctx, c.Client, cluster, s.objects, seen); err != nil {
		return nil, err
	}
	s.pending, s.zones = pending, countZones(nodes, seen)
	isSpread := pending.isNew || s.zones > 1 // an established cluster in one zone is probably meant to stay there
	s.pending.lacksZone = isSpread && pending.onClaims > 0 && mayGetZonesAsDefault(cluster, s.clusterPolicy, nodes)
	s.placementStatus = func(ctx context.Context) (string, error) {
		return readPlacementProgress(ctx, id, known.Monitors, namespace)
	}
	s.Cluster, err = c.Dialer.Dial(ctx, to, as)
	return s, err
}

func requestsFor(list client.ObjectList) (requests []ctrl.Request) {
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
