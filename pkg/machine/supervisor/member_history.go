package supervisor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/osdhold"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
)

const (
	historyInterval      = 500 * time.Millisecond
	historyRetryInterval = 5 * time.Second
	verifyTimeout        = 10 * time.Minute // a large store opens slowly
)

// historyWatch applies members.History to this machine's processes.
type historyWatch struct {
	*installation
	observer *observer
	access   *cephAccess
	follower *rosterFollower
	life     *lifecycle
}

// watchHistory fences the other machines' OSDs after this machine's rescue, and verifies its own after another's, until ctx is done.
func (h *historyWatch) watchHistory(ctx context.Context) {
	for pause := historyInterval; wait.For(ctx, pause); {
		seen, _, _ := h.observer.snapshot()
		flagged := h.history().Flagged(seen.OSDMap)
		err := h.compareHistories(ctx, flagged)
		if err != nil && ctx.Err() == nil {
			h.tools.Log.Debug("could not compare the OSDs' history with the cluster's; will retry", logging.KeyError, err)
		}
		pause = historyInterval
		if (err != nil || len(flagged) > 0) && !h.history().MustFence() { // the flag may be an administrator's
			pause = historyRetryInterval
		}
	}
}

func (h *historyWatch) unverified() []int {
	holds := h.history().Holds()
	maps.DeleteFunc(holds, func(_ int, hold osdhold.Hold) bool { return hold.State != osdhold.Unverified })
	return slices.Sorted(maps.Keys(holds))
}

func (h *historyWatch) compareHistories(ctx context.Context, flagged []int) (err error) {
	if !h.history().MustFence() && (h.self().Paused() || len(flagged)+len(h.unverified()) == 0) {
		return nil
	}
	if err := h.access.reachMonitors(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	c, err := h.access.connect(ctx)
	if err != nil {
		return err
	}
	if h.history().MustFence() {
		return h.history().Fence(ctx, c)
	}
	for _, id := range flagged {
		err = errors.Join(err, h.history().HoldIfFenced(ctx, c, id))
	}
	if len(h.unverified()) == 0 {
		return err
	}
	if stopping := h.follower.withDaemons(ctx, func() error { return nil }); stopping != nil { // stops the held OSDs
		h.tools.Log.Debug("not all daemons match the list of machines", logging.KeyError, stopping)
	}
	for _, id := range h.unverified() {
		released, failed := h.history().Verify(ctx, c, id)
		if hold, _ := osdhold.Read(h.paths.Data(config.OSDRef(id))); released {
			h.tools.Log.Info("the OSD has the cluster's history, and may start", logging.KeyOSD, id)
			failed = errors.Join(failed, h.startReleased(ctx, id))
		} else if failed == nil {
			h.tools.Log.Warn("the OSD has another history, and stays stopped", logging.KeyOSD, id, "finding", hold.Detail)
		}
		err = errors.Join(err, failed)
	}
	return err
}

// startReleased also starts an OSD of the agent, which does not while a plan, such as an adoption, waits for that OSD.
func (h *historyWatch) startReleased(ctx context.Context, id int) error {
	return h.follower.withDaemons(ctx, func() error {
		if !h.life.isUp() || h.self().Paused() || !slices.Contains(h.agentOSDs(), config.OSDRef(id)) {
			return nil
		}
		return osd.Processes{Paths: h.paths}.Start(ctx, id)
	})
}

// stopHeld stops the OSDs that have a hold.
func (f *rosterFollower) stopHeld(ctx context.Context) error {
	var names []string
	for id := range f.history().Holds() {
		names = append(names, config.OSDRef(id).Name())
	}
	if len(names) == 0 {
		return nil
	}
	held := func(name string) bool { return slices.Contains(names, name) }
	if err := f.processes.findStrayFiles(held).refusal(); err != nil {
		return err
	}
	return f.processes.stopGroups(ctx, held)
}

// holdChecks reports the OSDs that are kept stopped. A comparison that is still in progress is not a problem.
func (f facts) holdChecks() (list []health.Check) {
	for _, id := range slices.Sorted(maps.Keys(f.holds)) {
		hold := f.holds[id]
		check := health.Check{Code: string(codes.OSDDiverged), Severity: health.Warn, Message: fmt.Sprintf("osd.%d %s", id, hold)}
		check.Subjects = []string{fmt.Sprint("osd.", id)}
		switch pgs := f.observed.Status.PGMap; {
		case hold.State != osdhold.Unverified && !pgs.All(pgstate.State.Serving):
			check.Action = fmt.Sprintf("keep its disk, which may have the only copy of data that is unavailable; see `%s`",
				f.command("explain", string(codes.OSDDiverged)))
		case hold.State == osdhold.Diverged:
			check.Action = fmt.Sprintf("if the data that was written there is not needed, run `%s` with its token, and add the disk again; see `%s`",
				f.command("osd", "remove", strconv.Itoa(id)), f.command("explain", string(codes.OSDDiverged)))
		case hold.State == osdhold.Foreign:
			check.Action = fmt.Sprintf("if its data is not needed, delete %s and wipe its disk; do not remove osd.%d from the cluster",
				config.Paths{Dir: f.dir}.Data(config.OSDRef(id)), id)
		case hold.Detail == "":
			continue
		default:
			check.Action = "check that the OSD's disk is connected; the comparison is repeated automatically"
		}
		list = append(list, check)
	}
	return list
}

func (in *installation) history() members.History {
	return members.History{Paths: in.paths, Runner: in.tools.Runner}
}
