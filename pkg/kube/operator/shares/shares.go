// Package shares is the part of the operator that reconciles Shares, in all namespaces. Each shared claim gets a Service and a pod of
// package shareserver in the operator's namespace, because the pod has Ceph keys. The operator configures one pod at a time, and fences its
// predecessors, as a supervisor does on machines.
//
// The unit of work is the claim, so a claim never has two servers. Its Service is created first and deleted last, and so records an
// unfinished removal. The claim has a finalizer for as long as a server can write to it.
//
// It must not import the operator.
package shares

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/share/shareserver"
	"github.com/holdfast-storage/holdfast/pkg/share/sharestore"
)

const (
	// Claims, Secrets and pods are polled, so the operator caches none of the tenants' objects but Shares.
	idleInterval = 10 * time.Second
	busyInterval = 2 * time.Second // while a server starts or stops
	passTimeout  = 30 * time.Second

	maxConcurrent = 16
)

// ErrNoCluster is the error of FindCluster if no CephCluster runs.
var ErrNoCluster = errors.New("a Share needs a CephCluster with monitors in the operator's namespace")

// Cluster is the operator's Ceph cluster.
type Cluster struct {
	Objects   pods.Cluster
	Monitors  []string
	Nodes     []corev1.Node
	IsIPv6    bool
	Connect   func(context.Context) (ceph.Cluster, error)
	HasVolume func(context.Context, *corev1.CSIPersistentVolumeSource) (bool, error)
	// EnsureCertificate creates or renews a server's Secret.
	EnsureCertificate func(context.Context, pods.Cluster, pki.Identity) error
	// Transport connects to an address only if that server listens there.
	Transport func(address string, server pki.Identity) http.RoundTripper
}

// Controller reconciles the Shares.
type Controller struct {
	API         client.Client // without a cache
	Namespace   string        // the operator's
	Log         *slog.Logger
	FindCluster func(context.Context) (Cluster, error)
	// Apply applies an object, unless another program owns its name.
	Apply func(context.Context, client.Object) error
	// Emit creates the Events for a new status.
	Emit func(ctx context.Context, before, after *v1alpha1.Share)
	// Warn creates an Event about a claim.
	Warn func(ctx context.Context, claim *corev1.PersistentVolumeClaim, reason, message string)

	watched      atomic.Pointer[cache.Cache]
	isOff        atomic.Bool
	podAddresses podAddresses

	mu       sync.Mutex
	sessions map[client.ObjectKey]*session  // by claim
	warned   map[client.ObjectKey]time.Time // when a claim got the last Event about its delayed release
}

// Run waits until the cluster has the CRD and the operator may read it, and then reconciles until ctx is done.
func (c *Controller) Run(ctx context.Context, manager ctrl.Manager) error {
	if wait.Until(ctx, 3*idleInterval, func() (bool, error) { return c.isInstalled(ctx), nil }) != nil {
		return nil // the operator is stopping
	}
	watched, err := cache.New(manager.GetConfig(), cache.Options{
		Scheme: manager.GetScheme(), Mapper: manager.GetRESTMapper(), DefaultTransform: cache.TransformStripManagedFields(),
	})
	if err != nil {
		return fmt.Errorf("create the cache of Shares: %w", err)
	}
	err = ctrl.NewControllerManagedBy(manager).Named("share").
		WatchesRawSource(source.Kind(watched, &v1alpha1.Share{}, handler.TypedEnqueueRequestsFromMapFunc(claimOfShare),
			predicate.TypedGenerationChangedPredicate[*v1alpha1.Share]{})).
		Watches(&corev1.Service{}, handler.EnqueueRequestsFromMapFunc(claimOfService)).
		WithOptions(controller.Options{MaxConcurrentReconciles: maxConcurrent}).Complete(c)
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("watch Shares: %w", err)
	}
	c.watched.Store(&watched)
	return watched.Start(ctx)
}

