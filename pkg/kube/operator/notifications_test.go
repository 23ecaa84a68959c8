package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/notify/notifytest"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

// notifyBed is a cluster with one webhook, whose Secret does not exist yet, and a pool with a change that waits for approval.
type notifyBed struct {
	*clusterReconciler

	t    *testing.T
	hook *notifytest.Server
	seen func() observe.Observation
}

func newNotifyBed(t *testing.T) *notifyBed {
	pool := &v1alpha1.CephBlockPool{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: "vms"}}
	pool.Status.Pool = &v1alpha1.PoolStatus{Plan: &v1alpha1.PlanStatus{What: "copies 2 -> 3", Token: "0123"}}
	b := &notifyBed{clusterReconciler: bed(t, pool), t: t, hook: notifytest.Receiver(t), seen: working}
	b.observer.Changes = make(chan event.TypedGenericEvent[*v1alpha1.CephCluster], 100)
	t.Cleanup(b.jobs.Wait)
	cluster := operatortest.Cluster(t, b)
	cluster.Spec.Notifications = []v1alpha1.NotificationTarget{
		{Name: "hook", SecretName: "hook", DelaySeconds: 1, Webhook: &v1alpha1.WebhookTarget{Format: "json"}},
	}
	b.must(b.Update(t.Context(), cluster))
	cluster.Status.OSDs = "3/3"
	b.must(b.Status().Update(t.Context(), cluster))
	return b
}

func (b *notifyBed) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// await reconciles until the status meets a condition.
func (b *notifyBed) await(what string, done func(v1alpha1.CephClusterStatus) bool) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Minute)
	defer cancel()
	var status v1alpha1.CephClusterStatus
	if wait.Until(ctx, 100*time.Millisecond, func() (bool, error) {
		b.observer.Assume(name, b.seen())
		_, _ = b.Reconcile(ctx, ctrl.Request{NamespacedName: name}) // there are no nodes for monitors
		status = operatortest.Cluster(b.t, b).Status
		return len(status.Notifications) == 1 && done(status), nil
	}) != nil {
		b.t.Fatalf("waited in vain until %s: %+v\n%+v", what, status, b.hook.Messages())
	}
}

func isUndelivered(s v1alpha1.CephClusterStatus) bool {
	return slices.ContainsFunc(s.Checks, func(c v1alpha1.StatusCheck) bool { return c.Code == string(codes.NotifyFailing) })
}

func TestNotificationsSurviveAMissingSecretAndARestart(t *testing.T) {
	b := newNotifyBed(t)
	startOSDPods(t, b.clusterReconciler, "")
	b.seen = func() observe.Observation { return withCheck(working(), "OSD_DOWN", health.Warn, "1 osds down") }
	b.await("the missing Secret holds up two messages", func(s v1alpha1.CephClusterStatus) bool {
		return isUndelivered(s) && s.Notifications[0].Queued == 2 && strings.Contains(s.Notifications[0].Error, "Secret hook does not exist")
	})
	b.stop()
	b.clusterReconciler = newClusterReconciler(t.Context(), b.Config, b.Client)
	b.observer.Changes = make(chan event.TypedGenericEvent[*v1alpha1.CephCluster], 100)
	t.Cleanup(b.stop)
	b.must(b.Create(t.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: "hook"},
		Data:       map[string][]byte{"url": []byte(b.hook.Address + "\n"), "ca.crt": []byte(b.hook.CA)},
	}))
	b.seen = working
	b.await("the problem has cleared", func(s v1alpha1.CephClusterStatus) bool { return !isUndelivered(s) && len(b.hook.Messages()) >= 3 })
	var got []string
	for _, m := range b.hook.Messages() {
		got = append(got, string(m.Event)+" "+m.Code)
		if m.Plan != "" && !strings.Contains(m.Next, "annotate --overwrite cephblockpools.holdfast.io vms holdfast.io/approve=0123") {
			t.Error(m.Next)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, []string{"cleared HF-OSD-DOWN", "plan-waits ", "problem HF-OSD-DOWN"}) {
		t.Errorf("messages: %q", got)
	}

	b.hook.Refuse(http.StatusForbidden)
	cluster := operatortest.Cluster(t, b)
	cluster.Annotations = map[string]string{v1alpha1.NotifyTest: "hook/1"}
	b.must(b.Update(t.Context(), cluster))
	b.await("the requested test has failed", func(s v1alpha1.CephClusterStatus) bool {
		return s.Notifications[0].TestRequest == "hook/1" && strings.Contains(s.Notifications[0].TestError, "403")
	})
	b.hook.Refuse(0)
	b.must(b.notifiers.TestTarget(t.Context(), cluster, "hook"))
	if err := b.notifiers.TestTarget(t.Context(), cluster, "other"); !errors.Is(err, fault.NotFound) {
		t.Error(err)
	}
	list, err := b.notifiers.Targets(t.Context(), cluster)
	if err != nil || len(list) != 1 || list[0].Error != "" || len(b.hook.Messages()) != 4 {
		t.Errorf("%+v, %v, %+v", list, err, b.hook.Messages())
	}
	var state corev1.ConfigMap
	err = b.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: "ceph-notifications"}, &state)
	text := fmt.Sprint(list, operatortest.Cluster(t, b).Status, state.Data)
	if err != nil || strings.Contains(text, notifytest.Path) {
		t.Errorf("the URL is visible: %v\n%s", err, text)
	}
}
