package operator

import (
	"cmp"
	"fmt"
	"log/slog"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
)

func TestPoolsDefaultToZonesWithPortableOSDsInThreeZones(t *testing.T) {
	c := bed(t)
	cluster := operatortest.Cluster(t, c)
	cluster.Spec.Storage.DeviceSets = []v1alpha1.DeviceSet{{Name: "main", Count: 3}}
	domain := func() string {
		policy, err := resources.PolicyWithClaims(t.Context(), c.Client, cluster, c.objects(cluster, "fsid"), observe.Observation{})
		if err != nil {
			t.Fatal(err)
		}
		return cmp.Or(policy, &v1alpha1.PolicySpec{}).FailureDomain
	}
	for i, want := range []string{"", "", "zone"} {
		if err := c.Create(t.Context(), &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{
			Namespace: name.Namespace, Name: fmt.Sprint("c", i),
			Labels:      map[string]string{pods.LabelCluster: name.Name, pods.LabelDeviceSet: "main"},
			Annotations: map[string]string{"holdfast.io/topology": fmt.Sprint(corev1.LabelTopologyZone, "=z", i)},
		}}); err != nil {
			t.Fatal(err)
		}
		if got := domain(); got != want {
			t.Errorf("%d zones: the failure domain is %q", i+1, got)
		}
	}
	cluster.Spec.Policy = (&v1alpha1.PolicySpec{FailureDomain: "rack"})
	if domain() != "rack" {
		t.Error("the user's failure domain was replaced")
	}
}

func TestAMonitorOnAClaimOutlivesItsNode(t *testing.T) {
	c := bed(t)
	k := &monitorReconciler{Client: c, Log: slog.New(slog.DiscardHandler), absences: &rollout.Absences{}, cluster: operatortest.Cluster(t, c)}
	k.objects = c.objects(k.cluster, "fsid")
	for claim, want := range map[string]bool{"": true, "ceph-mon-a": false} {
		if lost, err := k.isLost(t.Context(), daemon.Monitor{ID: "a", Node: "deleted", Claim: claim}); err != nil || lost != want {
			t.Errorf("claim %q: lost is %t: %v", claim, lost, err)
		}
	}
}
