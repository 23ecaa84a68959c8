package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// Mirrors keeps standby copies in other clusters.
type Mirrors interface {
	// Protect starts the mirror that a VolumeProtection specifies, and returns the claim's mirror, or nil. An error means that it is unknown.
	Protect(context.Context, *v1alpha1.VolumeProtection, *corev1.PersistentVolumeClaim) (*v1alpha1.ClaimMirror, error)
	// Status does not wait for Ceph.
	Status() ([]statusapi.Mirror, []health.Check, error)
	Copies
}

// Copies turns the standby copies of a restore's namespace into volumes. Promote and Provision work in the background, and are repeated
// until they return true.
type Copies interface {
	// Find changes nothing. It returns fault.Invalid if the restore can never work.
	Find(context.Context, *v1alpha1.VolumeRestore, *storagev1.StorageClass) (Copy, error)
	// Promote returns ErrNotStarted instead of a new attempt, unless mayStart is set.
	Promote(ctx context.Context, r *v1alpha1.VolumeRestore, mayStart bool) (bool, error)
	// VolumeName returns the name of the PersistentVolume that Provision creates.
	VolumeName(*v1alpha1.VolumeRestore) string
	Provision(context.Context, *v1alpha1.VolumeRestore, *storagev1.StorageClass, *corev1.PersistentVolumeClaim) (bool, error)
}

// ErrNotStarted means that no promotion is under way.
var ErrNotStarted = errors.New("the promotion has not started")

// Copy describes a standby copy, or one of its snapshots.
type Copy struct {
	ID string
	// Source is the CSI name of the volume or snapshot. Name and Claim describe the original.
	Source, Name     string
	Claim            backup.Claim
	Time             time.Time
	Bytes            storage.Bytes
	Block, Encrypted bool
	WasNeverACopy    bool
	// Volume is set if the copy was once the primary of a claim in this cluster.
	Volume *corev1.PersistentVolume
}

func isStandby(c v1alpha1.ProtectedClaim) bool {
	return c.Mirror != nil && c.Mirror.Role == statusapi.MirrorCopy
}

// reconcileMirrors keeps a claim's last role while its mirror is unknown.
func (p *protection) reconcileMirrors(ctx context.Context) {
	for i := 0; p.Mirrors != nil && i < len(p.object.Status.Claims); i++ {
		status := &p.object.Status.Claims[i]
		if isBucket(*status) {
			continue
		}
		state, err := p.Mirrors.Protect(ctx, p.object, p.claims[status.Name])
		if err != nil {
			state = status.Mirror
		}
		if err != nil && p.object.Spec.Mirror != nil {
			state = cmp.Or(state, &v1alpha1.ClaimMirror{Peer: p.object.Spec.Mirror.Peer})
			state.Reason, state.Message = v1alpha1.ReasonMirrorUnknown, err.Error()
		}
		if state != nil {
			state.Message = shorten(state.Message)
		}
		status.Mirror = state
	}
}

// MirrorCodes returns the health codes that MirrorChecks can report.
func MirrorCodes() []codes.Code {
	return []codes.Code{codes.MirrorFailed, codes.MirrorLate, codes.MirrorDiverged, codes.MirrorLocked, codes.MirrorReleased}
}

// MirrorChecks returns the health checks of the mirrors, including those that cannot start. It returns the last ones while the mirrors
// are unknown, which their objects report.
func (c *Controller) MirrorChecks(ctx context.Context, last []health.Check) ([]health.Check, error) {
	_, checks, unknown := c.mirrorStatus()
	if unknown != nil {
		return last, nil //nolint:nilerr // each new leader starts so, also without mirrors
	}
	ofObjects, err := c.checks(ctx)
	return joinChecks(checks, slices.DeleteFunc(ofObjects, func(c health.Check) bool { return !isOfMirror(c) })), err
}

func isOfMirror(c health.Check) bool { return c.Code == string(codes.MirrorFailed) }

