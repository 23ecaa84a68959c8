package workloads

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// These annotations on a daemon's Deployment or DaemonSet record earlier decisions about its pod. The decisions must stay stable, because
// changing the pod restarts the daemon.
const (
	annotationRequests  = "holdfast.io/default-requests" // the pod has the default resource requests
	annotationTolerated = "holdfast.io/tolerated"        // keys of the NoSchedule taints that the pod tolerates without spec.placement
)

// workload is a Deployment or a DaemonSet.
type workload struct {
	client.Object

	pod       *corev1.PodTemplateSpec
	available bool
}

func workloadOf(object client.Object) (w workload, is bool) {
	switch o := object.(type) {
	case *appsv1.Deployment:
		return workload{o, &o.Spec.Template, o.Status.AvailableReplicas > 0}, true
	case *appsv1.DaemonSet:
		return workload{o, &o.Spec.Template, o.Status.NumberAvailable > 0}, true
	}
	return w, false
}

// FitToNode completes a daemon's pod with the parts that depend on the state of its node. It is idempotent.
func (c *Controller) FitToNode(ctx context.Context, object client.Object) error {
	wanted, is := workloadOf(object)
	if !is || object.GetLabels()[pods.LabelKind] == "" {
		return nil
	}
	var existing client.Object = &appsv1.Deployment{}
	if _, is := object.(*appsv1.DaemonSet); is {
		existing = &appsv1.DaemonSet{}
	}
	err := c.Get(ctx, client.ObjectKeyFromObject(object), existing)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read %s: %w", object.GetName(), err)
	}
	now, _ := workloadOf(existing)
	// A daemon that was created without requests gets none. On a full node, it would stay Pending, or preempt the user's pods.
	if err != nil || existing.GetAnnotations()[annotationRequests] != "" {
		pods.AddDefaultRequests(&wanted.pod.Spec)
		object.SetAnnotations(WithEntry(object.GetAnnotations(), annotationRequests, "true"))
	}
	return c.tolerateOwnNode(ctx, wanted, now)
}

// tolerateOwnNode adds tolerations so that a monitor or an OSD can be scheduled on the node that holds its store, even after the node has
// received a NoSchedule taint. A running daemon is not restarted just to add them. Drains and NoExecute taints still keep the daemon off
// the node.
func (c *Controller) tolerateOwnNode(ctx context.Context, wanted, now workload) error {
	keys := strings.Fields(now.GetAnnotations()[annotationTolerated] + " " + wanted.GetAnnotations()[annotationTolerated])
	if name := pods.NodeOfPod(wanted.pod); name != "" && !now.available {
		var node corev1.Node
		if err := c.Get(ctx, client.ObjectKey{Name: name}, &node); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("read node %s: %w", name, err)
		}
		for _, taint := range node.Spec.Taints {
			if taint.Effect == corev1.TaintEffectNoSchedule && !observe.IsLifecycleTaint(taint) &&
				!observe.Tolerates(wanted.pod.Spec.Tolerations, taint) {
				keys = append(keys, taint.Key)
			}
		}
	}
	if len(keys) == 0 {
		return nil
	}
	slices.Sort(keys)
	keys = slices.Compact(keys)
	for _, key := range keys {
		toleration := corev1.Toleration{Key: key, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoSchedule}
		if !slices.Contains(wanted.pod.Spec.Tolerations, toleration) {
			wanted.pod.Spec.Tolerations = append(wanted.pod.Spec.Tolerations, toleration)
		}
	}
	wanted.SetAnnotations(WithEntry(wanted.GetAnnotations(), annotationTolerated, strings.Join(keys, " ")))
	return nil
}
