package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
)

func working() observe.Observation {
	return operatortest.WithPGs(operatortest.WithOSDs(operatortest.Observed("a", "b", "c"), "n1", "n2", "n3"), "active+clean")
}

// withOldKeys adds the warnings of a new cluster on Ceph 20.
func withOldKeys(o observe.Observation) observe.Observation {
	return withCheck(withCheck(o, "AUTH_INSECURE_CLIENT_KEY_TYPE", health.Warn, "keys"), "AUTH_INSECURE_KEYS_ALLOWED", health.Warn, "keys")
}

func conditionText(conditions []metav1.Condition, kind string) string {
	if c := meta.FindStatusCondition(conditions, kind); c != nil {
		return fmt.Sprintf("%s %s: %s", c.Status, c.Reason, c.Message)
	}
	return "missing"
}

func TestTheStatusNamesTheCauseOfTheHealth(t *testing.T) {
	stalled, old, noManager := working(), working(), working()
	stalled.Probe, old.At, noManager.Status.MgrMap.Available = health.ProbeFailed, time.Now().Add(-time.Minute), false
	noPools := operatortest.WithOSDs(operatortest.Observed("a", "b", "c"), "n1")
	noPools.Probe = health.ProbeMissing
	deadNode := withCheck(operatortest.WithPGs(operatortest.WithDown(working(), 2), "active+undersized"), "MON_DOWN", health.Warn, "1")
	const works = "True Works: nothing"
	for name, test := range map[string]struct {
		seen                               observe.Observation
		health, data, ready, healthy, next string // prefixes
	}{
		"healthy":           {working(), "HEALTH_OK", "safe", works, "True HealthOK: none", ""},
		"no pools yet":      {noPools, "HEALTH_OK", "no data is stored yet", works, "True HealthOK: none", ""},
		"expected warnings": {withOldKeys(working()), "HEALTH_OK", "safe", works, "True HealthOK: none", ""},
		"a real warning among expected ones": {
			withCheck(withOldKeys(working()), "MON_CLOCK_SKEW", health.Warn, "skew"),
			"HEALTH_WARN", "safe", works, "False CephOther: MON_CLOCK_SKEW", "holdfast explain",
		},
		"damaged data": {
			withCheck(withCheck(operatortest.WithPGs(working(), "active+clean+inconsistent"), "MON_DISK_LOW", health.Warn, "low"), "PG_DAMAGED",
				health.Err,
				"1 pg"),
			"HEALTH_ERR", "damaged", "False DataDamaged: HF-DATA-DAMAGED: 1 pg", "False DataDamaged: HF-DATA-DAMAGED,HF-HOST-NEARFULL",
			"holdfast explain HF-DATA-DAMAGED",
		},
		"an OSD is down": {
			withCheck(withCheck(operatortest.WithPGs(operatortest.WithDown(working(), 1), "active+undersized"), "OSD_DOWN", health.Warn, "1"),
				"OSD_HOST_DOWN",
				health.Warn,
				"1"),
			"HEALTH_WARN", "present", "False OSDsDown: 2 of 3", "False OSDDown: HF-OSD-DOWN",
			"check node n2 and the disk of osd.1; to see the OSD's log, run `kubectl -n holdfast-system logs deploy/ceph-osd-1`",
		},
		"a zone is down, and a monitor's disk is low": {
			withCheck(withCheck(operatortest.WithPGs(operatortest.WithDown(working(), 1), "active+undersized"), "MON_DISK_LOW", health.Warn,
				"low"), "OSD_ZONE_DOWN",
				health.Warn, "1"),
			"HEALTH_WARN", "present", "False OSDsDown: 2 of 3", "False OSDDown: HF-OSD-DOWN",
			"check node n2 and the disk of osd.1; to see the OSD's log, run `kubectl -n holdfast-system logs deploy/ceph-osd-1`",
		},
		"a node is dead, and an MDS waits for its OSD": {
			withCheck(withCheck(operatortest.WithPGs(operatortest.WithDown(working(), 2), "active+undersized"), "OSD_DOWN", health.Warn, "1"),
				"MDS_SLOW_METADATA_IO",
				health.Warn, "1"),
			"HEALTH_WARN", "present", "False OSDsDown: 2 of 3", "False OSDDown: HF-OSD-DOWN,HF-OPS-SLOW", "node n3 is not ready",
		},
		"a node is dead, and older warnings remain": {
			withCheck(withCheck(withCheck(operatortest.WithPGs(operatortest.WithDown(working(), 2), "active+undersized"), "OSD_DOWN", health.Warn,
				"1"),
				"BLUEFS_SPILLOVER",
				health.Warn, "1"), "MON_CLOCK_SKEW", health.Warn, "skew"),
			"HEALTH_WARN", "present", "False OSDsDown: 2 of 3", "False OSDDown: HF-OSD-DOWN,", "node n3 is not ready",
		},
		"a node is dead": {deadNode, "HEALTH_WARN", "present", "False OSDsDown: 2 of 3", "False MonDown", "node n3 is not ready"},
		"all OSDs hang":  {stalled, "HEALTH_ERR", "unknown", "False WritesStalled", "False WritesStalled", "check for hung OSDs"},
		"stale PGs":      {operatortest.WithPGs(working(), "stale+active+clean"), "HEALTH_WARN", "unknown", works, "False DataUnknown", ""},
		"no manager":     {noManager, "HEALTH_WARN", "unknown", "False ManagerDown", "False DataUnknown", ""},
		"an old result":  {old, "HEALTH_UNKNOWN", "unknown", "False MonUnreachable", "Unknown MonUnreachable", "find the pods"},
		"no quorum": {
			observe.Observation{Err: errors.New("no monitor answers")},
			"HEALTH_UNKNOWN", "unknown", "False MonitorsUnreachable", "Unknown MonUnreachable", "find the pods",
		},
	} {
		cluster, status := &v1alpha1.CephCluster{ObjectMeta: metaOf("ceph")}, &v1alpha1.CephClusterStatus{}
		setDaemonStatus(status, cluster, 3, test.seen, nil, "")
		setHealthStatus(status, cluster, evaluateHealth(cluster, test.seen, []decide.Member{{Name: "n3"}}))
		for _, pair := range [][2]string{
			{status.Health, test.health}, {status.Verdict.Data, test.data}, {status.Verdict.Next, test.next},
			{conditionText(status.Conditions, v1alpha1.Ready), test.ready}, {conditionText(status.Conditions, v1alpha1.Healthy), test.healthy},
		} {
			if !strings.HasPrefix(pair[0], pair[1]) || pair[1] == "" && pair[0] != "" {
				t.Errorf("%s: got %q, want %q", name, pair[0], pair[1])
			}
		}
	}
}

