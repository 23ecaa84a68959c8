package operator

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
)

// finishWork does the work of Ceph and Kubernetes: the options are set, and the pods of all Deployments become available.
func finishWork(t *testing.T, c *clusterReconciler, seen observe.Observation) {
	t.Helper()
	finishOptions(t, c, seen, nil)
	var list appsv1.DeploymentList
	noError(t, c.List(t.Context(), &list))
	for _, d := range list.Items {
		n := *d.Spec.Replicas
		d.Status = appsv1.DeploymentStatus{
			ObservedGeneration: d.Generation, Replicas: n, UpdatedReplicas: n, AvailableReplicas: n,
			Conditions: []appsv1.DeploymentCondition{{Type: appsv1.DeploymentProgressing, Reason: "NewReplicaSetAvailable"}},
		}
		noError(t, c.Status().Update(t.Context(), &d))
	}
}

// finishOptions completes the job that sets Ceph's options, with the given result.
func finishOptions(t *testing.T, c *clusterReconciler, seen observe.Observation, result error) {
	t.Helper()
	key, version := optionsJob(operatortest.Cluster(t, c), seen)
	lifetime := c.jobs.Lifetime
	c.jobs.Lifetime = t.Context()
	c.jobs.Forget(key)
	_ = c.jobs.Do(key, version, func(context.Context) error { return result }, func() {})
	c.jobs.Wait()
	c.jobs.Lifetime = lifetime
}

// editSpec changes the cluster's spec, and counts the generation as the API server does.
func editSpec(t *testing.T, c *clusterReconciler, edit func(*v1alpha1.CephClusterSpec)) {
	t.Helper()
	cluster := operatortest.Cluster(t, c)
	edit(&cluster.Spec)
	cluster.Generation++
	noError(t, c.Update(t.Context(), cluster))
}

// appliedBed is a runningBed whose first generation has been applied.
func appliedBed(t *testing.T) (c *clusterReconciler, step showStep) {
	t.Helper()
	c, show := runningBed(t)
	step = func(seen observe.Observation, want, message string) {
		t.Helper()
		show(seen)
		expectTools(t, c, operatortest.Cluster(t, c), want, message)
	}
	editSpec(t, c, func(*v1alpha1.CephClusterSpec) {})
	expectTools(t, c, operatortest.Cluster(t, c), toolsWait, "")
	step(observe.Observation{}, toolsWait, "the monitors are starting")
	step(working(), toolsWait, "options")
	finishWork(t, c, working())
	finishAgents(t, c)
	step(working(), toolsDone, "")
	return c, step
}

func finishAgents(t *testing.T, c *clusterReconciler) {
	t.Helper()
	var list appsv1.DaemonSetList
	noError(t, c.List(t.Context(), &list))
	for _, d := range list.Items {
		d.Status = appsv1.DaemonSetStatus{
			ObservedGeneration: d.Generation, DesiredNumberScheduled: 1, UpdatedNumberScheduled: 1, NumberAvailable: 1,
		}
		noError(t, c.Status().Update(t.Context(), &d))
	}
}

// showStep reconciles after an observation, and checks what the deployment tools report.
type showStep func(seen observe.Observation, want, message string)

// The parts share a cluster, and each leaves it applied.
func TestDeploymentToolsUnderstandACluster(t *testing.T) {
	c, step := appliedBed(t)
	testOlderCRD(t, c)
	testWrongCluster(t, c, step)
	testChangedCluster(t, c, step)
	testDegradedCluster(t, c, step)
}