func (c *Controller) isInstalled(ctx context.Context) bool {
	err := c.API.List(ctx, &v1alpha1.ShareList{}, client.Limit(1))
	if wasOff := c.isOff.Swap(conditions.IsNotInstalled(err)); conditions.IsNotInstalled(err) && !wasOff {
		c.Log.Warn("ignoring Shares until this version's deploy/common.yaml and deploy/operator.yaml are applied", logging.KeyError, err)
	}
	return err == nil
}

func claimOfShare(_ context.Context, s *v1alpha1.Share) []ctrl.Request {
	return []ctrl.Request{{NamespacedName: client.ObjectKey{Namespace: s.Namespace, Name: s.Spec.ClaimName}}}
}

func claimOfService(_ context.Context, service client.Object) []ctrl.Request {
	namespace, name, isShare := strings.Cut(service.GetAnnotations()[annotationClaim], "/")
	if !isShare {
		return nil
	}
	return []ctrl.Request{{NamespacedName: client.ObjectKey{Namespace: namespace, Name: name}}}
}

// list returns the Shares that are not being deleted. Those with a server are first, and then the oldest.
func (c *Controller) list(ctx context.Context, namespace string) ([]v1alpha1.Share, error) {
	var list v1alpha1.ShareList
	if watched := c.watched.Load(); watched == nil || (*watched).List(ctx, &list, client.InNamespace(namespace)) != nil {
		if err := c.API.List(ctx, &list, client.InNamespace(namespace)); err != nil {
			return nil, fmt.Errorf("list the Shares: %w", err)
		}
	}
	slices.SortFunc(list.Items, func(a, b v1alpha1.Share) int {
		return cmp.Or(len(b.Status.Server)-len(a.Status.Server), a.CreationTimestamp.Compare(b.CreationTimestamp.Time),
			cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return slices.DeleteFunc(list.Items, func(s v1alpha1.Share) bool { return !s.DeletionTimestamp.IsZero() }), nil
}

// Reconcile takes the next steps for a claim. It returns no error, because a growing delay would postpone a failover.
func (c *Controller) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	next, err := c.reconcile(ctx, request.NamespacedName)
	switch {
	case errors.Is(err, errStopping):
		next = busyInterval
	case err != nil:
		c.Log.Error("cannot update the share of a claim; will retry", logging.KeyName, request.String(), logging.KeyError, err)
		next = idleInterval
	}
	return ctrl.Result{RequeueAfter: next}, nil
}

func (c *Controller) reconcile(ctx context.Context, claim client.ObjectKey) (next time.Duration, err error) {
	limited, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	shares, err := c.list(limited, claim.Namespace)
	if err != nil {
		return 0, err
	}
	p := pass{Controller: c, claim: claim, server: serverOf(claim)}
	if shares = slices.DeleteFunc(shares, func(s v1alpha1.Share) bool { return s.Spec.ClaimName != claim.Name }); len(shares) == 0 {
		err := p.remove(limited)
		p.explainDelay(ctx, err)
		return 0, err
	}
	p.failure = p.serve(limited, &shares[0])
	err = c.writeStatus(ctx, &shares[0], p.outcome)
	for i := range shares[1:] {
		refusal := newProblem(v1alpha1.ReasonClaimAlreadyShared, "the Share %s already has this claim: add the settings to it", shares[0].Name)
		err = cmp.Or(err, c.writeStatus(ctx, &shares[1+i], outcome{failure: refusal}))
	}
	if p.isStarting() {
		return busyInterval, err
	}
	return idleInterval, err
}

type session struct {
	sharestore.Session
	silence   shareserver.Streak
	isolation shareserver.Streak // the server does not reach its volume
}

// session may be used without the lock, because only one reconcile of a claim runs at a time.
func (c *Controller) session(claim client.ObjectKey) *session {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sessions == nil {
		c.sessions = map[client.ObjectKey]*session{}
	}
	c.sessions[claim] = cmp.Or(c.sessions[claim], &session{})
	return c.sessions[claim]
}

func (c *Controller) forget(claim client.ObjectKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.sessions, claim)
}
