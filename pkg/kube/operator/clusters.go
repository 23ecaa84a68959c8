package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/keyrotation"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// Reconcile performs the next steps for a cluster, and updates its status.
func (c *clusterReconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	if err := c.disruption.UntaintReturnedNodes(ctx); err != nil {
		c.Log.Error("cannot remove the out-of-service taint from recovered nodes", "error", err)
	}
	var cluster v1alpha1.CephCluster
	err := c.Get(ctx, request.NamespacedName, &cluster)
	if client.IgnoreNotFound(err) != nil {
		return ctrl.Result{}, fmt.Errorf("read the CephCluster: %w", err)
	}
	if err != nil || !cluster.DeletionTimestamp.IsZero() {
		if err == nil { // the cluster's daemons may still be running
			return ctrl.Result{}, nil
		}
		return c.releaseRetained(ctx, request.NamespacedName)
	}
	if err := c.migrator.migrate(ctx, &cluster); err != nil {
		return ctrl.Result{}, err
	}
	status, err := c.reconcileCluster(ctx, &cluster)
	if apierrors.IsConflict(err) {
		return ctrl.Result{}, err
	}
	failed := err // this error is retried with backoff
	if err != nil {
		conditions.SetReady(&status.Conditions, cluster.Generation, conditions.ReadinessOf(err))
	}
	if errors.Is(err, fault.Precondition) || errors.Is(err, fault.Invalid) { // retrying does not help: something must change first
		c.Log.Info("reconciliation of the cluster is waiting", "cluster", request.Name, "for", err)
		failed = nil
	}
	isUnsettled := c.completeStatus(ctx, &cluster, status)
	again := ctrl.Result{RequeueAfter: observe.ResyncInterval}
	if status.Task != "" || isUnsettled || conditions.IsApplying(status.Conditions) {
		again.RequeueAfter = observe.RetryInterval
	}
	if err := c.writeStatus(ctx, &cluster, status); err != nil {
		return ctrl.Result{}, err
	}
	if failed != nil {
		return ctrl.Result{}, failed
	}
	return again, nil
}

// completeStatus adds the parts of a status that do not depend on the success of a pass. It reports whether they may change soon.
func (c *clusterReconciler) completeStatus(ctx context.Context, cluster *v1alpha1.CephCluster, status *v1alpha1.CephClusterStatus) bool {
	name := client.ObjectKeyFromObject(cluster)
	own := slices.Concat(c.lostVolumeChecks(name, status), c.outdatedMountChecks(name), c.kmsChecks(ctx),
		c.objectChecks(ctx, cluster, status), c.notifiers.Reconcile(cluster, status))
	if upkeep := c.observer.UpkeepOf(name); upkeep != nil {
		own = append(own, upkeep.Checks()...)
	}
	own = slices.Concat(own, c.reserveChecks(name), versionChecks(c.version.Load()), c.failover.Checks(&cluster.Status))
	c.ownChecks.Store(name.Name, own)
	// Update the health even after a failure, so that the status does not keep an outdated verdict. Skip the update while the first
	// observation is pending. That is safe because the observation has a time limit, and triggers a reconcile when it finishes.
	if seen, _ := c.observer.Last(name); !c.observer.Pending(name) {
		setHealthStatus(status, cluster, c.healthReport(ctx, cluster, seen))
		awaitTestWrite(status, cluster, seen)
	}
	uiFailed := c.ui.Reconcile(ctx, cluster, status)
	problems, unsettled, err := c.problems.Find(ctx)
	if err != nil {
		c.Log.Error("cannot check the pods", "error", err)
	}
	status.Warnings = conditions.WithCheckFailure(status.Warnings, "whether all pods run", err)
	workloads.ShowPodProblems(&status.Conditions, problems)
	status.ObservedGeneration = conditions.Set(&status.Conditions, cluster.Status.Conditions, func() string {
		return cmp.Or(c.unappliedOfCluster(ctx, cluster), keyrotation.Unapplied(keyrotation.SpecOf(cluster), status.CephX))
	})
	conditions.KeepTransitionTimes(cluster.Status.Conditions, status.Conditions)
	return unsettled || uiFailed
}

