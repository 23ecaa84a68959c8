package devicesets

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// Owner is a CephCluster, with what is needed to create and delete its claims.
type Owner struct {
	API     client.Client // it must not cache claims, Secrets or pods
	Objects pods.Cluster
	// IsOwnClass reports whether this same Ceph cluster may serve a StorageClass.
	IsOwnClass func(context.Context, *storagev1.StorageClass) (bool, error)
}

// newClaim returns a guarded claim without an owner reference.
func (w Owner) newClaim(name string, kind config.Kind, t v1alpha1.ClaimTemplate) *corev1.PersistentVolumeClaim {
	with := func(own, users map[string]string) map[string]string {
		for key, value := range users {
			if !strings.HasPrefix(key, "holdfast.io/") {
				own[key] = value
			}
		}
		return own
	}
	mode := corev1.ReadWriteOnce
	if slices.Contains(t.Spec.AccessModes, string(corev1.ReadWriteOncePod)) {
		mode = corev1.ReadWriteOncePod
	}
	return &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: w.Objects.Namespace, Name: name, Annotations: with(w.guard(), t.Metadata.Annotations),
			Labels: with(map[string]string{pods.LabelCluster: w.Objects.Name, pods.LabelKind: string(kind)}, t.Metadata.Labels),
		},
		Spec: corev1.PersistentVolumeClaimSpec{
			StorageClassName: t.Spec.StorageClassName, AccessModes: []corev1.PersistentVolumeAccessMode{mode}, Selector: t.Spec.Selector,
			VolumeMode:                new(cmp.Or(corev1.PersistentVolumeMode(t.Spec.VolumeMode), corev1.PersistentVolumeFilesystem)),
			VolumeAttributesClassName: t.Spec.VolumeAttributesClassName,
			Resources:                 corev1.VolumeResourceRequirements{Requests: requestOf(sizeOf(t))},
		},
	}
}

// guard returns the annotations that bind a claim to the Ceph cluster, and make the API server refuse its deletion.
func (w Owner) guard() map[string]string {
	return map[string]string{pods.AnnotationFSID: w.Objects.FSID, pods.AnnotationHolds: "data of the Ceph cluster " + w.Objects.Name}
}

// deleteClaim deletes a claim whose daemon Ceph has removed.
func (w Owner) deleteClaim(ctx context.Context, claim *corev1.PersistentVolumeClaim) error {
	if !claim.DeletionTimestamp.IsZero() {
		return nil
	}
	err := annotate(ctx, w.API, claim, map[string]string{pods.AnnotationHolds: ""})
	if err == nil {
		err = w.API.Delete(ctx, claim, client.Preconditions{UID: &claim.UID})
	}
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete the claim %s: %w", claim.Name, err)
	}
	return nil
}

const (
	defaultMonitorSize = 10 * storage.GiB
	minClaimSize       = storage.GiB
)

// sizeOf returns a template's size. The API server requires one for an OSD.
func sizeOf(t v1alpha1.ClaimTemplate) storage.Bytes {
	if size := t.Spec.Resources.Requests.Storage; size != nil {
		return storage.Bytes(size.Value())
	}
	return defaultMonitorSize
}

func requestOf(size storage.Bytes) corev1.ResourceList {
	return corev1.ResourceList{corev1.ResourceStorage: *resource.NewQuantity(int64(size), resource.BinarySI)}
}

func requested(claim *corev1.PersistentVolumeClaim) storage.Bytes {
	return storage.Bytes(claim.Spec.Resources.Requests.Storage().Value())
}

// Capacity returns the size of a claim's volume. It is 0 for an unbound or missing claim.
func Capacity(claim *corev1.PersistentVolumeClaim) storage.Bytes {
	if claim == nil {
		return 0
	}
	return storage.Bytes(claim.Status.Capacity.Storage().Value())
}

func checkRequest(t v1alpha1.ClaimTemplate) error {
	if sizeOf(t) < minClaimSize {
		return fault.New(fault.Invalid, "a claim of %s is too small: request at least %s, with a unit such as Gi", sizeOf(t), minClaimSize)
	}
	return nil
}

// checkTemplate returns an error unless new claims can be created from a template.
func (w Owner) checkTemplate(ctx context.Context, t v1alpha1.ClaimTemplate) error {
	if err := checkRequest(t); err != nil {
		return err
	}
	class, err := w.findClass(ctx, t.Spec.StorageClassName)
	if class == nil {
		return err
	}
	if isOwn, err := w.IsOwnClass(ctx, class); err != nil || isOwn {
		return cmp.Or(err, fault.New(fault.Invalid, "this Ceph cluster cannot store itself on its own StorageClass %s: set storageClassName to "+
			"a class of another storage system, or to one with the clusterID of another cluster", class.Name))
	}
	if mode := class.VolumeBindingMode; mode != nil && *mode == storagev1.VolumeBindingWaitForFirstConsumer {
		return nil
	}
	var nodes corev1.NodeList
	if err := w.API.List(ctx, &nodes, client.HasLabels{corev1.LabelTopologyZone}); err != nil {
		return fmt.Errorf("list the nodes: %w", err)
	}
	if slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool {
		return n.Labels[corev1.LabelTopologyZone] != nodes.Items[0].Labels[corev1.LabelTopologyZone]
	}) {
		return fault.New(fault.Invalid, "the nodes are in several zones, and the StorageClass %s could put all volumes into one: use a class "+
			"with volumeBindingMode: WaitForFirstConsumer", class.Name)
	}
	return nil
}

