package claimbackup

import (
	"context"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// busyPeer counts the attempts to promote a volume that the other cluster uses.
type busyPeer struct {
	Mirrors

	attempts int
}

func (p *busyPeer) Promote(context.Context, *v1alpha1.VolumeRestore) (bool, error) {
	p.attempts++
	return false, fault.Busy
}

func TestAPromotionThatHasWaitedForAnHourNeedsAConfirmation(t *testing.T) {
	peer, now := &busyPeer{}, time.Now()
	s := &restore{Controller: &Controller{Mirrors: peer, Now: func() time.Time { return now }}, VolumeRestore: &v1alpha1.VolumeRestore{}}
	s.UID, s.CreationTimestamp = "1234-5678", metav1.NewTime(now)
	s.Spec.FromMirror, s.Status.Backup = &v1alpha1.FromMirror{}, &v1alpha1.FoundBackup{ID: "abcdef"}
	for _, step := range []struct {
		after    time.Duration
		token    string
		attempts int
		asks     bool
	}{{59 * time.Minute, "", 1, false}, {2 * time.Minute, "", 1, true}, {0, "1234ffff", 1, true}, {0, "1234abcd", 2, false}} {
		s.setState(v1alpha1.ReasonCopyUnavailable, "in use")
		now, s.Annotations = now.Add(step.after), map[string]string{v1alpha1.ConfirmPromotion: step.token}
		err := s.useCopy(t.Context(), nil, nil)
		if peer.attempts != step.attempts || step.asks != (s.reason() == v1alpha1.ReasonConfirmationRequired) {
			t.Fatalf("%+v: %d attempts, %s, %v", step, peer.attempts, s.reason(), err)
		}
	}
}

func TestTheTestCloneOfACopyGetsNoLabels(t *testing.T) {
	s := &restore{VolumeRestore: &v1alpha1.VolumeRestore{}}
	s.Status.Backup = &v1alpha1.FoundBackup{Claim: &v1alpha1.OriginalClaim{Labels: map[string]string{"backup": "yes"}}}
	for isClone, want := range map[bool]int{false: 1, true: 0} {
		if s.Spec.FromMirror = (&v1alpha1.FromMirror{Clone: isClone}); len(s.claimLabels()) != want {
			t.Errorf("clone: %t, labels: %v", isClone, s.claimLabels())
		}
	}
}
