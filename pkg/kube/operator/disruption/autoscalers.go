package disruption

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// The annotations of the daemons' pods do not protect a node while those pods restart, because Karpenter ignores a terminating pod
// (pkg/utils/pod, IsDisruptable). The Node therefore gets annotations too. The policy holdfast-taints in deploy/operator.yaml lists them.
const (
	pinnedBy   = "holdfast.io/pinned-by"   // NAMESPACE/NAME of the CephCluster
	pinnedWith = "holdfast.io/pinned-with" // the annotations that the operator has added, and may remove
)

func pins() []string {
	return []string{"cluster-autoscaler.kubernetes.io/scale-down-disabled", "karpenter.sh/do-not-disrupt", "karpenter.sh/do-not-repair"}
}

// IsPin reports whether PinNodes reads an annotation of a Node.
func IsPin(key string) bool {
	return key == pinnedBy || key == pinnedWith || slices.Contains(pins(), key)
}

// PinNodes keeps autoscalers from deleting the nodes that have the data of a monitor or an OSD. It releases a node only if both Kubernetes
// and Ceph show no such daemon on it.
func (c *Controller) PinNodes(ctx context.Context, cluster client.ObjectKey, seen observe.Observation) error {
	var daemons appsv1.DeploymentList
	err := c.List(ctx, &daemons, client.InNamespace(cluster.Namespace), client.MatchingLabels{pods.LabelCluster: cluster.Name})
	if err != nil {
		return fmt.Errorf("list the daemons: %w", err)
	}
	hasData := map[string]bool{}
	for _, d := range daemons.Items {
		hasData[pods.NodeWithData(&d.Spec.Template)] = true
	}
	hosts := slices.Collect(maps.Values(seen.Nodes))
	return c.setPins(ctx, cluster, func(n *corev1.Node) bool {
		return hasData[n.Name] || n.Annotations[pinnedBy] != "" && (!seen.HasQuorum() || slices.Contains(hosts, n.Name))
	})
}

// UnpinNodes releases the nodes of a cluster that is gone for good.
func (c *Controller) UnpinNodes(ctx context.Context, cluster client.ObjectKey) error {
	return c.setPins(ctx, cluster, func(*corev1.Node) bool { return false })
}

func (c *Controller) setPins(ctx context.Context, cluster client.ObjectKey, isWanted func(*corev1.Node) bool) error {
	var nodes corev1.NodeList
	if err := c.List(ctx, &nodes); err != nil {
		return fmt.Errorf("list the nodes: %w", err)
	}
	var errs []error
	for _, before := range nodes.Items {
		node := before.DeepCopy()
		if node.Annotations = withPins(before.Annotations, cluster.String(), isWanted(node)); maps.Equal(node.Annotations, before.Annotations) {
			continue
		}
		if err := c.Patch(ctx, node, client.MergeFrom(&before), workloads.FieldOwner); client.IgnoreNotFound(err) != nil {
			errs = append(errs, fmt.Errorf("set the annotations for autoscalers on node %s: %w", node.Name, err))
		}
	}
	return errors.Join(errs...)
}

// withPins returns a node's annotations with or without those of a cluster. It never changes a value that Holdfast did not set.
func withPins(before map[string]string, cluster string, isWanted bool) map[string]string {
	after := map[string]string{}
	maps.Copy(after, before)
	if owner := before[pinnedBy]; owner != cluster && (owner != "" || !isWanted) {
		return after
	}
	var own []string
	for _, key := range pins() {
		value, exists := before[key]
		switch isOwn := value == "true" && slices.Contains(strings.Fields(before[pinnedWith]), key); {
		case isWanted && (isOwn || !exists):
			after[key], own = "true", append(own, key)
		case isOwn:
			delete(after, key)
		}
	}
	after[pinnedBy], after[pinnedWith] = cluster, strings.Join(own, " ")
	if !isWanted {
		delete(after, pinnedBy)
		delete(after, pinnedWith)
	}
	return after
}
