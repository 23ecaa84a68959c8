package rebalance

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// KindReshape is the kind of steps that change the CRUSH map, with upmaps that keep all data where it is.
const KindReshape plan.Kind = "crush-change"

// Reshape holds the arguments of a KindReshape step.
type Reshape struct {
	Wave

	Edits []Edit `json:"edits"`
	// Before and After are the placesHash of the CRUSH map before and after the step.
	Before string `json:"places_before"`
	After  string `json:"places_after"`
}

// reshape executes a KindReshape step. It replaces the whole CRUSH map, but only if the current map places data in the same way as the map
// that the plan was based on. Rules, names and OSDs without weight may have changed. The norebalance flag stays set until the upmaps are in
// place.
type reshape struct {
	*wave

	Edits         []Edit
	Before, After string

	ownsFlag bool // this run has set norebalance and not unset it yet
}

var _ executor.Step = (*reshape)(nil)

// Check fails if the CRUSH map or a PG's upmap is in neither the plan's initial nor its target state.
func (r *reshape) Check(ctx context.Context) (executor.State, error) {
	now, err := r.readCrush(ctx)
	if err != nil {
		return executor.Todo, err
	}
	created, err := r.isApplied(now)
	if err != nil {
		return executor.Todo, err
	}
	if !created {
		if now.norebalance { // another client set the flag, because earlier runs of this step were cleaned up
			return executor.Todo, norebalanceError()
		}
		_, err := r.countSet(now)
		return executor.Todo, err
	}
	if r.missing(now.upmaps) > 0 {
		return executor.Begun, nil
	}
	if now.norebalance { // an administrator set the flag, because Finish has unset it after earlier runs
		return executor.Todo, norebalanceError()
	}
	return r.reached(ctx)
}

// isApplied reports whether the CRUSH map has the step's changes. It fails if the map is in neither the initial nor the target state.
func (r *reshape) isApplied(now crushState) (bool, error) {
	switch {
	case now.places != r.Before && now.places != r.After:
		return false, fault.New(fault.Precondition, "the CRUSH map was changed outside the plan, and matches neither the plan's initial state "+
			"nor its target: abandon the plan, and plan again")
	case r.Before != r.After:
		return now.places == r.After, nil
	}
	path, err := applyEdits(now.cluster, r.Edits)
	return len(path.First)+len(path.Last) == 0, err
}

// crushState is the current CRUSH map with related state.
type crushState struct {
	cluster     placement.Cluster
	version     int64
	places      string // see placesHash
	upmaps      map[string][][2]int32
	norebalance bool // norebalance is set
}

func (w *wave) readCrush(ctx context.Context) (now crushState, err error) {
	err = w.withRetry(ctx, func() (err error) {
		now, err = readCrushState(ctx, w.cluster)
		return err
	})
	return now, err
}

func readCrushState(ctx context.Context, c ceph.Cluster) (now crushState, err error) {
	if now.cluster, err = survey.ReadMaps(ctx, c); err != nil {
		return now, err
	}
	now.version, now.norebalance, now.upmaps = now.cluster.OSDs.CrushEpoch, hasNorebalance(now.cluster.OSDs), upmapsOf(now.cluster.OSDs)
	now.places, err = placesHash(now.cluster.Crush)
	return now, err
}

// missing counts the upmaps that do not have their target value yet.
func (r *reshape) missing(upmaps map[string][][2]int32) (n int) {
	for _, u := range r.Upmaps {
		if !slices.Equal(orEmpty(upmaps[u.PG]), u.To) {
			n++
		}
	}
	return n
}

// flagNorebalance is the flag that stops Ceph from moving misplaced data.
const flagNorebalance = "norebalance"

// Do replaces the map, sets the upmaps and waits until all PGs are where they belong.
func (r *reshape) Do(ctx context.Context) error {
	if err := r.change(ctx); err != nil {
		return r.cleanUpAfter(ctx, err)
	}
	return r.awaitSettled(ctx)
}

// change performs the part of the step that runs with norebalance set.
func (r *reshape) change(ctx context.Context) error {
	for _, step := range []func(context.Context) error{r.disableBalancer, r.setNorebalance, r.replace} {
		if err := r.withRetry(ctx, func() error { return step(ctx) }); err != nil {
			return err
		}
	}
	if err := r.setUpmaps(ctx); err != nil {
		return err
	}
	return r.withRetry(ctx, func() error { return r.unsetNorebalance(ctx) })
}

// These journal marks record who set the norebalance flag. At first the step itself sets the flag. If the flag appears again after the step
// has unset it, an administrator must have set it.
const (
	markHeld     = "data is held"
	markReleased = "data may move"
)

