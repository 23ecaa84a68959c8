package rebalance

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// pollInterval is the polling interval for progress.
const pollInterval = time.Second

// Steps returns the implementations of this package's step kinds. The bounds function is called before each PG moves.
func Steps(c ceph.Cluster, bounds func() Throttle) executor.Registry {
	waveOf := func(s plan.Step, report func(executor.Progress)) *wave {
		return newWave(c, s.Sync, report, bounds, time.Now)
	}
	return executor.Registry{
		KindWave: func(s plan.Step, report func(executor.Progress)) (executor.Step, error) {
			w := waveOf(s, report)
			if err := json.Unmarshal(s.Args, &w.Wave); err != nil {
				return nil, fault.New(fault.Invalid, "read wave: %w", err)
			}
			return w, nil
		},
		KindReshape: func(s plan.Step, report func(executor.Progress)) (executor.Step, error) {
			var args Reshape
			if err := json.Unmarshal(s.Args, &args); err != nil {
				return nil, fault.New(fault.Invalid, "decode the CRUSH map change: %w", err)
			}
			if args.Before == "" || args.After == "" { // without the hashes, it is unknown whether the upmaps are needed
				return nil, fault.New(fault.Unsupported,
					"this CRUSH map change was planned by an older version of Holdfast: cancel and abandon the plan, check that %s is no longer set, "+
						"and create a new plan",
					flagNorebalance)
			}
			w := waveOf(s, report)
			w.Wave = args.Wave
			return &reshape{wave: w, Edits: args.Edits, Before: args.Before, After: args.After}, nil
		},
	}
}

// wave executes a KindWave step.
type wave struct {
	Wave

	cluster ceph.Cluster
	bytes   storage.Bytes
	report  func(executor.Progress)
	now     func() time.Time
	gate    *gate

	since           time.Time // when Do started
	upmapsCheckedAt time.Time // when the upmaps were last checked
	flagCheckedAt   time.Time // when norebalance was last checked
	osdsCheckedAt   time.Time // when OSDs were last checked for being down
	lastReport      executor.Progress

	// These fields count the bytes that upmaps move. In order, they cover the upmaps that were set before Do started, all upmaps set so
	// far, and the upmaps whose data has arrived.
	before, sent, arrivedBytes storage.Bytes
	peakMisplaced              int64 // the peak of misplaced objects since the cluster was last settled
	settledPolls               int   // consecutive polls that found all PGs settled

	slow        string    // why the throttle blocks further moves
	down        string    // the OSD that PGs are waiting for
	progressPGs ceph.PGs  // the PG summary at the last progress
	progressAt  time.Time // the time of the last progress
}

func newWave(c ceph.Cluster, bytes storage.Bytes, report func(executor.Progress), bounds func() Throttle, now func() time.Time) *wave {
	w := &wave{cluster: c, bytes: bytes, report: report, now: now, since: now()}
	w.lastReport = executor.Progress{Total: bytes, Stage: plan.Balances}
	w.gate = &gate{wave: w, bounds: bounds, moving: map[int32]int{}}
	return w
}

var _ executor.Step = (*wave)(nil)

// Check fails if a PG's upmap has neither the plan's initial nor its target value.
func (w *wave) Check(ctx context.Context) (executor.State, error) {
	at, err := w.readCrush(ctx)
	if err != nil {
		return executor.Todo, err
	}
	set, err := w.countSet(at)
	if err != nil {
		return executor.Todo, err
	}
	if at.norebalance {
		return executor.Todo, norebalanceError()
	}
	if set == 0 {
		return executor.Todo, nil
	}
	if set < len(w.Upmaps) {
		return executor.Begun, nil
	}
	return w.reached(ctx)
}

// reached returns the state of a step whose map changes have all been applied. It returns Done if the data has also finished moving, and
// otherwise Begun.
func (w *wave) reached(ctx context.Context) (executor.State, error) {
	now, err := ceph.LookAtPGs(ctx, w.cluster)
	if err != nil || !now.Settled() {
		return executor.Begun, err
	}
	if exists, err := w.finished(ctx); err != nil || !exists {
		return executor.Begun, err
	}
	return executor.Done, nil
}

// countSet counts the upmaps that have their target value. It fails if the CRUSH map has changed, because the upmaps would then mean
// something else.
func (w *wave) countSet(at crushState) (int, error) {
	if w.Places != "" && at.places != w.Places {
		return 0, fault.New(fault.Precondition, "the CRUSH map was changed after the plan was created, and places data differently: plan again")
	}
	n := 0
	for _, u := range w.Upmaps {
		switch now := orEmpty(at.upmaps[u.PG]); {
		case slices.Equal(now, u.To):
			n++
		case !slices.Equal(now, u.From):
			return 0, fault.New(fault.Precondition,
				"the upmap of PG %s is %v, but the plan expects to change it from %v to %v; another client is modifying the map: plan again",
				u.PG, now, u.From, u.To)
		}
	}
	return n, nil
}

