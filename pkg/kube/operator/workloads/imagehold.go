package workloads

import (
	"context"
	"fmt"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// imageHolds has the reasons why daemons must keep their image.
type imageHolds struct {
	mu sync.Mutex
	// monitorsImage is the old image while monitors are being upgraded to another release.
	monitorsImage string
	// heldImage holds the name of the daemons' image if that name now refers to a different Ceph release than before. Otherwise it is empty.
	heldImage string
}

// Hold keeps working daemons from restarting with an image; "" ends that.
func (h *imageHolds) Hold(image string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.heldImage = image
}

// WhyHeld returns why no working daemon may restart with an image, or "" if it may.
func (h *imageHolds) WhyHeld(image string) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.heldImage == "" || image != h.heldImage {
		return ""
	}
	return "its image tag now names a different Ceph release"
}

// holdsAgent reports whether object is the DaemonSet of an existing agent that must not restart.
func (c *Controller) holdsAgent(ctx context.Context, object client.Object) (bool, error) {
	agent, ok := object.(*appsv1.DaemonSet)
	if !ok || agent.Labels[pods.LabelKind] == "" || c.Images.WhyHeld(agent.Spec.Template.Spec.Containers[0].Image) == "" {
		return false, nil
	}
	version, err := c.currentVersion(ctx, agent)
	return version != "", err
}

// SetMonitorsImage records the old image that some monitor still uses during an upgrade to another release. At all other times, the image
// is "".
func (h *imageHolds) SetMonitorsImage(image string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.monitorsImage = image
}

// followMonitors keeps agents, new daemons and daemons that are down on the old release until all monitors run the new release. Nothing
// else would hold them back, because the restart rules only apply to working daemons.
func (c *Controller) followMonitors(ctx context.Context, object client.Object) error {
	c.Images.mu.Lock()
	image := c.Images.monitorsImage
	c.Images.mu.Unlock()
	kind := object.GetLabels()[pods.LabelKind]
	if image == "" || kind == "" || kind == string(decide.Mon) || kind == pods.RescueKind {
		return nil
	}
	switch wanted := object.(type) {
	case *appsv1.Deployment:
		seen, _ := c.Observer.Last(client.ObjectKey{Namespace: wanted.Namespace, Name: wanted.Labels[pods.LabelCluster]})
		if working, err := c.restartedBy(ctx, seen, wanted); err != nil || working != nil {
			return err
		}
		var now appsv1.Deployment
		return c.KeepImage(ctx, wanted, &wanted.Spec.Template, &now, &now.Spec.Template, image)
	case *appsv1.DaemonSet:
		var now appsv1.DaemonSet
		return c.KeepImage(ctx, wanted, &wanted.Spec.Template, &now, &now.Spec.Template, image)
	}
	return nil
}

// KeepImage sets the image in the desired object's pod template to the image that the existing object uses, or to fallback if the object
// does not exist. The caller passes two objects, each followed by a pointer to its pod template: first the desired object, then an object
// into which the existing one is read.
func (c *Controller) KeepImage(
	ctx context.Context, wanted client.Object, pod *corev1.PodTemplateSpec, now client.Object, had *corev1.PodTemplateSpec, fallback string,
) error {
	if err := c.Get(ctx, client.ObjectKeyFromObject(wanted), now); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read %s: %w", wanted.GetName(), err)
	}
	pod.Spec.Containers[0].Image = fallback
	if len(had.Spec.Containers) > 0 {
		pod.Spec.Containers[0].Image = had.Spec.Containers[0].Image
	}
	return nil
}
