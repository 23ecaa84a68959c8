package rebalance

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// KindWave is the kind of steps that move PGs by setting upmaps.
const KindWave plan.Kind = "upmap-wave"

// Wave holds the arguments of a KindWave step.
type Wave struct {
	Upmaps []Upmap `json:"upmaps"`
	Moves  int64   `json:"moves"` // the number of shards that move
	// Places holds the placesHash of the CRUSH map. It is "" in a step that changes the map, which has its own hashes.
	Places string `json:"places,omitempty"`
	How    How    `json:"how"`
}

// How holds the planning options that the user gave. They also apply when the rest of a plan is planned again.
type How struct {
	Prefer placement.Prefer `json:"prefer,omitempty"`
	// Backfills and Bytes limit the PG moves of one step. 0 means that the limit is not set.
	Backfills int   `json:"wave_backfills,omitempty"`
	Bytes     int64 `json:"wave_bytes,omitempty"`
	// AddsSpace lets data move while OSDs are full, because the plan is the remedy.
	AddsSpace bool `json:"adds_space,omitempty"`
}

// options converts h to Options. backfills is the default limit of a wave.
func (h How) options(backfills int) Options {
	return Options{How: h, Waves: placement.WaveOptions{Backfills: cmp.Or(h.Backfills, backfills), Bytes: h.Bytes}}
}

// Upmap is a PG's pg_upmap_items before and after. An empty list means no upmap.
type Upmap struct {
	PG   string     `json:"pg"`
	From [][2]int32 `json:"from"`
	To   [][2]int32 `json:"to"`
	// Bytes is the estimated amount of data that the upmap moves.
	Bytes storage.Bytes `json:"bytes,omitempty"`
}

// Options describe how to change and balance a cluster.
type Options struct {
	How

	Waves placement.WaveOptions
	// Edits are changes to the CRUSH map. Edits that add space come first.
	Edits []Edit

	why    string // the plan's first note
	isRest bool   // the plan finishes an approved one
	// largerDisks has the sizes that a dry run assumes for disks that are about to grow.
	largerDisks map[crush.ItemID]int64
}

// ErrNothing means that no plan is needed.
var ErrNothing = errors.New("nothing to do: the pools are as balanced as the rules allow")

// Plan creates a plan that changes and balances a cluster. Its first two arguments are the results of Read. Plan returns fault.Precondition
// if there is nothing to do, or if data has nowhere to go.
func Plan(now placement.Cluster, state State, o Options) (plan.Plan, error) {
	path, err := applyEdits(now, o.Edits)
	if err != nil {
		return plan.Plan{}, err
	}
	for _, state := range []*placement.Cluster{&path.During, &path.After} {
		state.Disks = maps.Clone(state.Disks)
		for osd, size := range o.largerDisks {
			state.Disks[osd] = placement.Disk{Size: size, Used: state.Disks[osd].Used}
		}
	}
	change, err := placement.PlanChange(path.Before, path.After, cmp.Or(o.Prefer, placement.PreferBytes))
	if err != nil {
		return plan.Plan{}, err
	}
	if len(o.Edits) == 0 && o.why == "" && !o.isRest && change.GainsNothing() {
		return plan.Plan{}, fault.As(fault.Precondition, ErrNothing)
	}
	if short := change.Short(); len(short) > 0 && slices.ContainsFunc(o.Edits, func(e Edit) bool { return e.Do == Move }) {
		return plan.Plan{}, fault.New(fault.Precondition, "too few failure domains would remain after the move: %s", short[0])
	}
	waves, err := placement.PlanWaves(path, change, o.Waves)
	if err != nil {
		return plan.Plan{}, err
	}
	if len(waves.LeftOut) > 0 {
		return plan.Plan{}, fault.New(fault.Precondition, "this change cannot be completed: %s (%s): add capacity first, or remove fewer OSDs",
			joinChanges(waves.LeftOut), joinChanges(slices.Concat(change.Short(), waves.Why)))
	}
	m := &planBuilder{now: now, options: o, state: state, waves: waves}
	if m.places, err = placesHash(now.Crush); err != nil {
		return plan.Plan{}, err
	}
	if m.mayFail, err = now.DisksThatMayFail(); err != nil {
		return plan.Plan{}, err
	}
	return m.plan(change)
}

// planBuilder converts waves to the steps of a plan.
type planBuilder struct {
	now     placement.Cluster
	options Options
	state   State  // the state after the steps so far
	places  string // the placesHash after the steps so far
	waves   *placement.Waves
	mayFail int // disks; Ceph keeps the old copy of a PG until the new one is complete
	steps   []plan.Step
}

