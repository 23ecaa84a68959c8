package agent

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// maxRetryInterval is the longest pause between retries of a failed plan. The first pause is stackRetryInterval.
const maxRetryInterval = time.Hour

// retrySchedule is the retry schedule of the plans that this agent has resumed.
type retrySchedule struct {
	checkedAt time.Time
	next      map[plan.ID]time.Time
	pause     map[plan.ID]time.Duration
}

// due reports whether a plan should be retried now, and schedules the next retry.
func (t *retrySchedule) due(id plan.ID, now time.Time) bool {
	if now.Before(t.next[id]) {
		return false
	}
	if t.next == nil {
		t.next, t.pause = map[plan.ID]time.Time{}, map[plan.ID]time.Duration{}
	}
	t.pause[id] = min(max(stackRetryInterval, 2*t.pause[id]), maxRetryInterval)
	t.next[id] = now.Add(t.pause[id])
	return true
}

// retryFailedPlans retries failed plans that create OSDs on selected disks. These plans were approved automatically, so no administrator is
// watching them. The failure may have been temporary, such as a brief outage of the monitors.
func (a *Agent) retryFailedPlans(t *retrySchedule, i disk.Inventory, named map[storage.DiskID]bool, now time.Time) error {
	if now.Sub(t.checkedAt) < stackRetryInterval {
		return nil
	}
	t.checkedAt = now
	plans, err := a.Ledger.List()
	if err != nil {
		return err
	}
	selected := func(d plan.Disk) bool {
		return slices.ContainsFunc(i.Disks, func(x storage.Disk) bool { return plan.DiskID(x.ID) == d.ID && (named[x.ID] || a.Selected.Fits(x)) })
	}
	var errs []error
	for _, e := range plans {
		if e.Err == nil && e.Status.Phase == plan.Stopped && osd.Makes(e.Plan) && slices.ContainsFunc(e.Plan.Disks, selected) &&
			t.due(e.Plan.ID, now) {
			errs = append(errs, a.retryPlan(e))
		}
	}
	return errors.Join(errs...)
}

func (a *Agent) retryPlan(e ledger.Entry) error {
	a.orders.Lock()
	defer a.orders.Unlock()
	if err := a.resume(e, 0); err != nil {
		return fmt.Errorf("resume plan %s: %w", e.Plan.ID, err)
	}
	a.set(func() { delete(a.refused, e.Plan.ID) })
	a.Log.Info("retrying OSD creation on an automatically selected disk", logging.KeyPlan, e.Plan.ID, logging.KeyError, e.Status.Error)
	return nil
}
