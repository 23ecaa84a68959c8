package operator

import (
	"context"
	"errors"
	"fmt"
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
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// limitOfMaking bounds one attempt to make what an object describes.
const limitOfMaking = 5 * time.Minute

// described is an object that describes something inside a Ceph cluster.
type described interface {
	client.Object
	Conditions() *[]metav1.Condition
}

// inside reconciles objects that describe something inside a Ceph cluster: a file system, say. The work is done again from time to time, and changes
// nothing where all is as it should be.
type inside[T described] struct {
	*clusters

	kind  string
	blank func() T
	list  func() client.ObjectList
	// make makes what the object describes, and sets its status. An error is what the object waits for.
	make func(ctx context.Context, s *site, object T) error
	// end takes away what goes with a deleted object; nil: nothing does.
	end func(ctx context.Context, s *site, object T) error
	// ours reports whether an object is for this operator; nil: all are. fault.NotFound: nobody knows yet.
	ours func(ctx context.Context, object T) (bool, error)
	// everywhere: the objects are in all namespaces, not beside their cluster.
	everywhere bool
	// ending says since when this operator has tried to end objects, by their UIDs.
	ending sync.Map
}

// site is a Ceph cluster that pools can be made in, with a connection to it.
type site struct {
	ceph.Cluster

	objects pods.Cluster
	seen    sight
	above   *v1alpha1.PolicySpec // the CephCluster's, for pools that say nothing
	// approved are the tokens that a person has given the CephCluster.
	approved []string
	// removesOSDs: the CephCluster lets OSDs be removed that are out and safe to destroy.
	removesOSDs bool

	id       identity
	monitors []string
	// placing says which plan for the placement of data is under way, "" for none: pools are not changed meanwhile.
	placing func(ctx context.Context) (string, error)
}

func (i *inside[T]) setUp(manager ctrl.Manager) error {
	err := ctrl.NewControllerManagedBy(manager).For(i.blank(), builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Watches(&v1alpha1.CephCluster{}, handler.EnqueueRequestsFromMapFunc(i.each)).Complete(i)
	if err != nil {
		return fmt.Errorf("watch %ss: %w", i.kind, err)
	}
	return nil
}

// each has every object look again, because the cluster's state has changed.
func (i *inside[T]) each(ctx context.Context, _ client.Object) []ctrl.Request {
	list, namespace := i.list(), i.Namespace
	if i.everywhere {
		namespace = metav1.NamespaceAll
	}
	if err := i.List(ctx, list, client.InNamespace(namespace)); err != nil {
		i.Log.Error("list what is described", "kind", i.kind, "error", err)
	}
	return requestsFor(list)
}

// Reconcile begins the work, unless it is under way or not due again.
func (i *inside[T]) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	object, key := i.blank(), i.kind+" "+request.String()
	err := i.Get(ctx, request.NamespacedName, object)
	ends := err == nil && !object.GetDeletionTimestamp().IsZero()
	if err != nil || ends && !controllerutil.ContainsFinalizer(object, finalizerEnds) {
		i.jobs.forget(key)
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if ends {
		_ = i.jobs.do(i.life, key, "ends", func(ctx context.Context) error { return i.finish(ctx, object) }, func() {})
		return ctrl.Result{RequeueAfter: restWaits}, nil
	}
	if i.ours != nil {
		ours, err := i.ours(ctx, object)
		if errors.Is(err, fault.NotFound) {
			return ctrl.Result{RequeueAfter: restWell}, nil
		}
		if err != nil || !ours {
			return ctrl.Result{}, err
		}
	}
	version := fmt.Sprint(object.GetUID(), object.GetGeneration(), object.GetAnnotations()[v1alpha1.Approve])
	_ = i.jobs.do(i.life, key, version, func(ctx context.Context) error { return i.settle(ctx, object) }, func() {})
	return ctrl.Result{RequeueAfter: restWaits}, nil
}

// settle makes what the object describes, and says in its status what it waits for.
func (i *inside[T]) settle(ctx context.Context, object T) error {
	ctx, cancel := context.WithTimeout(ctx, limitOfMaking)
	defer cancel()
	if i.end != nil {
		if err := i.hold(ctx, object); err != nil {
			return err
		}
	}
	before, _ := object.DeepCopyObject().(client.Object)
	s, err := i.site(ctx, i.Namespace)
	if err == nil {
		err = i.make(ctx, s, object)
	}
	waits := ""
	var plan *planned
	if errors.As(err, &plan) {
		err = nil
	}
	if err != nil {
		waits = err.Error()
		i.Log.Info("waits", "kind", i.kind, "name", object.GetName(), "for", waits)
	}
	setReady(object.Conditions(), object.GetGeneration(), waits)
	if plan != nil {
		meta.FindStatusCondition(*object.Conditions(), v1alpha1.Ready).Message = plan.Error()
	}
	if equality.Semantic.DeepEqual(before, object) {
		return err
	}
	if told := i.Status().Patch(ctx, object, client.MergeFrom(before), fieldOwner); client.IgnoreNotFound(told) != nil {
		return fmt.Errorf("say how %s %s is: %w", i.kind, object.GetName(), told)
	}
	return err
}

const (
	// finalizerEnds keeps a deleted object until what goes with it is gone.
	finalizerEnds = "holdfast.io/ends"
	// limitOfEnding is how long an operator tries: then the object goes, and what is left stays.
	limitOfEnding = time.Hour
)

// hold has the object wait for its end when it is deleted.
func (i *inside[T]) hold(ctx context.Context, object T) error {
	before, _ := object.DeepCopyObject().(client.Object)
	if !controllerutil.AddFinalizer(object, finalizerEnds) {
		return nil
	}
	if err := i.Patch(ctx, object, client.MergeFrom(before), fieldOwner); err != nil {
		return fmt.Errorf("keep %s %s until what goes with it is gone: %w", i.kind, object.GetName(), err)
	}
	return nil
}

// finish takes away what goes with a deleted object, and lets the object go: also where that has not been possible for long.
func (i *inside[T]) finish(ctx context.Context, object T) error {
	ctx, cancel := context.WithTimeout(ctx, limitOfMaking)
	defer cancel()
	_, without := i.clusterOf(ctx, i.Namespace)
	s, err := i.site(ctx, i.Namespace)
	if err == nil {
		err = i.end(ctx, s, object)
	}
	if err != nil && !errors.Is(err, fault.NotFound) && !errors.Is(without, fault.Precondition) {
		i.Log.Error("what goes with a deleted object is still there", "kind", i.kind, "name", object.GetName(), "namespace", object.GetNamespace(), "error", err)
		since, _ := i.ending.LoadOrStore(object.GetUID(), time.Now())
		if began, ok := since.(time.Time); ok && time.Since(began) < limitOfEnding {
			before, _ := object.DeepCopyObject().(client.Object)
			setReady(object.Conditions(), object.GetGeneration(), "it is deleted as soon as what goes with it is gone: "+err.Error())
			return errors.Join(err, client.IgnoreNotFound(i.Status().Patch(ctx, object, client.MergeFrom(before), fieldOwner)))
		}
	}
	i.ending.Delete(object.GetUID())
	return i.letGo(ctx, object, finalizerEnds)
}

// site connects to the Ceph cluster of a namespace, once pools can be made in it.
func (c *clusters) site(ctx context.Context, namespace string) (*site, error) {
	cluster, err := c.clusterOf(ctx, namespace)
	if err != nil {
		return nil, err
	}
	name := client.ObjectKeyFromObject(cluster)
	known, err := c.where(ctx, name)
	if err != nil {
		return nil, err
	}
	agents, err := c.fitNodes(ctx, cluster.Spec.Storage)
	if err != nil {
		return nil, err
	}
	seen, steady := c.observer.last(name)
	switch {
	case known.FSID == "" || seen == sight{}:
		return nil, fault.New(fault.Precondition, "the monitors of CephCluster %s start", name.Name)
	case seen.Err != "":
		return nil, fault.New(fault.Precondition, "CephCluster %s: %s", name.Name, seen.Err)
	case seen.OSDs == 0:
		return nil, fault.New(fault.Precondition, "no OSD of CephCluster %s is up", name.Name)
	case steady < slowNode && seen.Told < agents:
		return nil, fault.New(fault.Precondition, "%d of %d nodes have told CephCluster %s of their disks", seen.Told, agents, name.Name)
	case steady < giveUp && seen.Coming > 0:
		return nil, fault.New(fault.Precondition, "OSDs of CephCluster %s are still being made", name.Name)
	case steady < giveUp && seen.OSDs < seen.UpOf:
		return nil, fault.New(fault.Precondition, "%d of %d OSDs of CephCluster %s are up", seen.OSDs, seen.UpOf, name.Name)
	}
	id, err := identify(ctx, c.Client, name, c.Ceph, known.FSID)
	if err != nil {
		return nil, err
	}
	to, as, err := id.admin(known.Endpoints())
	if err != nil {
		return nil, err
	}
	s := &site{objects: c.objects(cluster, id.fsid), seen: seen, above: cluster.Spec.Policy, approved: approvedBy(cluster.Annotations), id: id, monitors: known.Endpoints(), removesOSDs: cluster.Spec.RemoveOSDsIfOutAndSafeToRemove}
	s.objects.Rebuilt = known.Rebuilt
	s.placing = func(ctx context.Context) (string, error) {
		api, err := coordinators(id, known.Monitors)
		if err != nil {
			return "", err
		}
		defer api.Close()
		list, err := plans(ctx, api)
		if err != nil {
			return "", err
		}
		return placing(ctx, api, list)
	}
	s.Cluster, err = c.Dialer.Dial(ctx, to, as)
	return s, err
}

// Pools are made when no OSD is being made: their copies and PGs go by the OSDs that there are.
const (
	slowNode = 3 * time.Minute // without a new OSD, as long as a node has not told of its disks: it may still load the image
	giveUp   = time.Minute     // for an OSD that does not come up
)

func requestsFor(list client.ObjectList) (requests []ctrl.Request) {
	_ = meta.EachListItem(list, func(item runtime.Object) error {
		if object, ok := item.(client.Object); ok {
			requests = append(requests, ctrl.Request{NamespacedName: client.ObjectKeyFromObject(object)})
		}
		return nil
	})
	return requests
}
