package workloads

import (
	"cmp"
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// CanStartPods reports whether a node is up and not cordoned. An empty name means any node.
func CanStartPods(nodes []decide.Node, name string) bool {
	return name == "" || slices.ContainsFunc(nodes, func(n decide.Node) bool { return n.Name == name && n.Ready && !n.Cordoned })
}

// UnappliedDaemons names a workload of owner that has not started with its current settings yet, or returns "". It ignores the daemons on
// a node that is down or cordoned. The cache may lack the changes of the current reconcile, so a result of "" is confirmed with the API
// server.
func (c *Controller) UnappliedDaemons(ctx context.Context, owner client.Object) string {
	cached := func(ctx context.Context, _ string, into client.ObjectList) error {
		return c.List(ctx, into, client.InNamespace(owner.GetNamespace()), partOfHoldfast)
	}
	if text := c.findUnapplied(ctx, owner, cached); text != "" {
		return text
	}
	return c.findUnapplied(ctx, owner, func(ctx context.Context, kind string, into client.ObjectList) error {
		return listUncached(ctx, c.Client, owner.GetNamespace(), kind, into)
	})
}

func (c *Controller) findUnapplied(
	ctx context.Context, owner client.Object, list func(ctx context.Context, kind string, into client.ObjectList) error,
) string {
	var deployments appsv1.DeploymentList
	var agents appsv1.DaemonSetList
	nodes, err := observe.Nodes(ctx, c.Client)
	if err = cmp.Or(err, list(ctx, "Deployment", &deployments), list(ctx, "DaemonSet", &agents)); err != nil {
		return "cannot check the daemons: " + err.Error()
	}
	postponed := ""
	for i := range deployments.Items {
		d := &deployments.Items[i]
		if !metav1.IsControlledBy(d, owner) {
			continue
		}
		if IsRollingOut(d) && CanStartPods(nodes, pods.NodeOf(d)) {
			return d.Name + " is starting"
		}
		if reason := c.Restarts.WhyWaiting(d.Name); reason != "" && postponed == "" {
			postponed = d.Name + " must restart, and is waiting because " + reason
		}
	}
	for i := range agents.Items {
		d := &agents.Items[i]
		s := d.Status
		if metav1.IsControlledBy(d, owner) && CanStartPods(nodes, pods.NodeOfPod(&d.Spec.Template)) &&
			(s.ObservedGeneration < d.Generation || min(s.UpdatedNumberScheduled, s.NumberAvailable) < s.DesiredNumberScheduled) {
			return d.Name + " is starting"
		}
	}
	return postponed
}

// IsRollingOut reports whether the pods of a Deployment's current template have yet to become available for the first time.
func IsRollingOut(d *appsv1.Deployment) bool {
	if d.Status.ObservedGeneration < d.Generation {
		return true
	}
	wanted := int32(1)
	if d.Spec.Replicas != nil {
		wanted = *d.Spec.Replicas
	}
	if d.Status.UpdatedReplicas < wanted || d.Status.Replicas > d.Status.UpdatedReplicas {
		return true
	}
	// The Deployment controller keeps this reason when a pod fails later.
	return d.Status.AvailableReplicas < wanted && !slices.ContainsFunc(d.Status.Conditions, func(c appsv1.DeploymentCondition) bool {
		return c.Type == appsv1.DeploymentProgressing && c.Reason == "NewReplicaSetAvailable"
	})
}

// listUncached lists Holdfast's workloads of one kind from the API server, because the cache lacks the CSI services.
func listUncached(ctx context.Context, api client.Reader, namespace, kind string, into client.ObjectList) error {
	var list unstructured.UnstructuredList
	list.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind(kind + "List"))
	if err := api.List(ctx, &list, client.InNamespace(namespace), partOfHoldfast); err != nil {
		return err
	}
	return runtime.DefaultUnstructuredConverter.FromUnstructured(list.UnstructuredContent(), into)
}
