package placement

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// CopyRate is Ceph's assumed backfill speed in bytes per second, for forecasts before any measurement.
const CopyRate = 100 << 20

// WaveOptions limit how much moves at a time.
type WaveOptions struct {
	// Backfills is how many shards may move to or from one OSD in one wave. At least one PG always moves, even if it exceeds a limit.
	Backfills int
	// Bytes limits how much data may move to one OSD in one wave. 0 means unlimited.
	Bytes int64
}

// StepKind is the type of a step in a plan of waves.
type StepKind string

// Hold applies the changes that add space, with upmaps that keep the data in place. Wave moves data. Finish applies the changes that remove
// space or modify a rule, after the data has moved accordingly. Neither Hold nor Finish moves an existing shard, unless its PG is empty.
const (
	Hold   StepKind = "hold"
	Wave   StepKind = "wave"
	Finish StepKind = "finish"
)

// Step is one step of a plan of waves. The next step may start when all its PGs are active+clean. After each step, every PG is at its old
// or its final placement, and satisfies its rule.
type Step struct {
	Kind  StepKind `json:"kind"`
	Moves int64    `json:"moves"`
	Bytes int64    `json:"bytes_moved"` // 0 if the PG sizes are unknown
	// Fullest is the peak utilization of the fullest OSD during the step, while both sources and targets hold the data; 0 if unknown.
	Fullest    float64 `json:"fullest,omitempty"`
	FullestOSD int32   `json:"fullest_osd"`
	// Change lists the map changes, which are made before the upmaps and with norebalance set. Lines that start with "# " are manual steps;
	// the others are commands.
	Change []string `json:"change,omitempty"`
	// Crowded is true if OSDs exceed the nearfull ratio in this step, because nothing could move otherwise. None exceeds the backfillfull
	// ratio.
	Crowded bool `json:"crowded,omitempty"`

	Upmaps []Upmap `json:"-"`
	After  Cluster `json:"-"` // the cluster after the step
}

// Commands returns the step as shell commands. If the step includes a manual action, the script prints it and exits while norebalance is
// still set. The user runs the remaining lines after that action.
func (s Step) Commands() []string {
	if len(s.Change) == 0 {
		return s.upmapCommands()
	}
	list := []string{"ceph osd set norebalance"}
	var hands, change []string
	for _, line := range s.Change {
		if what, byHand := strings.CutPrefix(line, "# "); byHand {
			hands = append(hands, what)
		} else {
			change = append(change, line)
		}
	}
	if len(hands) > 0 {
		list = append(list, StopShell("do this manually, then run the rest of the script: "+strings.Join(hands, "; ")))
	}
	return append(append(append(list, change...), s.upmapCommands()...), "ceph osd unset norebalance")
}

func (s Step) upmapCommands() []string {
	var list []string
	for _, u := range s.Upmaps {
		list = append(list, u.Command())
	}
	return list
}

// StopShell returns a shell line that prints a message and exits.
func StopShell(reason string) string {
	return "echo " + shell.Quote(reason) + " >&2; exit 1"
}

// Waves is a change divided into steps.
type Waves struct {
	Steps []Step `json:"steps"`
	// HeldBack counts the PGs that cannot move. Either no order of moves keeps their target OSDs below the backfillfull ratio, or no upmap
	// can put them on those OSDs until a later map change has been made.
	HeldBack int `json:"held_back"`
	// LeftOut describes the final changes that were omitted from the plan. A change is omitted if it would make the held-back PGs all move
	// at once, or would remove OSDs that still hold them.
	LeftOut []string `json:"left_out,omitempty"`
	// Why lists the reasons for LeftOut, one sentence each.
	Why []string `json:"why_left_out,omitempty"`
}

// PlanWaves divides a planned change into steps. The change must have been planned from the path's Before and After. It returns
// fault.Precondition if the first changes would move shards all at once.
//
// The problem: a shard leaves its old OSD only after its whole wave has arrived. So a plan whose result fits can still overfill an OSD on
// the way. A wave therefore counts each target with its present load plus all that it receives, and starts with the fullest sources.
//
// The invariant: after each step, every PG is at its old or at its final placement, and satisfies its rule. So a plan can stop after any
// step.
//
// For example, a new OSD is to receive 3 shards, and Backfills is 2. The first step adds the OSD with upmaps that hold all data in place.
// Then one wave moves the 2 shards from the fullest OSDs, and another moves the third.
func PlanWaves(path Path, c *Change, o WaveOptions) (*Waves, error) {
	if o.Backfills < 1 || o.Bytes < 0 {
		return nil, fault.New(fault.Invalid,
			"invalid limits for a wave of PG moves (%d backfills and %d bytes per OSD): backfills must be at least 1, and bytes must not be "+
				"negative", o.Backfills, o.Bytes)
	}
	was, err := newWorldToChange(path.Before)
	if err != nil {
		return nil, err
	}
	was.countBytes()
	if len(c.target) != len(was.cur) {
		return nil, fault.New(fault.Invalid, "the plan is for another cluster")
	}
	s := &staging{WaveOptions: o, target: c.target, at: slices.Clone(was.cur), items: maps.Clone(path.Before.OSDs.UpmapItems), world: was}
	s.limitFrom(path)
	if len(path.First) > 0 {
		w, err := s.within(path.During)
		if err != nil {
			return nil, err
		}
		if err := s.enter(w, Hold, path.First); err != nil {
			return nil, err
		}
	}
	s.release()
	if len(path.Last) > 0 {
		if err := s.finish(path); err != nil {
			return nil, err
		}
	}
	held := 0
	for i := range s.pgs {
		if s.differs(&s.pgs[i], s.at, s.target) {
			held++
		}
	}
	s.HeldBack = max(s.HeldBack, held)
	return &s.Waves, nil
}

