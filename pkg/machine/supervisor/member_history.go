package supervisor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/osdhold"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/membership"
)

const (
	historyInterval      = 500 * time.Millisecond
	historyRetryInterval = 5 * time.Second
	verifyTimeout        = 10 * time.Minute // a large store opens slowly
)

// historyWatch applies members.History to this machine's processes.
type historyWatch struct {
	*installation.Installation
	observer *observer
	access   *installation.CephAccess
	follower *membership.RosterFollower
	life     *installation.Lifecycle
}

// watchHistory fences the other machines' OSDs after this machine's rescue, and verifies its own after another's, until ctx is done.
func (h *historyWatch) watchHistory(ctx context.Context) {
	for pause := historyInterval; wait.For(ctx, pause); {
		seen, _, _ := h.observer.snapshot()
		flagged := h.History().Flagged(seen.OSDMap)
		err := h.compareHistories(ctx, flagged)
		if err != nil && ctx.Err() == nil {
			h.Tools.Log.Debug("could not compare the OSDs' history with the cluster's; will retry", logging.KeyError, err)
		}
		pause = historyInterval
		if (err != nil || len(flagged) > 0) && !h.History().MustFence() { // the flag may be an administrator's
			pause = historyRetryInterval
		}
	}
}

func (h *historyWatch) unverified() []int {
	holds := h.History().Holds()
	maps.DeleteFunc(holds, func(_ int, hold osdhold.Hold) bool { return hold.State != osdhold.Unverified })
	return slices.Sorted(maps.Keys(holds))
}

func (h *historyWatch) compareHistories(ctx context.Context, flagged []int) (err error) {
	if !h.History().MustFence() && (h.Self().Paused() || len(flagged)+len(h.unverified()) == 0) {
		return nil
	}
	if err := h.access.ReachMonitors(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	c, err := h.access.Connect(ctx)
	if err != nil {
		return err
	}
	if h.History().MustFence() {
		return h.History().Fence(ctx, c)
	}
	for _, id := range flagged {
		err = errors.Join(err, h.History().HoldIfFenced(ctx, c, id))
	}
	if len(h.unverified()) == 0 {
		return err
	}
	if stopping := h.follower.WithDaemons(ctx, func() error { return nil }); stopping != nil { // stops the held OSDs
		h.Tools.Log.Debug("not all daemons match the list of machines", logging.KeyError, stopping)
	}
	for _, id := range h.unverified() {
		released, failed := h.History().Verify(ctx, c, id)
		if hold, _ := osdhold.Read(h.Paths.Data(config.OSDRef(id))); released {
			h.Tools.Log.Info("the OSD has the cluster's history, and may start", logging.KeyOSD, id)
			failed = errors.Join(failed, h.startReleased(ctx, id))
		} else if failed == nil {
			h.Tools.Log.Warn("the OSD has another history, and stays stopped", logging.KeyOSD, id, "finding", hold.Detail)
		}
		err = errors.Join(err, failed)
	}
	return err
}

// startReleased also starts an OSD of the agent, which does not while a plan, such as an adoption, waits for that OSD.
func (h *historyWatch) startReleased(ctx context.Context, id int) error {
	return h.follower.WithDaemons(ctx, func() error {
		if !h.life.IsUp() || h.Self().Paused() || !slices.Contains(h.AgentOSDs(), config.OSDRef(id)) {
			return nil
		}
		return osd.Processes{Paths: h.Paths}.Start(ctx, id)
	})
}
