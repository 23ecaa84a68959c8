package failover

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

func taintOf(n *corev1.Node, key string) *corev1.Taint {
	if i := slices.IndexFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == key }); i >= 0 {
		return &n.Spec.Taints[i]
	}
	return nil
}

// setTaint adds or removes one of the operator's taints, which evict nothing. If that changes the node, it gets the Event.
func (w *Watcher) setTaint(ctx context.Context, node, key string, isSet bool, e workloads.Event) error {
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		var n corev1.Node
		if err := w.API.Get(ctx, client.ObjectKey{Name: node}, &n); err != nil || (taintOf(&n, key) != nil) == isSet {
			return err
		}
		before := n.DeepCopy()
		n.Spec.Taints = slices.DeleteFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == key })
		if isSet {
			n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: key, Effect: corev1.TaintEffectNoSchedule, TimeAdded: new(metav1.Now())})
		}
		err := w.API.Patch(ctx, &n, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), workloads.FieldOwner)
		if err == nil {
			w.emit(ctx, e, corev1.ObjectReference{APIVersion: "v1", Kind: "Node", Name: node, UID: types.UID(node)}) // as kubelets do
		}
		return err
	})
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("change the taint %s of node %s: %w", key, node, err)
	}
	return nil
}