// writeStatus stores a cluster's status if it has changed, and emits the Events for the change.
func (c *clusterReconciler) writeStatus(ctx context.Context, cluster *v1alpha1.CephCluster, status *v1alpha1.CephClusterStatus) error {
	if equality.Semantic.DeepEqual(&cluster.Status, status) {
		return nil
	}
	before := cluster.DeepCopy()
	cluster.Status = *status
	if err := c.Status().Patch(ctx, cluster, client.MergeFrom(before), workloads.FieldOwner); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("update the cluster's status: %w", err)
	}
	c.workloads.Emit(ctx, "CephCluster", cluster,
		append(healthChanges(&before.Status, status), workloads.ReadinessChanges(before.Status.Conditions, status.Conditions)...))
	return nil
}

// identifyWithImage returns the cluster's identity and the image of its daemons. A new cluster gets keys that the Ceph version in that
// image supports.
func (c *clusterReconciler) identifyWithImage(
	ctx context.Context, cluster *v1alpha1.CephCluster, known daemon.Cluster,
) (id identity.Identity, image imageChoice, err error) {
	version, fsid := c.Ceph, cmp.Or(known.FSID, cluster.Status.FSID)
	if fsid == "" {
		found, err := c.probeImage(ctx, c.objects(cluster, ""))
		if err != nil {
			return id, image, err
		}
		version = found.ceph
	}
	if id, err = identity.Ensure(ctx, c.Client, client.ObjectKeyFromObject(cluster), version, fsid); err != nil {
		return id, image, conditions.WithReason(v1alpha1.ReasonIdentityUnavailable, err)
	}
	image, err = c.chooseImage(ctx, cluster, id, known)
	return id, image, err
}

// checkOnlyCluster rejects a second cluster in a namespace, because both would use the same disks.
func (c *clusterReconciler) checkOnlyCluster(ctx context.Context, cluster *v1alpha1.CephCluster) error {
	first, err := observe.ClusterOf(ctx, c.Client, cluster.Namespace)
	if err == nil && first.Name != cluster.Name {
		err = fault.New(fault.Precondition,
			"the namespace already has the CephCluster %s, and only one cluster can own the nodes' disks: delete this second CephCluster",
			first.Name)
	}
	return err
}

// applyMonitorsAndManagers applies all monitors and managers at once. Each daemon waits for its own dependencies.
func (c *clusterReconciler) applyMonitorsAndManagers(
	ctx context.Context, cluster *v1alpha1.CephCluster, objects pods.Cluster, id identity.Identity, described daemon.Cluster,
) error {
	if err := c.certificates.EnsureAll(ctx, objects, id, described.Monitors); err != nil {
		return err
	}
	objects.Rebuilt = described.Rebuilt
	unclaimed := claimOwner(c.Client, objects).EnsureMonitorClaims(ctx, described.Monitors, cluster.Spec.Mon.ClaimTemplate) // blocks no daemon
	var list []client.Object
	for _, m := range described.Monitors {
		if !objects.HostNetwork {
			if err := c.ensureMonitorService(ctx, objects.MonitorService(m)); err != nil {
				return err
			}
		}
		list = append(list, objects.Monitor(m))
	}
	for _, r := range identity.Managers(cluster.Spec.Mgr.Count) {
		keyring, err := id.KeyringOf(r)
		if err != nil {
			return fmt.Errorf("read the key of %s: %w", r.Name(), err)
		}
		list = append(list, objects.Keyring(r, keyring), objects.Manager(r.ID))
	}
	for _, object := range list {
		if err := c.workloads.ApplyObject(ctx, object); err != nil {
			return err
		}
	}
	for _, r := range identity.Managers(identity.MaxManagers)[cluster.Spec.Mgr.Count:] {
		if err := workloads.DeleteOwn(ctx, c.Client, objects.Manager(r.ID)); err != nil {
			return fmt.Errorf("stop %s: %w", r.Name(), err)
		}
	}
	return unclaimed
}

func (c *clusterReconciler) objects(cluster *v1alpha1.CephCluster, fsid string) pods.Cluster {
	return workloads.ObjectsOf(cluster, fsid, c.Image, c.pullSecrets)
}
