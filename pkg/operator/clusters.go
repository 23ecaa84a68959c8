package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	runnables "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/admin/reconcile"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/claimbackup"
	"github.com/holdfast-storage/holdfast/pkg/internal/kube/progress"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/disruption"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/keys"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/notifications"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/page"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/recovery"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/resources"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/workloads"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/claimshare"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// maxConcurrentClusters is how many clusters are reconciled at the same time.
const maxConcurrentClusters = 4

// clusterReconciler reconciles CephClusters.
type clusterReconciler struct {
	Config
	client.Client
	observer       *observe.Observer
	jobs           observe.Jobs
	waiting        proposals
	workloads      *workloads.Controller
	certificates   *identity.Issuer
	csi            csiState
	resources      *resources.Controller
	problems       *workloads.PodProblems
	pullSecrets    []corev1.LocalObjectReference // copied from the operator's pod to every pod that it creates
	disruption     *disruption.Controller
	recovery       *recovery.Controller
	absences       reconcile.Absences
	topology       topologyState
	deviceSets     deviceSetState
	moduleWarnings observe.Warnings
	configWarnings observe.Warnings
	keys           *keys.Controller
	notifiers      *notifications.Controller
	ui             *page.Controller
	backups        *claimbackup.Controller
	shares         *claimshare.Controller
	ownChecks      sync.Map // see lastOwnChecks
	lostVolumes    sync.Map // the last count, by cluster
	versions       sync.Map // Ceph versions, by image
	// imageByFlag is true if Image was set by a flag, and so might differ from the operator's own image. In that case, the Ceph field might
	// not match the Ceph version in Image.
	imageByFlag bool
}

// newClusterReconciler returns a reconciler whose background work ends with the context.
func newClusterReconciler(lifetime context.Context, config Config, api client.Client) *clusterReconciler {
	c := &clusterReconciler{Config: config, Client: api, jobs: observe.Jobs{Lifetime: lifetime}}
	c.observer = &observe.Observer{Log: c.Log, Dialer: c.Dialer, Changes: make(chan event.TypedGenericEvent[*v1alpha1.CephCluster])}
	c.keys = &keys.Controller{Client: api, Log: c.Log, Observer: c.observer, Jobs: &c.jobs, Ceph: c.Ceph}
	c.workloads = &workloads.Controller{Client: api, Log: c.Log, Observer: c.observer, Jobs: &c.jobs, Keys: c.keys}
	c.problems = &workloads.PodProblems{Reader: api, Namespace: c.Namespace, Log: c.Log}
	c.certificates = &identity.Issuer{Workloads: c.workloads}
	c.keys.Workloads = c.workloads
	c.notifiers = &notifications.Controller{Client: api, Log: c.Log, Observer: c.observer, Jobs: &c.jobs, Checks: c.statusChecks}
	c.ui = &page.Controller{
		Client: api, API: c.API, Namespace: c.Namespace, Pod: c.Pod, Image: c.Image, Dialer: c.Dialer, Log: c.Log, Observer: c.observer,
		Jobs: &c.jobs, Workloads: c.workloads, Certificates: c.certificates, Notifier: c.notifiers, Data: c.pageData(), Objects: c.objects,
	}
	c.disruption = &disruption.Controller{Client: api, Dialer: c.Dialer, Log: c.Log, Observer: c.observer, Jobs: &c.jobs,
		Workloads: c.workloads}
	c.recovery = &recovery.Controller{
		Client: api, Log: c.Log, Observer: c.observer, Jobs: &c.jobs, Workloads: c.workloads,
		CephVersion: c.cephVersion, DevicesOf: c.devicesOf,
	}
	c.resources = &resources.Controller{
		Client: api, Namespace: c.Namespace, Dialer: c.Dialer, Runner: c.Runner, Log: c.Log, Observer: c.observer, Jobs: &c.jobs,
		Workloads: c.workloads, Problems: c.problems, Objects: c.objects, CountAgentNodes: c.countAgentNodes, IsKeyRenewed: c.keys.IsRenewed,
		PrepareForPools: c.prepareForPools, PlacementProgress: readPlacementProgress, EditClusterMap: c.editClusterMap,
	}
	return c
}

func (c *clusterReconciler) setUp(manager ctrl.Manager) error {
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
		WatchesRawSource(source.Channel(c.observer.Changes, &handler.TypedEnqueueRequestForObject[*v1alpha1.CephCluster]{})).
		WithOptions(controller.Options{MaxConcurrentReconciles: maxConcurrentClusters}).
		Complete(c)
}

// requestForCluster returns a request for the cluster in an object's label.
func requestForCluster(_ context.Context, object client.Object) []ctrl.Request {
	return []ctrl.Request{{NamespacedName: client.ObjectKey{Namespace: object.GetNamespace(), Name: object.GetLabels()[pods.LabelCluster]}}}
}

