package operator

import (
	"cmp"
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/internal/text/plural"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// unappliedOfCluster describes a part of a cluster's spec that has not taken effect yet, or returns "".
func (c *clusterReconciler) unappliedOfCluster(ctx context.Context, cluster *v1alpha1.CephCluster) string {
	seen, _ := c.observer.Last(client.ObjectKeyFromObject(cluster))
	if !seen.Attempted() {
		return observe.ErrNotObserved.Error()
	}
	if finished, err := c.jobs.Result(optionsJob(cluster, seen)); !finished || err != nil {
		return "Ceph's options are being set"
	}
	nodes, err := observe.Nodes(ctx, c.Client)
	if err != nil {
		return "cannot check the nodes: " + err.Error()
	}
	for _, node := range seen.Agents.Preparing {
		if canStartPods(nodes, node) { // a dead or deleted node leaves its last report behind
			return "the agent on " + node + " is preparing a disk"
		}
	}
	return cmp.Or(c.deviceSets.resultFor(cluster).Unapplied(), c.unappliedDaemons(ctx, cluster), c.unappliedImage(ctx, cluster, seen))
}

// unappliedImage names a daemon that lacks the image of spec.cephVersion, or returns "". The image also applies to metadata servers and
// gateways, and no Deployment gets it until its Ceph version has been checked.
func (c *clusterReconciler) unappliedImage(ctx context.Context, cluster *v1alpha1.CephCluster, seen observe.Observation) string {
	image := cluster.Spec.CephVersion.Image
	if image == "" {
		return ""
	}
	all, _, err := c.daemons(ctx, client.ObjectKeyFromObject(cluster), seen)
	if err != nil {
		return "cannot check the daemons: " + err.Error()
	}
	if all = slices.DeleteFunc(all, func(d fleet.Daemon) bool { return d.Image == image }); len(all) > 0 {
		return "the image " + image + " has not been rolled out to " + plural.Count(len(all), "daemon")
	}
	return ""
}

// canStartPods reports whether a node is up and not cordoned. An empty name means any node.
func canStartPods(nodes []fleet.Node, name string) bool {
	return name == "" || slices.ContainsFunc(nodes, func(n fleet.Node) bool { return n.Name == name && n.Ready && !n.Cordoned })
}

// unappliedDaemons names a workload of owner that has not started with its current settings yet, or returns "". It ignores the daemons on
// a node that is down or cordoned. The cache may lack the changes of the current reconcile, so a result of "" is confirmed with the API
// server.
func (c *clusterReconciler) unappliedDaemons(ctx context.Context, owner client.Object) string {
	cached := func(ctx context.Context, _ string, into client.ObjectList) error {
		return c.List(ctx, into, client.InNamespace(owner.GetNamespace()), partOfHoldfast)
	}
	if text := c.findUnapplied(ctx, owner, cached); text != "" {
		return text
	}
	return c.findUnapplied(ctx, owner, c.listUncached)
}

func (c *clusterReconciler) findUnapplied(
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
		if isRollingOut(d) && canStartPods(nodes, pods.NodeOf(d)) {
			return d.Name + " is starting"
		}
		if reason := c.applied.whyWaiting(d.Name); reason != "" && postponed == "" {
			postponed = d.Name + " must restart, and is waiting because " + reason
		}
	}
	for i := range agents.Items {
		d := &agents.Items[i]
		s := d.Status
		if metav1.IsControlledBy(d, owner) && canStartPods(nodes, pods.NodeOfPod(&d.Spec.Template)) &&
			(s.ObservedGeneration < d.Generation || min(s.UpdatedNumberScheduled, s.NumberAvailable) < s.DesiredNumberScheduled) {
			return d.Name + " is starting"
		}
	}
	return postponed
}

// isRollingOut reports whether the pods of a Deployment's current template have yet to become available for the first time.
func isRollingOut(d *appsv1.Deployment) bool {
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
