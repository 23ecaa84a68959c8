package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// monitorMap is a fake Ceph cluster that only has a monitor map.
type monitorMap struct {
	ceph.Cluster

	works map[string]bool // keyed by the monitors in the map
	write func() error    // may interrupt the operator
}

func (m *monitorMap) Mon(_ context.Context, command map[string]any, _ []byte) ([]byte, error) {
	if command["prefix"] == "mon remove" {
		if err := m.write(); err != nil {
			return nil, err
		}
		delete(m.works, fmt.Sprint(command["name"]))
		return nil, nil
	}
	type named struct {
		Name string `json:"name"`
	}
	var status struct {
		Quorum []string `json:"quorum_names"`
		Map    struct {
			Monitors []named `json:"mons"`
		} `json:"monmap"`
	}
	for _, name := range slices.Sorted(maps.Keys(m.works)) {
		status.Map.Monitors = append(status.Map.Monitors, named{name})
		if m.works[name] {
			status.Quorum = append(status.Quorum, name)
		}
	}
	return json.Marshal(status)
}

// replaced is the expected final state. The new monitor's Deployment is not included, because the cluster's reconcile creates it.
const replaced = "Deployments of a b, a map with [a b d], last d: a@n1=127.79.0.1 b@n2=127.79.0.2 d@n4=127.79.0.9"

// TestALostMonitorIsReplacedWhereverTheOperatorEnds interrupts the operator before each of its writes in turn, and lets another operator
// continue.
func TestALostMonitorIsReplacedWhereverTheOperatorEnds(t *testing.T) {
	for cut := 0; ; cut++ {
		writes := 0
		write := func() error {
			if writes++; writes == cut {
				return operatortest.ErrCut
			}
			return nil
		}
		c := bed(t, operatortest.Node("n1"), operatortest.Node("n2"), operatortest.Node("n4"))
		id, err := identity.Ensure(t.Context(), c.Client, name, c.Ceph, "")
		if err != nil {
			t.Fatal(err)
		}
		objects := pods.Cluster{Namespace: name.Namespace, Name: name.Name, FSID: id.FSID, HostDir: "/d"}
		var first []daemon.Monitor
		for i, m := range []string{"a", "b", "c"} {
			one := daemon.Monitor{ID: m, Address: fmt.Sprint("127.79.0.", i+1), Node: fmt.Sprint("n", i+1)}
			first = append(first, one)
			for _, o := range []client.Object{objects.MonitorService(one), objects.Monitor(one)} {
				if err := c.workloads.ApplyObject(t.Context(), o); err != nil {
					t.Fatal(err)
				}
			}
		}
		where, err := objects.Map(daemon.Cluster{FSID: id.FSID, Monitors: first, HostDir: "/d"})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Create(t.Context(), where); err != nil {
			t.Fatal(err)
		}
		fake, _ := clientOf(c).Client.(client.WithWatch)
		clientOf(c).Client = operatortest.CutOff(fake, write)
		ceph := &monitorMap{works: map[string]bool{"a": true, "b": true, "c": false}, write: write}
		k := &monitorReconciler{
			Client: c, Log: slog.New(slog.DiscardHandler), absences: &rollout.Absences{}, Cluster: ceph, cluster: &v1alpha1.CephCluster{},
			objects: objects, id: id,
			nodes: []decide.Node{{Name: "n1"}, {Name: "n2"}, {Name: "n4"}},
		}
		k.cluster.Spec.Mon.Count = 3
		k.removeVoter = func(_ context.Context, id string) error {
			if !slices.Contains(strings.Fields(deployed(t, c)), id) {
				t.Errorf("the coordinator beside mon.%s ended before it was dismissed", id)
			}
			return write()
		}
		cuts, is := 0, ""
		for range 20 {
			if _, _, _, err := k.reconcile(t.Context()); errors.Is(err, operatortest.ErrCut) {
				cuts++
			} else if err != nil {
				t.Fatal(err)
			}
			now, err := observe.MonitorList(t.Context(), c.Client, name)
			if err != nil {
				t.Fatal(err)
			}
			is = fmt.Sprintf("Deployments of %s, a map with %v, last %s:", deployed(t, c), slices.Sorted(maps.Keys(ceph.works)), now.Last)
			for _, m := range now.Monitors {
				is += " " + m.ID + "@" + m.Node + "=" + m.Address
				if m.Joins {
					ceph.works[m.ID] = true // it joins automatically
				}
			}
			if is == replaced {
				break
			}
		}
		if is != replaced {
			t.Errorf("cut off before write %d: %s", cut, is)
		}
		if cut > 0 && cuts == 0 {
			if cut < 6 {
				t.Errorf("there were only %d writes", cut-1)
			}
			return
		}
	}
}

