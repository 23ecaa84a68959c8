// Package conditions sets the conditions that Helm, Flux and Argo CD wait for, in the same way for every kind of holdfast.io.
package conditions

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// Set derives the Reconciling and Stalled conditions of any kind from its Ready condition, and returns the value for
// status.observedGeneration. Helm and Flux read these through kstatus.
//
// The parameter "stored" holds the conditions from before this reconcile. The unapplied function describes the part of the spec that has
// not taken effect yet, or returns "". It is only called for a ready object, and never again for a generation that has been applied: later
// failures and restarts do not count as applying the spec. It is nil for a kind whose spec is applied as soon as it is ready.
func Set(conditions *[]metav1.Condition, stored []metav1.Condition, unapplied func() string) (observedGeneration int64) {
	ready := meta.FindStatusCondition(*conditions, v1alpha1.Ready)
	if ready == nil {
		return -1
	}
	generation, other := ready.ObservedGeneration, v1alpha1.Stalled
	next := metav1.Condition{
		Type: v1alpha1.Reconciling, Status: metav1.ConditionTrue, Reason: ready.Reason, Message: ready.Message, ObservedGeneration: generation,
	}
	applied := wasApplied(stored, generation)
	switch {
	case needsNewSpec(ready.Reason):
		next.Type, other, applied = v1alpha1.Stalled, v1alpha1.Reconciling, false
	case isFailedRun(ready.Reason):
		applied = true
	case applied, ready.Status != metav1.ConditionTrue:
	case unapplied == nil:
		applied = true
	default:
		next.Reason, next.Message = v1alpha1.ReasonApplying, unapplied()
		applied = next.Message == ""
	}
	if applied {
		next.Status, next.Reason, next.Message = metav1.ConditionFalse, v1alpha1.ReasonApplied, "the spec has been applied"
	}
	meta.RemoveStatusCondition(conditions, other)
	meta.SetStatusCondition(conditions, next)
	return generation
}

// needsNewSpec reports whether a reason of the Ready condition can only be cleared by changing the spec. Flux gives up
// on such an object at once.
func needsNewSpec(reason string) bool {
	return slices.Contains([]string{
		v1alpha1.ReasonInvalidSpec, v1alpha1.ReasonDuplicateCluster, v1alpha1.ReasonImageRefused, v1alpha1.ReasonConfigNotApplied,
		v1alpha1.ReasonNoDisksSelected, v1alpha1.ReasonRestoreFailed,
	}, reason)
}

// isFailedRun reports whether a reason of the Ready condition means that a schedule is in effect, but fails. Argo CD should then show the
// object as degraded, and not as progressing.
func isFailedRun(reason string) bool {
	return slices.Contains([]string{
		v1alpha1.ReasonBackupFailed, v1alpha1.ReasonBackupLate, v1alpha1.ReasonBackupTestFailed, v1alpha1.ReasonSnapshotFailed,
		v1alpha1.ReasonMirrorFailed, v1alpha1.ReasonMirrorLate, v1alpha1.ReasonMirrorDiverged,
	}, reason)
}

// wasApplied reports whether a generation has taken full effect at some time.
func wasApplied(conditions []metav1.Condition, generation int64) bool {
	c := meta.FindStatusCondition(conditions, v1alpha1.Reconciling)
	return c != nil && c.Status == metav1.ConditionFalse && c.ObservedGeneration == generation
}

// IsCurrent reports whether the Ready condition describes this generation.
func IsCurrent(conditions []metav1.Condition, generation int64) bool {
	ready := meta.FindStatusCondition(conditions, v1alpha1.Ready)
	return ready != nil && ready.ObservedGeneration == generation
}
