package operator

import (
	"cmp"
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// unappliedOfCluster describes a part of a cluster's spec that has not taken effect yet, or returns "".
func (c *clusterReconciler) unappliedOfCluster(ctx context.Context, cluster *v1alpha1.CephCluster) string {
	if t, err := observe.TakeoverOf(ctx, c.Client, client.ObjectKeyFromObject(cluster)); err == nil && t.IsInProgress() {
		return "the spec is applied after `kubectl holdfast takeover finish`"
	}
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
		if workloads.CanStartPods(nodes, node) { // a dead or deleted node leaves its last report behind
			return "the agent on " + node + " is preparing a disk"
		}
	}
	return cmp.Or(c.deviceSets.resultFor(cluster).Unapplied(), c.workloads.UnappliedDaemons(ctx, cluster),
		c.unappliedImage(ctx, cluster, seen))
}

// unappliedImage names a daemon that lacks the image of spec.cephVersion, or returns "". The image also applies to metadata servers and
// gateways, and no Deployment gets it until its Ceph version has been checked.
func (c *clusterReconciler) unappliedImage(ctx context.Context, cluster *v1alpha1.CephCluster, seen observe.Observation) string {
	image := cluster.Spec.CephVersion.Image
	if image == "" {
		return ""
	}
	all, _, err := c.workloads.Daemons(ctx, client.ObjectKeyFromObject(cluster), seen)
	if err != nil {
		return "cannot check the daemons: " + err.Error()
	}
	if all = slices.DeleteFunc(all, func(d decide.Daemon) bool { return d.Image == image }); len(all) > 0 {
		return "the image " + image + " has not been rolled out to " + plural.Count(len(all), "daemon")
	}
	return ""
}
