package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	runnables "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// atOnce is how many clusters are reconciled at the same time.
const atOnce = 4

// clusters reconciles CephClusters.
type clusters struct {
	Config
	client.Client
	observer *observer
	jobs     jobs
	waiting  proposals
	applied  applied
	// admitting: the rights of the CSI users are worked out from all file systems and pools, by one at a time.
	admitting  sync.Mutex
	mapping    sync.Mutex      // for who changes the cluster map
	endingKeys sync.Mutex      // bounds the memory of Ceph's tool, if many users are deleted at once
	life       context.Context //nolint:containedctx // of the operator, for what goes on between reconciles
	told       told
	out        absences
}

func (c *clusters) setUp(manager ctrl.Manager) error {
	if err := manager.Add(runnables.RunnableFunc(c.takeOverCSI)); err != nil {
		return err
	}
	return ctrl.NewControllerManagedBy(manager).For(&v1alpha1.CephCluster{}).
		Owns(&appsv1.Deployment{}).Watches(&corev1.Service{}, handler.EnqueueRequestsFromMapFunc(ofCluster)).
		Watches(&corev1.ConfigMap{}, handler.EnqueueRequestsFromMapFunc(ofCluster), builder.WithPredicates(predicate.Funcs{UpdateFunc: deleted})). // they outlive a cluster
		Watches(&corev1.Node{}, handler.EnqueueRequestsFromMapFunc(c.all), builder.WithPredicates(predicate.Funcs{UpdateFunc: news})).
		WatchesRawSource(source.Channel(c.observer.changes, &handler.TypedEnqueueRequestForObject[*v1alpha1.CephCluster]{})).
		WithOptions(controller.Options{MaxConcurrentReconciles: atOnce}).
		Complete(c)
}

// ofCluster names the cluster that an object is labelled with.
func ofCluster(_ context.Context, object client.Object) []ctrl.Request {
	return []ctrl.Request{{NamespacedName: client.ObjectKey{Namespace: object.GetNamespace(), Name: object.GetLabels()[pods.LabelCluster]}}}
}

// all has every cluster look again: a new node may have disks for it, or room for a monitor.
func (c *clusters) all(ctx context.Context, _ client.Object) []ctrl.Request {
	var list v1alpha1.CephClusterList
	if err := c.List(ctx, &list, client.InNamespace(c.Namespace)); err != nil {
		c.Log.Error("list CephClusters", "error", err)
	}
	return requestsFor(&list)
}

// Reconcile does what is next for a cluster, and says in its status what it waits for.
func (c *clusters) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	if err := c.liftMarks(ctx); err != nil {
		c.Log.Error("nodes that are back stay out of service", "error", err)
	}
	var cluster v1alpha1.CephCluster
	err := c.Get(ctx, request.NamespacedName, &cluster)
	if client.IgnoreNotFound(err) != nil {
		return ctrl.Result{}, fmt.Errorf("read the CephCluster: %w", err)
	}
	if err != nil || !cluster.DeletionTimestamp.IsZero() {
		c.observer.forget(request.NamespacedName)
		if err == nil { // its daemons may still run
			return ctrl.Result{}, nil
		}
		return c.releaseKept(ctx, request.NamespacedName)
	}
	status, err := c.advance(ctx, &cluster)
	failed := err // is tried again, ever more slowly
	switch {
	case errors.Is(err, fault.Precondition), errors.Is(err, fault.Invalid): // trying again does not help: something must change first
		c.Log.Info("a cluster waits", "cluster", request.Name, "for", err)
		setReady(&status.Conditions, cluster.Generation, err.Error())
		failed = nil
	case apierrors.IsConflict(err):
		return ctrl.Result{}, err
	case err != nil:
		setReady(&status.Conditions, cluster.Generation, err.Error())
	default:
		failed = nil
	}
	again := ctrl.Result{RequeueAfter: restWell}
	if status.Task != "" {
		again.RequeueAfter = restWaits
	}
	if !equality.Semantic.DeepEqual(&cluster.Status, status) {
		before := cluster.DeepCopy()
		cluster.Status = *status
		if err := c.Status().Patch(ctx, &cluster, client.MergeFrom(before), fieldOwner); client.IgnoreNotFound(err) != nil {
			return ctrl.Result{}, fmt.Errorf("say how the cluster is: %w", err)
		}
	}
	if failed != nil {
		return ctrl.Result{}, failed
	}
	return again, nil
}

