package backups

import (
	"context"
	"errors"
	"fmt"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
)

// ensureClaim creates the run's temporary claim.
func (r run) ensureClaim(ctx context.Context, spec corev1.PersistentVolumeClaimSpec) (*corev1.PersistentVolumeClaim, error) {
	claim, err := r.temporaryClaim(ctx)
	if claim != nil || err != nil {
		return claim, err
	}
	claim = &corev1.PersistentVolumeClaim{ObjectMeta: r.objectMeta(), Spec: spec}
	if err := r.Client.Create(ctx, claim); err != nil {
		return nil, fmt.Errorf("create the temporary claim: %w", err)
	}
	return claim, nil
}

// remove deletes one of the run's objects, and reports whether it is gone.
func (r run) remove(ctx context.Context, object client.Object) (gone bool, err error) {
	found, err := r.get(ctx, object)
	if errors.Is(err, fault.Exists) {
		return true, nil
	}
	if err != nil || !found || object.GetDeletionTimestamp() != nil {
		return err == nil && !found, err
	}
	if claim, ok := object.(*corev1.PersistentVolumeClaim); ok {
		if err := r.deleteVolumeWith(ctx, claim); err != nil {
			return false, err
		}
	}
	err = r.Client.Delete(ctx, object, client.Preconditions{UID: new(object.GetUID())},
		client.PropagationPolicy(metav1.DeletePropagationBackground))
	if client.IgnoreNotFound(err) != nil {
		return false, fmt.Errorf("delete the objects of %s: %w", r.Name, err)
	}
	return false, nil
}

// removeJob reports whether the Job and its pod are gone. The next Job must not start earlier, because it removes this one's locks.
func (r run) removeJob(ctx context.Context) (gone bool, err error) {
	r.Waits = "the deletion of the Job " + r.Name + " and its pod"
	if gone, err := r.remove(ctx, &batchv1.Job{}); !gone {
		return false, err
	}
	pods, err := r.pods(ctx)
	return err == nil && len(pods) == 0, err
}

// cleanUp deletes the run's objects, each before the one that it uses, and reports whether all are gone.
func (r run) cleanUp(ctx context.Context) (gone bool, err error) {
	if gone, err := r.removeJob(ctx); !gone {
		return false, err
	}
	r.Waits = "the deletion of the claim " + r.Name
	if gone, err := r.remove(ctx, &corev1.PersistentVolumeClaim{}); !gone || r.Action != backupjob.Backup || r.keepsSnapshot {
		return gone, err
	}
	r.Waits = "the deletion of the VolumeSnapshot " + r.Name
	return r.remove(ctx, newSnapshot())
}

// deleteVolumeWith sets the reclaim policy of a temporary claim's volume to Delete. With a class that retains volumes, each run would
// otherwise leave one behind.
func (r run) deleteVolumeWith(ctx context.Context, claim *corev1.PersistentVolumeClaim) error {
	if claim.Spec.VolumeName == "" {
		return nil
	}
	var volume corev1.PersistentVolume
	if err := r.Client.Get(ctx, client.ObjectKey{Name: claim.Spec.VolumeName}, &volume); err != nil {
		return client.IgnoreNotFound(fmt.Errorf("read the volume of the claim %s: %w", claim.Name, err))
	}
	if !isProvisionedFor(&volume, claim) || volume.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete {
		return nil
	}
	patch := client.MergeFromWithOptions(volume.DeepCopy(), client.MergeFromWithOptimisticLock{})
	volume.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimDelete
	if err := r.Client.Patch(ctx, &volume, patch); err != nil {
		return fmt.Errorf("set the reclaim policy of the temporary volume %s: %w", volume.Name, err)
	}
	return nil
}

// isBoundTo trusts only the volume's side of the binding, because a tenant can put any volume's name into a claim.
func isBoundTo(volume *corev1.PersistentVolume, claim *corev1.PersistentVolumeClaim) bool {
	return volume.Spec.ClaimRef != nil && volume.Spec.ClaimRef.UID == claim.UID
}

// isProvisionedFor is false for an existing volume that a tenant has bound to a claim with the run's name and owner.
func isProvisionedFor(volume *corev1.PersistentVolume, claim *corev1.PersistentVolumeClaim) bool {
	return isBoundTo(volume, claim) && strings.HasSuffix(volume.Name, string(claim.UID))
}

// temporaryClaim returns the run's claim, or nil if it does not exist.
func (r run) temporaryClaim(ctx context.Context) (*corev1.PersistentVolumeClaim, error) {
	var claim corev1.PersistentVolumeClaim
	if found, err := r.get(ctx, &claim); !found {
		return nil, err
	}
	return &claim, r.deleteVolumeWith(ctx, &claim)
}
