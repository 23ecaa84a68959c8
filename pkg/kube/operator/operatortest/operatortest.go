// Package operatortest has the simulated API server and the observations that the tests of the operator's packages share.
package operatortest

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/objectbucket"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/devicesets"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// Name is the name of the CephCluster of NewClient.
var Name = types.NamespacedName{Namespace: "holdfast-system", Name: "ceph"}

// NewClient simulates an API server with a CephCluster and the given objects.
func NewClient(t *testing.T, objects ...client.Object) client.WithWatch {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	if err := objectbucket.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	cluster := &v1alpha1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: Name.Namespace, Name: Name.Name, UID: "1"}}
	cluster.Spec.Mon.Count, cluster.Spec.Mgr.Count = 3, 1
	return fake.NewClientBuilder().WithScheme(scheme).WithStatusSubresource(cluster, &v1alpha1.CephBlockPool{}).
		WithIndex(&corev1.Event{}, "type", func(o client.Object) []string { return []string{o.(*corev1.Event).Type} }).
		WithIndex(&corev1.Pod{}, "spec.nodeName", func(o client.Object) []string { return []string{o.(*corev1.Pod).Spec.NodeName} }).
		WithObjects(append(objects, cluster)...).Build()
}

// Cluster reads the CephCluster of NewClient.
func Cluster(t *testing.T, api client.Reader) *v1alpha1.CephCluster {
	t.Helper()
	var cluster v1alpha1.CephCluster
	if err := api.Get(t.Context(), Name, &cluster); err != nil {
		t.Fatal(err)
	}
	return &cluster
}

// NewWorkloads returns a controller with the given client, an observer of a fake Ceph, and jobs that end with the test.
func NewWorkloads(t *testing.T, api client.Client) *workloads.Controller {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	changes := make(chan event.TypedGenericEvent[*v1alpha1.CephCluster], 1000)
	c := &workloads.Controller{
		Client: api, Log: log, Jobs: &observe.Jobs{Lifetime: t.Context()}, Keys: fixedKeys{},
		Observer: &observe.Observer{Dialer: cephtest.NewFake().Dialer(), Log: log, Changes: changes},
	}
	t.Cleanup(c.Jobs.Wait)
	return c
}

// fixedKeys renews no key.
type fixedKeys struct{}

func (fixedKeys) MarkPod(_, _ *appsv1.Deployment) {}

func (fixedKeys) RenewBeforeRestart(context.Context, client.Client, *appsv1.Deployment, func() error) error {
	return nil
}

// Objects returns the builder of a cluster's objects.
func Objects(cluster *v1alpha1.CephCluster, fsid string) pods.Cluster {
	return workloads.ObjectsOf(cluster, fsid, "holdfast", nil)
}

// Node returns a node that is ready.
func Node(name string) *corev1.Node {
	return &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.NodeStatus{
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
		},
	}
}

// Observed is a healthy cluster without OSDs, with these monitors in its quorum.
func Observed(quorum ...string) observe.Observation {
	o := observe.Observation{Probe: health.ProbeWritten}
	o.At, o.Status.Quorum, o.Status.MgrMap.Available = time.Now(), quorum, true
	return o
}

// WithOSDs gives the cluster one running OSD on each of the nodes; "" is a node that is not known.
func WithOSDs(o observe.Observation, nodes ...string) observe.Observation {
	o.OSDMap.OSDs, o.Nodes = nil, map[int]string{}
	for id, node := range nodes {
		o.OSDMap.OSDs = append(o.OSDMap.OSDs, commands.OSD{ID: id, Up: 1, In: 1, UpFrom: 1})
		if node != "" {
			o.Nodes[id] = node
		}
	}
	return o
}

// WithDown marks OSDs as down.
func WithDown(o observe.Observation, ids ...int) observe.Observation {
	o.OSDMap.OSDs = slices.Clone(o.OSDMap.OSDs)
	for _, id := range ids {
		o.OSDMap.OSDs[id].Up = 0
	}
	return o
}

// NoError stops the test at an error.
func NoError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// WithPGs gives the cluster one pool of three copies, whose PGs are all in one state.
func WithPGs(o observe.Observation, state pgstate.State) observe.Observation {
	o.OSDMap.Pools = []commands.Pool{{Name: "rbd", Type: 1, Size: 3, MinSize: 2}}
	o.Status.PGMap = commands.PGSummary{PGs: 8, ByState: []commands.PGCount{{State: state, Count: 8}}}
	return o
}

// OnClaims returns an observation of a set whose first OSDs are up, and whose others have never started.
func OnClaims(up, count int, pools ...string) (observe.Observation, []v1alpha1.DeviceSet) {
	seen := Observed("a", "b", "c")
	seen.Status.MgrMap.Available, seen.Claims = true, map[int]devicesets.Record{}
	for id := range count {
		o := commands.OSD{ID: id, In: 1, UUID: fmt.Sprint("u", id)}
		if id < up {
			o.Up, o.UpFrom = 1, 5
		}
		seen.OSDMap.OSDs, seen.Claims[id] = append(seen.OSDMap.OSDs, o), devicesets.Record{UUID: o.UUID, Set: "main"}
	}
	for _, name := range pools {
		seen.OSDMap.Pools = append(seen.OSDMap.Pools, commands.Pool{Name: name})
	}
	return seen, []v1alpha1.DeviceSet{{Name: "main", Count: count}}
}

// InlinePlans runs the changes of pools without coordinators.
type InlinePlans struct{ Cluster ceph.Cluster }

// Run runs a plan to its end.
func (i InlinePlans) Run(ctx context.Context, _ string, p plan.Plan) error {
	return admin.RunPoolPlan(ctx, i.Cluster, p)
}

// Await has nothing to wait for.
func (InlinePlans) Await(context.Context, string) error { return nil }
