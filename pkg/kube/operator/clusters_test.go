package operator

import (
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

var name = operatortest.Name

// bed is an operator with a simulated API server.
func bed(t *testing.T, objects ...client.Object) *clusterReconciler {
	t.Helper()
	return newClusterReconciler(t.Context(), Config{
		Namespace: name.Namespace, Image: "holdfast", Ceph: config.Version{Major: 20}, Log: slog.New(slog.DiscardHandler),
		Dialer: cephtest.NewFake().Dialer(),
	}, &replaceableClient{operatortest.NewClient(t, objects...)})
}

// replaceableClient lets a test change the client of all parts of an operator.
type replaceableClient struct{ client.Client }

func clientOf(c *clusterReconciler) *replaceableClient { return c.Client.(*replaceableClient) }

// waits reconciles and returns the message of the cluster's Ready condition, which must be false.
func (c *clusterReconciler) waits(t *testing.T) string {
	t.Helper()
	if _, err := c.Reconcile(t.Context(), ctrl.Request{NamespacedName: name}); err != nil {
		t.Fatal(err)
	}
	var cluster v1alpha1.CephCluster
	if err := c.Get(t.Context(), name, &cluster); err != nil {
		t.Fatal(err)
	}
	ready := meta.FindStatusCondition(cluster.Status.Conditions, v1alpha1.Ready)
	if ready == nil || ready.Status != metav1.ConditionFalse {
		t.Fatalf("the condition is %+v", ready)
	}
	return ready.Message
}

func TestAClusterSaysThatNodesAreMissing(t *testing.T) {
	c := bed(t, operatortest.Node("n1"), operatortest.Node("n2"))
	if message := c.waits(t); !strings.Contains(message, "3 monitors need one node each, but only 2 nodes can run a monitor") {
		t.Error(message)
	}
}

func TestMonitorsAreNotMadeAnewWhereTheirPlacesWereLost(t *testing.T) {
	c := bed(t, operatortest.Node("n1"), operatortest.Node("n2"), operatortest.Node("n3"))
	id, err := identity.Ensure(t.Context(), c.Client, name, c.Ceph, "")
	if err != nil {
		t.Fatal(err)
	}
	if err := id.MarkFormed(t.Context(), c.Client); err != nil {
		t.Fatal(err)
	}
	if message := c.waits(t); !strings.Contains(message,
		"ConfigMap ceph-monitors, which lists the monitors' nodes and addresses, is missing") {
		t.Error(message)
	}
	var created appsv1.DeploymentList
	if err := c.List(t.Context(), &created); err != nil || len(created.Items) > 0 {
		t.Errorf("%d Deployments, %v", len(created.Items), err)
	}
}

func TestKeysAreNotMadeAnewForAClusterThatThereIs(t *testing.T) {
	where, err := pods.Cluster{Namespace: name.Namespace, Name: name.Name}.Map(daemon.Cluster{
		FSID: "f", Monitors: []daemon.Monitor{{ID: "a", Address: "10.0.0.1", Node: "n1"}}, HostDir: "/d",
	})
	if err != nil {
		t.Fatal(err)
	}
	c := bed(t, operatortest.Node("n1"), where)
	if message := c.waits(t); !strings.Contains(message, "Secret ceph-identity with the keys of the cluster f is missing") {
		t.Error(message)
	}
}

func TestANodeIsNewsWhenDaemonsMayRunThereOrNoLonger(t *testing.T) {
	before, reported, cordoned := operatortest.Node("n1"), operatortest.Node("n1"), operatortest.Node("n1")
	reported.Status.Conditions[0].LastHeartbeatTime = metav1.Now()
	cordoned.Spec.Unschedulable = true
	if observe.NodeChanged(event.UpdateEvent{ObjectOld: before, ObjectNew: reported}) ||
		!observe.NodeChanged(event.UpdateEvent{ObjectOld: before, ObjectNew: cordoned}) {
		t.Error("a heartbeat is news, or a cordon is none")
	}
}

func TestEarlierAgentsMakeWay(t *testing.T) {
	earlier := func(dir string) *appsv1.DaemonSet {
		d := &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: bootstrapAgentName}}
		d.Spec.Template.Spec.Volumes = []corev1.Volume{
			{Name: "data", VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: dir}}},
		}
		return d
	}
	objects := pods.Cluster{Namespace: name.Namespace, HostDir: "/var/lib/holdfast"}
	c := bed(t, earlier("/elsewhere"))
	if err := c.replaceEarlierAgents(t.Context(), objects); !errors.Is(err, fault.Precondition) ||
		!strings.Contains(err.Error(), "/elsewhere") {
		t.Errorf("agents with another directory: %v", err)
	}
	c = bed(t, earlier(objects.HostDir))
	for range 2 {
		if err := c.replaceEarlierAgents(t.Context(), objects); err != nil {
			t.Error(err)
		}
	}
	if err := c.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: bootstrapAgentName},
		&appsv1.DaemonSet{}); !apierrors.IsNotFound(err) {
		t.Errorf("the earlier agents are still there: %v", err)
	}
}

