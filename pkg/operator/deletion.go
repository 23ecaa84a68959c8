package operator

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// annotationDelete is by which a person agrees that what an object holds ends with it.
const annotationDelete = "holdfast.io/delete"

// mayEnd reports whether a person has agreed. The policy holdfast-holds of deploy/operator.yaml asks for the same word.
func mayEnd(object client.Object) bool { return object.GetAnnotations()[annotationDelete] == "yes" }

// releaseKept lets go of the Secret and the ConfigMap that outlive a deleted cluster, if a person has deleted them with the annotation that agrees to it.
// A deleted namespace alone does not end them. The operator may not watch Secrets, so it looks again as long as one of the two objects is there.
func (c *clusters) releaseKept(ctx context.Context, cluster client.ObjectKey) (again ctrl.Result, err error) {
	for _, kept := range []struct {
		name   string
		object client.Object
	}{{pods.IdentityName(cluster.Name), &corev1.Secret{}}, {pods.MapName(cluster.Name), &corev1.ConfigMap{}}} {
		err := c.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: kept.name}, kept.object)
		switch {
		case apierrors.IsNotFound(err):
		case err != nil:
			return ctrl.Result{}, fmt.Errorf("read %s: %w", kept.name, err)
		case kept.object.GetDeletionTimestamp().IsZero() || !mayEnd(kept.object):
			again.RequeueAfter = restWaits
		default:
			if err := c.letGo(ctx, kept.object, pods.FinalizerHolds); err != nil {
				return ctrl.Result{}, err
			}
		}
	}
	return again, nil
}

// letGo takes a finalizer off a deleted object.
func (c *clusters) letGo(ctx context.Context, object client.Object, finalizer string) error {
	before, _ := object.DeepCopyObject().(client.Object)
	controllerutil.RemoveFinalizer(object, finalizer)
	if err := c.Patch(ctx, object, client.MergeFrom(before), fieldOwner); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("let %s go: %w", object.GetName(), err)
	}
	return nil
}

// deleted reports whether an object that has changed waits for its end.
func deleted(change event.UpdateEvent) bool { return !change.ObjectNew.GetDeletionTimestamp().IsZero() }

// ending warns if the Secret of a living cluster will go with the cluster; otherwise it returns "".
func (id identity) ending() string {
	if id.secret.DeletionTimestamp.IsZero() || !mayEnd(id.secret) {
		return ""
	}
	return fmt.Sprintf("the Secret %s is deleted, and stays only as long as this CephCluster. Nobody reaches the data without its keys. To keep it: kubectl -n %s annotate secret %[1]s %[3]s-",
		id.secret.Name, id.secret.Namespace, annotationDelete)
}