// advance makes what can be made now.
func (c *clusters) advance(ctx context.Context, cluster *v1alpha1.CephCluster) (*v1alpha1.CephClusterStatus, error) {
	status := cluster.Status.DeepCopy()
	if err := c.first(ctx, cluster); err != nil {
		return status, err
	}
	name := client.ObjectKeyFromObject(cluster)
	known, err := c.where(ctx, name)
	if err != nil {
		return status, err
	}
	if adopt, err := adopts(cluster, known); err != nil {
		return status, err
	} else if adopt {
		c.rescue(cluster, c.objects(cluster, cluster.Spec.Adopt), status)
		return status, nil
	}
	id, err := identify(ctx, c.Client, name, c.Ceph, cmp.Or(known.FSID, status.FSID))
	if err != nil {
		return status, err
	}
	status.FSID = id.fsid
	objects := c.objects(cluster, id.fsid)
	if known.FSID != "" { // whether there is a quorum is looked at before anybody restores one
		to, as, err := id.admin(known.Endpoints())
		if err != nil {
			return status, err
		}
		c.observer.watch(c.life, name, to, as)
	}
	last, _ := c.observer.last(name)
	restore, refused, err := c.restores(ctx, cluster, known, last)
	if err != nil {
		return status, err
	}
	if restore {
		c.rescue(cluster, objects, status)
		return status, nil
	}
	if err := c.endRescue(ctx, name); err != nil {
		return status, err
	}
	where, err := c.monitors(ctx, cluster, objects, id, known)
	if err != nil {
		return status, err
	}
	monitors := where.Monitors
	if monitors == nil {
		setReady(&status.Conditions, cluster.Generation, "the monitors get their addresses")
		return status, nil
	}
	started := c.start(ctx, cluster, objects, id, where) // no reason to leave undone what is to be repaired
	to, as, err := id.admin(where.Endpoints())
	if err != nil {
		return status, err
	}
	seen := c.observer.watch(c.life, name, to, as)
	skipped, err := c.skipped(ctx, cluster.Spec.Storage)
	if err != nil {
		return status, err
	}
	var approval string
	if status.DisksApproved, approval, err = approveDisks(cluster, seen.Unselected); err != nil {
		return status, err
	}
	show(status, cluster, len(monitors), seen, skipped, approval)
	nodes, err := c.comeAndGo(ctx, cluster, objects, where, id, seen)
	if err != nil {
		return status, err
	}
	status.Task = nodes
	wrong := c.configure(cluster, to, as, seen) // no reason to do without OSDs
	if err := c.store(ctx, cluster, objects, id, where, seen); err != nil {
		return status, err
	}
	if err := c.guardCluster(ctx, cluster, id.fsid); err != nil {
		return status, err
	}
	under, err := c.task(ctx, cluster, id, monitors, seen)
	if err != nil {
		return status, err
	}
	status.Plans = c.waiting.of(name)
	status.Task = together(refused, nodes, cmp.Or(approval, askFor(cluster, status.Plans)), under, id.ending()) // what is to be repaired is said before what changes
	return status, cmp.Or(started, wrong, c.upgraded(cluster, to, as, seen), c.join(ctx, cluster, id, where))
}

// first refuses a second cluster of a namespace: both would take the same disks.
func (c *clusters) first(ctx context.Context, cluster *v1alpha1.CephCluster) error {
	first, err := c.clusterOf(ctx, cluster.Namespace)
	if err == nil && first.Name != cluster.Name {
		err = fault.New(fault.Precondition, "the namespace has the CephCluster %s already, and its nodes' disks belong to one: delete this one", first.Name)
	}
	return err
}

// clusterOf returns the cluster of a namespace: the oldest, if there are several.
func (c *clusters) clusterOf(ctx context.Context, namespace string) (*v1alpha1.CephCluster, error) {
	var list v1alpha1.CephClusterList
	if err := c.List(ctx, &list, client.InNamespace(namespace)); err != nil {
		return nil, fmt.Errorf("find the CephCluster: %w", err)
	}
	if len(list.Items) == 0 {
		return nil, fault.New(fault.Precondition, "the namespace %s has no CephCluster, and one is needed", namespace)
	}
	oldest := slices.MinFunc(list.Items, func(a, b v1alpha1.CephCluster) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	return &oldest, nil
}

// task looks after new OSDs, and returns what is under way.
func (c *clusters) task(ctx context.Context, cluster *v1alpha1.CephCluster, id identity, monitors []cephd.Monitor, seen sight) (string, error) {
	name := client.ObjectKeyFromObject(cluster)
	all, _, err := c.daemons(ctx, name, seen)
	if err != nil {
		return "", err
	}
	changes := c.applied.progress(all)
	if seen.OSDs == 0 {
		return changes, nil
	}
	err = c.jobs.do(c.life, "growth of "+name.Name, fmt.Sprint(seen.Nodes, approvedBy(cluster.Annotations)), func(ctx context.Context) error {
		s, err := c.site(ctx, name.Namespace)
		if err != nil {
			return err
		}
		return c.grow(ctx, s, id, monitors)
	}, func() { c.observer.tell(c.life, name) })
	if err != nil {
		return together(changes, err.Error()), nil
	}
	return changes, nil
}

// together says all that is under way.
func together(tasks ...string) string {
	return strings.Join(slices.DeleteFunc(tasks, func(task string) bool { return task == "" }), "; ")
}

// objects makes what the cluster consists of in Kubernetes.
func (c *clusters) objects(cluster *v1alpha1.CephCluster, fsid string) pods.Cluster {
	return pods.Cluster{
		Namespace: cluster.Namespace, Name: cluster.Name, FSID: fsid, HostDir: cluster.Spec.DataDirHostPath,
		Image: cmp.Or(cluster.Spec.CephVersion.Image, c.Image), HostNetwork: cluster.Spec.Network.Provider == v1alpha1.HostNetwork,
		Owner: *metav1.NewControllerRef(cluster, v1alpha1.Version.WithKind("CephCluster")), Resources: cluster.Spec.Resources,
		Encrypt: cluster.Spec.Storage.Encrypted(),
	}
}

// start makes the monitors and managers all at once. Each waits for what it needs.
func (c *clusters) start(ctx context.Context, cluster *v1alpha1.CephCluster, objects pods.Cluster, id identity, where cephd.Cluster) error {
	if err := c.certify(ctx, objects, id, where.Monitors); err != nil {
		return err
	}
	objects.Rebuilt = where.Rebuilt
	var list []client.Object
	for _, m := range where.Monitors {
		if !objects.HostNetwork {
			if err := c.serveMonitor(ctx, objects.MonitorService(m)); err != nil {
				return err
			}
		}
		list = append(list, objects.Monitor(m))
	}
	for _, r := range managers(cluster.Spec.Mgr.Count) {
		keyring, err := id.keyringOf(r)
		if err != nil {
			return fmt.Errorf("the key of %s: %w", r.Name(), err)
		}
		list = append(list, objects.Keyring(r, keyring), objects.Manager(r.ID))
	}
	for _, object := range list {
		if err := c.apply(ctx, object); err != nil {
			return err
		}
	}
	for _, r := range managers(maxManagers)[cluster.Spec.Mgr.Count:] {
		if err := c.Delete(ctx, objects.Manager(r.ID)); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("end %s: %w", r.Name(), err)
		}
	}
	return nil
}