// markOf returns the mark of the step's last run, or "".
func markOf(records []executor.Record) string {
	for _, r := range slices.Backward(records) {
		switch r.Event { //nolint:exhaustive // other events do not affect the mark
		case executor.StepBegun:
			return ""
		case executor.StepProgress:
			return r.Progress.Mark
		}
	}
	return ""
}

// mark sets the mark and writes it to the journal immediately.
func (r *reshape) mark(m string) {
	r.lastReport.Mark = m
	r.repeatReport()
}

// cleanUpAfter unsets norebalance when the step has failed, because the plan may never be resumed. If the map is already changed and upmaps
// are missing, the flag stays, so that data does not move all at once. A cancelled run leaves the cleanup to Finish.
func (r *reshape) cleanUpAfter(ctx context.Context, failed error) error {
	if ctx.Err() != nil || !r.ownsFlag {
		return failed
	}
	now, err := r.readCrush(ctx)
	keeps := now.places == r.After && r.missing(now.upmaps) > 0
	if err == nil && now.norebalance && !keeps {
		err = r.withRetry(ctx, func() error { return r.unsetNorebalance(ctx) })
	}
	if err == nil && (!r.ownsFlag || !now.norebalance) {
		return failed
	}
	return fmt.Errorf("%w; the flag %s is set, so misplaced data does not move: resume the plan, or run `ceph osd unset %s`",
		failed, flagNorebalance, shell.Quote(flagNorebalance))
}

// Finish cleans up after an interrupted change of the CRUSH map. It sets the missing upmaps where possible, and unsets norebalance. It
// returns Ceph's error if an upmap is rejected. The plan must not be running.
//
// Finish changes nothing unless a KindReshape step was started and left unfinished. A failed run normally unsets the flag itself. So if the
// flag is set after a failed run and no upmaps are missing, an administrator has set it, and Finish leaves it set.
func (p *Planner) Finish(ctx context.Context, created plan.Plan, records []executor.Record) error {
	at, started := executor.Reached(records)
	if !started || at >= len(created.Steps) || created.Steps[at].Kind != KindReshape || markOf(records) == markReleased {
		return nil
	}
	cluster, err := p.Cluster()
	if err != nil {
		return err
	}
	step, err := Steps(cluster, nil)[KindReshape](created.Steps[at], func(executor.Progress) {})
	if err != nil {
		return err
	}
	tidy := records[len(records)-1].Event == executor.Stopped && markOf(records) != markHeld
	return step.(*reshape).finish(ctx, tidy) //nolint:forcetypeassert // KindReshape always yields this type
}

// errTakenOver means that another leader or client has continued the step.
var errTakenOver = errors.New("another coordinator has taken over this plan step")

func (r *reshape) finish(ctx context.Context, tidy bool) error {
	now, err := r.readCrush(ctx)
	if err != nil || !now.norebalance || tidy && (now.places != r.After || r.missing(now.upmaps) == 0) {
		return err
	}
	places := now.places
	same := func() error {
		switch now, err := readCrushState(ctx, r.cluster); {
		case err != nil:
			return err
		case !now.norebalance || now.places != places:
			return fault.As(fault.Precondition, errTakenOver)
		}
		return nil
	}
	r.upmapsCheckedAt = r.now()
	for _, u := range r.Upmaps {
		if places != r.After || !slices.Equal(orEmpty(now.upmaps[u.PG]), orEmpty(u.From)) {
			continue // already set, or changed by another client
		}
		// A deleted OSD or pool must not block all other PGs.
		if err := r.put(ctx, u, same); err != nil && !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Invalid) {
			return err
		}
	}
	return r.withRetry(ctx, func() error {
		if err := same(); err != nil {
			return err
		}
		return r.unsetNorebalance(ctx)
	})
}

func (r *reshape) setNorebalance(ctx context.Context) error {
	r.ownsFlag = true // set first, because the command may succeed although its response is lost
	r.mark(markHeld)
	return ceph.Order(ctx, r.cluster, map[string]any{"prefix": "osd set", "key": flagNorebalance}, nil)
}

func (r *reshape) unsetNorebalance(ctx context.Context) error {
	err := ceph.Order(ctx, r.cluster, map[string]any{"prefix": "osd unset", "key": flagNorebalance}, nil)
	if err == nil {
		r.ownsFlag = false
		r.mark(markReleased)
	}
	return err
}

