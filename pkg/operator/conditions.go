package operator

import (
	"errors"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// readiness is the content of an object's Ready condition. The zero value means ready.
type readiness struct{ reason, message string }

// setReady sets the Ready condition.
func setReady(conditions *[]metav1.Condition, generation int64, r readiness) {
	condition := metav1.Condition{Type: v1alpha1.Ready, Status: metav1.ConditionFalse, Reason: r.reason, Message: r.message}
	switch r.reason {
	case "":
		condition.Status, condition.Reason, condition.Message = metav1.ConditionTrue, v1alpha1.ReasonWorks, "nothing"
	case v1alpha1.ReasonChangePending:
		condition.Status = metav1.ConditionTrue
	}
	condition.ObservedGeneration = generation
	meta.SetStatusCondition(conditions, condition)
}

// keepTransitionTimes restores the stored transition time of each condition whose status ends up unchanged. This is needed because a
// condition can flip twice within one reconcile. For example, Ready can become true because the daemons are running, and then false again
// because the cluster is unhealthy.
func keepTransitionTimes(stored, conditions []metav1.Condition) {
	for i, c := range conditions {
		if old := meta.FindStatusCondition(stored, c.Type); old != nil && old.Status == c.Status {
			conditions[i].LastTransitionTime = old.LastTransitionTime
		}
	}
}

// reasonError is an error with its reason for the Ready condition.
type reasonError struct {
	error

	reason string
}

func (e reasonError) Unwrap() error { return e.error }

// withReason attaches a reason to an error that reports an unmet precondition or a bad value. Other errors, such as API server errors, have
// a different cause and are returned unchanged.
func withReason(reason string, err error) error {
	if errors.Is(err, fault.Precondition) || errors.Is(err, fault.Invalid) {
		return reasonError{err, reason}
	}
	return err
}

// readinessOf returns the Ready condition for a reconcile that returned err.
func readinessOf(err error) readiness {
	var named reasonError
	reason := v1alpha1.ReasonReconcileFailed
	switch {
	case err == nil:
		return readiness{}
	case errors.As(err, &named):
		reason = named.reason
	case errors.Is(err, fault.Invalid):
		reason = v1alpha1.ReasonInvalidSpec
	case errors.Is(err, fault.Unavailable):
		reason = v1alpha1.ReasonCephUnavailable
	case errors.Is(err, fault.Precondition), errors.Is(err, fault.Busy):
		reason = v1alpha1.ReasonWaits
	}
	return readiness{reason, err.Error()}
}
