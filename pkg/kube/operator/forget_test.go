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
func troubledBed(t *testing.T) (c *clusterReconciler, show func() string) {
	t.Helper()
	c, reconcile := runningBed(t)
	show = func() string {
		status, _ := reconcile(working())
		return fmt.Sprintf("%+v", status)
	}
	show()
	c.configWarnings.Set("", []string{"earlier warning"})
	c.waiting.set(name, []v1alpha1.ProposedPlan{{ID: "earlier plan"}})
	finishOptions(t, c, working(), fault.New(fault.Invalid, "earlier failure"))
	c.workloads.Restarts.RecordWait("ceph-mds-files-a", "earlier decision")
	return c, show
}

func TestANewClusterOfTheSameNameInheritsNothing(t *testing.T) {
	for _, seesDeletion := range []bool{true, false} {
		c, show := troubledBed(t)
		earlier := operatortest.Cluster(t, c)
		noError(t, c.Delete(t.Context(), earlier))
		if seesDeletion {
			_, err := c.Reconcile(t.Context(), ctrl.Request{NamespacedName: name})
			noError(t, err)
			c.moduleWarnings.Set("", []string{"earlier job that was still running"})
		}
		next := &v1alpha1.CephCluster{ObjectMeta: metaOf(name.Name), Spec: earlier.Spec}
		noError(t, c.Create(t.Context(), next))
		noError(t, (&clusterPass{c: c, cluster: next}).checkSpec(t.Context())) // later steps would clear the decision anyway
		if reason := c.workloads.Restarts.WhyWaiting("ceph-mds-files-a"); reason != "" {
			t.Errorf("deletion seen: %t; a restart waits because %s", seesDeletion, reason)
		}
		if status := show(); strings.Contains(status, "earlier") {
			t.Errorf("deletion seen: %t; the status is %s", seesDeletion, status)
		}
	}
}

func TestTheDeletionOfASecondClusterLeavesTheFirstAlone(t *testing.T) {
	c, show := troubledBed(t)
	_, err := c.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Namespace: name.Namespace, Name: "second"}})
	noError(t, err)
	status := show()
	for _, want := range []string{"earlier warning", "earlier plan", "earlier failure"} {
		if !strings.Contains(status, want) {
			t.Errorf("the status has lost the %s: %s", want, status)
		}
	}
}
