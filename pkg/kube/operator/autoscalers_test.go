package operator

import (
	"maps"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

func TestAutoscalersMayNotDeleteANodeWithData(t *testing.T) {
	c, show := runningBed(t)
	var daemons appsv1.DeploymentList
	noError(t, c.List(t.Context(), &daemons))
	node := &corev1.Node{}
	for _, d := range daemons.Items {
		if name := pods.NodeWithData(&d.Spec.Template); name != "" {
			node.Name = name
		}
	}
	annotations := func() map[string]string {
		t.Helper()
		noError(t, c.Get(t.Context(), client.ObjectKeyFromObject(node), node))
		return node.Annotations
	}
	noError(t, c.disruption.UnpinNodes(t.Context(), name))
	users := map[string]string{"karpenter.sh/do-not-disrupt": "true"}
	annotations()
	node.Annotations = maps.Clone(users)
	noError(t, c.Update(t.Context(), node))
	expectPinned := func(when string) {
		t.Helper()
		for _, key := range []string{
			"karpenter.sh/do-not-disrupt", "karpenter.sh/do-not-repair", "cluster-autoscaler.kubernetes.io/scale-down-disabled",
		} {
			cached, _ := slimNode(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Annotations: annotations()}})
			if cached.(*corev1.Node).Annotations[key] != "true" {
				t.Errorf("%s, the node lacks %s", when, key)
			}
		}
	}
	show(working())
	expectPinned("with a monitor")
	noError(t, c.disruption.UnpinNodes(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: "second"}))
	expectPinned("after another cluster was deleted")

	noError(t, c.DeleteAllOf(t.Context(), &appsv1.Deployment{}, client.InNamespace(name.Namespace)))
	noError(t, c.disruption.PinNodes(t.Context(), name, observe.Observation{}))
	expectPinned("while Ceph does not respond")
	seen := working()
	seen.Nodes = map[int]string{0: node.Name}
	noError(t, c.disruption.PinNodes(t.Context(), name, seen))
	expectPinned("while Ceph has an OSD on it")
	seen.Nodes = nil
	noError(t, c.disruption.PinNodes(t.Context(), name, seen))
	if got := annotations(); !maps.Equal(got, users) {
		t.Errorf("without data, the node has %v", got)
	}
}