// runningBed returns an operator with a cluster of three monitors. The show function reconciles the cluster after an observation, and
// returns its status and the new Events.
func runningBed(t *testing.T) (c *clusterReconciler, show func(observe.Observation) (v1alpha1.CephClusterStatus, []string)) {
	t.Helper()
	c = bed(t, operatortest.Node("n1"), operatortest.Node("n2"), operatortest.Node("n3"),
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name.Namespace}})
	id, err := identity.Ensure(t.Context(), c.Client, name, c.Ceph, "")
	if err != nil {
		t.Fatal(err)
	}
	known := daemon.Cluster{FSID: id.FSID, Formed: true}
	for i, m := range []string{"a", "b", "c"} {
		known.Monitors = append(known.Monitors, daemon.Monitor{ID: m, Address: fmt.Sprint("10.0.0.", i+1), Node: fmt.Sprint("n", i+1)})
	}
	where, err := pods.Cluster{Namespace: name.Namespace, Name: name.Name, FSID: id.FSID}.Map(known)
	if err == nil {
		err = c.Create(t.Context(), where)
	}
	if err != nil {
		t.Fatal(err)
	}
	c.jobs.Lifetime = stopped() // no background job starts
	startOSDPods(t, c, id.FSID)
	return c, func(seen observe.Observation) (v1alpha1.CephClusterStatus, []string) {
		t.Helper()
		c.observer.Assume(name, seen)
		if _, err := c.Reconcile(t.Context(), ctrl.Request{NamespacedName: name}); err != nil {
			t.Fatal(err)
		}
		return operatortest.Cluster(t, c).Status, takeEvents(t, c)
	}
}