// requestAllClusters requests a reconcile of every cluster, because a new node may have disks or room for a monitor.
func (c *clusterReconciler) requestAllClusters(ctx context.Context, _ client.Object) []ctrl.Request {
	var list v1alpha1.CephClusterList
	if err := c.List(ctx, &list, client.InNamespace(c.Namespace)); err != nil {
		c.Log.Error("list CephClusters", "error", err)
	}
	return resources.RequestsFor(&list)
}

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
		c.observer.Forget(request.NamespacedName)
		c.notifiers.Forget(request.NamespacedName)
		c.ui.Forget(request.Name)
		c.ownChecks.Delete(request.Name)
		c.lostVolumes.Delete(request.Name)
		if err == nil { // the cluster's daemons may still be running
			return ctrl.Result{}, nil
		}
		return c.releaseRetained(ctx, request.NamespacedName)
	}
	status, err := c.reconcileCluster(ctx, &cluster)
	if apierrors.IsConflict(err) {
		return ctrl.Result{}, err
	}
	failed := err // this error is retried with backoff
	if err != nil {
		progress.SetReady(&status.Conditions, cluster.Generation, progress.ReadinessOf(err))
	}
	if errors.Is(err, fault.Precondition) || errors.Is(err, fault.Invalid) { // retrying does not help: something must change first
		c.Log.Info("reconciliation of the cluster is waiting", "cluster", request.Name, "for", err)
		failed = nil
	}
	own := slices.Concat(c.lostVolumeChecks(request.NamespacedName, status),
		c.objectChecks(ctx, &cluster, status), c.notifiers.Reconcile(&cluster, status))
	c.ownChecks.Store(request.Name, own)
	// Update the health even after a failure, so that the status does not keep an outdated verdict. Skip the update while the first
	// observation is pending. That is safe because the observation has a time limit, and triggers a reconcile when it finishes.
	if seen, _ := c.observer.Last(request.NamespacedName); !c.observer.Pending(request.NamespacedName) {
		setHealthStatus(status, &cluster, c.healthReport(ctx, &cluster, seen))
		awaitTestWrite(status, &cluster, seen)
	}
	uiFailed := c.ui.Reconcile(ctx, &cluster, status)
	problems, unsettled, err := c.problems.Find(ctx)
	if err != nil {
		c.Log.Error("cannot check the pods", "error", err)
	}
	status.Warnings = progress.WithCheckFailure(status.Warnings, "whether all pods run", err)
	workloads.ShowPodProblems(&status.Conditions, problems)
	status.ObservedGeneration = progress.Set(&status.Conditions, cluster.Status.Conditions, func() string {
		return cmp.Or(c.unappliedOfCluster(ctx, &cluster), keys.Unapplied(keys.SpecOf(&cluster), status.CephX))
	})
	progress.KeepTransitionTimes(cluster.Status.Conditions, status.Conditions)
	again := ctrl.Result{RequeueAfter: observe.ResyncInterval}
	if status.Task != "" || unsettled || uiFailed || progress.IsApplying(status.Conditions) {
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

// reconcileCluster does everything that is possible now, and returns the new status.
func (c *clusterReconciler) reconcileCluster(ctx context.Context, cluster *v1alpha1.CephCluster) (*v1alpha1.CephClusterStatus, error) {
	status := cluster.Status.DeepCopy()
	if err := c.checkOnlyCluster(ctx, cluster); err != nil {
		return status, progress.WithReason(v1alpha1.ReasonDuplicateCluster, err)
	}
	if err := checkRanges(cluster.Spec.Network.Ranges()); err != nil {
		return status, err
	}
	name := client.ObjectKeyFromObject(cluster)
	known, err := observe.MonitorList(ctx, c.Client, name)
	if err != nil {
		return status, err
	}
	if adopt, err := recovery.WantsAdoption(cluster, known); err != nil {
		return status, progress.WithReason(v1alpha1.ReasonInvalidSpec, err)
	} else if adopt {
		setRescueStatus(status, cluster, c.recovery.Rescue(cluster, c.objects(cluster, cluster.Spec.Adopt)))
		return status, nil
	}
	id, image, err := c.identifyWithImage(ctx, cluster, known)
	if err != nil {
		return status, err
	}
	status.FSID = id.FSID
	objects := c.objects(cluster, id.FSID)
	objects.Image = image.Name
	if known.FSID != "" { // observe the quorum before deciding on a restore
		to, as, err := id.Admin(known.Endpoints())
		if err != nil {
			return status, err
		}
		c.observer.Watch(c.jobs.Lifetime, name, to, as)
	}
	last, _ := c.observer.Last(name)
	restore, refused, err := c.recovery.WantsRestore(ctx, cluster, known, last)
	if err != nil {
		return status, err
	}
	if restore {
		setRescueStatus(status, cluster, c.recovery.Rescue(cluster, objects))
		return status, nil
	}
	if err := c.recovery.RemoveRescuePods(ctx, name); err != nil {
		return status, err
	}
	isNew := !id.Formed() && known.FSID == ""
	if id, err = c.keys.Of(name, id).StartAt(ctx, keys.SpecOf(cluster), isNew); err != nil {
		return status, err
	}
	if err := id.TrustDefaultMatch(ctx, c.Client, &cluster.Spec.Storage, isNew); err != nil {
		return status, err
	}
	described, err := c.ensureMonitorList(ctx, cluster, objects, id, known)
	if err != nil {
		return status, progress.WithReason(v1alpha1.ReasonMonitorsNotPlaced, err)
	}
	monitors := described.Monitors
	if monitors == nil {
		progress.SetReady(&status.Conditions, cluster.Generation,
			progress.Readiness{Reason: v1alpha1.ReasonMonitorsStarting, Message: "the monitors are waiting for their IP addresses"})
		return status, nil
	}
	keys, keyWarnings, unrenewed := c.keys.Of(name, id).Reconcile(ctx, cluster, status, objects.Image, last)
	started := c.applyMonitorsAndManagers(ctx, cluster, objects, id, described) // an error here must not block the repairs below
	to, as, err := id.Admin(described.Endpoints())
	if err != nil {
		return status, err
	}
	seen := c.observer.Watch(c.jobs.Lifetime, name, to, as)
	skipped, err := c.skippedNodes(ctx, cluster.Spec, seen)
	if err != nil {
		return status, err
	}
	approval, err := approveDisks(cluster, status, seen.Agents.Unselected)
	if err != nil {
		return status, err
	}
	if seen.Unready, err = findUnreadyOSDs(ctx, c.Client, cluster, seen); err != nil {
		return status, err
	}
	setDaemonStatus(status, cluster, len(monitors), seen, skipped, approval)
	nodes, err := c.reconcileNodes(ctx, cluster, objects, described, id, seen)
	if err != nil {
		return status, err
	}
	status.Task = nodes
	wrong := c.reconcileConfig(cluster, to, as, seen)                         // an error here must not block the OSDs
	storage := c.reconcileStorage(ctx, cluster, objects, id, described, seen) // one node's error must not block the rest
	c.reconcileModules(cluster, to, as, seen)
	unguarded := c.guardCluster(ctx, cluster, id.FSID) // a damaged cluster map must not block the repairs
	under, err := c.reconcileGrowth(ctx, cluster, monitors, seen)
	if err != nil {
		return status, err
	}
	status.Plans, status.Warnings = c.waiting.of(name), append(c.warnings(ctx, cluster, monitors, seen), keyWarnings...)
	status.Warnings = progress.WithCheckFailure(status.Warnings, "the copies of the OSDs' LUKS keys", c.recovery.SaveOSDKeys(name, id, seen))
	sets, unapplied := deviceSets{c, cluster.DeepCopy(), objects, id, monitors}.reconcile(ctx, status, seen)
	// In the task text, repairs come before other changes.
	status.Task = progress.JoinTasks(refused, nodes, cmp.Or(approval, approvalRequest(cluster, status.Plans)), sets, under, image.holdReason,
		keys,
		id.DeletionWarning())
	return status, cmp.Or(started, storage, unapplied, unguarded, unrenewed, progress.WithReason(v1alpha1.ReasonConfigNotApplied, wrong),
		progress.WithReason(v1alpha1.ReasonImageRefused, image.refusalErr),
		c.maintain(name, objects.Image, seen), c.reconcileCSI(ctx, cluster, id, described, seen),
		c.reconcileToolbox(ctx, cluster, objects, id, described))
}

// identifyWithImage returns the cluster's identity and the image of its daemons. A new cluster gets keys that the Ceph version in that
// image supports.
func (c *clusterReconciler) identifyWithImage(
	ctx context.Context, cluster *v1alpha1.CephCluster, known cephd.Cluster,
) (id identity.Identity, image imageChoice, err error) {
	version, fsid := c.Ceph, cmp.Or(known.FSID, cluster.Status.FSID)
	if fsid == "" {
		if version, err = c.cephVersion(ctx, c.objects(cluster, "")); err != nil {
			return id, image, err
		}
	}
	if id, err = identity.Ensure(ctx, c.Client, client.ObjectKeyFromObject(cluster), version, fsid); err != nil {
		return id, image, progress.WithReason(v1alpha1.ReasonIdentityUnavailable, err)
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
	ctx context.Context, cluster *v1alpha1.CephCluster, objects pods.Cluster, id identity.Identity, described cephd.Cluster,
) error {
	if err := c.certificates.EnsureAll(ctx, objects, id, described.Monitors); err != nil {
		return err
	}
	objects.Rebuilt = described.Rebuilt
	unclaimed := c.claimOwner(objects).EnsureMonitorClaims(ctx, described.Monitors, cluster.Spec.Mon.ClaimTemplate) // blocks no daemon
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