// DescribeCopies returns "" if the cluster has no standby copies.
func (c *Controller) DescribeCopies() (text string, isKnown bool) {
	rows, _, err := c.mirrorStatus()
	if rows = slices.DeleteFunc(rows, func(m statusapi.Mirror) bool { return m.Role != statusapi.MirrorCopy }); len(rows) > 0 {
		text = fmt.Sprintf("standby copies of other clusters' volumes (%d)", len(rows))
	}
	return text, err == nil
}

// restoreFromMirror records what it has found before it changes anything. A clone is created after its claim, so the namespace's quota
// applies. A promotion comes before its claim, so no pod waits for a volume that may never come.
func (s *restore) restoreFromMirror(ctx context.Context) error {
	if s.isOver() {
		return nil
	}
	claim, err := s.newClaim(ctx)
	if err != nil {
		return err
	}
	class, err := s.storageClass(ctx, s.object.Spec.Claim.StorageClassName)
	switch {
	case err != nil:
	case s.object.Status.VolumeName == "":
		err = s.findCopy(ctx, class, claim)
	case claim != nil && claim.Spec.VolumeName != s.object.Status.VolumeName:
		s.reportClaimExists()
	default:
		err = s.useCopy(ctx, class, claim)
	}
	if errors.Is(err, fault.Invalid) && s.object.Status.VolumeName == "" {
		s.setState(v1alpha1.ReasonRestoreFailed, err.Error())
	} else if err != nil {
		s.setState(v1alpha1.ReasonCopyUnavailable, err.Error())
	}
	return nil
}

func (s *restore) findCopy(ctx context.Context, class *storagev1.StorageClass, claim *corev1.PersistentVolumeClaim) error {
	if err := checkMetadata(s.object.Spec.Claim); err != nil {
		return fault.As(fault.Invalid, err)
	}
	found, err := s.Mirrors.Find(ctx, s.object, class)
	if err != nil {
		return err
	}
	s.object.Status.MirrorSource, s.object.Status.Backup = found.Source, &v1alpha1.FoundBackup{
		ID: found.ID, Time: metav1.NewTime(found.Time).Rfc3339Copy(), Volume: found.Name, Bytes: int64(found.Bytes), Block: found.Block,
		Encrypted: found.Encrypted, Claim: originalClaim(found.Claim),
	}
	volume := s.Mirrors.VolumeName(s.object)
	switch from := s.object.Spec.FromMirror; {
	case claim != nil && claim.DeletionTimestamp != nil:
		return fault.New(fault.Precondition, "the claim %s is being deleted", claim.Name)
	case found.Volume != nil && (claim == nil || !isBoundTo(found.Volume, claim)):
		return refuseTakenVolume(found.Volume)
	case found.Volume != nil && found.WasNeverACopy && from.ID == "" && !from.Force:
		return fault.New(fault.Precondition, "the claim %s has this cluster's own volume, and no standby copy of it exists here", claim.Name)
	case found.Volume != nil:
		volume = found.Volume.Name
	case claim != nil:
		s.reportClaimExists()
		return nil
	default:
		if err := s.Client.Create(ctx, s.claimOfCopy(class, volume), client.DryRunAll); err != nil {
			return fmt.Errorf("the claim cannot be created: %w", err)
		}
	}
	if !s.mayPromote() {
		s.askForConfirmation()
		return nil
	}
	s.object.Status.VolumeName = volume
	s.setState(v1alpha1.ReasonRestoring, "waiting for the copy")
	return nil
}

// refuseTakenVolume explains what to do about a copy's PersistentVolume that is not bound to the restore's claim.
func refuseTakenVolume(v *corev1.PersistentVolume) error {
	switch {
	case v.Status.Phase == corev1.VolumeBound && v.Spec.ClaimRef != nil:
		return fault.New(fault.Precondition, "the copy is the volume of the claim %s: restore to that claim", v.Spec.ClaimRef.Name)
	case v.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRetain:
		return fault.New(fault.Precondition, "the copy still has the PersistentVolume of a deleted claim. An administrator must run "+
			"`kubectl delete persistentvolume %s`, which keeps the data, because its reclaim policy is Retain", shell.Quote(v.Name))
	}
	return fault.New(fault.Precondition, "the copy has the PersistentVolume %s, which is being bound or deleted", v.Name)
}