// findClass returns the named class, or the default class for nil. The name "" selects volumes without a class, and the result is nil.
func (w Owner) findClass(ctx context.Context, name *string) (found *storagev1.StorageClass, err error) {
	var list storagev1.StorageClassList
	if err := w.API.List(ctx, &list); err != nil {
		return nil, fmt.Errorf("list the StorageClasses: %w", err)
	}
	for _, class := range list.Items {
		matches := name != nil && class.Name == *name || name == nil && class.Annotations["storageclass.kubernetes.io/is-default-class"] == "true"
		if matches && (found == nil || class.CreationTimestamp.After(found.CreationTimestamp.Time)) { // Kubernetes uses the newest default
			found = &class
		}
	}
	switch {
	case found != nil:
	case name == nil: // the claim would get a default class that appears later, which may be this cluster's own
		err = fault.New(fault.Precondition, "Kubernetes has no default StorageClass: set storageClassName")
	case *name != "":
		err = fault.New(fault.Precondition, "the StorageClass %s does not exist: create it, or correct storageClassName", *name)
	}
	return found, err
}

// checkSize returns fault.Invalid unless the existing claims of a template can get its size. Some of them may be larger, as after an
// expansion that was withdrawn.
func (w Owner) checkSize(ctx context.Context, size storage.Bytes, claims ...*corev1.PersistentVolumeClaim) error {
	claims = slices.DeleteFunc(claims, func(c *corev1.PersistentVolumeClaim) bool { return c.Status.Phase != corev1.ClaimBound })
	if len(claims) == 0 {
		return nil
	}
	smallest := slices.MinFunc(claims, func(a, b *corev1.PersistentVolumeClaim) int { return cmp.Compare(granted(a), granted(b)) })
	if size < granted(smallest) {
		least := requestOf(granted(smallest))
		return fault.New(fault.Invalid, "the claim %s has %s, and a volume cannot shrink: set at least that size", smallest.Name, least.Storage())
	}
	return w.checkGrowth(ctx, size, claims...)
}

// checkGrowth returns fault.Invalid if a claim would have to grow, and its StorageClass forbids that.
func (w Owner) checkGrowth(ctx context.Context, size storage.Bytes, claims ...*corev1.PersistentVolumeClaim) error {
	for _, claim := range claims {
		if size <= max(Capacity(claim), requested(claim)) {
			continue
		}
		class, err := w.findClass(ctx, cmp.Or(claim.Spec.StorageClassName, new("")))
		if err != nil {
			return err
		}
		if class == nil || class.AllowVolumeExpansion == nil || !*class.AllowVolumeExpansion {
			return fault.New(fault.Invalid, "the claim %s cannot grow, because its StorageClass lacks allowVolumeExpansion: set the size back to %s",
				claim.Name, claim.Spec.Resources.Requests.Storage())
		}
	}
	return nil
}

// granted returns the part of its request that a bound claim has got. A volume can be larger than its request.
func granted(claim *corev1.PersistentVolumeClaim) storage.Bytes {
	return min(requested(claim), cmp.Or(Capacity(claim), requested(claim)))
}

// isInfeasible reports whether the driver has given up on a claim's current request. The status of an earlier request remains until the
// resizer has seen the new one.
func isInfeasible(claim *corev1.PersistentVolumeClaim) bool {
	status := claim.Status.AllocatedResourceStatuses[corev1.ResourceStorage]
	attempted := storage.Bytes(claim.Status.AllocatedResources.Storage().Value())
	return attempted == requested(claim) &&
		(status == corev1.PersistentVolumeClaimControllerResizeInfeasible || status == corev1.PersistentVolumeClaimNodeResizeInfeasible)
}

// enlarge requests a larger volume for a bound claim, unless it is large enough, and changes its annotations in the same patch. It lowers
// a request that is infeasible, which Kubernetes allows to any size above the capacity.
func (w Owner) enlarge(ctx context.Context, claim *corev1.PersistentVolumeClaim, size storage.Bytes, annotations map[string]string) error {
	isLargeEnough := size <= Capacity(claim) || size == requested(claim) || size < requested(claim) && !isInfeasible(claim)
	if claim.Status.Phase != corev1.ClaimBound || isLargeEnough {
		return annotate(ctx, w.API, claim, annotations)
	}
	next := claim.DeepCopy()
	next.Spec.Resources.Requests = requestOf(size)
	for key, value := range annotations {
		metav1.SetMetaDataAnnotation(&next.ObjectMeta, key, value)
	}
	if err := w.API.Patch(ctx, next, client.MergeFromWithOptions(claim, client.MergeFromWithOptimisticLock{})); err != nil {
		return fmt.Errorf("expand the claim %s: %w", claim.Name, err)
	}
	*claim = *next
	return nil
}
