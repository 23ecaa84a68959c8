package operator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/deploy"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// takeOverCSI takes over the CSI services that `kubectl apply -k deploy/` installed. They already use a Ceph cluster, so no CephCluster is
// needed. No mount is interrupted: kernel mounts do not depend on the pods, and all other mounts are served by the holdfast-csi-attach
// pods, which are only replaced when they are deleted.
func (c *currentCluster) takeOverCSI(ctx context.Context) error {
	_ = wait.Until(ctx, observe.RetryInterval, func() (bool, error) { // only fails when ctx is done
		err := c.get().runCSI(ctx, false)
		if err != nil && ctx.Err() == nil {
			c.Log.Error("the operator cannot take over management of the existing CSI services", logging.KeyError, err)
		}
		return err == nil, nil
	})
	return nil
}

// runCSI runs the CSI services with the operator's image. It always updates the existing services, but only creates missing services if the
// caller asks for all of them. A service that was changed manually is left as it is.
func (c *clusterReconciler) runCSI(ctx context.Context, all bool) error {
	_, err := c.RESTMapper().KindFor(schema.GroupVersionResource{Group: "snapshot.storage.k8s.io", Resource: "volumesnapshotcontents"})
	snapshots := !meta.IsNoMatchError(err)
	return fs.WalkDir(deploy.CSI, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := deploy.CSI.ReadFile(path)
		if err != nil {
			return err
		}
		object, err := serviceOf(bytes.ReplaceAll(text, []byte(deploy.Kubelet), []byte(c.Kubelet)), c.Image, c.Namespace, snapshots)
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		if err := addPullSecrets(object, c.pullSecrets); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		return c.runService(ctx, object, all)
	})
}

// runService applies a CSI service. A missing service is only created if the create parameter is true.
func (c *clusterReconciler) runService(ctx context.Context, object *unstructured.Unstructured, create bool) error {
	now := &unstructured.Unstructured{}
	now.SetGroupVersionKind(object.GroupVersionKind())
	err := c.Get(ctx, client.ObjectKeyFromObject(object), now)
	if apierrors.IsNotFound(err) && !create {
		return nil
	}
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read %s: %w", object.GetName(), err)
	}
	if err == nil && now.GetLabels()[workloads.LabelManager] != workloads.ManagerName {
		changed, err := manualChange(now, object)
		if err != nil {
			return err
		}
		if changed != "" {
			if last, _ := c.csi.unmanaged.Swap(object.GetName(), changed); last != changed {
				c.Log.Warn("the CSI service was installed separately, so the operator does not change it",
					"service", object.GetName(), "because", changed)
			}
			return nil
		}
		c.Log.Info("taking over a CSI service", "service", object.GetName())
	}
	return c.workloads.ApplyObject(ctx, object)
}

// manualChange describes a manual addition to a CSI service that the operator's manifest would remove; "" if there is none.
func manualChange(now, ours *unstructured.Unstructured) (string, error) {
	if manager := now.GetLabels()[workloads.LabelManager]; manager != "" {
		return "it belongs to " + manager, nil
	}
	var is, will appsv1.Deployment // a DaemonSet has its pod template in the same field
	if err := errors.Join(runtime.DefaultUnstructuredConverter.FromUnstructured(now.Object, &is),
		runtime.DefaultUnstructuredConverter.FromUnstructured(ours.Object, &will)); err != nil {
		return "", fmt.Errorf("read the pod template of %s: %w", now.GetName(), err)
	}
	if had, has := kubeletOf(is.Spec.Template.Spec), kubeletOf(will.Spec.Template.Spec); had != has {
		return fmt.Sprintf("the existing CSI service uses the kubelet directory %s, but the operator uses %s: see --kubelet-dir", had, has), nil
	}
	for _, container := range is.Spec.Template.Spec.Containers {
		at := slices.IndexFunc(will.Spec.Template.Spec.Containers, func(c corev1.Container) bool { return c.Name == container.Name })
		if at < 0 {
			continue // additional containers are kept
		}
		for _, argument := range container.Args {
			flag, _, _ := strings.Cut(argument, "=")
			if !slices.ContainsFunc(will.Spec.Template.Spec.Containers[at].Args, func(a string) bool {
				return a == flag || strings.HasPrefix(a, flag+"=")
			}) {
				return fmt.Sprintf("the container %s has the argument %s, which the operator does not set", container.Name, flag), nil
			}
		}
	}
	return "", nil
}

// kubeletOf returns kubelet's directory in the pod of a node service; "" for other pods.
func kubeletOf(pod corev1.PodSpec) string {
	for _, volume := range pod.Volumes {
		if volume.Name == "kubelet" && volume.HostPath != nil {
			return volume.HostPath.Path
		}
	}
	return ""
}

// serviceOf adapts a CSI service's manifest for the operator. Without the snapshot CRDs it drops the snapshotter, which would crash in a
// loop.
func serviceOf(text []byte, image, namespace string, snapshots bool) (*unstructured.Unstructured, error) {
	text = bytes.ReplaceAll(text, []byte(deploy.Namespace), []byte(namespace))
	object := &unstructured.Unstructured{}
	if err := yaml.Unmarshal(text, &object.Object); err != nil {
		return nil, err
	}
	containers, _, err := unstructured.NestedSlice(object.Object, "spec", "template", "spec", "containers")
	if err != nil {
		return nil, err
	}
	containers = slices.DeleteFunc(containers, func(one any) bool {
		fields, _ := one.(map[string]any)
		if fields["image"] == deploy.Image {
			fields["image"] = image
		}
		return fields["name"] == "snapshotter" && !snapshots
	})
	object.SetLabels(workloads.WithEntry(object.GetLabels(), workloads.LabelManager, workloads.ManagerName))
	return object, unstructured.SetNestedSlice(object.Object, containers, "spec", "template", "spec", "containers")
}

// addPullSecrets sets the pull secrets of a CSI service's pods.
func addPullSecrets(object *unstructured.Unstructured, secrets []corev1.LocalObjectReference) error {
	if len(secrets) == 0 {
		return nil
	}
	var list []any
	for _, secret := range secrets {
		list = append(list, map[string]any{"name": secret.Name})
	}
	return unstructured.SetNestedSlice(object.Object, list, "spec", "template", "spec", "imagePullSecrets")
}
