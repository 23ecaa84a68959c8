package backups

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

func TestShorterRuleIsHeldForAWeek(t *testing.T) {
	type rule = v1alpha1.RetentionRule
	const day = 24 * time.Hour
	now, object := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), &v1alpha1.VolumeProtection{}
	for i, step := range []struct {
		after            time.Duration
		spec             *rule
		want             rule
		isHeld, hasEvent bool
	}{
		{0, &rule{Daily: 30}, rule{Daily: 30}, false, false},
		{day, &rule{Daily: 3, Hourly: 2}, rule{Daily: 30, Hourly: 2}, true, true},
		{day, &rule{Daily: 30, Hourly: 2}, rule{Daily: 30, Hourly: 2}, false, false}, // the mistake is undone
		{day, nil, rule{Daily: 30, Hourly: 2}, false, false},
		{day, &rule{Daily: 7}, rule{Daily: 30, Hourly: 2}, true, true},
		{6 * day, &rule{Daily: 1}, rule{Daily: 30, Hourly: 2}, true, true}, // another edit gets its own week
		{6 * day, &rule{Daily: 1}, rule{Daily: 30, Hourly: 2}, true, false},
		{day, &rule{Daily: 1}, rule{Daily: 1}, false, false},
	} {
		now, object.Spec.Snapshots, object.Spec.Backups = now.Add(step.after), step.spec, step.spec
		p := &protection{Controller: &Controller{Now: func() time.Time { return now }}, object: object}
		p.holdHistory()
		kept, isHeld := object.Status.Retention, meta.IsStatusConditionTrue(object.Status.Conditions, v1alpha1.HistoryHeld)
		if kept.Snapshots != step.want || kept.Backups != step.want || isHeld != step.isHeld || (len(p.events) > 0) != step.hasEvent {
			t.Errorf("step %d: %+v, held: %t, events: %v", i, kept, isHeld, p.events)
		}
	}
}

func TestHeldSnapshotsStayBelowCephsLimit(t *testing.T) {
	got := longerOf(v1alpha1.RetentionRule{Daily: 80}, v1alpha1.RetentionRule{Hourly: 80}, 90)
	if want := (v1alpha1.RetentionRule{Daily: 80, Hourly: 10}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