func testDegradedCluster(t *testing.T, c *clusterReconciler, step showStep) {
	version := operatortest.Cluster(t, c).ResourceVersion
	step(working(), toolsDone, "")
	if operatortest.Cluster(t, c).ResourceVersion != version {
		t.Error("the status of an idle cluster was written")
	}
	step(withCheck(working(), "MON_CLOCK_SKEW", health.Warn, "skew"), toolsDone, "")
	step(operatortest.WithPGs(operatortest.WithDown(working(), 1), "active+undersized"), toolsOutage, "2 of 3 OSDs are up")
	step(operatortest.WithPGs(operatortest.WithDown(working(), 1), "undersized+peered"), toolsOutage, "2 of 3 OSDs are up")
	step(observe.Observation{Err: errors.New("timeout")}, toolsOutage, "timeout")
	nodeDown := operatortest.WithPGs(operatortest.WithDown(operatortest.WithOSDs(operatortest.Observed("a", "b"), "n1", "n2", "n3"), 2),
		"active+undersized")
	step(nodeDown, toolsOutage, "2 of 3 monitors")

	c.pullSecrets = []corev1.LocalObjectReference{{Name: "new"}} // a new operator wants to restart the daemons, and must wait
	step(nodeDown, toolsOutage, "2 of 3 monitors")
	if c.workloads.Restarts.WhyWaiting("ceph-osd-0") == "" {
		t.Error("no restart is waiting")
	}
	c.pullSecrets = nil
	editSpec(t, c, func(s *v1alpha1.CephClusterSpec) { s.CephConfig = options{"osd": {"osd_max_scrubs": "2"}} })
	step(nodeDown, toolsWait, "2 of 3 monitors")
	finishWork(t, c, nodeDown)
	var dead appsv1.Deployment
	noError(t, c.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: "ceph-osd-2"}, &dead))
	dead.Status.AvailableReplicas = 0
	noError(t, c.Status().Update(t.Context(), &dead))
	step(nodeDown, toolsWait, "2 of 3 monitors")
	finishWork(t, c, working())
	step(working(), toolsDone, "")
}

func testChangedCluster(t *testing.T, c *clusterReconciler, step showStep) {
	before := operatortest.Cluster(t, c).Generation
	editSpec(t, c, func(s *v1alpha1.CephClusterSpec) { s.PriorityClassNames = map[string]string{"mon": "storage"} })
	expectTools(t, c, operatortest.Cluster(t, c), toolsWait, "")
	step(observe.Observation{}, toolsWait, "") // a restarted operator
	if got := operatortest.Cluster(t, c).Status.ObservedGeneration; got != before {
		t.Errorf("generation %d is reported before the monitors were queried", got)
	}
	for range 3 { // the last monitor ends the rollout
		finishWork(t, c, working())
		step(working(), toolsWait, "must restart")
		allowMonitorRestarts(t, c, working(), c.Image)
		if _, err := c.Reconcile(t.Context(), ctrl.Request{NamespacedName: name}); err != nil {
			t.Fatal(err)
		}
	}
	step(working(), toolsDone, "")

	editSpec(t, c, func(s *v1alpha1.CephClusterSpec) { s.Mgr.Count = 2 })
	finishOptions(t, c, working(), nil)
	step(working(), toolsWait, "ceph-mgr-b is starting")
	finishWork(t, c, working())
	step(working(), toolsDone, "")

	cluster := operatortest.Cluster(t, c)
	cluster.Spec.CephVersion.Image = "newer"
	if got := c.unappliedOfCluster(t.Context(), cluster); got != "the image newer has not been rolled out to 8 daemons" {
		t.Error(got)
	}
}

func testWrongCluster(t *testing.T, c *clusterReconciler, step showStep) {
	editSpec(t, c, func(s *v1alpha1.CephClusterSpec) { s.CephConfig = options{"osd": {"nonsense": "1"}} })
	finishWork(t, c, working())
	finishOptions(t, c, working(), fault.New(fault.Invalid, "unrecognized option"))
	step(working(), toolsFail, "unrecognized option")
	editSpec(t, c, func(s *v1alpha1.CephClusterSpec) { s.CephConfig = nil })
	step(working(), toolsWait, "options") // the refusal belongs to the earlier generation
	finishWork(t, c, working())
	step(working(), toolsDone, "")
}

