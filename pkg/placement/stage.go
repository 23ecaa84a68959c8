package placement

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// within computes the PGs' placement under a changed CRUSH map. The result has upmaps that keep data where it is or, if that is
// impossible, send it to its target. The staging is not modified.
func (s *staging) within(c Cluster) (*world, error) {
	w, err := s.world.remapAfter(s.withItems(c))
	if err != nil {
		return nil, err
	}
	w.countBytes()
	for i := range w.pgs {
		p := &w.pgs[i]
		desired := [][]int32{s.at, s.target}
		if w.isEmpty(p) { // an empty PG needs no upmap to keep it in place, and every upmap costs the monitors a commit
			slices.Reverse(desired)
		}
		for _, wish := range desired {
			if places := wish[p.at : int(p.at)+int(p.n)]; w.expressible(p, places) {
				copy(w.places(p), places)
				break
			}
		}
	}
	return w, nil
}

// enter applies the map change that w was computed for. It fails if the change would move more data than a single wave may move.
func (s *staging) enter(w *world, kind StepKind, change []string) error {
	if n := s.countForcedMoves(w); n > 0 {
		return fault.New(fault.Precondition, "%s would move all at once, because no upmap can keep them in place during the change %q; "+
			"split the change into smaller parts, or apply it directly and accept that data movement (`holdfast placement simulate` shows what "+
			"would move)", plural.Count(n, "PG"), change)
	}
	was := slices.Clone(s.at)
	s.world = w
	for i, disk := range w.Disks {
		if int(i) < len(s.used) {
			s.used[i].Size = disk.Size
		}
	}
	copy(s.at, w.cur)
	s.record(kind, was, change, false)
	return nil
}

// finish applies the last change, and then the moves that depend on it. The change is skipped if the data that it affects could not be
// moved away first.
func (s *staging) finish(path Path) error {
	w, err := s.within(path.After)
	if err != nil {
		return err
	}
	if n := s.countForcedMoves(w); n > 0 {
		s.HeldBack = n
		s.Why = append(s.Why, fmt.Sprintf("%s would move all at once, regardless of free space", plural.Count(n, "PG")))
	}
	s.Why = append(s.Why, s.tooFull(w)...)
	if len(s.Why) > 0 {
		s.LeftOut = describeSkipped(path.Last)
		return nil
	}
	if err := s.enter(w, Finish, path.Last); err != nil {
		return err
	}
	s.release()
	return nil
}

// describeSkipped describes skipped changes in words, so that users do not mistake them for commands to run.
func describeSkipped(change []string) (list []string) {
	for _, line := range change {
		var osd int
		if _, err := fmt.Sscanf(line, purgeFormat, &osd); err == nil {
			list = append(list, fmt.Sprintf("the removal of osd.%d", osd))
		} else if !strings.HasPrefix(line, stopPrefix) {
			list = append(list, strings.TrimPrefix(line, "# "))
		}
	}
	return list
}

// countForcedMoves counts the PGs that a map change would move in an unsafe way. A PG counts if no upmap can hold it in place, and its move
// either drops a shard on a removed OSD or exceeds the limits of a wave. Other PGs are allowed to move together with the change.
func (s *staging) countForcedMoves(w *world) (n int) {
	clear(s.in)
	count := make([]int, len(s.load))
	for i := range w.pgs {
		p := &w.pgs[i]
		if !s.forcesMove(w, p) {
			continue
		}
		at, to := s.at[p.at:int(p.at)+int(p.n)], w.places(p)
		come, leave := p.arrivals(at, to), p.arrivals(to, at)
		if slices.ContainsFunc(leave, w.isRemoved) || !s.hasSpace(p, come, s.most) || !s.reserveBackfills(come, leave, count) {
			n++
			continue
		}
		for _, o := range come {
			s.in[o] += p.size
		}
	}
	return n
}

// forcesMove reports whether a change moves a PG. A degraded PG may move freely, so that it recovers as soon as possible, but it must not
// lose the shards that it has.
func (s *staging) forcesMove(w *world, p *pg) bool {
	at := s.at[p.at : int(p.at)+int(p.n)]
	if w.isEmpty(p) && !slices.ContainsFunc(at, w.isRemoved) {
		return false
	}
	if holes(at) > 0 {
		return slices.ContainsFunc(at, func(o int32) bool { return s.isOSD(o) && !s.isRemoved(o) && w.isRemoved(o) })
	}
	return p.moves(at, w.places(p))
}

// tooFull lists the OSDs whose data would not fit on their new, smaller disks.
func (s *staging) tooFull(w *world) (list []string) {
	if s.countsShards {
		return nil
	}
	ratio := w.OSDs.Ratios.BackfillFull
	if ratio <= 0 {
		ratio = 1
	}
	for i := range s.used {
		was, next := s.used[i], w.Disks[crush.ItemID(i)].Size
		has := was.Used + s.load[i] - s.initialLoad[i]
		if next > 0 && next < was.Size && has > int64(ratio*float64(next)) {
			list = append(list, fmt.Sprintf("osd.%d would be %s full with its smaller disk", i, percent(float64(has)/float64(next))))
		}
	}
	return list
}
