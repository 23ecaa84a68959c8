package backups

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// busyPeer counts the attempts to promote a volume that the other cluster uses.
type busyPeer struct {
	Mirrors

	attempts int
}

func (p *busyPeer) Promote(_ context.Context, _ *v1alpha1.VolumeRestore, mayStart bool) (bool, error) {
	if !mayStart {
		return false, ErrNotStarted
	}
	p.attempts++
	return false, fault.Busy
}

func TestAPromotionThatHasWaitedForAnHourNeedsAConfirmation(t *testing.T) {
	peer, now := &busyPeer{}, time.Now()
	s := &restore{Controller: &Controller{Mirrors: peer, Now: func() time.Time { return now }}, object: &v1alpha1.VolumeRestore{}}
	s.object.UID, s.object.CreationTimestamp = "1234-5678", metav1.NewTime(now)
	s.object.Spec.FromMirror, s.object.Status.Backup = &v1alpha1.FromMirror{}, &v1alpha1.FoundBackup{ID: "abcdef"}
	for _, step := range []struct {
		after    time.Duration
		token    string
		attempts int
		asks     bool
	}{{59 * time.Minute, "", 1, false}, {2 * time.Minute, "", 1, true}, {0, "1234ffff", 1, true}, {0, "1234abcd", 2, false}} {
		s.setState(v1alpha1.ReasonCopyUnavailable, "in use")
		now, s.object.Annotations = now.Add(step.after), map[string]string{v1alpha1.ConfirmPromotion: step.token}
		err := s.useCopy(t.Context(), nil, nil)
		if peer.attempts != step.attempts || step.asks != (s.reason() == v1alpha1.ReasonConfirmationRequired) {
			t.Fatalf("%+v: %d attempts, %s, %v", step, peer.attempts, s.reason(), err)
		}
	}
}

// ownVolume finds the primary of the claim db.
type ownVolume struct{ Mirrors }

func (ownVolume) VolumeName(*v1alpha1.VolumeRestore) string { return "new" }

func (ownVolume) Find(context.Context, *v1alpha1.VolumeRestore, *storagev1.StorageClass) (Copy, error) {
	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pv"}}
	volume.Spec.ClaimRef = &corev1.ObjectReference{Name: "db"}
	return Copy{Volume: volume, WasNeverACopy: true}, nil
}

func TestARestoreTakesNeitherAnEmptyNorADyingClaimForTheCopy(t *testing.T) {
	for want, deleted := range map[string]*metav1.Time{"own volume": nil, "being deleted": {}} {
		s := &restore{Controller: &Controller{Mirrors: ownVolume{}, Now: time.Now}, object: &v1alpha1.VolumeRestore{}}
		s.object.Spec.FromMirror = &v1alpha1.FromMirror{}
		claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "db", DeletionTimestamp: deleted}}
		claim.Spec.VolumeName = "pv"
		if err := s.findCopy(t.Context(), nil, claim); !strings.Contains(fmt.Sprint(err), want) || s.object.Status.VolumeName != "" {
			t.Errorf("want %q: %v", want, err)
		}
	}
}

func TestTheTestCloneOfACopyGetsNoLabels(t *testing.T) {
	s := &restore{object: &v1alpha1.VolumeRestore{}}
	s.object.Status.Backup = &v1alpha1.FoundBackup{Claim: &v1alpha1.OriginalClaim{Labels: map[string]string{"backup": "yes"}}}
	for isClone, want := range map[bool]int{false: 1, true: 0} {
		s.object.Spec.FromMirror = &v1alpha1.FromMirror{Clone: isClone}
		if len(s.claimLabels()) != want {
			t.Errorf("clone: %t, labels: %v", isClone, s.claimLabels())
		}
	}
}
