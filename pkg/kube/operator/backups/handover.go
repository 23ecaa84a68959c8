package backups

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/objectbucket"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// annotationRestore names the VolumeRestore that created a claim. An admission policy in deploy/operator.yaml relies on it.
const annotationRestore = objectbucket.RestoredBy

// handOver creates the new claim and binds the restored volume to it. The temporary claim is deleted only afterwards, so the volume is
// never released. Errors do not fail the restore, because its data is complete.
func (s *restore) handOver(ctx context.Context, r run) error {
	if gone, err := r.removeJob(ctx); !gone {
		return err
	}
	var volume corev1.PersistentVolume
	if err := s.Client.Get(ctx, client.ObjectKey{Name: s.object.Status.VolumeName}, &volume); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read the restored volume: %w", err)
	}
	claim, err := s.newClaim(ctx)
	if err != nil {
		return err
	}
	if claim != nil && isBoundTo(&volume, claim) {
		r.Waits = "Kubernetes to bind the claim " + claim.Name
		if claim.Status.Phase == corev1.ClaimBound {
			s.succeed(r)
		} else {
			s.setState(v1alpha1.ReasonRestoring, "waiting for "+r.Waits)
		}
		return nil
	}
	temporary, err := r.temporaryClaim(ctx)
	switch {
	case err != nil && !errors.Is(err, fault.Exists):
		return err
	case temporary == nil || !isProvisionedFor(&volume, temporary):
		s.fail(r, "the restored volume was deleted, or no longer belongs to the temporary claim")
		return nil
	case claim != nil && claim.Spec.VolumeName != volume.Name:
		s.reportClaimExists()
		return nil
	}
	return s.rebind(ctx, &volume, claim)
}

// rebind binds a volume to the new claim, which it creates if it is nil, and gives the volume the reclaim policy of its class.
func (s *restore) rebind(ctx context.Context, volume *corev1.PersistentVolume, claim *corev1.PersistentVolumeClaim) error {
	class, err := s.storageClass(ctx, s.object.Spec.Claim.StorageClassName)
	if err != nil {
		return err
	}
	if claim == nil {
		claim = s.claimFor(class, volume.Name)
		if err := s.Client.Create(ctx, claim); err != nil {
			return fmt.Errorf("create the claim %s: %w", claim.Name, err)
		}
	}
	patch := client.MergeFromWithOptions(volume.DeepCopy(), client.MergeFromWithOptimisticLock{})
	volume.Spec.ClaimRef = &corev1.ObjectReference{
		APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: claim.Namespace, Name: claim.Name, UID: claim.UID,
	}
	if class.ReclaimPolicy != nil {
		volume.Spec.PersistentVolumeReclaimPolicy = *class.ReclaimPolicy
	}
	if err := s.Client.Patch(ctx, volume, patch); err != nil {
		return fmt.Errorf("bind the volume %s to the claim %s: %w", volume.Name, claim.Name, err)
	}
	s.setState(v1alpha1.ReasonRestoring, "waiting for Kubernetes to bind the claim "+claim.Name)
	return nil
}
