package shares

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// claimFinalizer keeps a deleted claim, and so its volume, as Kubernetes does for the claim of a pod.
const claimFinalizer = "holdfast.io/share"

const causeNotCephFS = "is not one of Holdfast's CephFS volumes: create a claim of a CephFS class, and copy the files"

func (p *pass) unusable(cause string) error {
	return newProblem(v1alpha1.ReasonClaimUnusable, "the claim %s %s", p.claim.Name, cause)
}

// readClaim returns the claim and its volume, if they can be shared.
func (p *pass) readClaim(ctx context.Context) (*corev1.PersistentVolumeClaim, *corev1.CSIPersistentVolumeSource, error) {
	claim, volume := &corev1.PersistentVolumeClaim{}, &corev1.PersistentVolume{}
	err := p.API.Get(ctx, p.claim, claim)
	if err == nil && claim.Spec.VolumeName != "" {
		err = client.IgnoreNotFound(p.API.Get(ctx, client.ObjectKey{Name: claim.Spec.VolumeName}, volume))
	}
	source, isDeleted := volume.Spec.CSI, !claim.DeletionTimestamp.IsZero()
	switch {
	case apierrors.IsNotFound(err):
		err = p.unusable("does not exist in the namespace " + p.claim.Namespace)
	case err != nil:
		err = fmt.Errorf("read the claim and its volume: %w", err)
	case claim.Spec.VolumeName == "":
		err = cmp.Or(p.requestVolume(ctx, claim), p.unusable("has no volume yet: if this lasts, see its Events"))
	case volume.Spec.ClaimRef == nil || volume.Spec.ClaimRef.UID != claim.UID: // a tenant can put any volume's name into a claim
		err = p.unusable("is not bound to a volume: see its Events")
	case source == nil || source.Driver != string(storage.CephFS):
		err = p.unusable(causeNotCephFS)
	case source.ReadOnly || source.VolumeAttributes["readOnly"] == "true" || source.VolumeAttributes["backingSnapshot"] == "true":
		err = p.unusable("is read-only or shows a snapshot: share a copy of it")
	case !slices.Contains(claim.Spec.AccessModes, corev1.ReadWriteMany):
		err = p.unusable("lacks the access mode ReadWriteMany: share a clone that has it")
	case isDeleted && !controllerutil.ContainsFinalizer(claim, claimFinalizer):
		err = p.unusable("is being deleted")
	case isDeleted:
		p.notes = append(p.notes, "the claim is marked for deletion, and will be deleted together with this Share")
	}
	return claim, source, err
}

// locate queries the manager for the volume's path, because a PersistentVolume keeps its first one.
func (p *pass) locate(ctx context.Context, source *corev1.CSIPersistentVolumeSource) (v share.Volume, err error) {
	if isOurs, err := p.cluster.HasVolume(ctx, source); err != nil || !isOurs {
		return v, cmp.Or(err, p.unusable("belongs to another Ceph cluster than the operator's"))
	}
	v = share.Volume{ID: source.VolumeHandle, Name: p.claim.String(), Filesystem: source.VolumeAttributes["fsName"]}
	parts := strings.Split(source.VolumeAttributes["subvolumePath"], "/") // /volumes/GROUP/NAME/UUID
	if len(parts) < 4 || v.Filesystem == "" {
		return v, p.unusable("has a PersistentVolume without the attributes fsName and subvolumePath: share a clone of it")
	}
	c, err := p.cluster.Connect(ctx)
	if err != nil {
		return v, err
	}
	info, err := c.Subvolumes(v.Filesystem, parts[2]).Info(ctx, parts[3])
	v.Path = info.Path
	if err != nil {
		return v, fmt.Errorf("find the claim's files: %w", err)
	}
	return v, nil
}

func (p *pass) patchFinalizer(ctx context.Context, claim *corev1.PersistentVolumeClaim, change func(client.Object, string) bool) error {
	before := claim.DeepCopy()
	if !change(claim, claimFinalizer) {
		return nil
	}
	if err := p.API.Patch(ctx, claim, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})); err != nil {
		return fmt.Errorf("update the claim's finalizers: %w", err)
	}
	return nil
}
