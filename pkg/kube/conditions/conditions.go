package conditions

import (
	"errors"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// Readiness is the content of an object's Ready condition. The zero value means ready.
type Readiness struct{ Reason, Message string }

// SetReady sets the Ready condition.
func SetReady(conditions *[]metav1.Condition, generation int64, r Readiness) {
	condition := metav1.Condition{Type: v1alpha1.Ready, Status: metav1.ConditionFalse, Reason: r.Reason, Message: r.Message}
	switch r.Reason {
	case "":
		condition.Status, condition.Reason, condition.Message = metav1.ConditionTrue, v1alpha1.ReasonWorks, "nothing"
	case v1alpha1.ReasonWorks, v1alpha1.ReasonChangePending:
		condition.Status = metav1.ConditionTrue
	}
	condition.ObservedGeneration = generation
	meta.SetStatusCondition(conditions, condition)
}

// KeepTransitionTimes restores the stored transition time of each condition whose status ends up unchanged. This is needed because a
// condition can flip twice within one reconcile. For example, Ready can become true because the daemons are running, and then false again
// because the cluster is unhealthy.
func KeepTransitionTimes(stored, conditions []metav1.Condition) {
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

// WithReason attaches a reason to an error that reports an unmet precondition or a bad value. Other errors, such as API server errors, have
// a different cause and are returned unchanged.
func WithReason(reason string, err error) error {
	if errors.Is(err, fault.Precondition) || errors.Is(err, fault.Invalid) {
		return reasonError{err, reason}
	}
	return err
}

// ReadinessOf returns the Ready condition for a reconcile that returned err.
func ReadinessOf(err error) Readiness {
	var named reasonError
	reason := v1alpha1.ReasonReconcileFailed
	switch {
	case err == nil:
		return Readiness{}
	case errors.As(err, &named):
		reason = named.reason
	case errors.Is(err, fault.Invalid):
		reason = v1alpha1.ReasonInvalidSpec
	case errors.Is(err, fault.Unavailable):
		reason = v1alpha1.ReasonCephUnavailable
	case errors.Is(err, fault.Precondition), errors.Is(err, fault.Busy):
		reason = v1alpha1.ReasonWaits
	}
	return Readiness{Reason: reason, Message: err.Error()}
}

// JoinTasks joins the non-empty descriptions of work in progress.
func JoinTasks(tasks ...string) string {
	return strings.Join(slices.DeleteFunc(tasks, func(task string) bool { return task == "" }), "; ")
}

// IsApplying reports whether an object works, but does not match its spec yet.
func IsApplying(conditions []metav1.Condition) bool {
	c := meta.FindStatusCondition(conditions, v1alpha1.Reconciling)
	return c != nil && c.Reason == v1alpha1.ReasonApplying
}

// Busy returns fault.Busy for a description of work in progress, and nil for "".
func Busy(what string) error {
	if what == "" {
		return nil
	}
	return fault.New(fault.Busy, "%s", what)
}

// WithCheckFailure adds the failure of a check to a cluster's warnings, or removes it if err is nil.
func WithCheckFailure(warnings []string, subject string, err error) []string {
	unknown := "cannot check " + subject + ": "
	warnings = slices.DeleteFunc(warnings, func(text string) bool { return strings.HasPrefix(text, unknown) })
	if err != nil {
		warnings = append(warnings, unknown+err.Error())
	}
	return warnings
}