// startOSDPods gives the OSDs of working() ready pods.
func startOSDPods(t *testing.T, c *clusterReconciler, fsid string) {
	t.Helper()
	for id, node := range working().Nodes {
		d := c.objects(operatortest.Cluster(t, c), fsid).OSD(id, node)
		noError(t, c.workloads.ApplyObject(t.Context(), d))
		noError(t, c.Get(t.Context(), client.ObjectKeyFromObject(d), d))
		d.Status.AvailableReplicas = 1
		noError(t, c.Status().Update(t.Context(), d))
	}
}

func takeEvents(t *testing.T, c *clusterReconciler) (texts []string) {
	t.Helper()
	var list eventsv1.EventList
	if err := c.List(t.Context(), &list); err != nil {
		t.Fatal(err)
	}
	for _, e := range list.Items {
		texts = append(texts, e.Regarding.Kind+" "+e.Type+" "+e.Reason)
		if err := c.Delete(t.Context(), &e); err != nil {
			t.Fatal(err)
		}
	}
	slices.Sort(texts)
	return texts
}

func TestChangesOfTheHealthEmitEvents(t *testing.T) {
	_, show := runningBed(t)
	down := func(message string) observe.Observation {
		return withCheck(operatortest.WithDown(working(), 0), "OSD_DOWN", health.Warn, message)
	}
	for _, step := range []struct {
		name string
		seen observe.Observation
		want []string
	}{
		{"ready", withOldKeys(working()), []string{"CephCluster Normal Works"}},
		{"no change", working(), nil},
		{"an OSD stops", down("1 osds down"), []string{"CephCluster Warning OSDDown", "CephCluster Warning OSDsDown"}},
		{"another message", down("still down"), nil},
		{"no quorum", observe.Observation{Err: errors.New("timeout")},
			[]string{"CephCluster Warning MonUnreachable", "CephCluster Warning MonitorsUnreachable"}},
		{"all is back", working(), []string{"CephCluster Normal ProblemCleared", "CephCluster Normal Works"}},
	} {
		if _, events := show(step.seen); !slices.Equal(events, step.want) {
			t.Errorf("%s: %q, want %q", step.name, events, step.want)
		}
	}
}

func TestARestartOfTheOperatorChangesNoStatus(t *testing.T) {
	c, show := runningBed(t)
	show(working())
	finishWork(t, c, working())
	before, _ := show(working())
	if before.Mons != "3/3" || !meta.IsStatusConditionTrue(before.Conditions, v1alpha1.Ready) {
		t.Fatalf("the cluster is not ready: %+v", before)
	}
	after, events := show(observe.Observation{})
	if diff := cmp.Diff(before, after); diff != "" || len(events) > 0 {
		t.Errorf("Events %q, and the status changed:\n%s", events, diff)
	}

	pool := &v1alpha1.CephBlockPool{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: "vms"}}
	if err := c.Create(t.Context(), pool); err != nil {
		t.Fatal(err)
	}
	conditions.SetReady(pool.Conditions(), pool.Generation, conditions.Readiness{})
	if err := c.Status().Update(t.Context(), pool); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		seen observe.Observation
		want string
	}{{observe.Observation{}, "True Works"}, {observe.Observation{Err: errors.New("timeout")}, "False ClusterNotReady"}} {
		c.observer.Assume(name, step.seen)
		if err := resources.BlockPools(c.resources).EnsureAndReport(t.Context(), pool); !errors.Is(err, fault.Precondition) {
			t.Fatalf("the pool is not retried: %v", err)
		}
		if err := c.Get(t.Context(), client.ObjectKeyFromObject(pool), pool); err != nil {
			t.Fatal(err)
		}
		if got := conditionText(pool.Status.Conditions, v1alpha1.Ready); !strings.HasPrefix(got, step.want) {
			t.Errorf("the pool is %q, want %q", got, step.want)
		}
	}
	if events := takeEvents(t, c); !slices.Equal(events, []string{"CephBlockPool Warning ClusterNotReady"}) {
		t.Errorf("Events: %q", events)
	}
}

