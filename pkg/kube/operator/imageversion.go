package operator

import (
	"context"
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// imageVersions describes the programs in an image.
type imageVersions struct {
	ceph    config.Version
	cluster clusterversion.Version // the newest that its Holdfast supports
}

func parseImageVersions(report string) (v imageVersions, err error) {
	ceph, holdfast, _ := strings.Cut(report, "\n")
	v.cluster = clusterversion.Oldest
	_, _ = fmt.Sscanf(holdfast, "cluster version %d", &v.cluster) // the oldest version prints none
	v.ceph, err = config.ParseVersion(ceph)
	return v, err
}

// cephVersionBy adapts probeImage for the controllers that need only the version of Ceph.
func cephVersionBy(
	probe func(context.Context, pods.Cluster) (imageVersions, error),
) func(context.Context, pods.Cluster) (config.Version, error) {
	return func(ctx context.Context, objects pods.Cluster) (config.Version, error) {
		versions, err := probe(ctx, objects)
		return versions.ceph, err
	}
}

// probeImage returns the versions in objects.Image. If that is not the operator's own image, it starts a probe pod, and returns
// fault.Precondition until the pod has reported.
func (c *clusterReconciler) probeImage(ctx context.Context, objects pods.Cluster) (imageVersions, error) {
	if objects.Image == c.Image {
		return imageVersions{c.Ceph, clusterversion.Current}, nil
	}
	known, _ := c.versions.Load(objects.Image)
	if version, ok := known.(imageVersions); ok {
		return version, nil
	}
	probe := objects.VersionProbe()
	var list corev1.PodList
	if err := c.List(ctx, &list, client.InNamespace(probe.Namespace), client.MatchingLabels(probe.Spec.Selector.MatchLabels)); err != nil {
		return imageVersions{}, fmt.Errorf("list the pods of %s: %w", probe.Name, err)
	}
	report := versionReport(list.Items, objects.Image)
	if version, err := parseImageVersions(report); err == nil {
		c.versions.Store(objects.Image, version)
		return version, c.removeProbe(ctx, objects)
	}
	hash, err := workloads.TemplateHash(&probe.Spec.Template)
	if err != nil {
		return imageVersions{}, err
	}
	probe.Annotations = workloads.WithEntry(probe.Annotations, workloads.AnnotationTemplate, hash)
	var running appsv1.Deployment
	err = c.Get(ctx, client.ObjectKeyFromObject(probe), &running)
	switch {
	case apierrors.IsNotFound(err):
		err = client.IgnoreAlreadyExists(c.Create(ctx, probe, workloads.FieldOwner))
	case err == nil && running.Annotations[workloads.AnnotationTemplate] != hash: // the image, tolerations or pull secrets changed
		err = c.removeProbe(ctx, objects) // the deletion triggers the next reconcile
	}
	if err != nil {
		return imageVersions{}, fmt.Errorf("start %s: %w", probe.Name, err)
	}
	return imageVersions{}, fault.New(fault.Precondition,
		"the image %s is not rolled out until the pod of %s has reported its Ceph version: %.300s", objects.Image, probe.Name, report)
}

// versionReport returns the output of an image's version probe, or the reason why there is no output.
func versionReport(list []corev1.Pod, image string) string {
	for _, pod := range list {
		if pod.Annotations[pods.AnnotationImage] != image {
			continue
		}
		for _, status := range pod.Status.InitContainerStatuses {
			switch state := status.State; {
			case state.Terminated != nil:
				return state.Terminated.Message
			case status.LastTerminationState.Terminated != nil: // the probe has failed and is waiting for its next start
				return status.LastTerminationState.Terminated.Message
			case state.Waiting != nil && state.Waiting.Message != "":
				return state.Waiting.Reason + ": " + state.Waiting.Message
			}
		}
	}
	return "it is starting"
}

func (c *clusterReconciler) removeProbe(ctx context.Context, objects pods.Cluster) error {
	probe := objects.VersionProbe()
	err := c.Get(ctx, client.ObjectKeyFromObject(probe), probe) // this reads from the cache
	if err == nil {
		err = c.Delete(ctx, probe)
	}
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("remove %s: %w", probe.Name, err)
	}
	return nil
}
