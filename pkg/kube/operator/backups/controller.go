// Package backups is the part of the operator that reconciles VolumeProtections and VolumeRestores, in all namespaces. It creates
// VolumeSnapshots, temporary claims, and Jobs that run package backupjob. It never reads a Secret, and reaches Ceph only through
// the interface Ceph.
//
// A run is recorded in its object's status before its temporary objects are created, and the record is removed after them. Another operator
// can therefore continue at any point. The temporary objects also have an owner, so Kubernetes deletes them with it.
//
// Only the two custom resources are watched. Claims, snapshots and Jobs are polled, so the operator caches none of the cluster's workloads.
package backups

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
)

// The intervals between reconciles: without work, during a run, and for the status of mirrors.
const (
	idleInterval   = time.Minute
	busyInterval   = 3 * time.Second
	mirrorInterval = 15 * time.Second
)

// maxConcurrent is how many objects of a kind are reconciled at the same time.
const maxConcurrent = 4

// Controller reconciles both kinds.
type Controller struct {
	// Client must not be cached.
	Client client.Client
	Image  string // of the Jobs
	// CephNamespace is the operator's namespace, which has the Ceph cluster.
	CephNamespace string
	// Ceph lets backups skip the unchanged files. It may be nil.
	Ceph    Ceph
	Mirrors Mirrors // may be nil if no object has a mirror
	Log     *slog.Logger
	Now     func() time.Time
	// Emit creates an Event. eventType is Normal or Warning.
	Emit func(ctx context.Context, regarding corev1.ObjectReference, eventType, reason, text string)

	watched atomic.Pointer[cache.Cache]
	whyOff  atomic.Pointer[string]

	comparisons comparisons
	fullPools   fullPools
}

// Run waits until the cluster has the CRDs and the operator may read them, and then reconciles until ctx is done. After an upgrade of only
// the operator's image, it may wait forever.
func (c *Controller) Run(ctx context.Context, manager ctrl.Manager) error {
	if wait.Until(ctx, idleInterval, func() (bool, error) { return c.isInstalled(ctx), nil }) != nil {
		return nil // the operator is stopping
	}
	watched, err := cache.New(manager.GetConfig(), cache.Options{
		Scheme: manager.GetScheme(), Mapper: manager.GetRESTMapper(), DefaultTransform: cache.TransformStripManagedFields(),
	})
	if err != nil {
		return fmt.Errorf("create the cache of VolumeProtections: %w", err)
	}
	for _, kind := range []struct {
		name      string
		object    client.Object
		reconcile reconcile.Func
	}{
		{"volumeprotection", untyped("VolumeProtection"), c.reconcileProtection},
		{"volumerestore", untyped("VolumeRestore"), c.reconcileRestore},
	} {
		changed := predicate.Or[client.Object](predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{})
		err := ctrl.NewControllerManagedBy(manager).Named(kind.name).
			WatchesRawSource(source.Kind(watched, kind.object, &handler.EnqueueRequestForObject{}, changed)).
			WithOptions(controller.Options{
				MaxConcurrentReconciles: maxConcurrent,
				RateLimiter:             workqueue.NewTypedItemExponentialFailureRateLimiter[ctrl.Request](time.Second, idleInterval),
			}).Complete(kind.reconcile)
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("watch %ss: %w", kind.name, err)
		}
	}
	c.watched.Store(&watched)
	defer c.comparisons.stop()
	return watched.Start(ctx)
}

// untyped returns an object for watches. The schemas accept a few sizes and times that the Go types refuse, and one tenant's object with
// such a value would make a typed list fail for all namespaces.
func untyped(kind string) *unstructured.Unstructured {
	var object unstructured.Unstructured
	object.SetGroupVersionKind(v1alpha1.Version.WithKind(kind))
	return &object
}

func untypedList(kind string) *unstructured.UnstructuredList {
	var list unstructured.UnstructuredList
	list.SetGroupVersionKind(v1alpha1.Version.WithKind(kind + "List"))
	return &list
}

func (c *Controller) isInstalled(ctx context.Context) bool {
	for _, list := range []client.ObjectList{untypedList("VolumeProtection"), untypedList("VolumeRestore")} {
		err := c.Client.List(ctx, list, client.Limit(1))
		if err == nil {
			continue
		}
		if conditions.IsNotInstalled(err) {
			text := "VolumeProtections and VolumeRestores are ignored, because their CRDs or the operator's permissions are missing: " +
				"apply this version's deploy/common.yaml and deploy/operator.yaml"
			if c.whyOff.Swap(&text) == nil {
				c.Log.Warn("snapshots and backups of claims are off until their CRDs and permissions are installed", logging.KeyError, err)
			}
		}
		return false
	}
	c.whyOff.Store(nil)
	return true
}

// Warnings returns a warning while the Controller cannot work. A nil Controller has none.
func (c *Controller) Warnings() []string {
	if c == nil {
		return nil
	}
	if text := c.whyOff.Load(); text != nil {
		return []string{*text}
	}
	return nil
}

// now is in UTC, which is the time zone of the schedules.
func (c *Controller) now() time.Time { return c.Now().UTC().Truncate(time.Second) }

// event is an Event that is created once the status has been written.
type event struct{ eventType, reason, text string }

// writeStatus fails if the object has changed since it was read, so that two operators cannot start different runs.
func (c *Controller) writeStatus(ctx context.Context, before, after client.Object, events []event) error {
	if !equality.Semantic.DeepEqual(before, after) {
		if err := c.Client.Status().Patch(ctx, after, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})); err != nil {
			return client.IgnoreNotFound(fmt.Errorf("write the status: %w", err))
		}
	}
	owner := ownerReference(after)
	for _, e := range events {
		c.Emit(ctx, corev1.ObjectReference{
			APIVersion: owner.APIVersion, Kind: owner.Kind, Namespace: after.GetNamespace(), Name: owner.Name, UID: owner.UID,
		}, e.eventType, e.reason, e.text)
	}
	return nil
}

func ownerReference(owner client.Object) metav1.OwnerReference {
	kind := "VolumeProtection"
	if _, ok := owner.(*v1alpha1.VolumeRestore); ok {
		kind = "VolumeRestore"
	}
	return metav1.OwnerReference{
		APIVersion: v1alpha1.Version.String(), Kind: kind, Name: owner.GetName(), UID: owner.GetUID(), Controller: new(true),
	}
}

// maxMessage limits each message in a status, in bytes, so that the status fits etcd even if every claim fails.
const maxMessage = 1500

func shorten(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxMessage)], "") }

func setCondition(conditions *[]metav1.Condition, generation int64, kind string, isTrue bool, reason, message string) {
	status := metav1.ConditionFalse
	if isTrue {
		status = metav1.ConditionTrue
	}
	meta.SetStatusCondition(conditions, metav1.Condition{
		Type: kind, Status: status, Reason: reason, Message: shorten(message), ObservedGeneration: generation,
	})
}

func timeOf(t *metav1.Time) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.Time
}
