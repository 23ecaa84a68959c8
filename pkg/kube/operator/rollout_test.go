package operator

import (
	"errors"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// TestDaemonsGetANewImageOneByOne changes the image of three healthy OSDs.
func TestDaemonsGetANewImageOneByOne(t *testing.T) {
	c := bed(t)
	well := operatortest.WithOSDs(operatortest.Observed("a"), "", "", "")
	c.observer.Assume(name, well)
	cluster := pods.Cluster{Namespace: name.Namespace, Name: name.Name, FSID: "f", HostDir: "/d"}
	roll := func(image string) (changed int) {
		t.Helper()
		cluster.Image = image
		consult(t, c, &operatortest.Stoppable{}, func() {
			for id := range 3 {
				noError(t, c.workloads.ApplyObject(t.Context(), cluster.OSD(id, "n1")))
			}
		})
		return startDeployments(t, c, image)
	}
	if n := roll("one"); n != 3 {
		t.Fatalf("%d new OSDs of 3", n)
	}
	for want := range 3 {
		c.workloads.Restarts.SetLastRestart(time.Time{})
		if n := roll("two"); n != want+1 {
			t.Errorf("%d have the new image, want %d", n, want+1)
		}
	}
	c.workloads.Restarts.SetLastRestart(time.Time{})
	if n := roll("typo"); n != 1 {
		t.Errorf("%d have an image that does not exist", n)
	}
	c.workloads.Restarts.SetLastRestart(time.Time{})
	if n := roll("typo"); n != 1 {
		t.Errorf("%d have an image that does not exist, although the first does not start", n)
	}
	broken := operatortest.WithDown(well, 0, 1, 2) // includes the OSD that does not start
	c.observer.Assume(name, broken)
	if roll("two") != 3 {
		t.Error("the one that does not start is not mended")
	}
	c.observer.Assume(name, operatortest.WithPGs(well, "active+undersized"))
	c.workloads.Restarts.SetLastRestart(time.Time{})
	if n := roll("three"); n != 0 {
		t.Errorf("%d OSDs end while copies are missing", n)
	}
	cluster.FSID = "g"
	if n := roll("four"); n != 3 {
		t.Errorf("%d daemons of an earlier cluster begin anew, want 3", n)
	}
}

// startDeployments makes all Deployments available whose image exists, and counts those that have the given one.
func startDeployments(t *testing.T, c client.Client, image string) (changed int) {
	t.Helper()
	var list appsv1.DeploymentList
	if err := c.List(t.Context(), &list); err != nil {
		t.Fatal(err)
	}
	for i := range list.Items {
		d := &list.Items[i]
		if d.Spec.Template.Spec.Containers[0].Image == image {
			changed++
		}
		works := d.Spec.Template.Spec.Containers[0].Image != "typo"
		d.Status.AvailableReplicas = 0
		if works {
			d.Status.AvailableReplicas = 1
		}
		if err := c.Status().Update(t.Context(), d); err != nil {
			t.Fatal(err)
		}
	}
	return changed
}

func TestASecondClusterOfANamespaceTakesNoDisks(t *testing.T) {
	c := bed(t)
	younger := &v1alpha1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: "other", CreationTimestamp: metav1.Now()}}
	if err := c.Create(t.Context(), younger); err != nil {
		t.Fatal(err)
	}
	if err := c.checkOnlyCluster(t.Context(), younger); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), name.Name) {
		t.Errorf("the younger one: %v", err)
	}
	var older v1alpha1.CephCluster
	if err := c.Get(t.Context(), name, &older); err != nil {
		t.Fatal(err)
	}
	if err := c.checkOnlyCluster(t.Context(), &older); err != nil {
		t.Errorf("the older one: %v", err)
	}
}
