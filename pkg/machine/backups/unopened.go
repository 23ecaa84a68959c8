package backups

import (
	"context"
	"path/filepath"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

// A target that cannot be opened is a problem from the moment at which a backup, a test, a listing or a restore finds that, and until it
// opens again.

// noteOpening records the result of opening a target. It only logs its own failure, because a restore must also work in a full cluster.
func (x repositories) noteOpening(ctx context.Context, t target, failure error) {
	if ctx.Err() != nil || !x.reaches(t) || t.Repository == "" || failure != nil && t.Removable && !x.isConnected(ctx, t) {
		return
	}
	state, err := load[targetState](ctx, x.store, targetKey(t.Name))
	if err == nil && (failure != nil || state.OpenError != "") {
		err = x.editTarget(ctx, t.Name, func(s *targetState) { s.recordOpening(failure, x.Now().UTC()) })
	}
	if err != nil {
		x.Log.Warn("cannot record whether a backup target opens", "target", t.Name, logging.KeyError, err)
	}
}

func (s *targetState) recordOpening(failure error, now time.Time) {
	s.OpenError, s.OpenFailed = errorText(failure), time.Time{}
	if failure != nil {
		s.OpenFailed = now
	}
}

// reopenDue reports whether the schedule should try a target that did not open. A server may ban a client that fails too often, and a
// removable disk should be allowed to sleep.
func (s targetState) reopenDue(t target, now time.Time) bool {
	return s.OpenError != "" && (filepath.IsAbs(t.Location) && !t.Removable || retention.Elapsed(s.OpenFailed, now, retention.RetryLimit))
}

// reopen ends the problem of a target that opens again.
func (x repositories) reopen(ctx context.Context, t target, state targetState) {
	if state.reopenDue(t, x.Now()) && x.reaches(t) && (!t.Removable || x.usb.MayBeConnected(ctx, t.Location)) {
		_ = x.use(ctx, t, func(restic.Repository) error { return nil }) // use records the error
	}
}
