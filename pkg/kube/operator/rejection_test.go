package operator

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

const invalidLabel = "not a label"

// labelChecker rejects invalidLabel, as the API server does.
type labelChecker struct{ client.Client }

func (l labelChecker) Apply(ctx context.Context, object runtime.ApplyConfiguration, options ...client.ApplyOption) error {
	if text, err := json.Marshal(object); err != nil || strings.Contains(string(text), invalidLabel) {
		return apierrors.NewInvalid(schema.GroupKind{}, "", field.ErrorList{field.Invalid(field.NewPath("labels"), invalidLabel, "")})
	}
	return l.Client.Apply(ctx, object, options...)
}

func TestTheStatusNamesARejectedPodSettingBetweenAttempts(t *testing.T) {
	c, step := appliedBed(t)
	clientOf(c).Client = labelChecker{clientOf(c).Client}
	editSpec(t, c, func(s *v1alpha1.CephClusterSpec) {
		s.Labels = map[string]v1alpha1.PodLabels{"mon": {"team": invalidLabel}}
	})
	finishWork(t, c, working())
	allowMonitorRestarts(t, c, working(), c.Image)
	if _, err := c.Reconcile(t.Context(), ctrl.Request{NamespacedName: name}); !apierrors.IsInvalid(err) {
		t.Fatalf("the first attempt returned %v", err)
	}
	// a slow machine must not reach the next attempt
	c.workloads.Restarts.SetLastRestart(c.workloads.Restarts.LastRestart().Add(observe.ResyncInterval))
	step(working(), toolsWait, invalidLabel)
	if task := operatortest.Cluster(t, c).Status.Task; !strings.Contains(task, invalidLabel) {
		t.Errorf("the task is %q", task)
	}
	editSpec(t, c, func(s *v1alpha1.CephClusterSpec) { s.Labels = nil })
	finishWork(t, c, working())
	step(working(), toolsDone, "")
}
