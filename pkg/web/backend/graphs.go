package backend

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const (
	measureInterval = 30 * time.Second
	// graphSaveInterval limits the writes. A crash loses the measurements since the last save.
	graphSaveInterval = 30 * time.Minute
)

func emptyGraphs() []model.Graph {
	return []model.Graph{
		{Period: "hour", Step: time.Minute, Steps: 60},
		{Period: "day", Step: 15 * time.Minute, Steps: 96},
		{Period: "month", Step: 6 * time.Hour, Steps: 120},
	}
}

// Reading is the state of a cluster's counters.
type Reading struct {
	Traffic map[int64]commands.Traffic // by pool
	Used    int64
	Latency time.Duration
}

// Measure queries only the manager: each command to a monitor commits an entry of the audit log, which writes about 40 kB.
func Measure(ctx context.Context, c commands.Conn) (r Reading, _ error) {
	load, err := commands.GetLoad(ctx, c)
	isPartial := load.Total == 0
	for _, state := range load.States {
		isPartial = isPartial || state.Name.Unknown()
	}
	if err != nil || isPartial {
		return r, cmp.Or(err, fault.New(fault.Unavailable, "not all OSDs have reported to the manager"))
	}
	if r.Traffic, err = commands.PoolTraffic(ctx, c); err != nil {
		return r, err
	}
	latencies, err := commands.OSDCommitLatencies(ctx, c)
	for _, latency := range latencies {
		r.Latency = max(r.Latency, latency)
	}
	r.Used = load.Used
	return r, err
}

// meter turns readings into rates, so that it misses no traffic between them.
type meter struct {
	at   time.Time
	last map[int64]commands.Traffic
}

// next returns false for the first reading, and for the first after a gap.
func (m *meter) next(r Reading, now time.Time) (p model.Point, ok bool) {
	elapsed := now.Sub(m.at)
	for id, is := range r.Traffic {
		p.Read, p.Written = p.Read+max(0, is.Read-m.last[id].Read), p.Written+max(0, is.Written-m.last[id].Written)
	}
	rate := func(kib int64) int64 { return int64(float64(kib) * 1024 / elapsed.Seconds()) }
	m.at, m.last = now, r.Traffic
	return model.Point{Read: rate(p.Read), Written: rate(p.Written), Used: r.Used, Latency: int64(r.Latency)},
		elapsed > 0 && elapsed < 3*measureInterval
}

// measure records the load until ctx is done. A failed measurement leaves a gap.
func (b *Backend) measure(ctx context.Context) {
	saved, rates := time.Now(), meter{}
	_ = wait.Until(ctx, measureInterval, func() (bool, error) {
		limited, cancel := context.WithTimeout(ctx, measureInterval/2)
		defer cancel()
		reading, err := b.config.Measure(limited)
		if err != nil {
			return false, nil //nolint:nilerr // the next measurement may succeed
		}
		if point, ok := rates.next(reading, time.Now()); ok {
			_ = b.history.update(ctx, func(s *stored) (isDue bool) { // update logs its errors
				s.addPoint(point, time.Now())
				if isDue = time.Since(saved) >= graphSaveInterval; isDue {
					saved = time.Now()
				}
				return isDue
			})
		}
		return false, nil
	})
	b.history.mu.Lock()
	defer b.history.mu.Unlock()
	b.history.unsaved = b.history.data != nil // for Close
}

// addPoint removes points by their number and not by their age, so that a wrong clock does not erase the history.
func (s *stored) addPoint(p model.Point, now time.Time) {
	if s.Graphs == nil {
		s.Graphs = map[string][]model.Point{}
	}
	for _, g := range emptyGraphs() {
		points, start := s.Graphs[g.Period], now.Truncate(g.Step).Unix()
		i := slices.IndexFunc(points, func(has model.Point) bool { return has.Start == start })
		if i < 0 {
			points = append(points[max(0, len(points)+1-g.Steps):], model.Point{Start: start})
			i = len(points) - 1
		}
		mean := &points[i]
		mean.Count = max(mean.Count, 0) + 1
		mean.Read += (p.Read - mean.Read) / mean.Count
		mean.Written += (p.Written - mean.Written) / mean.Count
		mean.Latency += (p.Latency - mean.Latency) / mean.Count
		mean.Used += (p.Used - mean.Used) / mean.Count
		s.Graphs[g.Period] = points
	}
}

func (h *history) graphs(ctx context.Context, now time.Time) ([]model.Graph, error) {
	graphs := emptyGraphs()
	return graphs, h.update(ctx, func(s *stored) bool {
		for i, g := range graphs {
			graphs[i].Points = slices.DeleteFunc(slices.Clone(s.Graphs[g.Period]), func(p model.Point) bool {
				age := now.Sub(time.Unix(p.Start, 0))
				return age < 0 || age >= g.Step*time.Duration(g.Steps)
			})
			slices.SortFunc(graphs[i].Points, func(a, b model.Point) int { return cmp.Compare(a.Start, b.Start) })
		}
		return false
	})
}