func TestAnOldVerdictDoesNotOutliveAFailedReconcile(t *testing.T) {
	c, show := runningBed(t)
	show(working())
	c = newClusterReconciler(stopped(), c.Config, c.Client) // the operator restarts, and the cluster's keys are gone
	keys := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: "ceph-identity"}}
	noError(t, c.Patch(t.Context(), keys, client.RawPatch(types.MergePatchType, []byte(`{"metadata": {"finalizers": null}}`))))
	noError(t, c.Delete(t.Context(), keys))
	c.waits(t)
	status := operatortest.Cluster(t, c).Status
	ready := conditionText(status.Conditions, v1alpha1.Ready)
	if status.Health != string(health.Unknown) || status.Verdict.Data != "unknown" || !strings.HasPrefix(ready, "False IdentityUnavailable") {
		t.Errorf("%s, %+v, %s", status.Health, status.Verdict, ready)
	}
}

func stopped() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func TestAnUnhealthyClusterKeepsItsTransitionTime(t *testing.T) {
	c, show := runningBed(t)
	stalled := working()
	stalled.Probe = health.ProbeFailed
	show(stalled)
	cluster, since := operatortest.Cluster(t, c), metav1.NewTime(time.Now().Add(-time.Hour).Truncate(time.Second))
	meta.FindStatusCondition(cluster.Status.Conditions, v1alpha1.Ready).LastTransitionTime = since
	if err := c.Status().Update(t.Context(), cluster); err != nil {
		t.Fatal(err)
	}
	status, _ := show(stalled)
	if ready := meta.FindStatusCondition(status.Conditions, v1alpha1.Ready); !ready.LastTransitionTime.Equal(&since) {
		t.Errorf("Ready is %s since %s, want since %s", ready.Status, ready.LastTransitionTime, since)
	}
}

func TestAnOSDThatHasNeverStartedDoesNotLowerTheVerdict(t *testing.T) {
	cluster, pending := &v1alpha1.CephCluster{}, working()
	pending.OSDMap.OSDs = append(pending.OSDMap.OSDs, commands.OSD{ID: 3, In: 1})
	if got, want := evaluateHealth(cluster, pending, nil).Verdict.Spare, evaluateHealth(cluster, working(), nil).Verdict.Spare; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAnOldOSDMapDoesNotMakeAClusterReady(t *testing.T) {
	c := bed(t)
	cluster, status := operatortest.Cluster(t, c), &v1alpha1.CephClusterStatus{}
	seen, _ := operatortest.OnClaims(1, 1)
	seen.Pools = []ceph.PoolInfo{{Name: config.PoolRecords, Applications: []string{"holdfast"}}}
	expect := func(osds string, isReady bool) {
		t.Helper()
		var err error
		seen.Unready, err = findUnreadyOSDs(t.Context(), c.Client, cluster, seen)
		noError(t, err)
		setDaemonStatus(status, cluster, 3, seen, nil, "")
		awaitTestWrite(status, cluster, seen)
		if status.OSDs != osds || meta.IsStatusConditionTrue(status.Conditions, v1alpha1.Ready) != isReady {
			t.Errorf("%s OSDs: %+v", status.OSDs, status.Conditions)
		}
	}
	seen.Probe = health.ProbeMissing
	expect("0/1", false)
	if len(unreadyOSDChecks(cluster, seen)) != 1 {
		t.Error("the health has no warning")
	}
	noError(t, c.Create(t.Context(), &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: "ceph-osd-0", Labels: map[string]string{
			pods.LabelCluster: name.Name, pods.LabelKind: "osd", pods.LabelDaemon: "osd.0",
		}},
		Status: appsv1.DeploymentStatus{AvailableReplicas: 1},
	}))
	expect("1/1", false)
	seen.Probe = health.ProbeFailed
	expect("1/1", false)
	seen.Probe = health.ProbeWritten
	expect("1/1", true)
}