// Do sets the upmaps and waits until all PGs are where they belong.
func (w *wave) Do(ctx context.Context) error {
	if err := w.withRetry(ctx, func() error { return w.disableBalancer(ctx) }); err != nil {
		return err
	}
	all, err := upmaps(ctx, w.cluster)
	// Leave the times of the last checks at zero, so that all checks run before the first upmap is set.
	w.since = w.now()
	var left []Upmap
	for _, u := range w.Upmaps {
		if err != nil || !slices.Equal(orEmpty(all[u.PG]), u.To) {
			left = append(left, u)
			continue
		}
		w.gate.take(u) // the PG may still be moving
		w.before, w.sent = w.before+u.Bytes, w.sent+u.Bytes
	}
	for _, u := range left {
		if err := w.gate.pass(ctx, u); err != nil {
			return err
		}
		if err := w.put(ctx, u, func() error { return w.checkUnchanged(ctx) }); err != nil {
			return err
		}
		w.sent, w.settledPolls = w.sent+u.Bytes, 0
		w.repeatReport()
	}
	return w.awaitSettled(ctx)
}

// repeatReport repeats the last progress report. A step that stays silent for long is considered stalled.
func (w *wave) repeatReport() { w.report(w.lastReport) }

// checkUnchanged fails if another client has changed the CRUSH map or the wave's upmaps.
func (w *wave) checkUnchanged(ctx context.Context) error {
	at, err := w.readCrush(ctx)
	if err != nil {
		return err
	}
	_, err = w.countSet(at)
	return err
}

// put sets a PG's upmap. It first calls the given function to check that the cluster is unchanged, unless the last check was recent. The
// check is needed because this process may have been paused while another leader continued the plan.
func (w *wave) put(ctx context.Context, u Upmap, unchanged func() error) error {
	err := w.withRetry(ctx, func() error {
		if w.now().Sub(w.upmapsCheckedAt) > maxCheckAge {
			if err := unchanged(); err != nil {
				return err
			}
			w.upmapsCheckedAt = w.now()
		}
		return ceph.Order(ctx, w.cluster, command(u), nil)
	})
	if err != nil {
		return fmt.Errorf("set the upmap of PG %s: %w", u.PG, err)
	}
	return nil
}

// touched returns the OSDs that occur in a PG's changed upmap pairs.
func touched(u Upmap) (osds []int32) {
	for _, pair := range slices.Concat(u.From, u.To) {
		if slices.Contains(u.From, pair) != slices.Contains(u.To, pair) {
			osds = append(osds, pair[0], pair[1])
		}
	}
	slices.Sort(osds)
	return slices.Compact(osds)
}

// maxCheckAge is the maximum age of the last map check when an upmap is set.
const maxCheckAge = time.Second

// withRetry retries the given function during monitor elections, and keeps reporting progress.
func (w *wave) withRetry(ctx context.Context, try func() error) error {
	return ceph.Patiently(ctx, w.repeatReport, try)
}

// command returns the monitor command that sets a PG's upmap.
func command(u Upmap) map[string]any {
	if len(u.To) == 0 {
		return map[string]any{"prefix": "osd rm-pg-upmap-items", "pgid": u.PG}
	}
	ids := make([]int32, 0, 2*len(u.To))
	for _, pair := range u.To {
		ids = append(ids, pair[0], pair[1])
	}
	return map[string]any{"prefix": "osd pg-upmap-items", "pgid": u.PG, "id": ids}
}

// disableBalancer turns the manager's balancer off, because two balancers undo each other's work.
func (w *wave) disableBalancer(ctx context.Context) error {
	active, err := balancerActive(ctx, w.cluster)
	if err != nil || !active {
		return err
	}
	_, err = w.cluster.Mgr(ctx, map[string]any{"prefix": "balancer off"}, nil)
	return err
}

// stablePolls is the number of consecutive polls that must show the PGs as settled. One poll is not enough, because the manager learns of a
// new map slightly late.
const stablePolls = 3

// awaitSettled waits until no data is moving, and reports progress.
func (w *wave) awaitSettled(ctx context.Context) error {
	w.sent, w.settledPolls = w.bytes, 0
	return w.pollUntil(ctx, func() (bool, error) {
		now, err := ceph.LookAtPGs(ctx, w.cluster)
		if err != nil {
			return false, err
		}
		if err := w.mayMove(ctx, now); err != nil || !w.reportProgress(now) || !w.gate.isWithinRate(w.gate.bounds()) {
			return false, err
		}
		return w.finished(ctx)
	})
}

// pollUntil polls the given function, and ignores errors during monitor elections.
func (w *wave) pollUntil(ctx context.Context, look func() (bool, error)) error {
	return wait.Until(ctx, pollInterval, func() (bool, error) {
		done, err := look()
		if err != nil && ceph.Passing(err) && ctx.Err() == nil {
			w.repeatReport()
			return false, nil
		}
		return done, err
	})
}