func TestAnObjectOfAnEarlierOperatorIsCurrentAtOnce(t *testing.T) {
	c := bed(t)
	cluster := operatortest.Cluster(t, c)
	conditions.SetReady(&cluster.Status.Conditions, cluster.Generation, conditions.Readiness{})
	noError(t, c.Status().Update(t.Context(), cluster))
	noError(t, c.migrator.migrate(t.Context(), cluster))
	stored := operatortest.Cluster(t, c).Status.Conditions
	list := append([]metav1.Condition{}, stored...)
	conditions.Set(&list, stored, func() string { return "a restart" })
	if !meta.IsStatusConditionFalse(list, v1alpha1.Reconciling) {
		t.Errorf("got %+v", list)
	}
}

// The API server drops status.observedGeneration while the CRD is older than the operator.
func testOlderCRD(t *testing.T, c *clusterReconciler) {
	cluster := operatortest.Cluster(t, c)
	cluster.Status.ObservedGeneration = 0
	noError(t, c.Status().Update(t.Context(), cluster))
	if _, err := c.Reconcile(t.Context(), ctrl.Request{NamespacedName: name}); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(cluster.Status.Conditions, operatortest.Cluster(t, c).Status.Conditions); diff != "" || len(takeEvents(t, c)) > 0 {
		t.Errorf("there are Events, or the conditions changed:\n%s", diff)
	}
}

func TestTheOperatorDoesNotFightWithDeploymentTools(t *testing.T) {
	c, show := runningBed(t)
	const mark = "tracked-by-argo"
	cluster := operatortest.Cluster(t, c)
	cluster.Labels = map[string]string{"app.kubernetes.io/instance": mark}
	cluster.Annotations = map[string]string{"argocd.argoproj.io/tracking-id": mark}
	noError(t, c.Update(t.Context(), cluster))
	show(working())
	if diff := cmp.Diff(cluster.Spec, operatortest.Cluster(t, c).Spec); diff != "" {
		t.Errorf("the spec changed:\n%s", diff)
	}
	for _, list := range []client.ObjectList{
		&appsv1.DeploymentList{}, &appsv1.DaemonSetList{}, &corev1.ServiceList{}, &corev1.SecretList{}, &corev1.ConfigMapList{},
	} {
		noError(t, c.List(t.Context(), list))
		if meta.LenList(list) == 0 || strings.Contains(fmt.Sprint(list), mark) {
			t.Errorf("%T is empty, or has inherited the tracking marks", list)
		}
	}
}

func TestDeploymentToolsUnderstandEveryKind(t *testing.T) {
	testProgressOf(t, resources.BlockPools)
	testProgressOf(t, resources.Filesystems)
	testProgressOf(t, resources.VolumeGroups)
	testProgressOf(t, resources.CephClients)
	testProgressOf(t, resources.ObjectStores)
	testProgressOf(t, resources.ObjectStoreUsers)
	testProgressOf(t, resources.BucketClaims)
}