// promotionPatience keeps a forgotten restore, such as one in Git, from taking the volume away when its pods next stop.
const promotionPatience = time.Hour

// confirmation is valid for one restore of one copy.
func (s *restore) confirmation() string {
	return fmt.Sprintf("%.4s%.4s", s.object.UID, s.object.Status.Backup.ID)
}

func (s *restore) mayPromote() bool {
	return s.object.Spec.FromMirror.Clone || s.object.Annotations[v1alpha1.ConfirmPromotion] == s.confirmation() ||
		!s.object.Spec.FromMirror.Force && s.now().Sub(s.object.CreationTimestamp.Time) < promotionPatience
}

func (s *restore) askForConfirmation() {
	why := "the restore has waited for an hour, and would move the volume here as soon as the other cluster does not use it"
	if found := s.object.Status.Backup; s.object.Spec.FromMirror.Force {
		why = fmt.Sprintf("the newest complete copy is from %s (%s), and lacks all later writes", found.Time.UTC().Format(time.RFC3339),
			plural.Ago(found.Time.Time, s.now()))
	}
	s.setState(v1alpha1.ReasonConfirmationRequired, fmt.Sprintf("%s. To promote it, run `kubectl %s`", why,
		shell.Join("-n", s.object.Namespace, "annotate", "--overwrite", "volumerestore", s.object.Name, v1alpha1.ConfirmPromotion+"="+
			s.confirmation())))
}

func (s *restore) useCopy(ctx context.Context, class *storagev1.StorageClass, claim *corev1.PersistentVolumeClaim) error {
	if !s.object.Spec.FromMirror.Clone && !s.object.Status.Promoted {
		done, err := s.Mirrors.Promote(ctx, s.object, s.mayPromote())
		if errors.Is(err, ErrNotStarted) {
			s.askForConfirmation()
			return nil
		}
		s.object.Status.Promoted = done
		if err == nil {
			s.setState(v1alpha1.ReasonRestoring, "waiting for the promotion")
		}
		return err
	}
	if claim != nil && claim.Status.Phase == corev1.ClaimBound {
		message := fmt.Sprintf("the claim %s has the copy of %s", claim.Name, s.object.Status.Backup.Volume)
		if found, err := s.Mirrors.Find(ctx, s.object, class); errors.Is(err, fault.Unavailable) {
			return err
		} else if found.WasNeverACopy && !s.object.Spec.FromMirror.Clone {
			message = fmt.Sprintf("the volume of the claim %s was already the primary, so no data was restored", claim.Name)
		}
		s.setState(v1alpha1.ReasonRestored, message)
		return nil
	}
	if claim == nil {
		if !s.object.Spec.FromMirror.Clone { // the last transfer may have enlarged the volume
			if found, err := s.Mirrors.Find(ctx, s.object, class); err == nil {
				s.object.Status.Backup.Bytes, s.object.Status.Backup.Claim = int64(found.Bytes), originalClaim(found.Claim)
			}
		}
		claim = s.claimOfCopy(class, s.object.Status.VolumeName)
		if err := s.Client.Create(ctx, claim); err != nil {
			return fmt.Errorf("create the claim %s: %w", claim.Name, err)
		}
	}
	_, err := s.Mirrors.Provision(ctx, s.object, class, claim)
	if err == nil {
		s.setState(v1alpha1.ReasonRestoring, "waiting for the volume of the claim "+claim.Name)
	}
	return err
}

// claimOfCopy requests the volume's size, or the original's request if Ceph has only rounded that up.
func (s *restore) claimOfCopy(class *storagev1.StorageClass, volume string) *corev1.PersistentVolumeClaim {
	claim, found := s.claimFor(class, volume), s.object.Status.Backup
	size := cmp.Or(found.Claim, &v1alpha1.OriginalClaim{}).Request
	if size == nil || size.Value() > found.Bytes || size.Value() < found.Bytes-int64(4*storage.MiB) {
		size = resource.NewQuantity(found.Bytes, resource.BinarySI)
	}
	claim.Spec.Resources.Requests[corev1.ResourceStorage] = *size
	return claim
}
