package operator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

const onStorageNodes = `
mon: {count: 3}
storage: {match: size=1GB..}
placement:
  all:
    tolerations: [{key: storage, operator: Exists}]
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: storage, operator: Exists}]}]}
      preferredDuringSchedulingIgnoredDuringExecution:
        - {weight: 1, preference: {matchExpressions: [{key: storage, operator: In, values: [n5]}]}}
`

func storageNode(name string) *corev1.Node {
	n := operatortest.Node(name)
	n.Labels, n.Spec.Taints = map[string]string{"storage": name}, []corev1.Taint{{Key: "storage", Effect: corev1.TaintEffectNoSchedule}}
	return n
}

func clusterWith(t *testing.T, c *clusterReconciler, spec string) *v1alpha1.CephCluster {
	t.Helper()
	cluster := operatortest.Cluster(t, c)
	if err := yaml.UnmarshalStrict([]byte(spec), &cluster.Spec); err != nil {
		t.Fatal(err)
	}
	return cluster
}

func namesOf(nodes []decide.Node) string {
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return strings.Join(names, " ")
}

func TestTaintedStorageNodesGetAllDaemonsAndOtherNodesNone(t *testing.T) {
	c := bed(t, operatortest.Node("n1"), storageNode("n2"), storageNode("n3"), storageNode("n4"), storageNode("n5"))
	if _, err := c.placeMonitors(t.Context(), operatortest.Cluster(t, c), "id"); !strings.Contains(fmt.Sprint(err),
		"n2 has the taint storage, which spec.placement does not tolerate") {
		t.Errorf("without tolerations: %v", err)
	}
	cluster := clusterWith(t, c, onStorageNodes)
	monitors, err := c.placeMonitors(t.Context(), cluster, "id")
	if err != nil || monitors[0].Node != "n5" || monitors[1].Node != "n2" || monitors[2].Node != "n3" {
		t.Errorf("monitors: %+v, %v", monitors, err)
	}
	if agents, _, err := c.agentNodes(t.Context(), cluster, observe.Observation{}); err != nil || namesOf(agents) != "n2 n3 n4 n5" {
		t.Errorf("agents: %+v, %v", agents, err)
	}
}

func TestANodeWithOSDsKeepsItsAgentAndADeletedNodeLosesIt(t *testing.T) {
	objects := pods.Cluster{Namespace: name.Namespace, Name: name.Name}
	c := bed(t, operatortest.Node("unlabelled"), operatortest.Node("registered-again"), operatortest.Node("other"), storageNode("n1"),
		objects.Agent("unlabelled", pods.Selection{}, nil), objects.Agent("deleted", pods.Selection{}, nil))
	cluster, seen := clusterWith(t, c, onStorageNodes), observe.Observation{}
	seen.Nodes = map[int]string{0: "unlabelled", 1: "registered-again", 2: "deleted"}
	agents, orphans, err := c.agentNodes(t.Context(), cluster, seen)
	if err != nil || namesOf(agents) != "n1 registered-again unlabelled" || len(orphans) != 1 || orphans[0].GetName() != "ceph-agent-deleted" {
		t.Errorf("agents on %s, %d orphans, %v", namesOf(agents), len(orphans), err)
	}
	if skipped, err := c.skippedNodes(t.Context(), cluster.Spec, seen); err != nil || len(skipped) != 2 ||
		!strings.Contains(skipped[0].Why, "does not match the nodeAffinity") {
		t.Errorf("the status lists %+v, %v", skipped, err)
	}
}

func TestAnInvalidAffinityMovesNoMonitorAndSelectsNoDisk(t *testing.T) {
	c := bed(t, storageNode("n1"))
	nodes, err := observe.NodesFor(t.Context(), c.Client,
		clusterWith(t, c, strings.Replace(onStorageNodes, "operator: In", "operator: Is", 1)).Spec,
		config.Mon)
	if err != nil || nodes[0].Excluded || !nodes[0].Reserved || !strings.Contains(nodes[0].Not, `"Is"`) {
		t.Errorf("%+v, %v", nodes, err)
	}
}

