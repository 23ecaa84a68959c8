package workloads

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// IsOwn reports whether an operator of any version has created an object. The label survives the deletion of a CephCluster, and a restore
// from a saved copy.
func IsOwn(object client.Object) bool {
	isOperator := func(f metav1.ManagedFieldsEntry) bool { return f.Manager == string(FieldOwner) }
	isHoldfast := func(o metav1.OwnerReference) bool { return strings.HasPrefix(o.APIVersion, v1alpha1.Version.Group+"/") }
	return object.GetLabels()[pods.LabelCluster] != "" || slices.ContainsFunc(object.GetManagedFields(), isOperator) ||
		slices.ContainsFunc(object.GetOwnerReferences(), isHoldfast)
}

// isShared reports whether an object belongs to the CSI services, which users may have installed and configured before the operator.
// runService and applySecret decide which of those objects the operator changes.
func isShared(object client.Object) bool {
	_, isService := object.(*unstructured.Unstructured)
	_, isSecret := object.(*corev1.Secret)
	return isService || isSecret && strings.HasPrefix(object.GetName(), "holdfast-csi-")
}

// CheckOwnership refuses to write an object whose name is taken by another program. Rook names its objects as Holdfast names those of a
// CephCluster called rook-ceph.
func CheckOwnership(ctx context.Context, api client.Client, wanted client.Object) error {
	if isShared(wanted) {
		return nil
	}
	kind := wanted.GetObjectKind().GroupVersionKind().Kind
	existing, err := findExisting(ctx, api, wanted)
	if err != nil {
		return fmt.Errorf("check who owns the %s %s: %w", kind, wanted.GetName(), err)
	}
	if existing == nil || IsOwn(existing) {
		return nil
	}
	return nameTaken(kind, existing)
}

// nameTaken never advises a deletion: even an object without an owner may be in use, as the Service of a monitor is by every client.
func nameTaken(kind string, existing client.Object) error {
	owner, advice := "was not created by Holdfast", "use another namespace for Holdfast, or another name for its resource"
	if manager := existing.GetLabels()[LabelManager]; manager != "" {
		owner = "is managed by " + manager
	}
	if owners := existing.GetOwnerReferences(); len(owners) > 0 {
		o := cmp.Or(metav1.GetControllerOf(existing), &owners[0])
		owner = fmt.Sprintf("belongs to the %s %s of %s", o.Kind, o.Name, o.APIVersion)
	}
	if strings.Contains(owner, "rook") || existing.GetLabels()["rook_cluster"] != "" {
		advice = "Rook's cluster needs it. To run beside Rook, " + advice + " (docs/guides/moving-from-rook.md)"
	}
	return fault.New(fault.Precondition, "the %s %s already exists and %s, so the operator does not change it: %s", kind, existing.GetName(),
		owner, advice)
}

// CheckNamesFree refuses a new cluster if another program has objects with the names of its daemons. Rook's monitors may be called d, e and
// f, so the collision could otherwise come months later.
func CheckNamesFree(ctx context.Context, api client.Client, cluster client.ObjectKey) error {
	ofDaemon := regexp.MustCompile("^" + regexp.QuoteMeta(cluster.Name) + `-(mon-[a-z]{1,2}|mgr-[ab]|osd-[0-9]+)$`)
	for _, kind := range []schema.GroupVersionKind{
		corev1.SchemeGroupVersion.WithKind("Service"), appsv1.SchemeGroupVersion.WithKind("Deployment"),
	} {
		var list unstructured.UnstructuredList // so that it is not read from the cache
		list.SetGroupVersionKind(kind.GroupVersion().WithKind(kind.Kind + "List"))
		if err := api.List(ctx, &list, client.InNamespace(cluster.Namespace)); err != nil {
			return fmt.Errorf("list the %ss in the namespace: %w", kind.Kind, err)
		}
		for _, existing := range list.Items {
			if ofDaemon.MatchString(existing.GetName()) && !IsOwn(&existing) {
				return nameTaken(kind.Kind, &existing)
			}
		}
	}
	return nil
}

// findExisting returns the existing object of the same kind and name, or nil. The cache has only the operator's own objects.
func findExisting(ctx context.Context, api client.Client, like client.Object) (client.Object, error) {
	if _, isBudget := like.(*policyv1.PodDisruptionBudget); isBudget { // the operator may only list these
		var list policyv1.PodDisruptionBudgetList
		err := api.List(ctx, &list, client.InNamespace(like.GetNamespace()))
		if i := slices.IndexFunc(list.Items, func(b policyv1.PodDisruptionBudget) bool { return b.Name == like.GetName() }); i >= 0 {
			return &list.Items[i], nil
		}
		return nil, err
	}
	existing, err := GetUncached(ctx, api, like)
	if err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	return existing, nil
}

// GetUncached reads the object of the same kind and name from the API server: the client caches no unstructured objects.
func GetUncached(ctx context.Context, api client.Client, like client.Object) (*unstructured.Unstructured, error) {
	existing := &unstructured.Unstructured{}
	existing.SetGroupVersionKind(like.GetObjectKind().GroupVersionKind())
	return existing, api.Get(ctx, client.ObjectKeyFromObject(like), existing)
}

// DeleteOwn deletes the object of this kind and name if the operator has created it. It overwrites its argument.
func DeleteOwn(ctx context.Context, api client.Client, object client.Object) error {
	object.SetLabels(nil)
	object.SetOwnerReferences(nil)
	err := api.Get(ctx, client.ObjectKeyFromObject(object), object)
	if err == nil && IsOwn(object) {
		err = api.Delete(ctx, object)
	}
	return client.IgnoreNotFound(err)
}

// FieldOwner is the operator's field manager for server-side apply.
const FieldOwner = client.FieldOwner("holdfast-operator")

// LabelManager marks the objects that the operator has created or taken over.
const (
	LabelManager = "app.kubernetes.io/managed-by"
	ManagerName  = "holdfast-operator"
)
