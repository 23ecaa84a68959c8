package operator

import (
	"fmt"
	"strings"
	"testing"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

// troubledBed is an operator with a warning, a plan, a failed job and a restart that waits.
func troubledBed(t *testing.T) (clusters *currentCluster, show func() string) {
	t.Helper()
	c, _ := runningBed(t)
	clusters = &currentCluster{Config: c.Config, api: c.Client, build: func() *clusterReconciler {
		return newClusterReconciler(stopped(), c.Config, c.Client)
	}}
	clusters.reconciler.Store(c)
	show = func() string {
		clusters.get().observer.Assume(name, working())
		_, err := clusters.Reconcile(t.Context(), ctrl.Request{NamespacedName: name})
		noError(t, err)
		return fmt.Sprintf("%+v", operatortest.Cluster(t, c).Status)
	}
	show()
	c.configWarnings.Set("", []string{"earlier warning"})
	c.waiting.set(name, []v1alpha1.ProposedPlan{{ID: "earlier plan"}})
	finishOptions(t, c, working(), fault.New(fault.Invalid, "earlier failure"))
	c.workloads.Restarts.RecordWait("ceph-mds-files-a", "earlier decision")
	return clusters, show
}

func TestNewClusterOfTheSameNameInheritsNothing(t *testing.T) {
	for _, seesDeletion := range []bool{true, false} {
		clusters, show := troubledBed(t)
		c := clusters.get()
		earlier := operatortest.Cluster(t, c)
		noError(t, c.Delete(t.Context(), earlier))
		if seesDeletion {
			_, err := clusters.Reconcile(t.Context(), ctrl.Request{NamespacedName: name})
			noError(t, err)
		}
		noError(t, c.Create(t.Context(), &v1alpha1.CephCluster{ObjectMeta: metaOf(name.Name), Spec: earlier.Spec}))
		if status := show(); strings.Contains(status, "earlier") || clusters.get() == c {
			t.Errorf("deletion seen: %t; the status is %s", seesDeletion, status)
		}
	}
}

func TestDeletionOfASecondClusterLeavesTheFirstAlone(t *testing.T) {
	clusters, show := troubledBed(t)
	_, err := clusters.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Namespace: name.Namespace, Name: "second"}})
	noError(t, err)
	status := show()
	for _, want := range []string{"earlier warning", "earlier plan", "earlier failure"} {
		if !strings.Contains(status, want) {
			t.Errorf("the status has lost the %s: %s", want, status)
		}
	}
}
