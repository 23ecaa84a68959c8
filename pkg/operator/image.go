package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// imageChoice is the image that a cluster's daemons should run.
type imageChoice struct {
	cephd.Images
	// holdReason explains why the daemons are not switched to the image that the CephCluster calls for. If the user must correct the spec,
	// refusalErr is set instead.
	holdReason string
	refusalErr error
	// keyType is the key type that is already safe to use for tickets and new keys, because all daemons support it.
	keyType daemon.KeyType
}

// chooseImage decides whether an existing cluster switches to another image after its spec or the operator's image has changed, and records
// the decision. Ceph cannot be downgraded or skip more than one release, and only the user may start an upgrade to another release.
func (c *clusterReconciler) chooseImage(
	ctx context.Context, cluster *v1alpha1.CephCluster, id identity, known cephd.Cluster,
) (imageChoice, error) {
	objects, name := c.objects(cluster, id.fsid), client.ObjectKeyFromObject(cluster)
	if known.FSID != id.fsid {
		return imageChoice{Images: cephd.Images{Name: objects.Image}}, nil
	}
	seen, _ := c.observer.Last(name)
	all, _, err := c.daemons(ctx, name, seen)
	if err != nil {
		return imageChoice{}, err
	}
	reported := cmp.Or(seen.Versions, cluster.Status.Ceph)
	choice := imageChoice{Images: known.Images, keyType: observe.KeyTypeIn(reported)}
	oldest, newest := observe.ReleasesIn(reported)
	if choice.Name == "" { // a new cluster, or an older operator did not record the image
		choice.Name = inheritedImage(all, objects.Image)
	}
	// Only count releases that Ceph reports as running, because a daemon might never start successfully with its new image. This is safe
	// because each daemon protects its own store.
	choice.Newest = max(choice.Newest, newest)
	oldest = cmp.Or(oldest, choice.Newest)
	if objects.Image == choice.Name {
		err = c.removeProbe(ctx, objects)
	} else {
		err = c.considerImage(ctx, cluster, id, oldest, &choice)
	}
	c.holdRebuiltImage(&choice, oldest)
	if err == nil && choice.Images != known.Images {
		k := &monitorReconciler{clusterReconciler: c, objects: objects, id: id}
		_, err = k.updateMonitorList(ctx, func(where *cephd.Cluster) { where.Images = choice.Images })
	}
	before := ""
	for _, d := range all {
		if d.Kind == fleet.Mon && d.Image != choice.Name && choice.Release > oldest {
			before = d.Image
		}
	}
	c.applied.setMonitorsImage(before)
	return choice, err
}

// considerImage accepts the image that the CephCluster calls for, or records in choice why it was rejected.
func (c *clusterReconciler) considerImage(
	ctx context.Context, cluster *v1alpha1.CephCluster, id identity, oldest int, choice *imageChoice,
) error {
	objects, explicit := c.objects(cluster, id.fsid), cluster.Spec.CephVersion.Image != ""
	version, err := c.cephVersion(ctx, objects)
	if errors.Is(err, fault.Precondition) {
		choice.holdReason = err.Error()
		return nil
	}
	if err != nil {
		return err
	}
	reason := cmp.Or(version.WhyNotAfter(oldest, choice.Newest), id.whyUnreadable(version, choice.keyType))
	switch {
	case reason != "" && explicit:
		choice.refusalErr = fault.New(fault.Precondition, "spec.cephVersion.image: %s. The daemons continue to use the image %s",
			reason, choice.Name)
	case reason != "":
		choice.holdReason = fmt.Sprintf("the daemons continue to use the image %s instead of the operator's image: %s", choice.Name, reason)
	case !explicit && choice.Newest > 0 && version.Major > choice.Newest:
		choice.holdReason = fmt.Sprintf("the daemons continue to use the image %s with Ceph %d. To upgrade to Ceph %s, which cannot be undone, "+
			"set spec.cephVersion.image to %s", choice.Name, choice.Newest, version, objects.Image)
	default:
		choice.Name, choice.Release = objects.Image, version.Major
	}
	return nil
}

// whyUnreadable returns why a Ceph version cannot use the cluster's keys, or "" if it can.
func (id identity) whyUnreadable(version daemon.Version, inUse daemon.KeyType) string {
	key, _ := daemon.ParseKeyring(id.keyring, daemon.Admin) // a damaged keyring is reported by identity.admin instead
	kind, _ := daemon.TypeOfKey(key.Reveal())
	if kind = max(kind, inUse); kind > version.KeyType() {
		return fmt.Sprintf("Ceph %s does not support the cluster's keys of type %s: use an image with a newer version", version, kind)
	}
	return ""
}

// inheritedImage returns the image that the monitors run. It returns wanted if there are no monitors, or if any monitor has already
// switched to that image.
func inheritedImage(all []fleet.Daemon, wanted string) string {
	image := wanted
	for _, d := range all {
		if d.Kind == fleet.Mon {
			if image = d.Image; image == wanted {
				break
			}
		}
	}
	return image
}

// setMonitorsImage records the old image that some monitor still uses during an upgrade to another release. At all other times, the image
// is "".
func (a *applyCache) setMonitorsImage(image string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.monitorsImage = image
}

// followMonitors keeps agents, new daemons and daemons that are down on the old release until all monitors run the new release. Nothing
// else would hold them back, because the restart rules only apply to working daemons.
func (c *clusterReconciler) followMonitors(ctx context.Context, object client.Object) error {
	c.applied.mu.Lock()
	image := c.applied.monitorsImage
	c.applied.mu.Unlock()
	kind := object.GetLabels()[pods.LabelKind]
	if image == "" || kind == "" || kind == string(fleet.Mon) || kind == pods.RescueKind {
		return nil
	}
	switch wanted := object.(type) {
	case *appsv1.Deployment:
		seen, _ := c.observer.Last(client.ObjectKey{Namespace: wanted.Namespace, Name: wanted.Labels[pods.LabelCluster]})
		if working, err := c.restartedBy(ctx, seen, wanted); err != nil || working != nil {
			return err
		}
		var now appsv1.Deployment
		return c.keepImage(ctx, wanted, &wanted.Spec.Template, &now, &now.Spec.Template, image)
	case *appsv1.DaemonSet:
		var now appsv1.DaemonSet
		return c.keepImage(ctx, wanted, &wanted.Spec.Template, &now, &now.Spec.Template, image)
	}
	return nil
}

// keepImage sets the image in the desired object's pod template to the image that the existing object uses, or to fallback if the object
// does not exist. The caller passes two objects, each followed by a pointer to its pod template: first the desired object, then an object
// into which the existing one is read.
func (c *clusterReconciler) keepImage(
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