func (m *planBuilder) plan(change *placement.Change) (plan.Plan, error) {
	parent, err := plan.Hash(m.state)
	if err != nil {
		return plan.Plan{}, err
	}
	m.state.Upmaps = maps.Clone(m.state.Upmaps)
	for i := range m.waves.Steps {
		if err := m.step(i); err != nil {
			return plan.Plan{}, err
		}
	}
	if len(m.steps) == 0 {
		return plan.Plan{}, fault.As(fault.Precondition, ErrNothing)
	}
	p := plan.Plan{Parent: parent, Subject: Subject, What: "balance the pools over the OSDs", Steps: m.steps, Disks: []plan.Disk{}}
	if len(m.options.Edits) > 0 {
		p.What = "change the OSDs of the cluster, and balance the pools over them"
	}
	if m.options.why != "" {
		p.Notes = append(p.Notes, m.options.why)
	}
	p.Before, p.After = change.CapacityBefore, change.CapacityAfter
	p.Notes = append(p.Notes, fmt.Sprintf("usable %.2f %% of %s -> %.2f %% of %s, %.2f %% at best: %s",
		100*change.UsableBefore, storage.Bytes(change.RawBefore),
		100*change.UsableAfter, storage.Bytes(change.RawAfter), 100*change.Bound, change.LimitedBy))
	for _, h := range change.Hints {
		if h.Key != placement.BalancerToo { // the coordinator turns Ceph's balancer off
			p.Notes = append(p.Notes, fmt.Sprintf("%s: `%s`", h.Text, h.Command))
		}
	}
	p.Notes = append(p.Notes, change.Untouched...)
	if note := m.now.UnknownNote(); note != "" {
		p.Notes = append(p.Notes, note)
	}
	if n := m.waves.HeldBack; n > 0 && len(change.Short()) > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("%d PGs stay where they are: their copies have nowhere to go", n))
	} else if n > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("%d PGs stay where they are: no order of moves keeps the OSDs below the backfillfull ratio", n))
	}
	if p.State, err = json.Marshal(m.state); err != nil {
		return plan.Plan{}, fmt.Errorf("encode state: %w", err)
	}
	return p.Seal(m.mayFail)
}

// step appends the plan step for wave i, unless it is empty.
func (m *planBuilder) step(i int) error {
	s := m.waves.Steps[i]
	w := Wave{Moves: s.Moves, Upmaps: m.upmaps(s), Places: m.places, How: m.options.How}
	bytes := storage.Bytes(s.Bytes)
	step := plan.Step{
		Kind: KindWave, What: fmt.Sprintf("wave %d of %d: %d PGs get other OSDs, %s move", i+1, len(m.waves.Steps), len(w.Upmaps), bytes),
		Executor: "coordinator",
		Requires: []string{"their upmaps are as they were planned from"}, Sync: bytes, Passes: 1, Redundancy: m.mayFail,
		Forecast: int64((bytes + placement.CopyRate - 1) / placement.CopyRate),
	}
	args := any(w)
	switch {
	case len(s.Change) > 0:
		w.Places = ""
		r := Reshape{Wave: w, Before: m.places}
		first, last := split(m.now, m.options.Edits)
		r.Edits = first
		if s.Kind == placement.Finish {
			r.Edits = last
		}
		var err error
		if m.state.CRUSH, err = crushHash(s.After.Crush); err != nil {
			return err
		}
		if m.places, err = placesHash(s.After.Crush); err != nil {
			return err
		}
		r.After = m.places
		step.Kind, step.What = KindReshape, fmt.Sprintf("change the CRUSH map: %s; %d upmaps keep data where it is",
			joinChanges(s.Change), len(w.Upmaps))
		step.Requires = []string{"the CRUSH map and the upmaps are as they were planned from"}
		args = r
	case len(w.Upmaps) == 0:
		return nil
	}
	var err error
	if step.Args, err = json.Marshal(args); err != nil {
		return fmt.Errorf("encode step: %w", err)
	}
	m.steps = append(m.steps, step)
	return nil
}

// upmaps returns a step's upmaps, with their previous values.
func (m *planBuilder) upmaps(s placement.Step) (list []Upmap) {
	var weight int64
	for _, u := range s.Upmaps {
		pg, to := u.PG.String(), plainPairs(u.Pairs)
		list = append(list, Upmap{PG: pg, From: orEmpty(m.state.Upmaps[pg]), To: to})
		weight += m.now.PGs[u.PG].Bytes
		m.state.Upmaps[pg] = to
		if len(to) == 0 {
			delete(m.state.Upmaps, pg)
		}
	}
	left := s.Bytes
	for i, u := range s.Upmaps { // divide the remainder, so that the parts add up exactly
		if own := m.now.PGs[u.PG].Bytes; own > 0 {
			part := int64(float64(left) * (float64(own) / float64(weight)))
			list[i].Bytes, left, weight = storage.Bytes(part), left-part, weight-own
		}
	}
	return list
}

func orEmpty(pairs [][2]int32) [][2]int32 {
	if pairs == nil {
		return [][2]int32{}
	}
	return pairs
}
