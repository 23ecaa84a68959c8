package operator

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// releaseRetained handles the Secret and the ConfigMap that outlive a deleted cluster. It removes their finalizers once a user has added
// the approval annotation and deleted them; deleting the namespace is not enough. The operator has no permission to watch Secrets, so it
// polls as long as either object exists.
func (c *clusterReconciler) releaseRetained(ctx context.Context, cluster client.ObjectKey) (again ctrl.Result, err error) {
	for _, kept := range []struct {
		name   string
		object client.Object
	}{{pods.IdentityName(cluster.Name), &corev1.Secret{}}, {pods.MapName(cluster.Name), &corev1.ConfigMap{}}} {
		err := c.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: kept.name}, kept.object)
		switch {
		case apierrors.IsNotFound(err):
		case err != nil:
			return ctrl.Result{}, fmt.Errorf("read %s: %w", kept.name, err)
		case kept.object.GetDeletionTimestamp().IsZero() || !workloads.DeletionApproved(kept.object):
			again.RequeueAfter = observe.RetryInterval
		default:
			if err := workloads.RemoveFinalizer(ctx, c.Client, kept.object, pods.FinalizerHolds); err != nil {
				return ctrl.Result{}, err
			}
		}
	}
	if again.RequeueAfter == 0 { // until then, the cluster can return with the data on its nodes
		err = c.disruption.UnpinNodes(ctx, cluster)
	}
	return again, err
}

// isDeleted reports whether an updated object is marked for deletion.
func isDeleted(change event.UpdateEvent) bool {
	return !change.ObjectNew.GetDeletionTimestamp().IsZero()
}