// deployed lists the monitors that have Deployments.
func deployed(t *testing.T, c *clusterReconciler) string {
	t.Helper()
	var list appsv1.DeploymentList
	if err := c.List(t.Context(), &list); err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, d := range list.Items {
		names = append(names, strings.TrimPrefix(d.Labels[pods.LabelDaemon], "mon."))
	}
	return strings.Join(names, " ")
}

// TestAMonitorIsLostAfterAWhile checks a monitor that is out of the quorum.
func TestAMonitorIsLostAfterAWhile(t *testing.T) {
	objects := pods.Cluster{Namespace: name.Namespace, Name: name.Name, FSID: "f", HostDir: "/d"}
	for _, c := range []struct {
		what  string
		node  decide.Node
		joins bool
		out   time.Duration // how long its pod has not been ready
		seen  time.Duration // how long this operator has seen it missing
		want  bool
	}{
		{"for a minute", decide.Node{Name: "n1"}, false, time.Minute, time.Minute, false},
		{"for eleven", decide.Node{Name: "n1"}, false, 11 * time.Minute, time.Minute, true},
		{"for a moment, before its pod was ever ready", decide.Node{Name: "n1"}, false, 11 * time.Minute, time.Second, false},
		{"for long, and has not joined yet", decide.Node{Name: "n1"}, true, 9 * time.Minute, 9 * time.Minute, false},
		{"whose node came back a minute ago", decide.Node{Name: "n1", Since: time.Now().Add(-time.Minute)}, false, time.Hour, time.Hour, false},
		{"whose node is drained", decide.Node{Name: "n1", Cordoned: true}, false, 11 * time.Minute, 11 * time.Minute, false},
		{"whose node does not come back from it", decide.Node{Name: "n1", Cordoned: true}, false, 31 * time.Minute, 31 * time.Minute, true},
		{"and has not joined on a drained node", decide.Node{Name: "n1", Cordoned: true}, true, 11 * time.Minute, 11 * time.Minute, true},
		{"whose Node is deleted", decide.Node{Name: "n2"}, false, time.Second, 0, true},
	} {
		m := daemon.Monitor{ID: "a", Node: "n1", Joins: c.joins}
		d := objects.Monitor(m)
		d.Status.Conditions = []appsv1.DeploymentCondition{
			{Type: appsv1.DeploymentAvailable, Status: corev1.ConditionFalse, LastTransitionTime: metav1.NewTime(time.Now().Add(-c.out))},
		}
		k := &monitorReconciler{Client: bed(t, d), Log: slog.New(slog.DiscardHandler), absences: &rollout.Absences{},
			cluster: &v1alpha1.CephCluster{}, objects: objects, nodes: []decide.Node{c.node}}
		k.absences.Since("f", m.ID, time.Now().Add(-c.seen))
		if got, err := k.isLost(t.Context(), m); err != nil || got != c.want {
			t.Errorf("a monitor that is out %s: lost %v, %v", c.what, got, err)
		}
	}
}

func TestANewMonitorWithoutADeploymentIsLostAfterItsTimeout(t *testing.T) {
	objects := pods.Cluster{Namespace: name.Namespace, Name: name.Name, FSID: "f", HostDir: "/d"}
	for seen, want := range map[time.Duration]bool{9 * time.Minute: false, 11 * time.Minute: true} {
		k := &monitorReconciler{Client: bed(t), Log: slog.New(slog.DiscardHandler), absences: &rollout.Absences{},
			cluster: &v1alpha1.CephCluster{}, objects: objects, nodes: []decide.Node{{Name: "n1"}}}
		k.absences.Since("f", "d", time.Now().Add(-seen))
		if got, err := k.isLost(t.Context(), daemon.Monitor{ID: "d", Node: "n1", Joins: true}); err != nil || got != want {
			t.Errorf("after %s: lost %v, %v", seen, got, err)
		}
	}
}
