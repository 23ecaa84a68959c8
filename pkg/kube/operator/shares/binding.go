package shares

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// The scheduler sets the first annotation on a claim for its first pod. Kubelet lists its CSI drivers in the second one.
const (
	annotationSelectedNode = "volume.kubernetes.io/selected-node"
	annotationDrivers      = "csi.volume.kubernetes.io/nodeid"
)

// requestVolume does the scheduler's work for a CephFS claim that waits for its first consumer, because the server's pod has no claim.
func (p *pass) requestVolume(ctx context.Context, claim *corev1.PersistentVolumeClaim) error {
	name := claim.Spec.StorageClassName
	if name == nil || *name == "" || claim.Annotations[annotationSelectedNode] != "" {
		return nil
	}
	var class storagev1.StorageClass
	if err := p.API.Get(ctx, client.ObjectKey{Name: *name}, &class); err != nil {
		return client.IgnoreNotFound(fmt.Errorf("read the claim's StorageClass: %w", err))
	}
	if class.Provisioner != string(storage.CephFS) {
		return p.unusable(causeNotCephFS)
	}
	if mode := class.VolumeBindingMode; mode == nil || *mode != storagev1.VolumeBindingWaitForFirstConsumer {
		return nil
	}
	var nodes corev1.NodeList
	if err := p.API.List(ctx, &nodes); err != nil {
		return fmt.Errorf("list the nodes: %w", err)
	}
	i := slices.IndexFunc(nodes.Items, func(n corev1.Node) bool { return canUse(&n, &class) })
	if i < 0 {
		return p.unusable("cannot get a volume, because no node has the CephFS driver and the allowedTopologies of its StorageClass")
	}
	before := claim.DeepCopy()
	metav1.SetMetaDataAnnotation(&claim.ObjectMeta, annotationSelectedNode, nodes.Items[i].Name)
	if err := p.API.Patch(ctx, claim, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})); err != nil {
		return fmt.Errorf("request a volume for the claim: %w", err)
	}
	return nil
}

func canUse(node *corev1.Node, class *storagev1.StorageClass) bool {
	excludes := func(r corev1.TopologySelectorLabelRequirement) bool {
		return !slices.Contains(r.Values, node.Labels[r.Key])
	}
	matches := func(t corev1.TopologySelectorTerm) bool {
		return !slices.ContainsFunc(t.MatchLabelExpressions, excludes)
	}
	return strings.Contains(node.Annotations[annotationDrivers], strconv.Quote(class.Provisioner)) &&
		(len(class.AllowedTopologies) == 0 || slices.ContainsFunc(class.AllowedTopologies, matches))
}