// testProgressOf takes an object through its life. Only the work in Ceph is replaced.
func testProgressOf[T resources.Resource](t *testing.T, reconciler func(*resources.Controller) *resources.Reconciler[T]) {
	t.Helper()
	c := bed(t)
	kind, cluster := reconciler(c.resources), operatortest.Cluster(t, c)
	t.Run(kind.Kind, func(t *testing.T) {
		object := kind.NewObject()
		object.SetNamespace(name.Namespace)
		object.SetName("x")
		object.SetUID("x")
		clientOf(c).Client = fake.NewClientBuilder().WithScheme(c.Scheme()).WithStatusSubresource(object).WithObjects(object).Build()
		step := func(generation int64, result error, want, message string) {
			t.Helper()
			if generation != object.GetGeneration() {
				object.SetGeneration(generation)
				noError(t, c.Update(t.Context(), object))
				expectTools(t, c, object, toolsWait, "")
			}
			kind.Ensure = func(context.Context, *resources.Connection, T) error { return result }
			if err := kind.EnsureAndReport(t.Context(), object); (err == nil) != (want == toolsDone) {
				t.Errorf("the job returned %v", err)
			}
			expectTools(t, c, object, want, message)
		}
		step(1, nil, toolsWait, "a CephCluster is required")
		cluster.ResourceVersion = ""
		noError(t, c.Create(t.Context(), cluster))
		step(1, nil, toolsWait, "are starting")
		startMonitors(t, c)
		step(1, fault.New(fault.NotFound, "no such store"), toolsWait, "no such store")
		step(1, nil, toolsDone, "")
		version := object.GetResourceVersion()
		step(1, nil, toolsDone, "")
		if object.GetResourceVersion() != version {
			t.Error("an unchanged status was written")
		}
		step(1, fault.New(fault.Unavailable, "timeout"), toolsOutage, "timeout")
		step(2, fault.New(fault.Invalid, "spec.quota"), toolsFail, "spec.quota")
		step(3, &resources.PendingChange{Change: v1alpha1.PlanStatus{Token: "0123"}}, toolsDone, "your approval")
		if kind.HasDaemons {
			d := pods.Cluster{Namespace: name.Namespace, Name: name.Name}.MetadataServer("x-a")
			d.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(object, v1alpha1.Version.WithKind(kind.Kind))}
			noError(t, c.Create(t.Context(), d))
			step(3, nil, toolsDone, "")
			step(4, nil, toolsWait, d.Name+" is starting")
			finishWork(t, c, working())
			step(4, nil, toolsDone, "")
		}
	})
}

// startMonitors makes the cluster ready for pools.
func startMonitors(t *testing.T, c *clusterReconciler) {
	t.Helper()
	id, err := identity.Ensure(t.Context(), c.Client, name, c.Ceph, "")
	noError(t, err)
	where, err := pods.Cluster{Namespace: name.Namespace, Name: name.Name}.Map(daemon.Cluster{
		FSID: id.FSID, Monitors: []daemon.Monitor{{ID: "a", Address: "10.0.0.1", Node: "n1"}}, HostDir: "/d",
	})
	noError(t, err)
	noError(t, c.Create(t.Context(), where))
	c.observer.Assume(name, working())
}

// TestAPlanDoesNotMakeAPoolUnready checks that the status names the plan to approve while the pool stays ready.
func TestAPlanDoesNotMakeAPoolUnready(t *testing.T) {
	where, err := pods.Cluster{Namespace: name.Namespace, Name: name.Name}.Map(daemon.Cluster{
		FSID: "f", Monitors: []daemon.Monitor{{ID: "a", Address: "10.0.0.1", Node: "n1"}}, HostDir: "/d",
	})
	if err != nil {
		t.Fatal(err)
	}
	pool := &v1alpha1.CephBlockPool{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: "vms"}}
	c := bed(t, where, pool)
	if _, err := identity.Ensure(t.Context(), c.Client, name, c.Ceph, ""); err != nil {
		t.Fatal(err)
	}
	c.observer.Assume(name, operatortest.WithOSDs(operatortest.Observed("a"), "", "", ""))
	kind := resources.BlockPools(c.resources)
	kind.Ensure = func(_ context.Context, _ *resources.Connection, p *v1alpha1.CephBlockPool) error {
		p.Status.Pool = &v1alpha1.PoolStatus{Name: "vms", Size: 2}
		return &resources.PendingChange{Change: v1alpha1.PlanStatus{Token: "0123", What: "pool vms: copies 2 -> 3"}}
	}
	if err := kind.EnsureAndReport(t.Context(), pool); err != nil {
		t.Fatal(err)
	}
	var now v1alpha1.CephBlockPool
	if err := c.Get(t.Context(), client.ObjectKeyFromObject(pool), &now); err != nil {
		t.Fatal(err)
	}
	ready := meta.FindStatusCondition(now.Status.Conditions, v1alpha1.Ready)
	if ready == nil || ready.Status != metav1.ConditionTrue ||
		!strings.Contains(ready.Message, "holdfast.io/approve=0123): pool vms: copies 2 -> 3") || now.Status.Pool.Size != 2 {
		t.Errorf("%+v", now.Status)
	}
}
