package disruption

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

type bed struct {
	t       *testing.T
	api     client.Client
	objects pods.Cluster
}

func newBed(t *testing.T) bed {
	t.Helper()
	b := bed{t, fake.NewClientBuilder().Build(), pods.Cluster{Namespace: "ns", Name: "ceph"}}
	for _, h := range hosts("") {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "pod-" + h.Node}}
		pod.Labels = map[string]string{pods.LabelCluster: "ceph", pods.LabelKind: "osd", pods.LabelDaemon: h.Daemons[0]}
		pod.Spec.NodeName, pod.Status.Conditions = h.Node, []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		b.must(b.api.Create(t.Context(), pod))
	}
	return b
}

func (b bed) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func hosts(open string) (list []BudgetHost) {
	for i, node := range []string{"a", "b", "c"} {
		list = append(list, BudgetHost{Node: node, Daemons: []string{fmt.Sprint("osd.", i)}, Disruption: pods.Disruption{Open: node == open}})
	}
	return list
}

func (b bed) read() *Budget {
	b.t.Helper()
	budget, err := ReadBudget(b.t.Context(), b.api, b.objects)
	b.must(err)
	return budget
}

func (b bed) expect(want string) {
	b.t.Helper()
	var list policyv1.PodDisruptionBudgetList
	b.must(b.api.List(b.t.Context(), &list))
	spec := list.Items[0].Spec
	if got := fmt.Sprint(spec.MinAvailable, " of ", spec.Selector.MatchExpressions[0].Values); got != want || len(list.Items) != 1 {
		b.t.Errorf("%d budgets; the first keeps %s, want %s", len(list.Items), got, want)
	}
}

func TestOneEvictionIsAllowedOnlyWhileNoNodeIsOpen(t *testing.T) {
	b := newBed(t)
	b.must(b.read().Write(t.Context(), hosts(""), true))
	b.expect("2 of [osd.0 osd.1 osd.2]")
	b.must(WithdrawSpare(t.Context(), b.api, b.objects))
	b.expect("3 of [osd.0 osd.1 osd.2]")
	b.must(b.read().Write(t.Context(), hosts("b"), true))
	b.must(WithdrawSpare(t.Context(), b.api, b.objects))
	b.expect("2 of [osd.0 osd.2]")
	hasClosed, err := b.read().Close(t.Context(), nil)
	b.must(err)
	if !hasClosed {
		t.Error("the open node was not reported")
	}
	b.expect("3 of [osd.0 osd.1 osd.2]")
	_, err = b.read().Close(t.Context(), []string{"a", "b", "c"})
	b.must(err)
	b.expect("0 of [none]")
}

func TestANodeIsNotOpenedAfterAnUnseenEviction(t *testing.T) {
	b := newBed(t)
	b.must(b.read().Write(t.Context(), hosts(""), true))
	before, stored := b.read(), b.read().stored
	stored.Status.DisruptedPods = map[string]metav1.Time{"pod-a": metav1.Now()}
	b.must(b.api.Status().Update(t.Context(), stored))
	if err := before.Write(t.Context(), hosts("b"), false); !apierrors.IsConflict(err) {
		t.Errorf("got %v", err)
	}
	if now := b.read(); !now.IsDisrupted("osd.0") || now.IsDisrupted("osd.1") {
		t.Error("only osd.0 is being evicted")
	}
	b.must(before.Write(t.Context(), hosts(""), false)) // closing must not depend on a quiet moment
	b.expect("3 of [osd.0 osd.1 osd.2]")
}

func TestADrainOfAnEarlierVersionContinues(t *testing.T) {
	b := newBed(t)
	drain := pods.Disruption{Open: true, Since: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	for node, most := range map[string]intstr.IntOrString{"a": intstr.FromString("100%"), "b": intstr.FromInt32(0)} {
		old := b.objects.StorageBudget(nil, 0)
		old.Name, old.Spec.MinAvailable, old.Spec.MaxUnavailable = "ceph-host-"+node, nil, &most
		old.Annotations = map[string]string{pods.AnnotationNode: node, "holdfast.io/drained-since": "2026-01-01T00:00:00Z"}
		b.must(b.api.Create(t.Context(), old))
	}
	for range 2 {
		b.must(MergeNodeBudgets(t.Context(), b.api, b.objects))
		b.expect("2 of [osd.1 osd.2]")
	}
	if now := b.read().DrainOf("a"); now != drain {
		t.Errorf("got %+v", now)
	}
}

func TestDrainsKeepUnknownFields(t *testing.T) {
	b := newBed(t)
	b.must(b.read().Write(t.Context(), hosts("a"), true))
	stored := b.read().stored
	stored.Annotations[annotationDrains] = `{"a":{"later":1}}`
	b.must(b.api.Update(t.Context(), stored))
	b.must(b.read().Write(t.Context(), hosts("a"), true))
	if now := b.read(); !now.DrainOf("a").Open || !strings.Contains(now.stored.Annotations[annotationDrains], `"later":1`) {
		t.Errorf("got %v", now.stored.Annotations)
	}
}