func TestASelectionThatIsTakenBackReachesTheAgentsAndRemovesNoOSD(t *testing.T) {
	c := bed(t, operatortest.Node("n1"))
	var cluster v1alpha1.CephCluster
	if err := c.Get(t.Context(), name, &cluster); err != nil {
		t.Fatal(err)
	}
	id, err := identity.Ensure(t.Context(), c.Client, name, c.Ceph, "")
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range []string{"size=1GB..", ""} {
		cluster.Spec.Storage.Match = match
		cluster.Spec.Storage.Config = &v1alpha1.StorageConfig{EncryptedDevice: strconv.FormatBool(match != "")}
		if err := c.reconcileStorage(t.Context(), &cluster, c.objects(&cluster, id.FSID), id, daemon.Cluster{},
			operatortest.WithOSDs(operatortest.Observed("a"), "n1")); err != nil {
			t.Fatal(err)
		}
		var agent appsv1.DaemonSet
		if err := c.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: pods.AgentName(name.Name, "n1")}, &agent); err != nil {
			t.Fatal(err)
		}
		if args := agent.Spec.Template.Spec.Containers[0].Args; !slices.Contains(args, "--take="+match) ||
			slices.Contains(args, "--encrypt") != (match != "") {
			t.Errorf("with the selection %q the agent runs with %q", match, args)
		}
		if err := c.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: "ceph-osd-0"}, &appsv1.Deployment{}); err != nil {
			t.Errorf("with the selection %q: %v", match, err)
		}
	}
}

func TestTheCapacityRemainsButTheOSDsAreUnknownWithoutMonitors(t *testing.T) {
	cluster, status := &v1alpha1.CephCluster{}, &v1alpha1.CephClusterStatus{}
	seen := operatortest.WithOSDs(operatortest.Observed("a"), "n1", "n2")
	seen.Usable = 95 * storage.GiB
	setDaemonStatus(status, cluster, 1, seen, nil, "")
	for _, s := range []observe.Observation{{Err: errors.New("the monitors do not answer")}, {}} {
		setDaemonStatus(status, cluster, 1, s, nil, "")
		setHealthStatus(status, cluster, evaluateHealth(cluster, s, nil))
		if status.Usable != "95 GiB" || status.OSDs != "?/2" || status.Mons != "0/1" || status.Health != "HEALTH_UNKNOWN" {
			t.Errorf("after %+v the status is %+v", s, status)
		}
	}
}

func TestAnotherClustersMonitorsGetOtherAddresses(t *testing.T) {
	c := bed(t, operatortest.Node("n1"), operatortest.Node("n2"), operatortest.Node("n3"))
	m := daemon.Monitor{ID: "a", Node: "n1"}
	served := func(fsid, address string) *corev1.Service {
		t.Helper()
		m.Address = address
		if err := c.ensureMonitorService(t.Context(),
			pods.Cluster{Namespace: name.Namespace, Name: name.Name, FSID: fsid}.MonitorService(m)); err != nil {
			t.Fatal(err)
		}
		var s corev1.Service
		if err := c.Get(t.Context(), types.NamespacedName{Namespace: name.Namespace, Name: "ceph-mon-a"}, &s); err != nil {
			t.Fatal(err)
		}
		return &s
	}
	// A Service's address is immutable, so a different address needs a new Service.
	for _, step := range []struct{ fsid, address string }{{"old", "10.96.0.1"}, {"new", ""}, {"old", "10.96.0.1"}} {
		if s := served(step.fsid, step.address); s.Spec.ClusterIP != step.address || s.Annotations[pods.AnnotationFSID] != step.fsid {
			t.Errorf("the monitor of %s is at %q, want %q", step.fsid, s.Spec.ClusterIP, step.address)
		}
	}
	old := served("old", "10.96.0.1")
	if placed, err := c.placeMonitors(t.Context(), &v1alpha1.CephCluster{
		ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: name.Name},
		Spec:       v1alpha1.CephClusterSpec{Mon: v1alpha1.MonSpec{Count: 1}},
	}, "new"); err != nil || placed[0].Address != "" {
		t.Errorf("a new cluster takes the address %s of the old one: %+v, %v", old.Spec.ClusterIP, placed, err)
	}
}

func TestAClusterWithoutOSDsSaysWhyNoDiskBecameOne(t *testing.T) {
	left := func(disks ...string) (list []v1alpha1.DiskLeft) {
		for _, name := range disks {
			list = append(list, v1alpha1.DiskLeft{Node: "n1", Disk: name, Why: "it has a partition table"})
		}
		return list
	}
	for _, test := range []struct {
		match          string
		left           []v1alpha1.DiskLeft
		approval, want string
	}{
		{"", nil, "", "spec.storage selects no disks: select some with spec.storage.match"},
		{"size=1GB..", nil, "", "there are no OSDs yet"},
		{"size=1GB..", left("sda"), "", "there are no OSDs: sda on n1: it has a partition table"},
		{"size=1GB..", left("sda", "sdb", "sdc"), "", "and 2 more disks: see `kubectl -n storage describe cephclusters.holdfast.io ceph`"},
		{"", left("sda"), "2 disks wait for approval", "there are no OSDs: 2 disks wait for approval"},
	} {
		cluster, status := &v1alpha1.CephCluster{ObjectMeta: metav1.ObjectMeta{Name: name.Name}}, &v1alpha1.CephClusterStatus{}
		cluster.Namespace, cluster.Spec.Storage.Match = "storage", test.match
		seen := operatortest.Observed("a")
		seen.Agents.Left = test.left
		setDaemonStatus(status, cluster, 1, seen, nil, test.approval)
		if message := meta.FindStatusCondition(status.Conditions, v1alpha1.Ready).Message; !strings.Contains(message, test.want) {
			t.Errorf("it says %q, want %q", message, test.want)
		}
	}
}
