package workloads

import (
	"context"
	"fmt"
	"maps"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// WithEntry returns a copy of a map, which may be nil, with one entry set.
func WithEntry[V any](data map[string]V, key string, value V) map[string]V {
	all := maps.Clone(data)
	if all == nil {
		all = map[string]V{}
	}
	all[key] = value
	return all
}

// RestartPods restarts the pods of a Deployment, like `kubectl rollout restart`.
func RestartPods(ctx context.Context, c client.Client, namespace, name string) error {
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
	d.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind("Deployment"))
	if err := CheckOwnership(ctx, c, d); err != nil {
		return err
	}
	patch := fmt.Appendf(nil, `{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":%q}}}}}`,
		time.Now().Format(time.RFC3339Nano))
	if err := c.Patch(ctx, d, client.RawPatch(types.MergePatchType, patch), FieldOwner); err != nil {
		return fmt.Errorf("restart %s: %w", name, err)
	}
	return nil
}

// AnnotationDelete is the annotation with which a user approves deleting an object's data together with the object.
const AnnotationDelete = "holdfast.io/delete"

// DeletionApproved reports whether the user has approved. The policy holdfast-holds in deploy/operator.yaml checks the same value.
func DeletionApproved(object client.Object) bool {
	return object.GetAnnotations()[AnnotationDelete] == "yes"
}

// AddToSecret sets entries of an existing Secret, and keeps the others.
func AddToSecret(ctx context.Context, api client.Client, name client.ObjectKey, data map[string]string) error {
	var secret corev1.Secret
	if err := api.Get(ctx, name, &secret); err != nil {
		return fmt.Errorf("read the Secret %s: %w", name.Name, err)
	}
	before := secret.DeepCopy()
	if secret.Data == nil {
		secret.Data = map[string][]byte{}
	}
	for key, value := range data {
		secret.Data[key] = []byte(value)
	}
	if equality.Semantic.DeepEqual(before.Data, secret.Data) {
		return nil
	}
	if err := api.Patch(ctx, &secret, client.MergeFrom(before), FieldOwner); err != nil {
		return fmt.Errorf("update the Secret %s: %w", name.Name, err)
	}
	return nil
}

// SetDeletionGuard sets the annotation that makes the API server refuse to delete an object (deploy/guard.yaml). The annotation's value is
// the given description of the object's contents. An empty description removes the guard.
func SetDeletionGuard(ctx context.Context, api client.Client, object client.Object, holds string) error {
	if object.GetAnnotations()[pods.AnnotationHolds] == holds {
		return nil
	}
	before, _ := object.DeepCopyObject().(client.Object)
	annotations := WithEntry(object.GetAnnotations(), pods.AnnotationHolds, holds)
	if holds == "" {
		delete(annotations, pods.AnnotationHolds)
	}
	object.SetAnnotations(annotations)
	if err := api.Patch(ctx, object, client.MergeFrom(before), FieldOwner); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("update the annotation that prevents deletion on %s: %w", object.GetName(), err)
	}
	return nil
}

// RemoveFinalizer removes a finalizer from a deleted object.
func RemoveFinalizer(ctx context.Context, api client.Client, object client.Object, finalizer string) error {
	before, _ := object.DeepCopyObject().(client.Object)
	controllerutil.RemoveFinalizer(object, finalizer)
	if err := api.Patch(ctx, object, client.MergeFrom(before), FieldOwner); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("remove the finalizer of %s: %w", object.GetName(), err)
	}
	return nil
}

// HasOtherKeys reports whether a Secret has different keys than object.
func HasOtherKeys(now *corev1.Secret, object manifests.Object) bool {
	for key, value := range object.StringData {
		if has, exists := now.Data[key]; exists && string(has) != value {
			return true
		}
	}
	return false
}
