package operator

import (
	"errors"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

func TestInvalidSettingsOfOneNodeDoNotBlockTheOtherAgents(t *testing.T) {
	existing := []client.Object{operatortest.Node("n1"), operatortest.Node("n2")}
	for _, n := range []string{"n1", "n2"} { // both are outdated, so n1 would be the first to try the change
		agent := pods.Cluster{Namespace: name.Namespace, Name: name.Name}.Agent(n, pods.Selection{}, nil)
		agent.Status.NumberAvailable = 1
		existing = append(existing, agent)
	}
	c := bed(t, existing...)
	cluster := clusterWith(t, c,
		"storage: {match: size=1GB.., nodes: [{name: n1, config: {metadataDevice: S1, databaseSizeMB: 1G}}, {name: n2}]}")
	id, err := identity.Ensure(t.Context(), c.Client, name, c.Ceph, "")
	if err != nil {
		t.Fatal(err)
	}
	err = c.reconcileAgents(t.Context(), cluster, c.objects(cluster, id.FSID), id, daemon.Cluster{}, operatortest.Observed("a"))
	if !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "databaseSizeMB of node n1") {
		t.Errorf("the invalid setting is not reported: %v", err)
	}
	for n, want := range map[string]bool{"n1": false, "n2": true} {
		var agent appsv1.DaemonSet
		if err := c.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: pods.AgentName(name.Name, n)}, &agent); err != nil {
			t.Fatal(err)
		}
		if updated := slices.Contains(agent.Spec.Template.Spec.Containers[0].Args, "--take=size=1GB.."); updated != want {
			t.Errorf("the agent of %s was updated: %t; want %t", n, updated, want)
		}
	}
}
