package resources

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// mdsStep describes the desired state of a file system's metadata servers at this point of an upgrade. It is derived only from the spec,
// the Deployments and the FS map, so it survives a restart of the operator.
type mdsStep struct {
	ranks admin.Ranks
	// oldImage is set while the servers must stay on their old image.
	oldImage string
}

// planMetadataServers describes the Deployments for rollout.ServerUpgrade, and returns its decision. The caller passes the file system's
// current state, or nil if the file system does not exist yet.
func (c *Controller) planMetadataServers(
	ctx context.Context, objects pods.Cluster, fs *v1alpha1.CephFilesystem, now *commands.Filesystem,
) (step mdsStep, err error) {
	step.ranks = ranksOf(fs)
	if now == nil {
		return step, nil
	}
	var list appsv1.DeploymentList
	ours := client.MatchingLabels{pods.LabelCluster: objects.Name}
	if err := c.List(ctx, &list, client.InNamespace(objects.Namespace), ours); err != nil {
		return step, fmt.Errorf("list the daemons: %w", err)
	}
	upgrade := rollout.ServerUpgrade{Wanted: step.ranks}
	for i := range list.Items {
		d := &list.Items[i]
		outdated, kind := workloads.ImageOf(d) != objects.Image, decide.Kind(d.Labels[pods.LabelKind])
		switch own := metav1.IsControlledBy(d, fs); {
		case own && outdated:
			upgrade.Outdated, step.oldImage = true, workloads.ImageOf(d)
		case own:
			// The old pod may run until the new one exists.
			upgrade.Restarting = upgrade.Restarting || d.Status.ObservedGeneration < d.Generation || d.Status.UpdatedReplicas == 0
		case outdated && slices.Contains([]decide.Kind{decide.Mon, decide.Mgr, decide.OSD}, kind):
			upgrade.OthersFirst = true
		}
	}
	ranks, mayChange := upgrade.Next(now)
	step.ranks = ranks
	if mayChange {
		step.oldImage = ""
	}
	return step, nil
}

// applyMDS applies the Deployment of a metadata server, unless that would give it a new image too early.
func (c *Controller) applyMDS(ctx context.Context, d *appsv1.Deployment, step mdsStep) error {
	if step.oldImage == "" {
		return c.Workloads.ApplyObject(ctx, d)
	}
	var now appsv1.Deployment
	if err := c.Workloads.KeepImage(ctx, d, &d.Spec.Template, &now, &now.Spec.Template, step.oldImage); err != nil {
		return err
	}
	if err := c.Workloads.ApplyObject(ctx, d); err != nil {
		return err
	}
	c.Workloads.Restarts.RecordWait(d.Name, "its file system must first be reduced to one active metadata server")
	return nil
}