// staging is the state while waves are planned. The world field holds the current step's map, and world.cur reflects that step's upmaps.
type staging struct {
	WaveOptions
	Waves
	*world
	target, at  []int32 // the final and the current placement
	items       map[osdmap.PG][]osdmap.Pair
	most, near  []int64 // by OSD: the load limits
	used        []Disk  // each OSD's disk, indexed by OSD
	initialLoad []int64 // by OSD: the initial load
	load, in    []int64 // by OSD: the current load, and the load arriving in this wave
}

// limitFrom sets each OSD's load limits based on its disk size. If the change replaces the disk, the smaller of the two sizes applies.
func (s *staging) limitFrom(path Path) {
	n := max(len(path.During.OSDs.OSDs), len(path.After.OSDs.OSDs), len(s.osds))
	s.initialLoad = make([]int64, n)
	copy(s.initialLoad, s.loadsOf(s.at))
	s.load, s.in = slices.Clone(s.initialLoad), make([]int64, n)
	s.most, s.near, s.used = make([]int64, n), make([]int64, n), make([]Disk, n)
	for i := range s.most {
		disk := path.During.Disks[crush.ItemID(i)]
		s.used[i], s.most[i], s.near[i] = disk, unlimited, unlimited
		if last := path.After.Disks[crush.ItemID(i)].Size; last > 0 {
			disk.Size = min(disk.Size, last)
		}
		if disk.Size <= 0 || s.countsShards {
			continue
		}
		ratios := s.OSDs.Ratios
		s.most[i] = loadAtRatio(disk, ratios.BackfillFull, s.initialLoad[i])
		s.near[i] = min(s.most[i], loadAtRatio(disk, ratios.NearFull, s.initialLoad[i]))
	}
}

// withItems returns a cluster with the current step's upmaps.
func (s *staging) withItems(c Cluster) Cluster {
	m := *c.OSDs
	m.UpmapItems = maps.Clone(s.items)
	c.OSDs = &m
	return c
}

// expressible reports whether upmaps can produce a placement, and the monitors would keep them.
func (w *world) expressible(p *pg, places []int32) bool {
	if p.frozen {
		return !p.moves(w.places(p), places)
	}
	base := w.basePlaces(p)
	if holes(places) != holes(base) || !p.pool.rule.isSatisfiedBy(places) {
		return false
	}
	for _, o := range places {
		if o != none && (!w.isOSD(o) || w.osds[o].weight == 0 && !slices.Contains(base, o)) {
			return false
		}
	}
	if p.pool.positional {
		_, at := order(base, places)
		return slices.Equal(at, places)
	}
	return true
}

// moves reports whether data must move between two placements of a PG.
func (p *pg) moves(from, to []int32) bool {
	return p.differing(to, from) > 0 || holes(from) != holes(to)
}

func (s *staging) differs(p *pg, a, b []int32) bool {
	return p.moves(a[p.at:int(p.at)+int(p.n)], b[p.at:int(p.at)+int(p.n)])
}

// record appends a step that leads from the given previous placement to the current placement.
func (s *staging) record(kind StepKind, was []int32, change []string, crowded bool) {
	step := Step{Kind: kind, Change: change, Crowded: crowded, FullestOSD: -1}
	clear(s.in)
	for i := range s.pgs {
		p := &s.pgs[i]
		from, to := was[p.at:int(p.at)+int(p.n)], s.at[p.at:int(p.at)+int(p.n)]
		n := p.differing(to, from)
		step.Moves, step.Bytes = step.Moves+n, step.Bytes+n*p.size
		for _, o := range p.arrivals(from, to) {
			s.in[o] += p.size
		}
	}
	for i := range s.load {
		if s.used[i].Size <= 0 && s.initialLoad[i] > 0 && i < len(s.osds) && s.osds[i].acceptsShards { // it may be the fullest
			step.Fullest, step.FullestOSD = 0, -1
			break
		}
		if s.used[i].Size > 0 && !s.countsShards {
			full := float64(s.used[i].Used+s.load[i]+s.in[i]-s.initialLoad[i]) / float64(s.used[i].Size)
			if full > step.Fullest {
				step.Fullest, step.FullestOSD = full, int32(i)
			}
		}
	}
	if s.countsShards {
		step.Bytes = 0
	}
	copy(s.cur, s.at)
	step.Upmaps, _ = s.upmaps()
	for _, u := range step.Upmaps {
		if len(u.Pairs) == 0 {
			delete(s.items, u.PG)
		} else {
			s.items[u.PG] = u.Pairs
		}
	}
	step.After = s.withItems(s.Cluster)
	s.Cluster = step.After
	copy(s.load, s.loadsOf(s.at))
	s.Steps = append(s.Steps, step)
}

// arrivals lists the OSDs that receive a shard of the PG.
func (p *pg) arrivals(from, to []int32) []int32 {
	var list []int32
	for i, o := range to {
		if o != none && o >= 0 && o != from[i] && (p.pool.positional || !slices.Contains(from, o)) {
			list = append(list, o)
		}
	}
	return list
}

// loadAtRatio returns an OSD's load when its disk is filled to ratio, but at least its current load.
func loadAtRatio(disk Disk, ratio float64, held int64) int64 {
	if ratio <= 0 {
		return unlimited
	}
	return held + max(0, int64(ratio*float64(disk.Size))-disk.Used)
}

// String describes a step in one line.
func (s Step) String() string {
	text := fmt.Sprintf("%s: %s to move", s.Kind, plural.Count(int(s.Moves), "shard"))
	if s.Fullest > 0 {
		text += fmt.Sprintf(", the fullest OSD is %s full during this step", percent(s.Fullest))
	}
	return text
}
