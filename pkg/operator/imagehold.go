package operator

import (
	"cmp"
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/internal/kube/progress"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// holdRebuiltImage blocks restarts if the daemons use the same image name as the operator, and that name now refers to a different Ceph
// release. The caller passes the oldest release that any daemon runs.
func (c *clusterReconciler) holdRebuiltImage(choice *imageChoice, oldest int) {
	image, own := "", choice.Name == c.Image && !c.imageByFlag
	if own && oldest == c.Ceph.Major && choice.Newest == oldest {
		choice.Release = oldest
	}
	was := cmp.Or(choice.Release, choice.Newest)
	if c.Ceph.Major < choice.Newest {
		was = choice.Newest
	}
	if own && was > 0 && c.Ceph.Major != was {
		image = choice.Name
		next := fmt.Sprintf("with Ceph %d", max(was, choice.Newest))
		if c.Ceph.Major > max(was, choice.Newest) && c.Ceph.WhyNotAfter(oldest, choice.Newest) == "" {
			next += fmt.Sprintf(" to stay on that release, or with Ceph %d to upgrade, which cannot be undone", c.Ceph.Major)
		}
		choice.holdReason = progress.JoinTasks(choice.holdReason,
			fmt.Sprintf("the image %s now contains Ceph %s instead of Ceph %d. The operator does not restart running daemons, but a pod that "+
				"restarts for another reason may pull that version. Set spec.cephVersion.image to an image with a version-specific tag, %s", image,
				c.Ceph, was, next))
	}
	c.applied.mu.Lock()
	defer c.applied.mu.Unlock()
	c.applied.heldImage = image
}

// whyHeld returns why no working daemon may restart with an image, or "" if it may.
func (a *applyCache) whyHeld(image string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.heldImage == "" || image != a.heldImage {
		return ""
	}
	return "its image tag now names a different Ceph release"
}

// holdsAgent reports whether object is the DaemonSet of an existing agent that must not restart.
func (c *clusterReconciler) holdsAgent(ctx context.Context, object client.Object) (bool, error) {
	agent, ok := object.(*appsv1.DaemonSet)
	if !ok || agent.Labels[pods.LabelKind] == "" || c.applied.whyHeld(agent.Spec.Template.Spec.Containers[0].Image) == "" {
		return false, nil
	}
	version, err := c.currentVersion(ctx, agent)
	return version != "", err
}
