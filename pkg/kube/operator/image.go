package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// imageChoice is the image that a cluster's daemons should run.
type imageChoice struct {
	daemon.Images
	// holdReason explains why the daemons are not switched to the image that the CephCluster calls for. If the user must correct the spec,
	// refusalErr is set instead.
	holdReason string
	refusalErr error
	// keyType is the key type that is already safe to use for tickets and new keys, because all daemons support it.
	keyType config.KeyType
}

// chooseImage decides whether an existing cluster switches to another image after its spec or the operator's image has changed, and records
// the decision. Ceph cannot be downgraded or skip more than one release, and only the user may start an upgrade to another release.
func (c *clusterReconciler) chooseImage(
	ctx context.Context, cluster *v1alpha1.CephCluster, id identity.Identity, known daemon.Cluster,
) (imageChoice, error) {
	objects, name := c.objects(cluster, id.FSID), client.ObjectKeyFromObject(cluster)
	if known.FSID != id.FSID {
		return imageChoice{Images: daemon.Images{Name: objects.Image}}, nil
	}
	seen, _ := c.observer.Last(name)
	all, _, err := c.workloads.Daemons(ctx, name, seen)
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
		_, err = workloads.MonitorList{Client: c.Client}.UpdateList(ctx, objects, func(where *daemon.Cluster) { where.Images = choice.Images })
	}
	before := ""
	for _, d := range all {
		if d.Kind == decide.Mon && d.Image != choice.Name && choice.Release > oldest {
			before = d.Image
		}
	}
	c.workloads.Images.SetMonitorsImage(before)
	return choice, err
}

// considerImage accepts the image that the CephCluster calls for, or records in choice why it was rejected.
func (c *clusterReconciler) considerImage(
	ctx context.Context, cluster *v1alpha1.CephCluster, id identity.Identity, oldest int, choice *imageChoice,
) error {
	objects, explicit := c.objects(cluster, id.FSID), cluster.Spec.CephVersion.Image != ""
	found, err := c.probeImage(ctx, objects)
	if errors.Is(err, fault.Precondition) {
		choice.holdReason = err.Error()
		return nil
	}
	if err != nil {
		return err
	}
	version := found.ceph
	reason := cmp.Or(version.WhyNotAfter(oldest, choice.Newest), id.WhyUnreadable(version, choice.keyType))
	if needed := clusterversion.Stored(cluster.Status.ClusterVersion); found.cluster < needed {
		reason = fmt.Sprintf("the image has a Holdfast for cluster version %d, and the cluster has version %d", found.cluster, needed)
	}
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

// inheritedImage returns the image that the monitors run. It returns wanted if there are no monitors, or if any monitor has already
// switched to that image.
func inheritedImage(all []decide.Daemon, wanted string) string {
	image := wanted
	for _, d := range all {
		if d.Kind == decide.Mon {
			if image = d.Image; image == wanted {
				break
			}
		}
	}
	return image
}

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
		choice.holdReason = conditions.JoinTasks(choice.holdReason,
			fmt.Sprintf("the image %s now contains Ceph %s instead of Ceph %d. The operator does not restart running daemons, but a pod that "+
				"restarts for another reason may pull that version. Set spec.cephVersion.image to an image with a version-specific tag, %s", image,
				c.Ceph, was, next))
	}
	c.workloads.Images.Hold(image)
}
