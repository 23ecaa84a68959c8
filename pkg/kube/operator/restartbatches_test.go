package operator

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// consult reconciles twice with a cluster that responds: the first call queries Ceph, and the second uses the response.
func consult(t *testing.T, c *clusterReconciler, cluster ceph.Dialer, reconcile func()) {
	t.Helper()
	lifetime, dialer := c.jobs.Lifetime, c.observer.Dialer
	c.jobs.Lifetime, c.observer.Dialer, c.observer.Changes = t.Context(), cluster,
		make(chan event.TypedGenericEvent[*v1alpha1.CephCluster], 100)
	reconcile()
	c.jobs.Wait()
	c.jobs.Lifetime, c.observer.Dialer = lifetime, dialer
	reconcile()
}

// allowMonitorRestarts gives the reconciler Ceph's consent for each monitor.
func allowMonitorRestarts(t *testing.T, c *clusterReconciler, seen observe.Observation, image string) {
	t.Helper()
	c.workloads.Restarts.SetLastRestart(time.Time{})
	r, err := c.workloads.RolloutOf(t.Context(), name, seen, image)
	noError(t, err)
	for _, d := range r.All {
		r.Pending = []decide.Daemon{d}
		if d.Kind == decide.Mon {
			consult(t, c, &operatortest.Stoppable{}, func() { c.workloads.NextRestart(name, r) })
		}
	}
}

// TestTheOSDsOfAHostBeginAnewTogetherWhereCephLetsThem changes the image of two OSDs on each of two nodes.
func TestTheOSDsOfAHostBeginAnewTogetherWhereCephLetsThem(t *testing.T) {
	for _, k := range []struct {
		name    string
		without []string
		steps   []string // the OSDs with the new image after each reconcile of a healthy cluster
	}{
		{"all at once", []string{"0 2", "1 3"}, []string{"0 2", "0 1 2 3"}},
		{"those of one host alone", []string{"0 2"}, []string{"0 2", "0 1 2", "0 1 2 3"}},
		{"never two", nil, []string{"0", "0 2", "0 1 2", "0 1 2 3"}},
	} {
		t.Run(k.name, func(t *testing.T) {
			s := &operatortest.Stoppable{Without: k.without}
			r := newRoll(t, s)
			r.look(t, "one")
			for i, want := range k.steps {
				r.clusterReconciler.workloads.Restarts.SetLastRestart(time.Time{})
				for range 2 { // the first call queries Ceph, the second uses the response
					r.look(t, "two")
					r.clusterReconciler.jobs.Wait()
				}
				if got := r.have(t, "two"); got != want {
					t.Fatalf("after look %d these have the new image: %q, want %q; %s", i+1, got, want, r.says(t))
				}
				if message := r.says(t); (message == "") != (want == "0 1 2 3") ||
					!strings.HasPrefix(message, fmt.Sprintf("%d of 4 daemons have been updated", len(strings.Fields(want)))) && message != "" {
					t.Errorf("after look %d: %s", i+1, message)
				}
				r.work(t)
			}
		})
	}
}

func TestAManagerThatDoesNotRespondIsAskedAgainBeforeOSDsRestart(t *testing.T) {
	s := &operatortest.Stoppable{Without: []string{"0 2"}, Err: fault.New(fault.Unavailable, "ETIMEDOUT")}
	r := newRoll(t, s)
	r.look(t, "one")
	reconcileTwice := func() {
		for range 2 { // the first call queries Ceph, the second uses the response
			r.look(t, "two")
			r.jobs.Wait()
		}
	}
	reconcileTwice()
	if got, message := r.have(t, "two"), r.says(t); got != "" || !strings.Contains(message, "ETIMEDOUT") {
		t.Fatalf("without a response, %q have the new image; want none, and the error in the status: %s", got, message)
	}
	s.Err = nil
	r.workloads.Restarts.AgeDecisions(observe.RetryInterval)
	reconcileTwice()
	if got := r.have(t, "two"); got != "0 2" {
		t.Errorf("after the manager responded, %q have the new image, want both OSDs of the first host; %s", got, r.says(t))
	}
}

