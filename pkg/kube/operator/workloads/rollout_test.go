package workloads_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// TestManagersBeginAnewAfterARebuildFromOSDs disconnects both managers, so that no other rule would allow their restart.
func TestManagersBeginAnewAfterARebuildFromOSDs(t *testing.T) {
	c := operatortest.NewWorkloads(t, operatortest.NewClient(t))
	c.Observer.Assume(name, operatortest.WithPGs(operatortest.WithOSDs(operatortest.Observed("d"), "", "", ""), "unknown"))
	cluster := pods.Cluster{Namespace: name.Namespace, Name: name.Name, FSID: "f"}
	for _, rebuilt := range []string{"", "r1"} {
		cluster.Rebuilt = rebuilt
		for _, id := range []string{"a", "b"} {
			if err := c.ApplyObject(t.Context(), cluster.Manager(id)); err != nil {
				t.Fatal(err)
			}
			var now appsv1.Deployment
			if err := c.Get(t.Context(), client.ObjectKeyFromObject(cluster.Manager(id)), &now); err != nil {
				t.Fatal(err)
			}
			if got := now.Spec.Template.Annotations[pods.AnnotationRebuilt]; got != rebuilt {
				t.Errorf("after the rebuild %q mgr.%s is that of %q", rebuilt, id, got)
			}
			now.Status.AvailableReplicas = 1 // its process runs
			if err := c.Status().Update(t.Context(), &now); err != nil {
				t.Fatal(err)
			}
		}
	}
}