// fitted returns an OSD's Deployment on n1 as the operator would apply it.
func fitted(t *testing.T, c *clusterReconciler, id int) *appsv1.Deployment {
	t.Helper()
	d := pods.Cluster{Namespace: name.Namespace, Name: name.Name}.OSD(id, "n1")
	if err := c.workloads.FitToNode(t.Context(), d); err != nil {
		t.Fatal(err)
	}
	again := d.DeepCopy()
	if err := c.workloads.FitToNode(t.Context(), again); err != nil || !equality.Semantic.DeepEqual(again, d) {
		t.Errorf("a second call changes the Deployment: %v", err)
	}
	return d
}

// store writes a Deployment as the API server would have it.
func store(t *testing.T, c *clusterReconciler, d *appsv1.Deployment, available int32) {
	t.Helper()
	d = d.DeepCopy()
	if err := client.IgnoreNotFound(c.Delete(t.Context(), d)); err != nil {
		t.Fatal(err)
	}
	d.Status.AvailableReplicas = available
	if err := c.Create(t.Context(), d); err != nil {
		t.Fatal(err)
	}
}

func TestAnOSDReturnsToItsNodeAfterATaintButNotDuringADrain(t *testing.T) {
	n := storageNode("n1")
	n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule},
		corev1.Taint{Key: "evict", Effect: corev1.TaintEffectNoExecute})
	c := bed(t, n)
	tolerated := func(d *appsv1.Deployment) (keys []string) {
		for _, taint := range n.Spec.Taints {
			if observe.Tolerates(d.Spec.Template.Spec.Tolerations, taint) {
				keys = append(keys, taint.Key)
			}
		}
		return keys
	}
	before := pods.Cluster{Namespace: name.Namespace, Name: name.Name}.OSD(0, "n1")
	store(t, c, before, 1)
	if keys := tolerated(fitted(t, c, 0)); keys != nil {
		t.Errorf("a running OSD would restart for %v", keys)
	}
	store(t, c, before, 0)
	pending := fitted(t, c, 0)
	store(t, c, pending, 1)
	for state, d := range map[string]*appsv1.Deployment{"pending": pending, "running again": fitted(t, c, 0)} {
		if keys := tolerated(d); !slices.Equal(keys, []string{"storage"}) {
			t.Errorf("%s, it tolerates %v", state, keys)
		}
	}
}

func TestOnlyNewDaemonsGetDefaultRequests(t *testing.T) {
	c := bed(t, operatortest.Node("n1"))
	store(t, c, pods.Cluster{Namespace: name.Namespace, Name: name.Name}.OSD(0, "n1"), 1)
	store(t, c, fitted(t, c, 1), 1)
	for id, want := range []bool{false, true, true} { // osd.2 is new
		if got := fitted(t, c, id).Spec.Template.Spec.Containers[0].Resources.Requests != nil; got != want {
			t.Errorf("osd.%d has requests: %t", id, got)
		}
	}
}

func TestOneAgentTriesAChangeBeforeTheOthers(t *testing.T) {
	objects := pods.Cluster{Namespace: name.Namespace, Name: name.Name}
	works := appsv1.DaemonSetStatus{UpdatedNumberScheduled: 1, NumberAvailable: 1}
	for _, k := range []struct {
		name, want string
		changed    bool // n1 has the change
		ready      bool
		status     appsv1.DaemonSetStatus
	}{
		{"at first", "n1", false, true, works},
		{"the first one does not start", "n1", true, true, appsv1.DaemonSetStatus{}},
		{"the first one works", "n1 n2 n3", true, true, works},
		{"the first one's node is down", "n1 n2", true, false, appsv1.DaemonSetStatus{}},
	} {
		nodes := []decide.Node{{Name: "n1", Ready: k.ready}, {Name: "n2", Ready: true}, {Name: "n3", Ready: true}}
		fresh, _ := bed(t).workloads.NewAgentRollout(t.Context(), objects, nodes, false)
		var existing []client.Object
		for _, n := range nodes {
			agent := objects.Agent(n.Name, pods.Selection{}, nil)
			agent.Status = works
			if n.Name == "n1" && k.changed {
				agent.Status = k.status
				fresh.Admit(agent)
			}
			existing = append(existing, agent)
		}
		rollout, err := bed(t, existing...).workloads.NewAgentRollout(t.Context(), objects, nodes, false)
		admitted := slices.DeleteFunc(nodes, func(n decide.Node) bool { return !rollout.Admit(objects.Agent(n.Name, pods.Selection{}, nil)) })
		if err != nil || namesOf(admitted) != k.want {
			t.Errorf("%s: applied on %q, %v; want %q", k.name, namesOf(admitted), err, k.want)
		}
	}
}