func TestAnOSDThatCephNeedsWaitsForMovingDataAndThenReportsThePause(t *testing.T) {
	s := &operatortest.Stoppable{NeedsAll: true}
	r := newRoll(t, s)
	r.look(t, "one")
	for _, step := range []struct {
		pgs        pgstate.State
		have, says string
	}{
		{"active+remapped+backfilling", "", "data is moving, and stopping osd.0 would make data unavailable"},
		{"active+clean", "0", "volumes pause while ceph-osd-0 restarts"},
	} {
		r.seen = operatortest.WithPGs(r.seen, step.pgs)
		s.Status = r.seen.Status
		r.workloads.Restarts.AgeDecisions(time.Hour)
		r.jobs.Forget("restart of ceph-osd-0")
		for range 2 { // the first call queries Ceph, the second uses the response
			r.look(t, "two")
			r.jobs.Wait()
		}
		if got, message := r.have(t, "two"), r.says(t); got != step.have || !strings.Contains(message, step.says) {
			t.Errorf("with PGs that are %s, %q have the new image: %s", step.pgs, got, message)
		}
	}
}

func TestAnOSDWithABrokenImageDoesNotWaitForTheTurnOfItsHost(t *testing.T) {
	r := newRoll(t, &operatortest.Stoppable{})
	r.look(t, "one")
	r.seen = operatortest.WithPGs(operatortest.WithDown(r.seen, 3), "active+undersized")
	r.look(t, "two")
	if got := r.have(t, "two"); got != "3" {
		t.Errorf("these have the new image: %q", got)
	}
	if message := r.says(t); !strings.HasPrefix(message,
		"1 of 4 daemons have been updated: ceph-osd-1 is waiting, because an OSD is down") {
		t.Error(message)
	}
}

// roll updates the OSDs of a healthy cluster.
type roll struct {
	*clusterReconciler

	seen    observe.Observation
	objects pods.Cluster
}

func newRoll(t *testing.T, s *operatortest.Stoppable) *roll {
	t.Helper()
	r := &roll{clusterReconciler: bed(t), seen: operatortest.WithOSDs(operatortest.Observed("a"), "n1", "n2", "n1", "n2")}
	r.observer.Dialer = s
	go func() { // drains the change notifications
		for {
			select {
			case <-r.observer.Changes:
			case <-t.Context().Done():
				return
			}
		}
	}()
	r.objects = pods.Cluster{Namespace: name.Namespace, Name: name.Name, FSID: "f", HostDir: "/d"}
	return r
}

// look applies all OSDs as a reconcile does.
func (r *roll) look(t *testing.T, image string) {
	t.Helper()
	r.observer.Assume(name, r.seen)
	r.objects.Image = image
	nodes := r.seen.Nodes
	var osds []*appsv1.Deployment
	for _, osd := range slices.Sorted(maps.Keys(nodes)) {
		osds = append(osds, r.objects.OSD(osd, nodes[osd]))
	}
	if err := r.workloads.ChooseRestartBatch(t.Context(), name, r.seen, osds); err != nil {
		t.Fatal(err)
	}
	for _, osd := range osds {
		if err := r.workloads.ApplyObject(t.Context(), osd); err != nil {
			t.Fatal(err)
		}
	}
	if image == "one" {
		r.work(t)
	}
}

// work marks all pods as ready.
func (r *roll) work(t *testing.T) {
	t.Helper()
	r.each(t, func(d *appsv1.Deployment) {
		d.Status.AvailableReplicas, d.Status.ObservedGeneration = 1, d.Generation
		if err := r.Status().Update(t.Context(), d); err != nil {
			t.Fatal(err)
		}
	})
}

func (r *roll) each(t *testing.T, do func(*appsv1.Deployment)) {
	t.Helper()
	var list appsv1.DeploymentList
	if err := r.List(t.Context(), &list, client.InNamespace(name.Namespace)); err != nil {
		t.Fatal(err)
	}
	for i := range list.Items {
		do(&list.Items[i])
	}
}

// have lists the OSDs that have the given image.
func (r *roll) have(t *testing.T, image string) string {
	t.Helper()
	var ids []string
	r.each(t, func(d *appsv1.Deployment) {
		if workloads.ImageOf(d) == image {
			ids = append(ids, strings.TrimPrefix(d.Name, "ceph-osd-"))
		}
	})
	slices.Sort(ids)
	return strings.Join(ids, " ")
}

func (r *roll) says(t *testing.T) string {
	t.Helper()
	all, _, err := r.workloads.Daemons(t.Context(), name, r.seen)
	if err != nil {
		t.Fatal(err)
	}
	return r.workloads.Restarts.Progress(all)
}