// flagCheckInterval is how often norebalance is checked while waiting. In a large cluster the OSD map has megabytes.
const flagCheckInterval = 10 * time.Second

// mayMove fails if PGs are unsettled and norebalance is set. It checks at most every flagCheckInterval.
func (w *wave) mayMove(ctx context.Context, now ceph.PGs) error {
	if now.Settled() || w.now().Sub(w.flagCheckedAt) < flagCheckInterval {
		return nil
	}
	w.flagCheckedAt = w.now()
	return w.checkFlagUnset(ctx)
}

// checkFlagUnset fails if norebalance is set.
func (w *wave) checkFlagUnset(ctx context.Context) error {
	m, err := w.osds(ctx)
	if err != nil || !hasNorebalance(m) {
		return err
	}
	return norebalanceError()
}

func (w *wave) osds(ctx context.Context) (m *osdmap.Map, err error) {
	err = w.withRetry(ctx, func() (err error) {
		m, err = survey.ReadOSDs(ctx, w.cluster)
		return err
	})
	return m, err
}

func norebalanceError() error {
	return fault.New(fault.Precondition,
		"the flag %s is set, so misplaced data does not move: if it is no longer needed, run `ceph osd unset %s`, then resume the plan",
		flagNorebalance, shell.Quote(flagNorebalance))
}

// reportProgress reports how many bytes have been moved, and returns whether all PGs have settled. Data that had arrived when the PGs last
// settled counts in full. For data released since then, the progress is estimated from how far the misplaced count has fallen from its
// peak.
func (w *wave) reportProgress(now ceph.PGs) bool {
	w.settledPolls++
	if !now.Settled() {
		w.settledPolls, w.down = 0, ""
	}
	if w.settledPolls >= stablePolls {
		w.arrivedBytes, w.peakMisplaced = w.sent, 0
	}
	done := w.arrivedBytes
	if w.peakMisplaced = max(w.peakMisplaced, now.Misplaced); w.peakMisplaced > 0 && !now.Settled() {
		done += storage.Bytes(float64(w.sent-w.arrivedBytes) * float64(w.peakMisplaced-now.Misplaced) / float64(w.peakMisplaced))
	}
	w.lastReport.Done = max(w.lastReport.Done, done)
	if took := w.now().Sub(w.since).Seconds(); took > 0 {
		w.lastReport.Rate = storage.Bytes(float64(max(0, w.lastReport.Done-w.before)) / took)
	}
	w.lastReport.Held = cmp.Or(w.slow, w.down, w.whyStuck(now))
	w.repeatReport()
	return w.settledPolls >= stablePolls
}

// stallTimeout is how long PGs may make no progress before that is reported.
const stallTimeout = 10 * time.Minute

// whyStuck returns why a wave does not finish, or "".
func (w *wave) whyStuck(now ceph.PGs) string {
	if now.Settled() || now.Restless != w.progressPGs.Restless || now.Misplaced < w.progressPGs.Misplaced ||
		now.Degraded < w.progressPGs.Degraded {
		w.progressPGs, w.progressAt = now, w.now()
	}
	took := w.now().Sub(w.progressAt)
	if took < stallTimeout {
		return ""
	}
	return fmt.Sprintf("no progress for %s; these PGs have neither moved nor become clean: %s (`ceph health detail` shows why)",
		took.Round(time.Minute), now.Restless)
}

// arrived reports whether the settled PGs are really on their target OSDs. While a target OSD is down but still in, its PGs are served from
// their old OSDs. Those PGs only move once the OSD comes back up or is marked out.
func (w *wave) arrived(ctx context.Context) (bool, error) {
	waited := w.down != ""
	if waited && w.now().Sub(w.osdsCheckedAt) < flagCheckInterval {
		return false, nil
	}
	m, err := w.osds(ctx)
	if err != nil {
		return false, err
	}
	w.osdsCheckedAt, w.down = w.now(), ""
	for id, osd := range m.OSDs {
		if osd.Exists && !osd.Up && osd.Weight > 0 && slices.ContainsFunc(w.Upmaps, func(u Upmap) bool {
			return slices.Contains(touched(u), int32(id))
		}) {
			w.down = fmt.Sprintf("osd.%d is down, but Ceph still expects it to return: start it, or run `ceph osd out %d`", id, id)
		}
	}
	if waited {
		w.settledPolls = 0 // the manager reports the resumed movement slightly late
	}
	return w.down == "" && !waited, nil
}

// Verify checks that all upmaps are set. Do has already waited for the PGs to settle.
func (w *wave) Verify(ctx context.Context) error {
	at, err := w.readCrush(ctx)
	if err != nil {
		return err
	}
	set, err := w.countSet(at)
	if err != nil {
		return err
	}
	if set < len(w.Upmaps) {
		return fault.New(fault.Precondition, "only %d of the %d upmaps for this wave of PG moves are set", set, len(w.Upmaps))
	}
	return nil
}
