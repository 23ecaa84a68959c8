package backups

import (
	"cmp"
	"math"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// historyHold is how long the earlier rules stay in effect after an edit that shortens them. An edit has no confirmation, so this is the
// time to notice a mistake.
const historyHold = 7 * 24 * time.Hour

// longerOf returns the rule that keeps each period as long as either one does. If that is more than limit items in total, the periods
// grow by less than wanted, and a new period keeps at least one item.
func longerOf(kept, wanted v1alpha1.RetentionRule, limit int) v1alpha1.RetentionRule {
	if RuleOf(&wanted).Covers(RuleOf(&kept)) && wanted != (v1alpha1.RetentionRule{}) {
		return wanted
	}
	spare := limit - RuleOf(&kept).Total()
	grow := func(from, to int) int {
		more := max(0, min(to-from, max(spare, 1-from)))
		spare -= more
		return from + more
	}
	return v1alpha1.RetentionRule{
		Yearly: grow(kept.Yearly, wanted.Yearly), Monthly: grow(kept.Monthly, wanted.Monthly), Weekly: grow(kept.Weekly, wanted.Weekly),
		Daily: grow(kept.Daily, wanted.Daily), Hourly: grow(kept.Hourly, wanted.Hourly),
	}
}

// holdHistory updates the rules by which snapshots and backups expire.
func (p *protection) holdHistory() {
	kept, none := &p.object.Status.Retention, &v1alpha1.RetentionRule{}
	// Without a rule nothing expires, so the last one remains the measure for the next.
	wanted := v1alpha1.RetentionRules{
		Snapshots: cmp.Or(*cmp.Or(p.object.Spec.Snapshots, none), kept.Snapshots), Backups: cmp.Or(*cmp.Or(p.object.Spec.Backups, none),
			kept.Backups),
	}
	kept.RetentionRules = v1alpha1.RetentionRules{
		Snapshots: longerOf(kept.Snapshots, wanted.Snapshots, retention.MaxSnapshots),
		Backups:   longerOf(kept.Backups, wanted.Backups, math.MaxInt),
	}
	isNewEdit := kept.Until == nil || kept.Next != wanted
	if kept.RetentionRules == wanted || !isNewEdit && !p.now().Before(kept.Until.Time) {
		*kept = v1alpha1.RetentionStatus{RetentionRules: wanted}
		meta.RemoveStatusCondition(&p.object.Status.Conditions, v1alpha1.HistoryHeld)
		return
	}
	if isNewEdit {
		kept.Next, kept.Until = wanted, new(metav1.NewTime(p.now().Add(historyHold)))
	}
	message := "the new rules keep fewer snapshots or backups, and the others are deleted from " + kept.Until.UTC().Format(time.RFC3339) +
		" on: to keep them, set the rules in status.retention again"
	setCondition(&p.object.Status.Conditions, p.object.Generation, v1alpha1.HistoryHeld, true, v1alpha1.ReasonRuleShortened, message)
	if isNewEdit {
		p.events = append(p.events, event{corev1.EventTypeWarning, v1alpha1.ReasonRuleShortened, message})
	}
}