// replace applies the edits to the current CRUSH map and writes it. The monitors reject it if the map was changed concurrently.
func (r *reshape) replace(ctx context.Context) error {
	now, err := readCrushState(ctx, r.cluster)
	if err != nil {
		return err
	}
	if created, err := r.isApplied(now); err != nil || created {
		return err
	}
	path, err := applyEdits(now.cluster, r.Edits)
	if err != nil {
		return err
	}
	places, err := placesHash(path.After.Crush)
	if err != nil {
		return err
	}
	if places != r.After {
		return fault.New(fault.Precondition,
			"the plan was created by another version of Holdfast, which computed a different CRUSH map for the same changes: create a new plan")
	}
	binary, err := path.After.Crush.Binary()
	if err != nil {
		return fmt.Errorf("encode CRUSH map: %w", err)
	}
	return ceph.Order(ctx, r.cluster, map[string]any{"prefix": "osd setcrushmap", "prior_version": now.version}, binary)
}

// setUpmaps sets the upmaps.
func (r *reshape) setUpmaps(ctx context.Context) error {
	now, err := r.readCrush(ctx)
	if err != nil {
		return err
	}
	if now.places != r.After || !now.norebalance {
		return fault.New(fault.Precondition, "the CRUSH map differs from the one that was just written, or the flag %s was unset: plan again",
			flagNorebalance)
	}
	r.upmapsCheckedAt = r.now()
	left := slices.DeleteFunc(slices.Clone(r.Upmaps), func(u Upmap) bool { return slices.Equal(orEmpty(now.upmaps[u.PG]), u.To) })
	looking, telling := make(chan struct{}, 1), make(chan struct{}, 1) // these serialize the checks and the progress reports
	var lost error                                                     // once another client has taken over, stop checking
	mine := func() error {
		looking <- struct{}{}
		defer func() { <-looking }()
		if lost != nil {
			return lost
		}
		err := r.recheckUnchanged(ctx, now.upmaps)
		if err != nil && !ceph.Passing(err) {
			lost = err
		}
		return err
	}
	again := func() {
		telling <- struct{}{}
		defer func() { <-telling }()
		r.repeatReport()
	}
	var all errgroup.Group
	all.SetLimit(upmapConcurrency)
	for _, u := range left {
		all.Go(func() error {
			err := ceph.Patiently(ctx, again, func() error {
				if err := mine(); err != nil {
					return err
				}
				return ceph.Order(ctx, r.cluster, command(u), nil)
			})
			again()
			if err != nil {
				return fmt.Errorf("set the upmap of PG %s: %w", u.PG, err)
			}
			return nil
		})
	}
	return errors.Join(all.Wait(), mine())
}

// upmapConcurrency is how many upmaps are set concurrently. A monitor commit takes up to a second (paxos_propose_interval), and includes
// all commands received by then.
const upmapConcurrency = 32

// recheckUnchanged calls checkUnchanged, unless the last check is recent.
func (r *reshape) recheckUnchanged(ctx context.Context, was map[string][][2]int32) error {
	if r.now().Sub(r.upmapsCheckedAt) <= maxCheckAge {
		return nil
	}
	if err := r.checkUnchanged(ctx, was); err != nil {
		return err
	}
	r.upmapsCheckedAt = r.now()
	return nil
}

// checkUnchanged fails if another client has changed the map, the flag or an upmap since the map was replaced.
func (r *reshape) checkUnchanged(ctx context.Context, was map[string][][2]int32) error {
	now, err := readCrushState(ctx, r.cluster)
	if err != nil {
		return err
	}
	for _, u := range r.Upmaps {
		if is := orEmpty(now.upmaps[u.PG]); now.places != r.After || !now.norebalance || !slices.Equal(is, orEmpty(was[u.PG])) &&
			!slices.Equal(is, u.To) {
			return fault.New(fault.Precondition,
				"while upmaps were being set, another client changed the CRUSH map, the flag %s or the upmap of PG %s: plan again",
				flagNorebalance, u.PG)
		}
	}
	return nil
}

// Verify checks that the map and the upmaps are in effect.
func (r *reshape) Verify(ctx context.Context) error {
	now, err := r.readCrush(ctx)
	if err != nil {
		return err
	}
	created, err := r.isApplied(now)
	if err != nil {
		return err
	}
	if n := r.missing(now.upmaps); n > 0 || !created || now.norebalance {
		return fault.New(fault.Precondition,
			"the CRUSH map does not match the step's expected result: %d of %d upmaps are missing (flag %s set: %v)",
			n, len(r.Upmaps), flagNorebalance, now.norebalance)
	}
	return nil
}