// show puts what was seen of the cluster into its status. approval is what a person has to approve first.
func show(status *v1alpha1.CephClusterStatus, cluster *v1alpha1.CephCluster, monitors int, s sight, skipped []v1alpha1.DiskLeft, approval string) {
	quorum := 0
	if s.Quorum != "" {
		quorum = strings.Count(s.Quorum, ",") + 1
	}
	status.Health, status.Mons = s.Health, fmt.Sprintf("%d/%d", quorum, monitors)
	if s.Err == "" && s != (sight{}) { // otherwise what was seen last holds
		status.OSDs, status.Usable, status.Used, status.Ceph, status.DisksLeft = fmt.Sprintf("%d/%d", s.OSDs, s.UpOf), s.Usable, s.Used, s.Versions, nil
		if s.Left != "" {
			_ = json.Unmarshal([]byte(s.Left), &status.DisksLeft) // its own words
		}
		status.DisksLeft = append(status.DisksLeft, skipped...)
	}
	waits := ""
	switch {
	case s == sight{}:
		waits = "the monitors start"
	case s.Err != "":
		waits = s.Err
		if status.Usable != "" { // it has worked
			waits += fmt.Sprintf(". If the stores of most monitors are lost for good, this command shows what can be restored: kubectl -n %s annotate --overwrite cephcluster %s %s=%s",
				cluster.Namespace, cluster.Name, v1alpha1.Restore, v1alpha1.RestoreMonitors)
		}
	case quorum < monitors:
		waits = fmt.Sprintf("%d of %d monitors are in the quorum", quorum, monitors)
	case monitors < cluster.Spec.Mon.Count:
		waits = fmt.Sprintf("%d monitors are wanted, and there are %d", cluster.Spec.Mon.Count, monitors)
	case s.OSDs < s.UpOf:
		waits = fmt.Sprintf("%d of %d OSDs are up", s.OSDs, s.UpOf)
	case !s.Manager:
		waits = "no manager is active"
	case s.UpOf == 0:
		waits = "there are no OSDs" + whyNone(cluster, status.DisksLeft, approval)
	}
	setReady(&status.Conditions, cluster.Generation, waits)
}

// whyNone says why no disk became an OSD.
func whyNone(cluster *v1alpha1.CephCluster, left []v1alpha1.DiskLeft, approval string) string {
	storage := cluster.Spec.Storage
	switch {
	case approval != "":
		return ": " + approval
	case storage.Match == "" && !storage.UseAllDevices && len(storage.Devices)+len(storage.Nodes) == 0:
		return ": spec.storage selects no disks: say which by spec.storage.match, such as size=100GB.."
	case len(left) == 0:
		return " yet"
	}
	first := left[0]
	text := fmt.Sprintf(": %s on %s: %s", first.Disk, first.Node, first.Why)
	if len(left) > 1 {
		text += fmt.Sprintf("; and %d disks more: `kubectl describe cephcluster %s` has them", len(left)-1, cluster.Name)
	}
	return text
}

// setReady sets the condition; waits "": nothing is waited for.
func setReady(conditions *[]metav1.Condition, generation int64, waits string) {
	condition := metav1.Condition{Type: v1alpha1.Ready, Status: metav1.ConditionTrue, Reason: "Works", Message: "nothing", ObservedGeneration: generation}
	if waits != "" {
		condition.Status, condition.Reason, condition.Message = metav1.ConditionFalse, "Waits", waits
	}
	meta.SetStatusCondition(conditions, condition)
}
